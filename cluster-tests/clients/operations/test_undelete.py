"""`hearth backup undelete` on real nodes. What returns is tested in process."""

import json
import os
import shutil

import pytest

from harness import uploads
from harness.backups import IDENTITY, RECIPIENT
from harness.cli import cli_output, run_cli
from harness.cluster import leader_and_follower, start_cluster
from harness.node import OLD, Node, jid
from harness.samples import open_sample
from harness.xmpp.client import Raw
from operations.undeletion import delete, populate


def confirm_login(node):
    """An account that was deleted before format 6 returns locked out."""
    assert node.api("GET", "/users/ann", own=True).json()["locked"]
    assert node.api("DELETE", "/lockouts/ann").ok


def assert_returned(node):
    Raw(node).start_tls().login("ann").socket.close()
    for path in ("/users/bob/roster", "/groups/Crew", "/chatrooms/tea"):
        assert jid("ann") in node.api("GET", path).text
    assert "Hello" in node.api("GET", "/users/ann/messages", own=True).text
    assert node.api("GET", "/users/cid").status_code == 404


def test_an_interrupted_undeletion_from_an_encrypted_backup_continues_at_another_node(cleanup, tmp_path):
    # Only an older format deletes the files with their account, so that the backup has to supply them.
    nodes = start_cluster(config=uploads.LISTENER + "[cluster]\nformat = 7\n")
    for node in nodes:
        cleanup.callback(node.kill)
    first, second = leader_and_follower(nodes)
    populate(first)
    people = uploads.People()
    files = {uploads.put(first, people, "ann", f"{n}.jpg", data): data for n, data in enumerate(os.urandom(1 << 20) for _ in range(3))}
    backup, key = tmp_path / "backup", tmp_path / "key"
    key.write_text(IDENTITY)
    cli_output(first, "backup", "--recipient", RECIPIENT, backup)
    delete(first)
    # The sweep would do this ten minutes later.
    for path in [path for node in nodes for path in (node.data / "files").iterdir()]:
        path.unlink()
    for node in nodes:
        node.restart()
    command = ["backup", "undelete", "--identity", key]

    assert "To undelete: 1 user, 1 group, 1 room, 3 files.\nNothing was changed" in cli_output(first, *command, backup, "--missing")
    for selection, status in [((), 2), (("--user=ann", "--user=anne"), 3), (("--user=cid",), 6)]:
        assert run_cli(first, *command, backup, *selection, "--yes").returncode == status
    assert first.api("GET", "/users/ann").status_code == 404

    cut = run_cli(first, *command, "-", "--missing", "--yes", stdin=backup.read_bytes()[:-500_000], binary=True)
    assert cut.returncode == 1 and b"repeating the command" in cut.stderr, cut.stderr
    items = json.loads(cli_output(second, *command, backup, "--missing", "--yes", "--json"))["items"]
    assert {item["kind"] for item in items if item["status"] == "undeleted"} == {"file"}
    for node in nodes:
        assert_returned(node)
        assert all(uploads.https(node, "GET", url).data == data for url, data in files.items())
    cli_output(second, "backup", tmp_path / "after")


def test_after_a_restore_only_backups_of_the_surviving_history_are_accepted(cleanup, tmp_path):
    node = Node().serving()
    cleanup.callback(node.kill)
    populate(node)
    cli_output(node, "backup", tmp_path / "older")
    delete(node)
    for name in ("restored", "abandoned"):
        cli_output(node, "backup", tmp_path / name)
    node.halt()
    shutil.rmtree(node.data)
    run_cli(None, "restore", tmp_path / "restored", "--data-dir", node.data, check=True)
    node.resume()

    cli_output(node, "backup", "undelete", tmp_path / "older", "--user", "ann", "--group", "Crew", "--room", "tea", "--yes")
    assert_returned(node)
    refused = run_cli(node, "backup", "undelete", tmp_path / "abandoned", "--missing")
    assert refused.returncode == 1 and "not from this cluster's history" in refused.stderr, refused.stderr


def undelete_missing(node, backup):
    assert "Undeleted 1 user, 1 group, 1 room." in cli_output(node, "backup", "undelete", backup, "--missing", "--yes")


@pytest.mark.needs("release")
def test_what_the_last_release_backed_up_and_deleted_returns_after_the_upgrade(cleanup, tmp_path):
    node = Node(binary=OLD).serving()
    cleanup.callback(node.kill)
    populate(node)
    (tmp_path / "backup").write_bytes(node.api("GET", "/backup", own=True).content)
    delete(node)
    node.halt()
    node.resume(os.environ["HEARTH_BIN"])

    undelete_missing(node, tmp_path / "backup")
    assert_returned(node)


@pytest.mark.slow
@pytest.mark.parametrize("store_format", [5, 6])
def test_what_an_earlier_release_backed_up_and_deleted_returns_after_the_upgrade(cleanup, store_format):
    sample = open_sample(cleanup, f"{store_format}/deletions")
    node = sample.start()

    undelete_missing(node, sample.folder / "backup")
    if store_format == 5:
        confirm_login(node)
    assert_returned(node)


def test_what_was_backed_up_and_deleted_in_format_4_returns_after_the_upgrade(cleanup):
    sample = open_sample(cleanup, "4/deletions")
    node = sample.start()

    undelete_missing(node, sample.folder / "backup")

    # Format 4 has no tombstones, so an administrator has to confirm the account's login and its place in the room.
    room = node.api("GET", "/chatrooms/tea").json()
    assert (room["membersOnly"], room["owners"]) == (True, [jid("admin")])
    confirm_login(node)
    assert node.api("POST", "/chatrooms/tea/owners/ann").ok
    assert_returned(node)
