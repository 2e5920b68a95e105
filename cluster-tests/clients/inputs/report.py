"""Selects the subjects of a run, and compares its results with the exceptions."""

import collections
import os
import re
import subprocess
from collections.abc import Callable, Iterable
from typing import TypeVar

import pytest

from inputs.exceptions import EXCEPTIONS
from inputs.experiment import MissingFixture, Result, Verdict

# A regular expression that limits a run to some operations or commands, such as `HEARTH_INPUTS='room (create|edit)'`.
SELECTION = os.environ.get("HEARTH_INPUTS", "")

T = TypeVar("T")


def is_selected(subject: str) -> bool:
    return bool(re.search(SELECTION, subject))


def collect(subjects: Iterable[T], results_of: Callable[[T], list[Result]]) -> list[Result]:
    """A subject that lacks a fixture, or whose fixture fails, is reported with the other problems."""
    results = []
    for subject in subjects:
        if not is_selected(str(subject)):
            continue

        exempted = Result(str(subject), "*", "", Verdict.NOT_RUN)
        if any(exception.covers(exempted) for exception in EXCEPTIONS):
            results.append(exempted)
            continue

        try:
            results += results_of(subject)
        except (MissingFixture, AssertionError, TimeoutError, subprocess.TimeoutExpired) as error:
            results.append(Result(str(subject), "its base call", "", Verdict.NOT_RUN, str(error) or repr(error)))
    return results


def check(results: list[Result], is_own=lambda subject: False) -> None:
    """Fails for each fault without an exception, and for each exception without a fault among the subjects that `is_own` accepts."""
    faults = [result for result in results if result.verdict.is_fault]
    problems = [str(fault) for fault in faults if not any(exception.covers(fault) for exception in EXCEPTIONS)]

    for exception in EXCEPTIONS:
        for subject, name in exception.pairs():
            is_needed = any(exception.covers(fault) for fault in faults if (fault.subject, fault.input) == (subject, name))
            if is_own(subject) and is_selected(subject) and not is_needed:
                problems.append(f"{subject}: {name} does not exist or needs no exception; remove it from inputs/exceptions.py")

    subjects, inputs = {result.subject for result in results}, {(result.subject, result.input) for result in results}
    verdicts = collections.Counter(result.verdict.name.lower() for result in results)
    print(f"{len(subjects)} subjects, {len(inputs)} inputs, {sum(bool(result.beside) for result in results)} combinations: {dict(verdicts)}")

    if problems:
        pytest.fail("\n".join([f"{len(problems)} problems:", *problems]), pytrace=False)
