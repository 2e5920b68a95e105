"""Follows the manual's main procedures with the commands that its pages print, and checks their output and their effect."""

import asyncio
import datetime
import json
import re
import shutil
import signal
import tomllib
import types

import pytest
import requests

from harness.deployed_follower import assignments, await_restorable, running, unit_command
from harness.machine import Machine, replacement_ports
from harness.manual import BLOCK, PAGES, PROCEDURES, Example, following
from harness.node import PASSWORD
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import logged_in

CONFIG = dict(BLOCK.findall(PAGES[PROCEDURES["cluster"]]))["toml"]
ARCHIVE = "var/lib/hearth-archive"


@pytest.fixture
def new_machine(cleanup, tmp_path):
    ports = replacement_ports()

    def create(number):
        machine = Machine(number, ports, tmp_path)
        cleanup.callback(machine.destroy)
        return machine

    return create


def prepare_to_join(machine, member):
    shutil.copy(member.root / "etc/hearth/cluster-secret", machine.root / "etc/hearth")
    machine.configure(CONFIG)


def cluster_id(machines):
    """Waits until the machines are the voters of one cluster."""
    eventually(lambda: all(machine.is_ready() for machine in machines), "all nodes are ready")
    eventually(lambda: len(overview(machines[0])["voters"]) == len(machines), "all nodes vote")
    (only,) = {overview(machine)["clusterId"] for machine in machines}
    return only


def overview(machine):
    return json.loads(machine.run("hearth api GET '/hearth/v1/cluster'"))


def names(machine, kind):
    return set(machine.run(f"hearth {kind} list --quiet").split())


@pytest.fixture
def machines(new_machine):
    """A cluster that is set up as cluster.md says."""
    first, *others = machines = [new_machine(number) for number in (1, 2, 3)]
    with following("cluster") as step:
        first.follow(step("hearth secret"))
        first.configure(CONFIG)
        for machine in others:
            prepare_to_join(machine, first)
        start = step("systemctl enable")
        for machine in machines:
            machine.follow(start)
        cluster_id(machines)
        others[0].follow(step("hearth cluster status"), TIMEOUT)
    return machines


def check_secrets(file, url):
    secrets = tomllib.loads(file.read_text())
    assert file.stat().st_mode & 0o077 == 0
    for credentials in ({"auth": ("admin", secrets["admin_password"])}, {"headers": {"Authorization": secrets["api_secret"]}}):
        assert requests.get(f"{url}/plugins/restapi/v1/users", timeout=TIMEOUT, **credentials).ok
    return secrets


def xmpp_endpoint(machine, data):
    return types.SimpleNamespace(certificate=data / "xmpp-cert.pem", ports={"starttls": machine.ports[5222]})


@pytest.mark.smoke
def test_the_first_start_ends_with_a_delivered_message(new_machine):
    machine = new_machine(1)
    listeners = {"rest": 9090, "xmpp": 5222, "xmpps": 5223, "files": 5443}
    options = " ".join(f"--{name}-listen 127.0.0.1:{machine.ports[port]}" for name, port in listeners.items())

    async def chat(examples):
        async with logged_in(xmpp_endpoint(machine, machine.root / "data"), "mira@localhost/laptop", password=PASSWORD) as client:
            client.send_presence()
            await client.get_roster(timeout=TIMEOUT)
            machine.follow(examples[:1], TIMEOUT)
            machine.follow(examples[1:])
            return (await client.wait("message"))["body"]

    with following("first-start") as step:
        (serve,) = step("hearth serve")
        with machine.terminal(f"exec {serve.command} {options}") as server:
            assert server.wait(r"serving http://.*\n") is None, server.screen
            # Other threads can log between the lines with the secrets.
            assert serve.shows(re.sub(r"(?m)^\d{4}-(?!.*serving http://).*", "", server.screen)), server.screen
            assert all(secret in server.screen for secret in check_secrets(machine.root / "data/secrets.toml", machine.url).values())
            machine.follow(step("hearth user create"))
            assert asyncio.run(chat(step("hearth session list"))) == "Hello, Mira"
            server.process.send_signal(signal.SIGINT)
            assert server.wait() == 0, server.screen


def test_a_cluster_is_set_up_and_recovered_from_its_last_node(machines, new_machine):
    *lost, survivor = machines
    check_secrets(lost[0].data / "secrets.toml", survivor.url)
    lost[0].run("hearth user create mira")
    assert names(survivor, "user") == {"admin", "mira"}
    old = cluster_id(machines)
    for machine in lost:
        machine.destroy()

    with following("quorum-loss") as step:
        survivor.follow(step("systemctl stop"))
        assert old in survivor.follow(step("hearth recover"))
        report = survivor.follow(step("hearth recover"))
        assert old in report, "the dry run has changed the node"
        survivor.follow(step("systemctl start"))
        survivor.run("hearth user create tobias")
        replacements, join = [new_machine(machine.number) for machine in lost], step("mv")
        for machine in replacements:
            prepare_to_join(machine, survivor)
            machine.follow(join)
        new = cluster_id([survivor, *replacements])
        survivor.follow(step("hearth cluster status"), TIMEOUT)
    assert new != old and new in report
    for machine in replacements:
        assert names(machine, "user") == {"admin", "mira", "tobias"}


@pytest.mark.needs("age")
def test_a_cluster_is_backed_up_and_restored(machines):
    first, *others = machines
    old = cluster_id(machines)
    first.run("hearth user create mira")
    with following("backup") as step:
        first.follow(step("hearth backup"))
        first.follow(step("hearth backup --keep"))
        first.follow(step("systemctl enable"))
        first.follow(step("hearth backup verify"))
        first.follow(step("age-keygen"))
        for file in ("/backup/hearth-*", "hearth.backup", "/var/lib/hearth-backups/*"):
            assert first.query(f"hearth backup verify {file}")["users"] == 2
        assert (first.root / "backup/hearth.backup.age").read_bytes().startswith(b"age-encryption.org/")

        first.run("hearth user create tobias")
        stop = step("systemctl stop")
        for machine in reversed(machines):
            machine.follow(stop)
        report = first.follow(step("install"))
        start = step("systemctl start")
        for machine in machines:
            machine.follow(start)
    new = cluster_id(machines)
    assert new != old and new in report
    for machine in others:
        assert names(machine, "user") == {"admin", "mira"}


@pytest.fixture
def standalone(new_machine):
    machine = new_machine(1)
    machine.configure(CONFIG.partition("[cluster]")[0])
    machine.run("systemctl start hearth")
    return machine


@pytest.fixture
def start_follower(cleanup):
    """Does what `systemctl start hearth-backup-follow` would on `host`, with the settings that continuous-backup.md shows first."""
    settings = next(assignments(block) for language, block in BLOCK.findall(PAGES[PROCEDURES["continuous-backup"]]) if language == "ini")

    def start(host, nodes, key=None):
        key = key or nodes[0].run("hearth key create follower --scope backup:read --expires never")
        variables = settings | {"HEARTH_URL": ",".join(node.url for node in nodes), "HEARTH_API_SECRET": re.search(r"hearth_follower_\S+", key)[0]}
        follower = cleanup.enter_context(running(unit_command(variables, host.root), variables))
        await_restorable(follower, host.root / ARCHIVE)
        return follower

    return start


def await_archived(node, host):
    """Waits until the archive on `host` has everything that the cluster has committed by now."""
    cluster = overview(node)
    committed = int(re.search(r"(?m)^committed +(\d+)", node.run("hearth cluster status || true"))[1])
    # The status commits an entry of its own. A follower holds entries that are no writes for five minutes, unless a write follows.
    node.run(f"hearth property set test.archived {committed}")

    def is_archived():
        periods = host.query(f"hearth backup verify /{ARCHIVE}")["periods"]
        return any(period["cluster"] == cluster["clusterId"] and period["lastIndex"] >= committed for period in periods)

    eventually(is_archived, f"entry {committed} is in the archive")


def test_a_continuous_backup_is_set_up(standalone, new_machine, start_follower):
    vault = new_machine(4)
    with following("continuous-backup") as step:
        key = standalone.follow(step("hearth key create"))
        step("systemctl enable --now hearth-backup-follow")
        start_follower(vault, [standalone], key)
        # The target is a temporary directory on this host, and the table cuts it short.
        standalone.follow([one._replace(output=re.sub(r"\S+:/\S+", "…", one.output)) for one in step("hearth backup followers")], TIMEOUT)
        vault.follow(step("hearth backup verify"))


def test_a_cluster_returns_to_the_moment_before_a_mistake(standalone, start_follower):
    start_follower(standalone, [standalone])
    standalone.run("hearth user create mira; hearth user create tobias; hearth group create Sales")
    standalone.run("hearth key create portal --scope users:read --expires never")
    before = datetime.datetime.now(datetime.UTC).isoformat()
    standalone.run("hearth group delete Sales --yes; hearth user lock tobias; hearth key delete portal --yes")
    await_archived(standalone, standalone)

    with following("point-in-time-restore") as step:
        standalone.follow(step("systemctl stop"))
        standalone.follow(example._replace(command=re.sub(r"(?<=--to )\S+", before, example.command)) for example in step("install"))
        standalone.follow(step("systemctl start"))
    assert names(standalone, "group") == {"Sales"}
    assert not standalone.query("hearth user show tobias")["locked"]
    await_archived(standalone, standalone)


def test_a_lost_cluster_is_rebuilt_from_its_archive(machines, new_machine, start_follower):
    *main_site, survivor = machines
    replacement = new_machine(4)
    follower = start_follower(replacement, machines)
    survivor.run("hearth user create mira")
    await_archived(survivor, replacement)
    old = cluster_id(machines)
    for machine in main_site:
        machine.destroy()
    follower.kill()

    with following("disaster-recovery") as step:
        # The page begins with the restore, which is the last step here.
        restore, start = step("hearth restore"), step("systemctl start")
        assert old in survivor.follow(step("systemctl stop"))
        assert old in replacement.follow(step("hearth backup verify"))
        prepare_to_join(replacement, survivor)
        replacement.follow(restore)
        replacement.follow(start)
    assert cluster_id([replacement]) != old
    assert names(replacement, "user") == {"admin", "mira"}


def test_a_deletion_is_undone(standalone, start_follower):
    machine = standalone
    machine.run("hearth user create ann; hearth user create bob; hearth group create Pupils; hearth room create staff")
    machine.run("hearth group add Pupils ann bob; hearth backup /backup/hearth.backup; hearth user delete ann --confirm=ann")

    with following("undelete") as step:
        machine.follow(step("hearth backup undelete"))
        assert names(machine, "user") == {"admin", "bob"}
        machine.follow(step("hearth backup undelete"))
        assert names(machine, "user") == {"admin", "ann", "bob"}

        machine.run("hearth user delete bob --confirm=bob; hearth group delete Pupils --yes; hearth room delete staff --confirm=staff")
        machine.follow(step("hearth backup undelete"))
        machine.follow(step("hearth backup undelete"))

        start_follower(machine, [machine])
        machine.run("hearth user create carla; hearth user delete carla --confirm=carla")
        await_archived(machine, machine)
        machine.follow(step("hearth backup undelete"))
    assert names(machine, "user") == {"admin", "ann", "carla"}
    assert names(machine, "room") == {"staff"}
    assert machine.query("hearth group show Pupils")["members"] == ["ann@example.org"]

    async def log_in():
        async with logged_in(xmpp_endpoint(machine, machine.data), "ann", password=PASSWORD) as client:
            return client.boundjid.bare

    assert asyncio.run(log_in()) == "ann@example.org"


@pytest.mark.smoke
def test_output_may_differ_only_in_values_and_where_the_page_omits_it():
    example = Example("hearth recover", "node  1\n…\nlast log  term 4, …\n")
    assert example.shows("node 3\ncluster 5b0e\nvoters 1\nlast log term 12, leader 1\n")
    for other in ("", "node 3\n", "member 3\nlast log term 1, a", "node none\nlast log term 1, a", "node 3\nlast log term 1, a\nerror"):
        assert not example.shows(other), other
    assert not Example("hearth secret", "\n").shows("written")
