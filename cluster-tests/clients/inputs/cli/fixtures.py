"""What a command needs beyond its help. Most need nothing."""

import dataclasses
import pathlib
from collections.abc import Callable

from harness.node import jid
from inputs.cli import files
from inputs.cli.samples import File, json_files
from inputs.experiment import OMITTED, SAMPLE, Call, beside
from inputs.world import World

# Each of these options selects another form of any command that has it.
MODES = ("--file", "--messages", "--administrator", "--follow", "--watch", "--check")


@dataclasses.dataclass(frozen=True)
class Fixture:
    # What each call has in addition to the required inputs and `--yes`.
    base: Call = dataclasses.field(default_factory=dict)
    # More alternative forms, as changes to the base. One that has an option of `MODES` replaces the automatic form of that option.
    forms: tuple[Call, ...] = ()
    samples: dict[str, list] = dataclasses.field(default_factory=dict)
    # Fills the command's working directory, which is also its `XDG_CONFIG_HOME`.
    prepare: Callable[[World, pathlib.Path], None] = lambda world, folder: None
    # The exit statuses of a base call that works.
    statuses: tuple[int, ...] = (0,)
    # The command runs until it is interrupted, so the proxy answers only its first request.
    follows: bool = False
    # Whether to try the options that all commands share.
    tries_shared: bool = False


def given(*names: str) -> Call:
    return dict.fromkeys(names, SAMPLE)


NEW = ["sample", "other"]
KEYS = {"NAME": ["portal", "reports"]}
POSTS = {"MESSAGE": ["$post", "$reply"]}
NODES = {"NODE": ["notes", "phone"]}
UNCONFIRMED = ({"--confirm": OMITTED, "--dry-run": True},)
NODE_OPTION = {"NODE": OMITTED, "--node": SAMPLE}
STOPPED = Fixture(given("--data-dir"), samples={"--data-dir": ["stopped"]}, prepare=files.with_stopped_node)
MEMBERSHIPS = Fixture(given("GROUP"), samples={"--file": json_files({"groupnames": ["Late"]})})
PEOPLE = {"--admin": [jid("dan")], "--member": [jid("sam")], "--owner": [jid("dan")], "--outcast": [jid("dan")]}
ROOM = PEOPLE | {f"--{role}-group": ["Crew"] for role in ("admin", "member", "owner", "outcast")}
CSV = [File(f"username,name\n{name},Eve\n") for name in NEW]
JOBS = [File(f'{{"method": "POST", "path": "groups", "body": {{"name": "{name}"}}}}\n') for name in NEW]
MANIFEST = {"FILE": [File(f"groups:\n  {name}: {{}}\nrooms:\n  {name}: {{}}\n") for name in NEW], "--only": ["rooms"]}
BACKUPS = {"FILE": ["$backup", "$encrypted_backup"]}
ENCRYPTED = {"FILE": "$encrypted_backup", "--identity": SAMPLE}
ARCHIVE = {"FILE": "$archive"}
OTHER_CLUSTER = {"--cluster": ["0b8e7b1e-2f5b-4c0e-9d8f-7a1c2d3e4f50"]}
CONTEXT = Fixture(prepare=files.with_contexts)
DESTINATION = Fixture(samples={"FILE": NEW})
SETTINGS = {
    "--config": [File('domain = "example.org"\n'), File("")],
    "--xmpp-cert": ["$cert"],
    "--xmpp-key": ["$cert_key"],
    "--cluster-secret-file": [File("a-secret-of-the-cluster\n")],
}
CHECKS = (0, 1, 7)

FIXTURES: dict[str, Fixture] = {
    "api": Fixture(
        forms=({"--file": SAMPLE},), samples={"METHOD": ["POST", "PUT"], "PATH": ["/lockouts/dan", "/lockouts/sam"], "--file": json_files({})}
    ),
    "audit follow": Fixture(follows=True),
    "audit list": Fixture(samples={"--user": ["ann"]}),
    "backup": Fixture(samples={"FILE": NEW}, prepare=files.with_old_backups, forms=({"FILE": "single.backup"},)),
    "backup list": Fixture(samples={"TARGET": ["$archive", "other"]}),
    "backup retire": Fixture(samples={"ID": ["offsite", "vault"]}),
    "backup undelete": Fixture(
        {"--user": "gone", "--yes": OMITTED},
        ({"--user": OMITTED, "--missing": True}, ENCRYPTED, ARCHIVE | {"--user": OMITTED, "--missing": True}),
        BACKUPS | OTHER_CLUSTER | {"--user": ["gone", "ann"], "--group": ["gone"], "--room": ["gone"]},
        files.with_deleted_items,
    ),
    "backup verify": Fixture(forms=(ENCRYPTED, ARCHIVE), samples=BACKUPS),
    "bookmark edit": Fixture(given("--name")),
    "bookmark set": Fixture({"--user": "dan"}, forms=({"--user": OMITTED, "--everyone": "true"},)),
    "certificate set": Fixture(given("--cert", "--key"), samples={"--cert": ["$cert", "$other_cert"], "--key": ["$cert_key", "$other_cert_key"]}),
    "cluster drain": Fixture(given("NODE"), forms=(NODE_OPTION,)),
    "cluster history": Fixture(forms=beside("--events")),
    "cluster remove": Fixture(given("NODE"), forms=(NODE_OPTION,)),
    "cluster report": Fixture({"--force": True}, samples={"FILE": NEW}, prepare=files.with_old_file),
    "cluster silence": Fixture(given("--check"), samples={"--check": ["memory", "backup"]}),
    "cluster status": Fixture(statuses=CHECKS),
    "component create": Fixture(given("--secret-file")),
    "component edit": Fixture({"--upload": "true"}),
    "component set-secret": Fixture(given("--secret-file")),
    "config check": Fixture(samples=SETTINGS),
    "context create": Fixture(given("--secret-file"), samples={"URL": ["$url", "$proxy"], "--ca": ["$cert"]}),
    "context delete": CONTEXT,
    "context show": CONTEXT,
    "context test": CONTEXT,
    "context use": CONTEXT,
    "directory check": Fixture(given("--login", "--login-password-file"), statuses=CHECKS),
    "export": DESTINATION,
    "federation check": Fixture(statuses=CHECKS),
    "file delete": Fixture(samples={"FILE": ["$file", "1"]}),
    "file upload": Fixture(samples={"FILE": CSV}),
    "group create": Fixture(given("NAME"), samples={"--file": json_files({"name": "filed"})}),
    "group edit": Fixture(given("--description")),
    "health": Fixture(forms=beside("--ready")),
    "import": Fixture(
        samples={"DUMP": ["$dump", "$other_dump"], "--only": ["users"], "--exclude": ["users"], "--security-xml": [File("not XML")]},
        forms=({"--check": True, "--yes": OMITTED}, {"--check": True, "--against-cluster": True, "--yes": OMITTED}),
        statuses=(0, 1),
    ),
    "job create": Fixture(forms=({"FILE": CSV[0]},), samples={"FILE": JOBS}, statuses=(0, 1)),
    "key create": Fixture(given("--scope", "--expires"), forms=(given("--requests"), given("--issuer", "--subject", "--audience"))),
    "key delete": Fixture(samples=KEYS),
    "key edit": Fixture(given("--scope"), forms=beside("--requests"), samples=KEYS),
    "key rotate": Fixture(samples=KEYS),
    "key self": Fixture(statuses=(1, 3, 4)),
    "key show": Fixture(samples=KEYS),
    "key takeover": Fixture(samples=KEYS),
    "log": STOPPED,
    "man": Fixture(prepare=files.with_directories),
    "manifest apply": Fixture({"--yes": OMITTED}, samples=MANIFEST, forms=({"--prune": True, "--yes": True},)),
    "manifest diff": Fixture(samples=MANIFEST, statuses=(8,)),
    "manifest export": Fixture(samples=MANIFEST),
    "message announce": Fixture(given("TEXT"), samples={"--file": json_files({"body": "Filed"})}),
    "message search": Fixture(forms=beside("--participant"), samples={"--file": NEW}),
    "message send": Fixture(given("TEXT", "--to"), forms=({"--to": OMITTED, "--group": SAMPLE},)),
    "message watch": Fixture(follows=True),
    "oidc bind": Fixture(given("--subject")),
    "oidc check": Fixture(statuses=CHECKS),
    "pubsub delete": Fixture(samples=NODES),
    "pubsub items": Fixture(samples=NODES),
    "pubsub remove": Fixture(samples=NODES),
    "pubsub show": Fixture(samples=NODES),
    "recover": dataclasses.replace(STOPPED, samples=STOPPED.samples | {"--skip-entry": ["1000000"]}),
    "restore": Fixture(forms=(ENCRYPTED, ARCHIVE), samples=BACKUPS | OTHER_CLUSTER | {"--to": ["$archived_time"], "--to-index": ["$archived_index"], "--history": ["2"]}),
    "room create": Fixture(given("ROOM"), samples=ROOM | {"ROOM": NEW, "--file": json_files({"roomName": "filed"})}),
    "room create-many": Fixture(samples={"--file": json_files(*({"chatRooms": [{"roomName": name}]} for name in NEW))}),
    "room delete": Fixture(given("--confirm"), UNCONFIRMED, {"--confirm": ["tea"]}),
    "room edit": Fixture(given("--description"), samples=ROOM | {"--file": json_files({"roomName": "tea"})}),
    "room invite": Fixture(given("JID"), samples={"--file": json_files({"jidsToInvite": [jid("dan")]})}),
    "room list": Fixture(forms=({"--json": True},)),
    "room message delete": Fixture(samples=POSTS),
    "room message edit": Fixture(samples=POSTS),
    "room message show": Fixture(samples=POSTS),
    "roster add": Fixture(given("JID"), samples={"JID": [jid("dan"), jid("sam")], "--file": json_files({"jid": jid("hal")})}),
    "roster edit": Fixture(given("--nickname"), samples={"USER": ["ann", "sam"]}),
    "rule create": Fixture(samples={"FROM": ["user:ann", "user:bob"], "TO": ["user:cid", "user:dan"]}),
    "rule edit": Fixture(given("--description")),
    "rule replace": Fixture(samples={"FILE": json_files({"rules": []}, {"rules": [{"action": "deny", "from": "guests", "to": "anyone"}]})}),
    "secret": DESTINATION,
    "service create": Fixture(given("SERVICE"), samples={"--file": json_files({"serviceName": "filed"})}),
    "state": STOPPED,
    "user create": Fixture(
        given("USER", "--password-file"), samples={"USER": NEW, "--file": json_files({"username": "filed", "password": "secret"})}
    ),
    "user delete": Fixture(given("--confirm"), UNCONFIRMED, {"--confirm": ["ann"]}),
    "user edit": Fixture(given("--name")),
    "user export": DESTINATION,
    "user grant": Fixture(given("--scope")),
    "user import": Fixture(samples={"FILE": CSV, "--passwords": NEW}),
    "user join": MEMBERSHIPS,
    "user leave": MEMBERSHIPS,
    "user list": Fixture(
        forms=beside("--property-key"),
        samples={"--url": ["$url"], "--context": ["sample"], "--data-dir": ["$data"]},
        prepare=files.with_contexts,
        tries_shared=True,
    ),
    "user password": Fixture(given("--password-file")),
    "vcard set": Fixture(samples={"--file": [File(f"<vCard xmlns='vcard-temp'><FN>{name}</FN></vCard>") for name in NEW]}),
    "watch": Fixture(follows=True),
    "webhook edit": Fixture(given("--receiver"), forms=({"WEBHOOK": "$message_webhook", "--messages": True},)),
}
