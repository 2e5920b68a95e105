"""What broke other XMPP servers, sent over WebSocket; see test_xmpp_hostile.py for TCP."""

import re

import pytest
import requests

from harness.node import DOMAIN, Node
from harness.process import memory
from harness.rest import create_user
from harness.waiting import TIMEOUT
from harness.xmpp.client import WebSocket

FRAMING = "xmlns='urn:ietf:params:xml:ns:xmpp-framing'"


@pytest.fixture(scope="module")
def node():
    """A node that takes the test for a proxy with HTTPS."""
    node = Node('[proxies]\ntrusted = ["127.0.0.1"]\n').serving()
    for name in ("ann", "bob"):
        create_user(node, name)
    yield node
    assert node.stop() == 0, "".join(node.log)


def condition(node, *messages):
    """The condition of the stream error that answers these messages."""
    client = WebSocket(node)
    for message in messages:
        client.send(message)
    answer = client.rest()
    found = re.search(r"<stream:error[^>]*><([a-z-]+)", answer)
    assert found and f"<close {FRAMING}/>" in answer, answer
    return found[1]


def test_browsers_find_the_way_by_host_meta(node):
    """As XEP-0156 has it: a page of another site may ask for it, too."""
    for name, link in (("host-meta", f"href='wss://{DOMAIN}/ws/'"), ("host-meta.json", f'"href":"wss://{DOMAIN}/ws/"')):
        answer = requests.get(f"{node.url}/.well-known/{name}", headers={"Host": DOMAIN, "X-Forwarded-Proto": "https"}, timeout=TIMEOUT)
        assert link in answer.text and "urn:xmpp:alt-connections:websocket" in answer.text
        assert f"https://{DOMAIN}/http-bind/" in answer.text and "urn:xmpp:alt-connections:xbosh" in answer.text
        assert answer.headers["Access-Control-Allow-Origin"] == "*"


@pytest.mark.smoke
def test_cve_2022_0217_billion_laughs(node):
    entities = "<!DOCTYPE x [<!ENTITY a 'ha'><!ENTITY b '&a;&a;&a;&a;&a;&a;&a;&a;&a;&a;'>]>"
    assert condition(node, f"{entities}<open {FRAMING} to='&b;' version='1.0'/>") == "restricted-xml"


def test_cve_2026_43507_memory_before_login_is_bounded(node):
    before = memory(node)
    attributes = " ".join(f"b{n}=''" for n in range(9000))
    for message in ("<a x='" + "y" * 60_000 + "'/>", "<a>" * 9000 + "</a>" * 9000, f"<a {attributes}/>"):
        assert condition(node, message) == "policy-violation"
    assert memory(node) - before < 20_000


def test_cve_2026_43506_connections_that_never_log_in_leave_nothing(node):
    def connect(count):
        for at in range(count):
            client = WebSocket(node)
            if at % 2:
                client.open()
            client.stream.close()
            client.socket.close()

    connect(200)
    before = memory(node)
    connect(1000)
    assert memory(node) - before < 8_000


def test_cve_2018_10847_the_domain_stays_the_same_after_login(node):
    client = WebSocket(node)
    assert "success" in client.plain("ann")
    assert "host-unknown" in client.open("other.example").rest()


def test_ejabberd_26_07_nobody_logs_in_as_somebody_else(node):
    assert "invalid-authzid" in WebSocket(node).plain("ann", authzid=f"admin@{DOMAIN}")


def test_cve_2014_8760_nothing_works_before_login(node):
    client = WebSocket(node)
    client.open().until("features>")
    client.send("<iq xmlns='jabber:client' type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>")
    assert "not-authorized" in client.rest()


def test_cve_2022_25235_wrong_utf8_ends_the_connection(node):
    client = WebSocket(node).login("ann")
    client.send(b"<message xmlns='jabber:client' to='bob@example.org'><body>\xed\xa0\x80</body></message>")
    assert "<message" not in client.rest()


@pytest.mark.smoke
def test_cve_2017_5589_a_client_speaks_for_itself_alone(node):
    client = WebSocket(node).login("ann")
    client.send(f"<iq xmlns='jabber:client' type='get' id='1' from='bob@{DOMAIN}'><ping xmlns='urn:xmpp:ping'/></iq>")
    assert "invalid-from" in client.rest()
