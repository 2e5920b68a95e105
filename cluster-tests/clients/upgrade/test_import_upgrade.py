"""Repeating an import of an earlier release, which has left no receipt."""

import json
import os

import pytest

from harness.imports import archive, compare, counts
from harness.node import OLD, Node
from harness.openfire import run, run_import
from harness.samples import open_sample
from upgrade.imports import COLOUR, LOGGED, MESSAGES, REMOVED, UNLOGGED, import_with, remove, write_company

ENDINGS = ["finished", "interrupted"]


def upgraded(cleanup, name):
    """The node of a sample, the dump that it has imported, and the sample's facts."""
    sample = open_sample(cleanup, name)
    return sample.start(), sample.folder / "openfire.sql", sample.facts


@pytest.mark.parametrize("ending", [pytest.param("finished", marks=pytest.mark.slow), "interrupted"])
def test_a_repeated_import_adds_the_history_of_unlogged_rooms_and_duplicates_nothing(cleanup, ending):
    """0.4 left out the room messages that only the Monitoring plugin had."""
    node, dump, facts = upgraded(cleanup, f"4/unlogged-rooms-{ending}")
    stored = facts["stored"]

    report = json.loads(run_import("--check", "--against-cluster", "--json", dump, url=node.url)[1])["report"]
    assert counts(report["tables"]["ofmessagearchive"]) == {"read": 1200, "imported": 100, "duplicates": 1100}
    missing = len(MESSAGES) - stored
    status, kinds = compare(node, dump)
    assert (status, counts(kinds["messages"])) == (1, {"same": stored, "new": missing})
    assert counts(run(node, dump, "--yes")["messages"]) == {"new": missing}
    assert "messages" not in run(node, dump, "--yes")
    status, kinds = compare(node, dump)
    assert (status, counts(kinds["messages"])) == (0, {"same": len(MESSAGES)})
    for room in (LOGGED, UNLOGGED):
        assert archive(node, "ann", to=room) == [body for to, body in MESSAGES if to == room]


def left_out(kinds):
    return {name for tally in kinds.values() for name, _ in tally["removals"]}


def assert_stays_removed(node, dump, tmp_path):
    assert REMOVED <= left_out(compare(node, dump)[1])
    for options in ((), ("--replace",)):
        assert REMOVED <= left_out(run(node, dump, *options))
    paths = ("/users/fired", "/users/maiden", "/users/erased", "/groups/Temps", "/chatrooms/deals")
    assert [node.api("GET", path).status_code for path in paths] == [404] * len(paths)
    assert not node.api("GET", "/chatrooms/lobby").json().get("memberGroups")
    assert not node.api("GET", "/users/ann/roster").json().get("rosterItem")
    assert node.api("GET", f"/system/properties/{COLOUR}").json()["value"] == "green"
    assert len(archive(node, "ann", to=LOGGED)) == 1100

    # The receipt survives a restart, and an account that no import has stored arrives with its data.
    node.restart()
    kinds = run(node, write_company(tmp_path, names=("ann", "bob", "fired", "late")), "--only", "users")
    assert (kinds["users"]["new"], kinds["vcards"]["new"]) == (1, 1) and "vCard of bob" in left_out(kinds)


@pytest.mark.needs("release")
@pytest.mark.parametrize("ending", ENDINGS)
def test_what_was_removed_under_the_last_release_stays_removed(tmp_path, cleanup, ending):
    node = Node(binary=OLD).serving()
    cleanup.callback(node.kill)
    dump = write_company(tmp_path)
    import_with(OLD, node, dump, interrupted=ending == "interrupted")
    remove(node)
    node.halt()
    node.resume(os.environ["HEARTH_BIN"])

    assert_stays_removed(node, dump, tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("ending", ENDINGS)
@pytest.mark.parametrize("store_format", [4, 5, 6])
def test_what_was_removed_under_an_earlier_release_stays_removed(tmp_path, cleanup, store_format, ending):
    node, dump, _ = upgraded(cleanup, f"{store_format}/removals-{ending}")
    assert_stays_removed(node, dump, tmp_path)


@pytest.mark.parametrize("store_format", [pytest.param(4, marks=pytest.mark.slow), 5])
def test_the_comparison_lists_what_an_earlier_release_has_revived(cleanup, store_format):
    """Before 0.6, a repeated import added removed items again."""
    node, dump, _ = upgraded(cleanup, f"{store_format}/revivals")

    def revived():
        out = run_import("--check", "--against-cluster", "--json", dump, url=node.url)[1]
        return {line.split(" (removed ")[0] for line in json.loads(out)["revived"]}

    assert revived() == REMOVED | {f"property {COLOUR}"}
    assert "Probably revived by an earlier import\n  account " in run_import("--check", "--against-cluster", dump, url=node.url)[1]

    assert node.api("DELETE", "/users/fired").ok
    run(node, dump)
    assert "account fired" not in revived() and node.api("GET", "/users/fired").status_code == 404
