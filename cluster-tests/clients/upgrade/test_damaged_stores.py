"""No stored property prevents a start. `tools/damaged_stores.py` wrote these stores with the previous release."""

import subprocess

import pytest

from harness.cli import run_cli
from harness.console import console_admits
from harness.contents.run import unpack
from harness.node import DOMAIN, PASSWORD, Node
from harness.ports import free_address
from harness.rest import create_user
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Raw
from upgrade.damaged_stores import DOMAINS, FOLDER, INVALID


def values(node):
    return {one["key"]: one.get("value") for one in node.api("GET", "/system/properties").json()["property"]}


def check_repaired(node):
    node.resume()
    eventually(lambda: values(node)["xmpp.domain"] == DOMAIN, "the repair of xmpp.domain")
    assert "Updated server property xmpp.domain" in node.api("GET", "/logs/security?limit=1").text
    Raw(node).start_tls().login("ann", "desk")
    assert console_admits(node, "admin", PASSWORD), values(node)["admin.authorizedJIDs"]
    node.restart()
    assert node.stop() == 0, "".join(node.log)


@pytest.mark.smoke
@pytest.mark.parametrize("name", DOMAINS)
def test_a_store_with_a_damaged_domain_starts_and_is_repaired(name):
    node = Node(start=False)
    unpack(FOLDER / f"{name}.tar.xz", node.folder.name)
    check_repaired(node)


def test_a_leader_that_raises_the_format_before_the_domain_is_stored_keeps_the_administrator():
    node = Node(options=["--cluster-listen", free_address()], start=False)
    unpack(FOLDER / "deleted-domain.tar.xz", node.folder.name)
    check_repaired(node)


@pytest.mark.parametrize("name", ["invalid-domain", "deleted-domain"])
def test_the_domain_is_recovered_without_configuration(name):
    node = Node(start=False)
    at = node.command.index("--domain")
    del node.command[at : at + 2]
    unpack(FOLDER / f"{name}.tar.xz", node.folder.name)
    check_repaired(node)


@pytest.mark.smoke
def test_a_backup_with_a_damaged_domain_can_be_restored():
    node = Node(start=False)
    run_cli(node, "restore", FOLDER / "invalid-domain.backup", via="data-dir", check=True)
    check_repaired(node)


def test_a_store_of_an_unrelated_domain_is_still_refused():
    node = Node(start=False)
    node.command[node.command.index("--domain") + 1] = "unrelated.example"
    unpack(FOLDER / "other-domain.tar.xz", node.folder.name)
    started = subprocess.run(node.command, env=node.environment, capture_output=True, text=True, timeout=TIMEOUT, check=False)
    assert started.returncode != 0 and "belongs to the domain" in started.stderr


def test_invalid_stored_values_fall_back_with_a_warning():
    node = Node(start=False)
    unpack(FOLDER / "invalid-domain.tar.xz", node.folder.name)
    node.resume()
    effective = values(node)
    assert [effective[key] for key in INVALID] == ["360000", "0", "30", "false"]
    for key, value in INVALID.items():
        assert any("invalid system property" in line and key in line for line in node.log), key
        assert node.api("GET", f"/system/properties/{key}").json()["value"] == value
    # The stored switch is `TRUE`, which the previous release did not accept.
    eventually(lambda: node.api("GET", "/system/properties/registration.welcome.enabled").json()["value"] == "true", "format 3")
    create_user(node, "bob")
    client = Raw(node).start_tls().login("bob", "desk")
    client.send("<presence/>")
    client.until("Welcome aboard")
    assert node.stop() == 0, "".join(node.log)
