"""Prepares the files and directories that commands work on."""

import datetime
import pathlib
import shutil

from harness.backups import Archive, BackupFollower, applied_index, backup_key
from harness.cli import run_cli
from harness.cluster import start_cluster
from harness.node import DOMAIN, SECRET, jid
from harness.openfire import write_dump
from harness.ports import free_address
from inputs.cli.samples import SAMPLES
from inputs.world import OPENFIRE, World


def prepare(world: World, proxy_url: str) -> None:
    """Adds the paths of the files that commands only read to `world.ids`, and the ids that only commands need."""
    world.ids |= {"proxy": proxy_url, "url": world.node.url, "data": world.node.data, "address": free_address()}
    for part in (items, backups, dumps, stopped_node, settings):
        part(world)


def items(world: World) -> None:
    world.openfire("POST /users/sam/roster", {"jid": jid("bob")})
    world.openfire(f"POST /chatrooms/tea/owners/{jid('dan')}?servicename=games")
    world.openfire("POST /system/properties", {"key": "lamp.color", "value": "amber"})
    world.api("PUT /certificate", world.certificates[DOMAIN].body())
    for name in ("ann", "bob"):
        world.api(f"PUT {OPENFIRE}/users/{name}/vcard", f"<vCard xmlns='vcard-temp'><FN>{name}</FN></vCard>", "application/xml")

    filtered = {"url": world.receiver.url, "authorization": "Bearer token", "messages": {"to": ["dan"], "room": ["tea"]}}
    world.ids["message_webhook"] = world.api("POST /webhooks", filtered)["id"]
    for name, path in (("device", "users/ann/devices"), ("registration", "users/ann/push"), ("silence", "cluster/silences"), ("file", "files")):
        world.ids[name] = world.api(f"GET /{path}")[f"{name}s"][0]["id"]


def backups(world: World) -> None:
    """Each has a user, a group and a room that the node has deleted since."""
    archive = Archive(world.folder / "archive")
    world.ids["archive"] = archive.target

    with BackupFollower(archive, [world.node], backup_key(world.node)):
        archive.wait_for_bases()
        backup_files(world)
        world.ids |= {"archived_index": applied_index(world.node), "archived_time": datetime.datetime.now(datetime.UTC).isoformat()}
        archive.catch_up(world.node)

        with_deleted_items(world, world.folder)
        archive.catch_up(world.node)


def backup_files(world: World) -> None:
    world.openfire("POST /users", {"username": "gone", "password": "secret"})
    world.openfire("POST /groups", {"name": "gone"})
    world.openfire("POST /chatrooms", {"roomName": "gone", "persistent": True})

    for name, options in (("backup", []), ("encrypted_backup", ["--recipient", *SAMPLES["--recipient"]])):
        world.ids[name] = world.folder / name
        run_cli(world.node, "backup", world.ids[name], *options, check=True)
        world.openfire("POST /users/gone/groups/Late")


def dumps(world: World) -> None:
    properties = {"plugin.restapi.enabled": "true", "plugin.restapi.httpAuth": "secret", "plugin.restapi.secret": "the-old-api-secret"}

    # The rule of the second service is an open decision, so an import needs `--yes`.
    tables = {
        "ofmucservice": [{"serviceid": 1, "subdomain": "conference"}, {"serviceid": 2, "subdomain": "board"}],
        "ofmucserviceprop": [{"serviceid": 2, "name": "create.anyone", "propvalue": "true"}],
    }

    for name, usernames in (("dump", ["ann", "kim"]), ("other_dump", ["lee"])):
        (world.folder / name).mkdir()
        users = [{"username": username, "plainpassword": "other"} for username in usernames]
        world.ids[name] = write_dump(world.folder / name, properties, ofuser=users, **tables)


def stopped_node(world: World) -> None:
    """A member of a cluster, because a single node has nothing to recover from."""
    nodes = start_cluster()
    try:
        nodes[0].halt()
        world.ids["stopped"] = shutil.copytree(nodes[0].data, world.folder / "stopped")
    finally:
        for node in nodes:
            node.kill()


def settings(world: World) -> None:
    for prefix, name in (("", DOMAIN), ("other_", "other.example")):
        world.ids |= {f"{prefix}cert": world.certificates[name].cert, f"{prefix}cert_key": world.certificates[name].key}

    world.ids["contexts"] = world.folder / "contexts"
    variables = {"XDG_CONFIG_HOME": str(world.ids["contexts"])}
    for name, url in (("sample", world.node.url), ("other", world.ids["proxy"])):
        run_cli(None, "context", "create", name, url, "--secret-file", "-", stdin=SECRET, environment=variables, check=True)


def with_deleted_items(world: World, _: pathlib.Path) -> None:
    for kind in ("users", "groups", "chatrooms"):
        world.openfire(f"DELETE /{kind}/gone", may_fail=True)


def with_contexts(world: World, folder: pathlib.Path) -> None:
    shutil.copytree(world.ids["contexts"], folder, dirs_exist_ok=True)


def with_stopped_node(world: World, folder: pathlib.Path) -> None:
    shutil.copytree(world.ids["stopped"], folder / "stopped")


def with_directories(_: World, folder: pathlib.Path) -> None:
    for name in ("sample", "other"):
        (folder / name).mkdir()


def with_old_backups(world: World, folder: pathlib.Path) -> None:
    with_directories(world, folder)
    for day in (1, 2):
        shutil.copy(world.ids["backup"], folder / f"sample/hearth-2020-01-0{day}T000000Z.backup")


def with_old_file(_: World, folder: pathlib.Path) -> None:
    (folder / "sample").write_text("old")
