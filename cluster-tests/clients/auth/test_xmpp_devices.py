"""Devices that log in with one request, without a password, at any node."""

import re
import uuid

import pytest

from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import Raw
from harness.xmpp.device import SM, Device, jid


def devices(node, user):
    return node.api("GET", f"/users/{user}/devices", own=True).json()["devices"]


@pytest.mark.smoke
def test_a_device_comes_back_at_another_node_without_its_password(cluster):
    create_user(cluster[0], "dora")
    phone = Device("dora")
    first = phone.by_password(cluster[0])
    assert re.fullmatch("dora@example.org/Tea/[a-z0-9]{16}", jid(first))
    assert "<enabled " in first.answer and "<metadata " in first.answer and "<token " in first.answer
    assert "<bind " not in first.until("</stream:features>")
    second = phone.by_token(cluster[1])
    assert jid(second) == jid(first), "the device keeps its resource"
    assert "conflict" in first.rest()
    second.send("<iq type='get' id='p'><ping xmlns='urn:xmpp:ping'/></iq>").until("id='p'")
    (listed,) = devices(cluster[2], "dora")
    assert (listed["id"], listed["software"], listed["name"], listed["session"]) == (str(phone.id), "Tea", "dora's phone", jid(second))

    assert cluster[2].api("DELETE", f"/users/dora/devices/{phone.id}", own=True).status_code == 200
    assert "not-authorized" in second.rest()
    assert "credentials-expired" in phone.by_token(cluster[1]).answer
    assert devices(cluster[1], "dora") == []


@pytest.mark.smoke
def test_a_token_ends_with_the_password_and_with_a_lock(node):
    create_user(node, "dirk")
    phone = Device("dirk")
    phone.by_password(node)
    assert "<success" in phone.by_token(node).answer
    assert node.api("PUT", "/users/dirk", json={"username": "dirk", "password": "other"}).status_code == 200
    assert "credentials-expired" in phone.by_token(node).answer
    phone.by_password(node, "other")
    for method, answer in (("POST", 201), ("DELETE", 200)):
        assert node.api(method, "/lockouts/dirk").status_code == answer
        assert "credentials-expired" in phone.by_token(node).answer
    assert "<success" in phone.by_password(node, "other").answer


def test_a_wrong_token_is_refused_and_the_password_still_works(node):
    create_user(node, "dana")
    phone = Device("dana")
    phone.by_password(node)
    client = phone.by_token(node, token="guessed")
    assert "not-authorized" in client.answer
    assert "<success" in phone.log_in(client, "PLAIN", b"\0dana\0secret", "").answer
    features = client.until("</stream:features>")
    assert jid(client) == "dana@example.org" and "<bind " in features
    client.send("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>desk</resource></bind></iq>")
    assert "dana@example.org/desk" in client.until("</iq>")
    assert [one["session"] for one in devices(node, "dana")] == ["dana@example.org/desk"]


def test_a_session_goes_on_at_another_node_with_one_request(cluster):
    for name in ("dave", "dina"):
        create_user(cluster[0], name)
    phone, dina = Device("dave"), Raw(cluster[2], "tls").login("dina")
    client = phone.by_password(cluster[0])
    session = re.search("<enabled [^>]*id='([^']*)'", client.answer)[1]
    client.send("<presence/>").until("<presence")
    client.socket.close()
    eventually(lambda: cluster[0].sessions()[jid(client)].get("hostAddress") is None, "the loss of the connection")
    dina.send(f"<message to='{jid(client)}' type='chat'><body>tea?</body></message>")
    again = phone.by_token(cluster[1], f"<resume xmlns='{SM}' previd='{session}' h='1'/>")
    assert "<resumed " in again.answer and jid(again) == jid(client)
    again.until("<body>tea?</body>")

    unknown = f"<resume xmlns='{SM}' previd='{uuid.uuid4().int >> 70}-0' h='1'/><bind xmlns='urn:xmpp:bind:0'/>"
    anew = phone.by_token(cluster[1], unknown)
    assert "<failed " in anew.answer and "<bound " in anew.answer and "<resumed " not in anew.answer
