"""What broke other XMPP servers: each test is named after the flaw, and sends what led to it."""

import re
import time

import pytest

from harness.node import DOMAIN, PASSWORD
from harness.process import memory
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import HEADER, Raw

SASL = "xmlns='urn:ietf:params:xml:ns:xmpp-sasl'"
STARTTLS = "<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>"


@pytest.fixture(scope="module", autouse=True)
def users(node):
    for name in ("ann", "bob"):
        create_user(node, name)


def condition(node, text, way="starttls"):
    """The condition of the stream error that answers a text."""
    answer = Raw(node, way).send(text).rest()
    found = re.search(r"<stream:error><([a-z-]+)", answer)
    assert found and answer.endswith("</stream:stream>"), answer
    return found[1]


@pytest.mark.smoke
@pytest.mark.parametrize("way", ["starttls", "tls"])
def test_cve_2011_1753_billion_laughs(node, way):
    entities = "<!DOCTYPE x [<!ENTITY a 'ha'><!ENTITY b '&a;&a;&a;&a;&a;&a;&a;&a;&a;&a;'>]>"
    assert condition(node, f"<?xml version='1.0'?>{entities}{HEADER[21:]}", way) == "restricted-xml"


@pytest.mark.parametrize("way", ["starttls", "tls"])
def test_cve_2026_43507_memory_before_login_is_bounded(node, way):
    before = memory(node)
    for start in (HEADER + "<a x='" + "y" * 200_000, HEADER + "<a>" * 20_000, HEADER + "<a " + " ".join(f"b{n}=''" for n in range(9000))):
        assert condition(node, start, way) == "policy-violation"
    assert memory(node) - before < 20_000


def test_cve_2026_43506_connections_that_never_log_in_leave_nothing(node):
    def connect(count):
        for at in range(count):
            client = Raw(node)
            if at % 2:
                client.send(HEADER[: at % len(HEADER)])
            client.socket.close()

    connect(300)
    before = memory(node)
    connect(2000)
    assert memory(node) - before < 8_000
    eventually(lambda: answers(node), "an answer to somebody else")


def answers(node):
    """Whether the node takes a new client. It limits those that have not logged in yet."""
    try:
        return Raw(node).start_tls()
    except OSError:
        return None


def test_xmppbomb_there_is_no_compression(node):
    client = Raw(node).start_tls()
    assert "compress" not in client.send(HEADER).until("</stream:features>")
    client.send("<compress xmlns='http://jabber.org/protocol/compress'><method>zlib</method></compress>")
    assert "not-authorized" in client.rest()


def test_cve_2014_8760_nothing_works_before_tls(node):
    for first in (
        f"<auth {SASL} mechanism='PLAIN'>AGFubgBzZWNyZXQ=</auth>",
        "<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>",
        "<resume xmlns='urn:xmpp:sm:3' h='0' previd='x'/>",
        "<message to='bob@example.org'><body>hi</body></message>",
    ):
        assert condition(node, HEADER + first) == "policy-violation"


def test_cve_2011_0411_commands_behind_starttls_are_not_carried_out(node):
    assert condition(node, f"{HEADER}{STARTTLS}<auth {SASL} mechanism='PLAIN'>AGFubgBzZWNyZXQ=</auth>") == "policy-violation"


def test_cve_2018_10847_the_domain_stays_the_same_after_login(node):
    client = Raw(node).start_tls()
    assert "success" in client.plain("ann")
    client.send(HEADER.replace(DOMAIN, "other.example"))
    assert "host-unknown" in client.rest()


def test_ejabberd_26_07_nobody_logs_in_as_somebody_else(node):
    client = Raw(node).start_tls()
    assert "invalid-authzid" in client.plain("ann", authzid=f"admin@{DOMAIN}")


def test_cve_2009_1595_nobody_changes_the_password_of_somebody_else(node):
    assert node.api("POST", "/system/properties", json={"key": "register.password", "value": "true"}).status_code == 201
    try:
        client = Raw(node).start_tls().login("ann")
        query = "<query xmlns='jabber:iq:register'><username>admin</username><password>mine</password></query>"
        assert "forbidden" in client.send(f"<iq type='set' id='p'>{query}</iq>").expect("iq", id="p")
        assert "success" in Raw(node).start_tls().plain("admin", PASSWORD)
    finally:
        node.api("DELETE", "/system/properties/register.password")


def test_cve_2022_25235_wrong_utf8_ends_the_stream(node):
    client = Raw(node).start_tls().login("ann")
    client.send(b"<message to='bob@example.org'><body>\xed\xa0\x80</body></message>")
    assert re.search("unsupported-encoding|not-well-formed", client.rest())


@pytest.mark.smoke
def test_cve_2017_5589_a_client_speaks_for_itself_alone(node):
    client = Raw(node).start_tls().login("ann")
    client.send(f"<iq type='get' id='1' from='bob@{DOMAIN}'><ping xmlns='urn:xmpp:ping'/></iq>")
    assert "invalid-from" in client.rest()


def test_cve_2010_0305_a_client_that_does_not_read_hurts_nobody(node):
    slow = Raw(node).start_tls().login("ann", "slow")
    other = Raw(node).start_tls().login("bob", "quick")
    before = memory(node)
    text = "x" * 20_000
    for _ in range(400):
        assert node.api("POST", "/messages/users", json={"body": text}).status_code == 201
        other.until("</message>")
    assert memory(node) - before < 60_000
    begun = time.monotonic()
    other.send("<iq type='get' id='1' to='example.org'><ping xmlns='urn:xmpp:ping'/></iq>").until("id='1'")
    assert time.monotonic() - begun < 5
    slow.socket.close()


def test_every_unknown_request_is_answered_at_once(node):
    client = Raw(node).start_tls().login("ann")
    for to in ("", f" to='{DOMAIN}'", f" to='ann@{DOMAIN}'", f" to='nobody@{DOMAIN}'", f" to='bob@{DOMAIN}/x'"):
        answer = client.send(f"<iq type='get' id='1'{to}><query xmlns='no:such:thing'/></iq>").expect("iq", id="1")
        assert "service-unavailable" in answer, (to, answer)
    assert "bad-request" in client.send("<iq type='get' id='2'/>").expect("iq", id="2")
    assert "jid-malformed" in client.send("<iq type='get' id='3' to='@@'><ping xmlns='urn:xmpp:ping'/></iq>").expect("iq", id="3")
    client.send("<message to='bob@example.org' type='error'/><iq type='result' id='4'/> </stream:stream>")
    assert client.rest() == "</stream:stream>"
