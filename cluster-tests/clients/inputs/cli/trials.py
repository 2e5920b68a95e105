"""Tries each input of a command in each of its forms."""

import random
from collections.abc import Iterator

from harness.seeds import SEED
from inputs.cli.fixtures import MODES
from inputs.cli.runner import Runner
from inputs.cli.samples import samples
from inputs.exceptions import EXCEPTIONS
from inputs.experiment import OMITTED, SAMPLE, Call, MissingFixture, Result, Verdict, changed, label_of, never_accepted, try_inputs

ADVICE = "Give it a valid sample in inputs/cli/samples.py, or a form in which it applies in inputs/cli/fixtures.py."


class Trials:
    def __init__(self, runner: Runner, options_per_form: int):
        self.options_per_form = options_per_form
        self.runner, self.command, self.fixture = runner, runner.command, runner.fixture
        self.inputs = {name: one for name, one in self.command.inputs.items() if self.fixture.tries_shared or not one.is_shared}
        self.required = {name: SAMPLE for name, one in self.inputs.items() if one.is_required or name == "--yes"}

    def results(self) -> list[Result]:
        if not self.inputs:
            return []

        base = self._form({}, self.required | self.fixture.base)
        results = list(self._try(base, "", self.inputs))
        for changes in self._forms():
            # The shared options, and the option that selects the form, are tried in the plain form.
            names = [name for name, one in self.inputs.items() if not one.is_shared and not (name in changes and len(changes) == 1)]
            results += self._try(self._form(base, changes), label_of(changes), self._subset(names, results))
        return [*results, *never_accepted(results, ADVICE)]

    def _subset(self, names: list[str], results: list[Result]) -> list[str]:
        """The arguments, the options that have had no effect yet or have an exception, and a seeded choice of the other options."""
        effective = {result.input for result in results if result.verdict == Verdict.EFFECT}
        excepted = {name for exception in EXCEPTIONS for subject, name in exception.pairs() if subject == str(self.command)}
        optional = [name for name in names if name in effective - excepted and self.inputs[name].is_option]
        random.Random(f"{SEED} {self.command}").shuffle(optional)
        return [name for name in names if name not in optional[self.options_per_form :]]

    def _forms(self) -> Iterator[Call]:
        """A mode replaces the optional inputs of the base call, which are its alternative."""
        yield from self.fixture.forms
        for mode in MODES:
            is_listed = any(mode in form for form in (self.required, self.fixture.base, *self.fixture.forms))
            if mode in self.inputs and not is_listed:
                alternative = dict.fromkeys(self.fixture.base.keys() - self.required.keys(), OMITTED)
                yield {mode: SAMPLE} | alternative

    def _try(self, call: Call, label: str, names) -> Iterator[Result]:
        values = {name: [value for value in self._samples(name) if value != call.get(name)] or self._absent(name) for name in names}

        before = self.runner.observe(call)
        if (failure := self.runner.failure(before)) is not None:
            raise MissingFixture(f"{before.call} -> {failure}\n      Make this succeed with an entry of FIXTURES in inputs/cli/fixtures.py.")

        for name, verdict, detail in try_inputs(self.runner.observe, call, before, values):
            yield Result(str(self.command), name, label, verdict, detail)

    def _absent(self, name: str) -> list:
        if self.inputs[name].is_required:
            raise MissingFixture(f"add a second value for `{name}` to the `samples` of `{self.command}` in inputs/cli/fixtures.py")
        return [OMITTED]

    def _samples(self, name: str) -> list:
        return samples(self.command, self.inputs[name], self.fixture.samples)

    def _form(self, base: Call, changes: Call) -> Call:
        return changed(base, {name: self._samples(name)[0] if value is SAMPLE else value for name, value in changes.items()})
