"""Follows the manual's main procedures with the commands that its pages print, and checks their output and their effect."""

import asyncio
import json
import re
import shutil
import signal
import tomllib
import types

import pytest
import requests

from harness.machine import Machine, replacement_ports
from harness.manual import BLOCK, PAGES, PROCEDURES, Example, following
from harness.node import PASSWORD
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import logged_in

CONFIG = dict(BLOCK.findall(PAGES[PROCEDURES["cluster"]]))["toml"]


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


def test_a_deletion_is_undone(new_machine):
    machine = new_machine(1)
    machine.configure(CONFIG.partition("[cluster]")[0])
    machine.run("systemctl start hearth")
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
    assert names(machine, "user") == {"admin", "ann"}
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
