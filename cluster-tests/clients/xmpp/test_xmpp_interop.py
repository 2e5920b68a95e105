"""Interoperability with go-sendxmpp, xmpp.js, Monal, Spark and coturn. Most tests replay what these programs send."""

import pytest

from harness.node import DOMAIN, Node
from harness.rest import create_user
from harness.uploads import LISTENER
from harness.waiting import eventually
from harness.xmpp.client import HEADER, Raw, wait_for_pubsub
from harness.xmpp.device import BIND, BIND2, SM, Device
from harness.xmpp.stanzas import exchange
from harness.xmpp.xml_stream import Stanza
from xmpp import interop_cases
from xmpp.interop_cases import login

STARTTLS = "<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>"
SESSION_LIMIT = 10

globals().update({name: test for name, test in vars(interop_cases).items() if name.startswith("test_")})


@pytest.fixture(scope="module")
def server():
    node = Node(LISTENER).serving()
    for name in ("ann", "bob"):
        create_user(node, name)
    wait_for_pubsub(node, "ann")
    yield node
    assert node.stop() == 0


def resources(node, user):
    return {jid.partition("/")[2] for jid in node.sessions() if jid.startswith(f"{user}@")}


@pytest.mark.parametrize(("pipelined", "late"), [("\n", ""), (" \r\n\t", ""), ("", "\n")])
def test_whitespace_after_starttls_is_ignored(server, pipelined, late):
    client = Raw(server)
    client.send(HEADER).until("</stream:features>")
    client.send(STARTTLS + pipelined).expect("proceed")
    client.send(late).encrypt()
    assert "<success" in client.plain("ann")


def test_a_stanza_after_starttls_and_whitespace_is_rejected(server):
    answer = Raw(server).send(f"{HEADER}{STARTTLS}\n<presence/>").rest()
    assert "policy-violation" in answer and "<proceed" not in answer


@pytest.mark.parametrize(("bind", "is_offered"), [(BIND, False), (f"<bind xmlns='{BIND2}'/>", True)])
def test_stream_management_is_offered_after_bind_2_only_if_it_is_off(server, bind, is_offered):
    features = Device("ann").by_password(server, more=bind).until("</stream:features>")
    assert (SM in features) == is_offered


def test_the_longest_detached_session_is_evicted_at_the_limit(server):
    create_user(server, "tabs")
    tabs = [login(server, "tabs", f"tab{n}") for n in range(SESSION_LIMIT)]
    refusal = Stanza(refused_bind(server, "tabs"))
    assert refusal.error == "resource-constraint" and f"the limit is {SESSION_LIMIT} per user" in refusal.all("text")[0].text
    assert "xmpp.sessions_per_user" in Device("tabs").by_password(server).answer

    def detach(n):
        tabs[n].send(f"<enable xmlns='{SM}' resume='true'/>").expect("enabled")
        exchange(tabs[n].send("<presence/>"))
        tabs[n].socket.close()
        eventually(lambda: not server.sessions()[f"tabs@{DOMAIN}/tab{n}"]["secure"], "a detached session")

    detach(7)
    detach(2)
    exchange(login(server, "bob").send(f"<message to='tabs@{DOMAIN}' type='chat'><body>still there?</body></message>"))
    phone = login(server, "tabs", "phone")
    assert resources(server, "tabs") == {f"tab{n}" for n in range(SESSION_LIMIT) if n != 7} | {"phone"}
    assert phone.send("<presence/>").expect("message", child="body").body == "still there?"
    laptop = Device("tabs").by_password(server)
    assert "<success" in laptop.answer and "tab2" not in resources(server, "tabs")
    assert "<resource-constraint" in refused_bind(server, "tabs"), "connected sessions are never evicted"


def refused_bind(node, user):
    client = Raw(node, "tls")
    client.plain(user)
    return client.bind("extra")
