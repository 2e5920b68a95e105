"""The tests of interop_cases.py, and the cases of test_xmpp_websocket.py, over BOSH."""

import pytest

from harness.node import DOMAIN, Node
from harness.process import memory
from harness.rest import create_user
from harness.uploads import LISTENER
from harness.xmpp.bosh import RESTART, WEB, BoshStream, Session, plain_auth
from harness.xmpp.client import wait_for_pubsub
from harness.xmpp.stanzas import PING
from xmpp import interop_cases

globals().update({name: test for name, test in vars(interop_cases).items() if name.startswith("test_")})


@pytest.fixture(scope="module")
def server():
    node = Node(f"{LISTENER}{WEB}allow_plain = true\n").serving()
    for name in ("ann", "bob"):
        create_user(node, name)
    wait_for_pubsub(node, "ann")
    yield node
    assert node.stop() == 0, "".join(node.log)


@pytest.fixture(autouse=True)
def logins_use_bosh(monkeypatch):
    monkeypatch.setattr(interop_cases, "login", lambda node, user, resource="r": BoshStream([node]).login(user, resource))


def error(session, payload="", **attributes):
    """The stream error, or else the terminal condition, with which a request ends the session."""
    last = session.end(session.post(payload, **attributes))
    return last.stream_error or last.terminal


def opened(node):
    session = Session([node])
    session.mechanisms()
    return session


def test_cve_2026_43507_memory_before_login_is_bounded(server):
    before = memory(server)
    attributes = " ".join(f"b{n}=''" for n in range(9000))
    for payload in ("<a x='" + "y" * 60_000 + "'/>", "<a>" * 9000 + "</a>" * 9000, f"<a {attributes}/>"):
        assert error(opened(server), payload) in ("policy-violation", "bad-request")
    assert memory(server) - before < 20_000


def test_cve_2026_43506_sessions_that_never_log_in_release_their_permits(server):
    for _ in range(300):  # three times the limit per address
        assert opened(server).post(type="terminate").terminal == ""


def test_cve_2018_10847_the_domain_stays_the_same_after_login(server):
    session = Session([server]).authenticate("ann")
    restarted = session.post(to="other.example", **RESTART)
    if restarted.terminal != "host-unknown":
        bound = session.expect("iq", session.post("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>"))
        assert bound.all("jid")[0].text.startswith(f"ann@{DOMAIN}/")


def test_ejabberd_26_07_nobody_logs_in_as_somebody_else(server):
    session = opened(server)
    assert session.expect("failure", session.post(plain_auth("ann", authzid=f"admin@{DOMAIN}"))).all("invalid-authzid")


def test_cve_2014_8760_nothing_works_before_login(server):
    assert error(opened(server), "<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>") == "not-authorized"


def test_cve_2022_25235_invalid_utf8_is_refused(server):
    session = Session([server]).login("ann")
    text = session.next_body(f"<message to='bob@{DOMAIN}'><body>?</body></message>").encode().replace(b"?", b"\xed\xa0\x80")
    assert session.send_body(text).response().terminal == "bad-request"


@pytest.mark.smoke
def test_cve_2017_5589_a_client_speaks_for_itself_alone(server):
    assert error(Session([server]).login("ann"), f"<iq type='get' id='1' from='bob@{DOMAIN}'>{PING}</iq>") == "invalid-from"
