"""What the server has of a person can be handed out, and erased on all nodes at once."""

import subprocess
import xml.etree.ElementTree as ElementTree

import pytest

from harness.cluster import start_cluster
from harness.node import DOMAIN
from harness.offline import stored_bytes
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import Raw

SERVICE = f"conference.{DOMAIN}"
ROOM = f"hall@{SERVICE}"
MINE, OURS = "urn:hearth:person:0", "urn:xmpp:pie:0"
JOIN = "<x xmlns='http://jabber.org/protocol/muc'/>"


@pytest.fixture
def nodes():
    """A cluster of its own: nobody else's messages are on its disks."""
    nodes = start_cluster()
    yield nodes
    for node in nodes:
        assert node.stop() == 0, "".join(node.log)


def log_in(node, user):
    client = Raw(node).start_tls().login(user, "r")
    # The answer comes when the presence counts.
    client.send("<presence/><iq type='get' id='there'><ping xmlns='urn:xmpp:ping'/></iq>")
    client.until("id='there'")
    return client


def chat(client, to, text, kind="chat"):
    client.send(f"<message to='{to}' type='{kind}'><body>{text}</body></message>")


def archive(node, user):
    """All that the archive has for a user."""
    client = Raw(node).start_tls().login(user, "reader")
    client.send("<iq type='set' id='q'><query xmlns='urn:xmpp:mam:2'/></iq>")
    return client.until("</fin>")


def talk(nodes):
    """Pia says something everywhere, and others answer."""
    for name in ("pia", "quin", "ron"):
        create_user(nodes[0], name)
    room = {"roomName": "hall", "persistent": True, "publicRoom": True, "logEnabled": True}
    assert nodes[0].api("POST", "/chatrooms", json=room).status_code == 201
    pia, quin = log_in(nodes[0], "pia"), log_in(nodes[1], "quin")
    chat(pia, f"quin@{DOMAIN}", "pia-to-quin")
    quin.until("pia-to-quin")
    chat(quin, f"pia@{DOMAIN}", "quin-to-pia")
    pia.until("quin-to-pia")
    chat(pia, f"pia@{DOMAIN}", "pia-to-herself")
    pia.until("pia-to-herself")
    for sender in (pia, quin):
        sender.send(f"<presence to='{ROOM}/{'Pia' if sender is pia else 'Quin'}'>{JOIN}</presence>")
        sender.until("<subject")
    chat(pia, ROOM, "pia-in-the-hall", "groupchat")
    quin.until("pia-in-the-hall")
    chat(quin, ROOM, "quin-in-the-hall", "groupchat")
    pia.until("quin-in-the-hall")
    chat(pia, f"{ROOM}/Quin", "pia-whispers")
    quin.until("pia-whispers")
    chat(pia, f"ron@{DOMAIN}", "pia-to-ron")
    chat(quin, f"ron@{DOMAIN}", "quin-to-ron")
    bookmark = "<storage xmlns='storage:bookmarks'><conference jid='a@b' password='x'><password>hall-key</password></conference></storage>"
    pia.send(f"<iq type='set' id='keep'><query xmlns='jabber:iq:private'>{bookmark}</query></iq>")
    pia.until("id='keep'")


def read(node, user):
    exported = node.api("GET", f"/users/{user}/export", own=True)
    assert exported.status_code == 200, exported.text
    (account,) = ElementTree.fromstring(exported.content).iter(f"{{{OURS}}}user")
    return account, exported.text


@pytest.mark.smoke
def test_a_person_is_handed_out_and_erased(nodes, tmp_path):
    talk(nodes)
    eventually(lambda: "quin-to-ron" in read(nodes[2], "ron")[1], "the last message")

    account, text = read(nodes[2], "pia")
    assert account.get("name") == "pia" and "hall-key" not in text and "scram" not in text
    bodies = [body.text for body in account.find("{urn:xmpp:pie:0#mam}archive").iter("{jabber:client}body")]
    assert bodies == ["pia-to-quin", "quin-to-pia", "pia-to-herself", "pia-whispers", "pia-to-ron"]
    person = account.find(f"{{{MINE}}}person")
    elsewhere = [body.text for body in person.find(f"{{{MINE}}}written-elsewhere").iter("{jabber:client}body")]
    assert sorted(elsewhere) == ["pia-in-the-hall", "pia-whispers"]
    assert "created new user pia" in [entry.find(f"{{{MINE}}}summary").text for entry in person.iter(f"{{{MINE}}}audit-entry")]

    counted = nodes[1].api("GET", "/users/pia/erasure", own=True).json()
    erased = nodes[0].api("POST", "/users/pia/erasure?messages=true", own=True).json()
    assert erased == counted and (erased["ownMessages"], erased["writtenMessages"]) == (2, 4), erased

    # Every node knows at once.
    assert nodes[1].api("GET", "/users/pia", own=True).status_code == 404
    assert nodes[2].api("GET", "/users/pia/export", own=True).status_code == 404
    of_quin = archive(nodes[1], "quin")
    assert "quin-to-pia" in of_quin and "pia-to-quin" not in of_quin and "pia-whispers" not in of_quin
    late = Raw(nodes[2]).start_tls().login("ron", "r")
    late.send("<presence/>")
    assert "pia-to-ron" not in late.until("quin-to-ron")
    history = nodes[2].api("GET", "/chatrooms/hall/chathistory").json()["message"]
    assert [one["body"] for one in history] == ["quin-in-the-hall"]
    create_user(nodes[0], "pia")
    assert "<result" not in archive(nodes[1], "pia")

    # So does a backup, and a node that applies its log again.
    backup = nodes[1].api("GET", "/backup", own=True).content
    data = tmp_path / "data"
    restored = subprocess.run([nodes[0].command[0], "restore", "-", "--data-dir", data], input=backup, capture_output=True)
    assert restored.returncode == 0, restored.stderr
    stored = stored_bytes(data)
    assert b"quin-to-pia" in stored and b"pia-to-quin" not in stored and b"pia-in-the-hall" not in stored
    nodes[2].restart()
    eventually(lambda: nodes[2].api("GET", "/users/quin").ok, "contact with the others")
    of_quin = archive(nodes[2], "quin")
    assert "quin-to-pia" in of_quin and "pia-to-quin" not in of_quin
