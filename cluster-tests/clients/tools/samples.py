"""Writes the samples in `released` that `harness/samples.py` opens, each with the release of its store format.

    PYTHONPATH=cluster-tests/clients python -m tools.samples FOLDER 3/chat 4/gap

FOLDER has the binaries, as `hearth-0.3` and so on. A sample never changes, so name only new ones. It contains the name of the host
that wrote it; `unshare --uts` lets you choose one.
"""

import contextlib
import datetime
import functools
import json
import os
import pathlib
import sys
import tempfile
from collections.abc import Callable

from harness import uploads
from harness.backups import Archive, BackupFollower, applied_index, backup_key
from harness.chat_api import Dialogue, call, create_key, displayed, edit, position, reactions, ready, reply, send, stanza_id, succeeds
from harness.cli import cli_output, run_cli
from harness.contents.run import KEEPING, Contents, pack
from harness.faults.files import flip
from harness.imports import archive as imported
from harness.node import PASSWORD, Node, jid
from harness.offline import create_group, groups, start_all
from harness.paths import RELEASED
from harness.rest import create_user
from harness.samples import members
from harness.servers.webhooks import Receiver, allowing
from harness.waiting import eventually
from harness.xmpp.client import Raw, wait_for_pubsub
from harness.xmpp.stanzas import change, finish
from harness.xmpp.user import body, create_room
from operations import undeletion
from storage.support import UNLIMITED, add_history, add_reader, archive, compact, noise, segments
from upgrade import imports
from xmpp import vcards
from xmpp.privacy import BLOCKING


class Writer:
    """Starts the nodes of one sample, and collects its facts and its other files."""

    def __init__(self, cleanup: contextlib.ExitStack, binaries: pathlib.Path, store_format: int) -> None:
        self.cleanup, self.binaries, self.store_format = cleanup, binaries, store_format
        self.binary = os.environ["HEARTH_BIN"] = self.release(store_format)
        self.folder = self._temporary_folder()
        self.nodes: list[Node] = []
        self.facts: dict[str, object] = {}

    def release(self, store_format: int) -> str:
        return str(self.binaries / f"hearth-0.{store_format}")

    def node(self, config: str = "") -> Node:
        return self._start([Node(config, start=False)])[0]

    def cluster(self, first_port: int, config: str = "") -> list[Node]:
        """The stores keep the ports, so each sample needs its own, below those of `harness/ports.py`."""
        self.facts["members"] = addresses = [f"127.0.0.1:{first_port + number}" for number in range(3)]
        nodes = self._start(members(addresses, config))
        eventually(lambda: len(nodes[0].voters()) == 3, "all voters")
        return ready(nodes)

    def receiver(self, port: int) -> Receiver:
        """The same holds for the port of a webhook."""
        self.facts["receiver"] = port
        return Receiver(self._temporary_folder(), port)

    def save(self, file: pathlib.Path) -> None:
        for number, node in enumerate(self.nodes, 1):
            node.halt()
            node.data.rename(self.folder / f"node{number}")

        self.facts["written"] = datetime.datetime.now(datetime.UTC).isoformat()
        (self.folder / "facts.json").write_text(json.dumps(self.facts, indent=1))
        pack(self.folder, file)

    def _start(self, nodes: list[Node]) -> list[Node]:
        self.nodes = nodes
        for node in nodes:
            self.cleanup.callback(node.kill)
        start_all(nodes)
        return nodes

    def _temporary_folder(self) -> pathlib.Path:
        return pathlib.Path(self.cleanup.enter_context(tempfile.TemporaryDirectory(prefix="hearth-sample-")))


def set_property(node: Node, key: str, value: str) -> None:
    succeeds(node.api("POST", "/system/properties", json={"key": key, "value": value}))
    assert node.api("GET", f"/system/properties/{key}").json()["value"] == value


def guests(sample: Writer) -> None:
    set_property(sample.node(), "xmpp.auth.anonymous", "true")


def archiving_properties(sample: Writer) -> None:
    node = sample.node()
    set_property(node, "conversation.messageArchiving", "false")
    set_property(node, "conversation.maxAge", "1")


def blocklist(sample: Writer) -> None:
    node = sample.node()
    create_user(node, "amy")
    amy = Raw(node).start_tls().login("amy")
    change(amy, f"<block xmlns='{BLOCKING}'><item jid='eve@b.org'/><item jid='a.org'/></block>")
    finish(amy)


def two_vcards(sample: Writer) -> None:
    """Ann has a vcard-temp and a vCard4 that know nothing of each other."""
    node = sample.node()
    create_user(node, "ann")
    wait_for_pubsub(node, "ann")

    ann = Raw(node, "tls").login("ann")
    old, new = ["<FN>Spark</FN>", "<TITLE>Chef</TITLE>"], [vcards.fn("Gajim"), "<role><text>Cook</text></role>", vcards.GENDER]
    change(ann, vcards.legacy("".join(old)))
    change(ann, vcards.publication("".join(new)))
    assert (vcards.read_legacy(ann), vcards.read_vcard4(ann)) == (old, new)


def no_issuers(sample: Writer) -> None:
    """The API key `portal`, and a webhook that the first administrator has created."""
    receiver = sample.receiver(9971)
    node = sample.node(allowing(receiver))
    create_user(node, "reader")

    _, sample.facts["key"] = create_key(node, "users:read", name="portal")
    created = call(node, "POST", "/webhooks", auth=("admin", PASSWORD), json={"url": receiver.url, "messages": {}})
    sample.facts["webhook"] = succeeds(created).json()["id"]


def deleted_keys(sample: Writer) -> None:
    """Three API keys for the account `desk` have each created a webhook. Only the key `surviving` is left."""
    receiver = sample.receiver(9972)
    node = sample.node(allowing(receiver))
    create_user(node, "desk")

    sample.facts["webhooks"] = webhooks = []
    for name in ("first", "second", "surviving"):
        _, key = create_key(node, "archive:read", account="desk", name=name)
        webhooks.append(succeeds(call(node, "POST", "/webhooks", key, json={"url": receiver.url, "messages": {}})).json()["id"])
    for name in ("first", "second"):
        succeeds(call(node, "DELETE", f"/keys/{name}"))


def dialogue(nodes: list[Node], kind: str) -> dict[str, object]:
    """Ann writes four messages, corrects the first and retracts the third. Bob reacts to the second, and has read the first."""
    talk = Dialogue(nodes, kind)
    first, second, secret = talk.write(body("first")), talk.post("second"), talk.write(body("secret"))
    last = talk.write(body("last") + reply(talk.name(first)) + "<thread>t1</thread>")
    talk.edit("client", first, "first, corrected")
    talk.retract("client", secret)
    talk.answer(reactions(talk.name(second), "👍"))
    talk.answer(displayed(talk.name(first)))
    talk.write(displayed(talk.name(last)))
    if talk.is_room:
        succeeds(nodes[0].api("POST", f"/chatrooms/{talk.archive.partition('@')[0]}/members/{talk.ann.user}"))

    ids = [stanza_id(message) for message in (first, second, secret, last)]
    return {"ann": talk.ann.user, "bob": talk.bob.user, "to_ann": talk.to_ann, "to_bob": talk.to_bob, "archive": talk.archive, "ids": ids}


def chat(sample: Writer) -> None:
    """A cluster with a dialogue in a chat and one in a room, a correction of a distant message, and a message with metadata."""
    nodes = sample.cluster(9973, uploads.LISTENER)
    sample.facts["position"] = position(nodes[0])
    sample.facts["dialogues"] = [dialogue(nodes, "chat"), dialogue(nodes, "room")]

    long = Dialogue(nodes, "chat")
    sample.facts["distant"] = [long.archive, stanza_id(long.write(body("distant"), "distant"))]
    for number in range(249):
        long.ann.message(long.to_bob, body("filler"), f"filler{number}")
    long.write(body("the 250th message after it", "distant"))

    # During a rolling upgrade, the next release could write metadata and edits in this format.
    newer = nodes[2]
    newer.halt()
    newer.resume(sample.release(4))
    mixed = Dialogue(ready(nodes), "chat")
    id = send(newer, mixed.bob.user, "mixed", mixed.ann.user, metadata={"a": 1})["id"]
    succeeds(edit(newer, mixed.ann.user, id, "mixed, edited"))
    assert mixed.bob.expect("message", child="replace").body == "mixed, edited"
    sample.facts["mixed"] = mixed.bob.user


def fill(node: Node, count: int, size: int) -> list[str]:
    """Sends messages to `reader` that differ only in their beginning, so that the sample compresses well."""
    add_reader(node)
    rest = noise(size)[12:]
    bodies = [noise(12) + rest for _ in range(count)]
    for text in bodies:
        send(node, "reader", text)
    return bodies


def few_messages(sample: Writer) -> None:
    sample.facts["bodies"] = fill(sample.node(), 3, 2000)


def compacted_messages(sample: Writer) -> None:
    """Messages that are only in sled's tables, and no longer in the log. Release 0.3 could not compact, so a later one stands in."""
    os.environ["HEARTH_BIN"] = sample.release(7)
    node = sample.node("[cluster]\nformat = 3\n")
    sample.facts["bodies"] = fill(node, 200, 3000)
    compact(node)

    # From the second start on, sled's page table saves it from reading the records.
    node.restart()
    node.restart()


def large(sample: Writer, is_cluster: bool) -> None:
    """Stores of over 16 MiB. Smaller ones are migrated at once."""
    nodes = sample.cluster(9976) if is_cluster else [sample.node()]
    sample.facts["bodies"] = bodies = fill(nodes[0], 190, 30_000)
    for node in nodes:
        assert archive(node) == bodies and not (node.data / "tables").exists()
        eventually(lambda node=node: (node.data / "log/db").stat().st_size > 16 << 20, "a large store")


def gap(sample: Writer) -> None:
    """`hearth recover` has dropped a damaged block of the archive, and left no record of that."""
    node = sample.node()
    bodies = fill(node, 300, 200)
    compact(node)
    node.halt()

    flip(segments(node)[0])
    run_cli(node, "recover", "--yes", via="data-dir", check=True)
    node.resume()
    sample.facts["kept"] = kept = eventually(lambda: archive(node), "the messages")
    assert 0 < len(kept) < len(bodies)


def unlimited_backup(sample: Writer) -> None:
    """No store, but the backup of a node that keeps messages for ever."""
    node = sample.node(UNLIMITED)
    add_history(node, node.data.parent)
    cli_output(node, "backup", sample.folder / "backup")
    sample.nodes = []


def unarchived_messages(sample: Writer) -> None:
    """Ann has written to a room that is logged, and to two that are not."""
    node = sample.node()
    create_user(node, "ann")
    sample.facts["rooms"] = rooms = {name: create_room(node, jid("ann"), logEnabled=name == "logged") for name in ("logged", "unlogged", "cleared")}
    for name, room in rooms.items():
        for number in range(26):  # one more than the discussion history holds
            send(node, room, f"{name} {number}", "ann")


def deletions(sample: Writer) -> None:
    """A backup, and the store after the deletion of some of what it has."""
    node = sample.node()
    undeletion.populate(node)
    (sample.folder / "backup").write_bytes(node.api("GET", "/backup", own=True).content)
    undeletion.delete(node)


def unlogged_rooms(sample: Writer, interrupted: bool) -> None:
    """An import that has left out the room messages that only the Monitoring plugin had, and its dump."""
    node = sample.node()
    create_user(node, "ann")
    imports.import_with(sample.binary, node, imports.write_rooms(sample.folder), interrupted=interrupted)

    sample.facts["stored"] = stored = len(imported(node, "ann", to=imports.LOGGED))
    assert 0 < stored < 1100 if interrupted else stored == 1100
    assert imported(node, "ann", to=imports.UNLOGGED) == []
    send(node, "ann", "a live message")


def removals(sample: Writer, interrupted: bool) -> None:
    """An import and its dump. An administrator has removed some of it."""
    node = sample.node()
    imports.import_with(sample.binary, node, imports.write_company(sample.folder), interrupted=interrupted)
    imports.remove(node)


def revivals(sample: Writer) -> None:
    """Like `removals`, but a second import has added the removed items again."""
    removals(sample, interrupted=False)
    (node,) = sample.nodes
    succeeds(node.api("DELETE", f"/system/properties/{imports.COLOUR}"))
    imports.import_with(sample.binary, node, sample.folder / "openfire.sql")


def continuous_backup(sample: Writer) -> None:
    """A store, and the archive that a follower has written of it. Its files are not linked."""
    node, target = sample.node(KEEPING), Archive(sample.folder / "archive")
    sample.facts["key"] = key = backup_key(node)
    with BackupFollower(target, [node], key):
        target.wait_for_bases()
        Contents("old", store_format=sample.store_format).fill([node])
        create_group(node, "Old")
        sample.facts |= {"groups": sorted(groups(node)), "index": applied_index(node)}
        target.catch_up(node)


SAMPLES: dict[str, Callable[[Writer], None]] = {
    "2/blocklist": blocklist,
    "2/two-vcards": two_vcards,
    **{f"{number}/guests": guests for number in (2, 3)},
    "3/archiving-properties": archiving_properties,
    "3/no-issuers": no_issuers,
    "3/chat": chat,
    "3/few-messages": few_messages,
    "3/compacted-messages": compacted_messages,
    "3/large-store": functools.partial(large, is_cluster=False),
    "3/large-cluster": functools.partial(large, is_cluster=True),
    "4/deleted-keys": deleted_keys,
    "4/gap": gap,
    "4/unlimited-backup": unlimited_backup,
    "4/unarchived-messages": unarchived_messages,
    "4/unlogged-rooms-finished": functools.partial(unlogged_rooms, interrupted=False),
    "4/unlogged-rooms-interrupted": functools.partial(unlogged_rooms, interrupted=True),
    **{f"{number}/deletions": deletions for number in (4, 5, 6)},
    **{f"{number}/removals-finished": functools.partial(removals, interrupted=False) for number in (4, 5, 6)},
    **{f"{number}/removals-interrupted": functools.partial(removals, interrupted=True) for number in (4, 5, 6)},
    **{f"{number}/revivals": revivals for number in (4, 5)},
    "6/continuous-backup": continuous_backup,
}


def main(binaries: str, *names: str) -> None:
    for name in names:
        with contextlib.ExitStack() as cleanup:
            sample = Writer(cleanup, pathlib.Path(binaries).resolve(), int(name.partition("/")[0]))
            SAMPLES[name](sample)
            sample.save(RELEASED / f"{name}.tar.xz")


if __name__ == "__main__":
    main(*sys.argv[1:])
