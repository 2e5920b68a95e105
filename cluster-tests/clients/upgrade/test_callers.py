"""The requests and commands that succeeded with the last release still succeed, with the same fields.

`tools/record_callers.py` has recorded them in `released/callers`.
"""

import re
from xml.etree import ElementTree

import pytest

from harness.formats import RELEASED_FORMAT
from harness.paths import ROOT
from upgrade.callers import recording
from upgrade.callers.exceptions import INTENDED, NOT_RECORDED, Intended
from upgrade.callers.fields import fields_of, losses
from upgrade.callers.replay import Difference, replay
from upgrade.callers.surface import Surface

MARKS = {"directory": pytest.mark.needs("slapd")}


def judge(differences, intended):
    """The differences without an exception, and the exceptions without a difference."""
    unexcused = [str(one) for one in differences if not any(exception.excuses(one) for exception in intended)]
    return unexcused, [exception for exception in intended if not any(map(exception.excuses, differences))]


@pytest.mark.parametrize("name", [pytest.param(name, marks=MARKS.get(name, pytest.mark.smoke)) for name in recording.names()])
def test_the_callers_of_the_last_release_still_succeed(name):
    unexcused, needless = judge(replay(recording.load(name)), [one for one in INTENDED if one.recording == name])
    assert not unexcused, "\n".join([f"in {name}.jsonl:", *unexcused])
    assert needless == [], "these exceptions are no longer needed"


@pytest.mark.smoke
def test_every_operation_and_command_of_the_last_release_has_a_successful_call():
    surface = Surface.load()
    assert surface.store_format == RELEASED_FORMAT, "record the callers of the last release"

    covered = {item for name in recording.names() for step in recording.load(name) for item in surface.covered_by(step)}
    listed = {*NOT_RECORDED, *(f"{command} --json" for command in NOT_RECORDED)}
    assert surface.items() - covered == listed & surface.items()


@pytest.mark.smoke
def test_every_exception_is_announced_in_the_upgrade_notes():
    notes = (ROOT / "docs/operations/upgrading.md").read_text("utf-8")
    version, section = re.search(r"^## Upgrading to (\S+)\n(.*?)^## ", notes, re.MULTILINE | re.DOTALL).groups()
    # Until the next release has a section, the newest one is about the recorded release.
    announced = "" if Surface.load().version.startswith(f"{version}.") else " ".join(section.split())
    assert [one for one in INTENDED if not one.note or one.note not in announced or one.recording not in recording.names()] == []


@pytest.mark.smoke
def test_a_replay_reports_each_kind_of_difference():
    admin = {"request": "GET /plugins/restapi/v1/users/admin", "status": 200, "type": "application/json"}
    steps = [
        {"start": 1, "config": ""},
        admin | {"fields": {"username": "string"}, "save": {"user": ["username"], "gone": ["gone"]}},
        {"command": ["user", "show", "${user}", "--json"], "status": 0, "fields": {"username": "number", "gone": "null"}},
        {"command": ["user", "show", "${gone}"], "status": 0},
        {"command": ["user", "show", "nobody"], "status": 0},
        admin | {"status": 201},
        admin | {"type": "application/xml"},
        admin | {"response_headers": ["Location"]},
    ]
    assert [(one.line, one.what.partition(" (")[0]) for one in replay(steps)] == [
        (3, "username is string instead of number"),
        (3, "gone is missing"),
        (4, "not replayed, because no earlier call has returned gone"),
        (5, "status 3 instead of 0"),
        (6, "status 200 instead of 201"),
        (7, "application/json instead of application/xml"),
        (8, "the header Location is missing"),
    ]


@pytest.mark.smoke
@pytest.mark.parametrize(
    ("old", "new", "lost"),
    [
        ({"a": 1, "b": None, "c": []}, {"a": 2.5, "b": "set", "c": [1], "added": 1}, []),
        ({"a": 1}, {"a": None}, ["a is null instead of number"]),
        ({"a": [{"b": 1}, {"c": 1}]}, {"a": [{"b": 1}]}, ["a[].c is missing"]),
        ({"a": [1]}, {"a": []}, ["a is empty"]),
        ([{"a": 1}], {"items": [{"a": 1}]}, ["the body is object instead of list"]),
        ("<a x='1'><b/></a>", "<a x='2' y='1'><c/><b>text</b></a>", []),
        ("<a x='1'><b><c/></b><b><d/></b></a>", "<a><b><c/></b></a>", ["<a>.@x is missing", "<a>.<b>.<d> is missing"]),
        ("<result>ok</result>", "<error>UserNotFoundException</error>", ["<result> is missing"]),
    ],
)
def test_fields_may_be_added_but_not_lost(old, new, lost):
    old, new = (fields_of(ElementTree.fromstring(body) if isinstance(body, str) else body) for body in (old, new))
    assert list(losses(old, new)) == lost


@pytest.mark.smoke
def test_an_exception_excuses_only_its_own_difference():
    exception = Intended("api", "GET /users", "name is missing", "Users have no name")
    intended, other = Difference(1, "GET /users", "name is missing"), Difference(2, "GET /users/ann", "name is missing")
    assert judge([intended], [exception]) == ([], [])
    assert judge([other], [exception]) == ([str(other)], [exception])
