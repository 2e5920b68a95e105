"""Accounts that came from another server with keys for SCRAM-SHA-1 alone: everybody gets in, and gets better keys."""

import asyncio
import base64
import hashlib
import hmac
import json
import re

import pytest

from auth.scram import account, weak
from harness.node import DOMAIN, Node
from harness.rest import create_user
from harness.xmpp.client import HEADER, Raw, logged_in
from harness.xmpp.device import SASL2, Device, coded

PASSWORDS = {"old": "secret", "older": "secret", "odd": "soft\u00adhyphen"}


@pytest.fixture
def node():
    node = Node().serving()
    create_user(node, "new")
    begin = {"begin": {"source": "test", "domain": DOMAIN, "messages": 0, "about": []}}
    lines = [begin, *(account(*one) for one in PASSWORDS.items()), {"end": {"about": []}}]
    answer = node.api("POST", f"/import?id={'0' * 64}", own=True, data="\n".join(map(json.dumps, lines)))
    assert answer.status_code == 200, answer.text
    yield node
    assert node.stop() == 0


def offered(node, name=""):
    header = HEADER.replace("<stream:stream ", f"<stream:stream from='{name}@{DOMAIN}' ") if name else HEADER
    return ">SCRAM-SHA-256<" in Raw(node, "tls").send(header).until("</stream:features>")


@pytest.mark.smoke
def test_imported_passwords_work_and_get_better_keys(node):
    assert weak(node) == ["odd", "old", "older"]
    assert offered(node, "new") and not offered(node, "old") and not offered(node)

    async def run():
        async with logged_in(node, "old") as client:
            assert client.plugin["feature_mechanisms"].mech.name == "SCRAM-SHA-1"
            entries = len(node.api("GET", "/logs/security").json()["logs"])
            assert "success" in Raw(node, "tls").plain("old")
            assert weak(node) == ["odd", "older"] and offered(node, "old")
            assert client.boundjid.full in node.sessions(), "the password is still the same"
            assert len(node.api("GET", "/logs/security").json()["logs"]) == entries
        # The name shows a client what it can use; slixmpp gives none, and waits for the others.
        assert not offered(node)
        for name in ("older", "odd"):
            assert "success" in Raw(node, "tls").plain(name, PASSWORDS[name])
        assert weak(node) == [] and offered(node)
        for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-1"):
            async with logged_in(node, "old", mechanism=mechanism):
                pass

    asyncio.run(run())


def test_who_uses_the_api_gets_better_keys_too(node):
    basic = {"auth": ("older", "secret"), "headers": {"Authorization": None}}
    assert node.api("GET", "/users", **basic).status_code == 401, "no administrator"
    assert "older" not in weak(node)


def test_the_property_does_not_wait_for_old_accounts(node):
    assert node.api("POST", "/system/properties", json={"key": "sasl.scram-sha-256", "value": "always"}).status_code == 201
    assert offered(node) and not offered(node, "old")


def test_a_client_makes_better_keys_in_its_login(node):
    """XEP-0480: the server never sees the password."""
    client, task = Device("old").open(node), "UPGR-SCRAM-SHA-256"
    assert f">{task}<" in client.features

    def ask(name, content, end, more=""):
        client.send(f"<{name} xmlns='{SASL2}'{more}>{content}</{name}>")
        return client.until(f"</{end}>")

    first = b"n=old,r=nonce"
    wishes = f"<initial-response>{coded(b'n,,' + first)}</initial-response><upgrade xmlns='urn:xmpp:sasl:upgrade:0'>{task}</upgrade>"
    challenge = base64.b64decode(re.search(">([^<]+)</challenge>", ask("authenticate", wishes, "challenge", " mechanism='SCRAM-SHA-1'"))[1])
    nonce, salt, rounds = re.fullmatch(b"r=(.*),s=(.*),i=(.*)", challenge).groups()
    key = hmac.digest(hashlib.pbkdf2_hmac("sha1", b"secret", base64.b64decode(salt), int(rounds)), b"Client Key", "sha1")
    last = b"c=biws,r=" + nonce
    signature = hmac.digest(hashlib.sha1(key).digest(), b",".join((first, challenge, last)), "sha1")
    proof = bytes(a ^ b for a, b in zip(key, signature, strict=True))
    assert task in ask("response", coded(last + b",p=" + coded(proof).encode()), "continue")
    rounds, salt = re.search("iterations='([0-9]+)'>([^<]+)<", ask("next", "", "task-data", f" task='{task}'")).groups()
    salted = hashlib.pbkdf2_hmac("sha256", b"secret", base64.b64decode(salt), int(rounds))
    ask("task-data", f"<hash xmlns='urn:xmpp:scram-upgrade:0'>{coded(salted)}</hash>", "success")
    assert "old" not in weak(node) and offered(node, "old")
    assert "success" in Raw(node, "tls").plain("old"), "the new keys are those of the password"
