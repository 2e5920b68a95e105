"""The manual's page of differences from Openfire agrees with the recording."""

import re

import pytest

from harness.paths import ROOT
from openfire import recording
from openfire.reasons import HARMLESS, ROWS

pytestmark = pytest.mark.smoke

PAGE = ROOT / "docs/reference/openfire-differences.md"


@pytest.fixture(scope="module")
def reasons():
    """The reason of each recorded step, which is None unless Hearth differs."""
    return [step.reason for seed in recording.seeds() for step in recording.sequence(seed)]


def test_every_difference_that_is_not_harmless_has_a_row(reasons):
    topics = set(re.findall(r"^\| (.+?) \|", PAGE.read_text("utf-8"), re.MULTILINE))

    needing_rows = {reason for reason in reasons if reason and not reason.startswith(HARMLESS)}
    assert {reason for reason in needing_rows if not ROWS.get(reason)} == set(), "name the rows of these reasons in reasons.py"
    assert {row for rows in ROWS.values() for row in rows} - topics == set(), f"{PAGE.name} lacks these rows"


def test_rows_are_named_only_for_reasons_of_the_recording(reasons):
    assert set(ROWS) - set(reasons) == set()


def test_the_introduction_has_the_figures_of_the_recording(reasons):
    introduction = " ".join(PAGE.read_text("utf-8").partition("\n## ")[0].split())
    same = reasons.count(None)
    harmless = sum(reason.startswith(HARMLESS) for reason in reasons if reason)

    assert f"{len(recording.seeds())} sequences with {len(reasons):,} steps" in introduction
    assert f"| The same | {same:,} ({same / len(reasons):.1%}) |" in introduction
    assert f"| A difference that this page lists | {len(reasons) - same - harmless} |" in introduction
    assert f"| A harmless difference | {harmless} |" in introduction
