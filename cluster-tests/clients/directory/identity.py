"""A directory with five users, a node that uses it, and changes to both."""

import base64
import hashlib
import os
import signal

import pytest
import requests

from harness.directory import company, renew, use
from harness.node import Node
from harness.servers import slapd as directory
from harness.servers.slapd import OPEN, entry
from harness.waiting import TIMEOUT

USERS = ("ann", "bob", "cid", "dee", "eve")


def dn(cn):
    return f"cn={cn},{OPEN}"


def user(cn, uid=None):
    return entry(dn(cn), objectClass="inetOrgPerson", cn=cn, sn="X", uid=uid or cn, userPassword=f"pass of {cn}")


def delete(cn):
    return entry(dn(cn)) + "changetype: delete\n"


def salted(password):
    salt = os.urandom(8)
    return "{SSHA}" + base64.b64encode(hashlib.sha1(password.encode() + salt).digest() + salt).decode()


def is_admin(node, name, password):
    return requests.get(f"{node.url}/plugins/restapi/v1/users", auth=(name, password), timeout=TIMEOUT).status_code == 200


def appoint(node, name):
    assert node.api("PUT", f"/users/{name}/rights", own=True, json={"administrator": True}).ok


def add_contact(node, name, contact):
    assert node.api("POST", f"/users/{name}/roster", json={"jid": contact, "subscriptionType": 0}).status_code == 201


def contacts(node, name):
    return [item["jid"] for item in node.api("GET", f"/users/{name}/roster").json()["rosterItem"]]


@pytest.fixture
def slapd():
    server = directory.start()
    server.modify(OPEN, "\n".join([company(OPEN), *map(user, USERS)]))
    yield server
    server.process.send_signal(signal.SIGCONT)
    server.stop()


@pytest.fixture
def node(slapd):
    node = Node(f'[directory]\nca = "{slapd.certificate}"').serving()
    use(node, dict(reversed(slapd.settings(OPEN).items())))
    assert renew(node)["warnings"] == []
    yield node
    node.kill()
