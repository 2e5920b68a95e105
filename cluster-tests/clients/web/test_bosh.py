"""BOSH (XEP-0124, XEP-0206) on three nodes. Unless a test names a node, each request of a session goes to the next one."""

import contextlib
import json
import time
from xml.etree import ElementTree

import pytest

from harness.cluster import start_cluster
from harness.node import DOMAIN, SECRET, Node
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.bosh import HTTPBIND, WEB, XBOSH, Request, Response, Session, body, plain_auth, port_of
from harness.xmpp.client import Raw, WebSocket
from harness.xmpp.stanzas import PING, barrier
from web.support import chat, new_user, over_tcp, tell

CONFIG = f'{WEB}allow_plain = true\n[proxies]\ntrusted = ["127.0.0.1"]\n'
MAX_BODY_BYTES = 512 << 10
PAGE = "https://shop.example"


@contextlib.contextmanager
def three_nodes():
    nodes = start_cluster(config=CONFIG)
    try:
        create_user(nodes[0], "ann")
        yield nodes
    finally:
        for node in nodes:
            node.kill()


@pytest.fixture(scope="module")
def nodes():
    with three_nodes() as nodes:
        yield nodes


@contextlib.contextmanager
def one_node(config):
    node = Node(config).serving()
    try:
        create_user(node, "ann")
        yield node
    finally:
        node.kill()


@pytest.fixture
def user(nodes):
    return new_user(nodes)


@pytest.fixture(scope="module")
def ann(nodes):
    return over_tcp(nodes[1])


def texts(stanzas):
    return [stanza.body for stanza in stanzas if stanza.body]


def online(nodes, user, **terms):
    """A session that is available. `waiting` has the messages that came with its initial presence."""
    session = Session(nodes).login(user, **terms)
    came = session.collect("iq", session.post(f"<presence/>{barrier('online')}"), id="online")
    if not any(stanza.name == "presence" for stanza in came):
        came += session.collect("presence")
    session.waiting = texts(came)
    return session


def received(session, sender, after=None):
    """The messages that a session receives before one that is sent now."""
    tell(sender, session.jid.partition("/")[0], "end")
    came = texts(after.stanzas) if after else []
    while "end" not in came:
        came += texts(session.collect("message"))
    assert came[-1] == "end"
    return came[:-1]


def at_next_login(nodes, user, sender):
    session = online(nodes, user)
    return session.waiting + received(session, sender)


def received_by_ann(ann, session):
    """The messages that Ann receives before one that the session sends now."""
    session.collect("iq", session.post(chat(f"ann@{DOMAIN}/desk", "end") + barrier("sent")), id="sent")
    came = []
    while "end" not in came:
        came.append(ann.expect("message", child="body").body)
    return came[:-1]


def to_ann(text):
    return chat(f"ann@{DOMAIN}/desk", text)


def is_alive(session):
    return session.expect("iq", session.post(f"<iq type='get' id='alive'>{PING}</iq>"), id="alive").get("type") == "result"


@contextlib.contextmanager
def quickly():
    """Far less than any timeout of the server."""
    since = time.monotonic()
    yield
    assert time.monotonic() - since < 4


# Sessions


def test_the_creation_response_has_the_terms_of_the_session(nodes):
    session = Session(nodes)
    http = session.start(to=DOMAIN, hold=1, wait=20, ver="1.11", **{"xmpp:version": "1.0", "xmlns:xmpp": XBOSH}).http()
    assert http.headers["Content-Type"] == "text/xml; charset=utf-8" and "Transfer-Encoding" not in http.headers
    created = Response(http.text)
    expected = {"wait": "20", "hold": "1", "requests": "2", "ver": "1.11", "from": DOMAIN, f"{{{XBOSH}}}version": "1.0"}
    assert {name: created.get(name) for name in expected} == expected
    assert int(created.get("inactivity")) > 0 and int(created.get("maxpause")) > 0
    session.sid = created.get("sid")
    features = session.expect("features", created)
    assert features.all("mechanism") and not features.all("starttls")
    assert len(session.sid) >= 32 and session.sid != Session(nodes).create().get("sid")


@pytest.mark.parametrize(("asked", "agreed"), [("1.6", "1.6"), ("1.10", "1.10"), ("1.12", "1.11"), ("2.0", "1.11")])
def test_the_version_is_at_most_that_of_the_client(nodes, asked, agreed):
    assert Session(nodes).create(ver=asked).get("ver") == agreed


@pytest.mark.parametrize(("listener", "path"), [(listener, path) for listener in ("api", "http", "https") for path in ("/http-bind", "/http-bind/")])
def test_a_client_logs_in_and_chats_at_every_port_and_path(nodes, ann, user, listener, path):
    headers = {"X-Forwarded-Proto": "https"} if listener == "api" else {}
    session = Session(nodes, listener=listener, path=path, headers=headers).login(user)
    assert session.jid == f"{user}@{DOMAIN}/web" and session.jid in nodes[2].sessions()
    tell(ann, session.jid, "grüezi &lt;☕&gt;")
    assert session.expect("message").body == "grüezi <☕>"
    assert received_by_ann(ann, session) == []


def test_a_wrong_password_fails(nodes):
    session = Session(nodes)
    session.mechanisms()
    assert session.expect("failure", session.post(plain_auth("ann", "wrong"))).all("not-authorized")


@pytest.mark.timing
def test_a_held_request_is_answered_by_a_message_or_after_the_wait(nodes, ann, user):
    session = online(nodes, user)
    for node in nodes:
        held = session.hold(at=node)
        assert not held.is_answered()
        tell(ann, user, "tea")
        assert texts(held.response().stanzas) == ["tea"]
    session = Session(nodes).login(user, "brief", wait=1)
    since = time.monotonic()
    assert session.post().stanzas == [] and 0.9 < time.monotonic() - since < 5


def test_a_backend_logs_in_and_a_page_attaches(nodes, ann, user):
    backend = Session(nodes[:1], listener="api", headers={"X-Forwarded-Proto": "https"}).login(user)
    tell(ann, backend.jid, "before the page has loaded")
    page = Session(nodes[1:], backend.sid, backend.rid, listener="https", headers={"Origin": PAGE, "X-Forwarded-For": "192.0.2.7"})
    assert page.expect("message").body == "before the page has loaded"
    assert received_by_ann(ann, page) == []


@pytest.mark.parametrize("repeats", [False, True], ids=["next rid", "same rid"])
@pytest.mark.parametrize("at", [0, 1], ids=["local", "forwarded"])
def test_a_request_that_a_reload_aborts_swallows_no_message(nodes, ann, user, at, repeats):
    session = online(nodes, user)
    session.hold(at=nodes[at]).abort()
    tell(ann, user, "during the reload")
    session.rid -= repeats
    assert received(session, ann) == ["during the reload"]


@pytest.mark.parametrize("at", [0, 1], ids=["local", "forwarded"])
def test_a_message_from_a_page_that_unloads_is_sent(nodes, ann, user, at):
    session = online(nodes, user)
    session.start(to_ann("bye"), at=nodes[at]).abort()
    assert received_by_ann(ann, session) == ["bye"]


# Repeated and reordered requests


def test_a_repeated_request_gets_the_same_response_and_has_no_second_effect(nodes, ann, user):
    session = online(nodes, user)
    text = session.next_body(to_ann("once") + barrier("first"))
    first = session.send_body(text).response()
    assert [stanza.get("id") for stanza in first.stanzas] == ["first"]
    assert is_alive(session)
    assert [session.send_body(text, node).response() for node in nodes] == [first] * 3
    assert received_by_ann(ann, session) == ["once"]


def test_a_repeated_request_replaces_the_held_one(nodes, ann, user):
    session = online(nodes, user)
    earlier, text = session.start(), session.next_body(to_ann("once"))
    original = session.send_body(text)
    earlier.response()
    copy = session.send_body(text)
    replaced = original.response()
    assert (replaced.get("type"), replaced.stanzas) == ("error", [])
    tell(ann, user, "answer")
    assert received(session, ann, copy.response()) == ["answer"]
    assert received_by_ann(ann, session) == ["once"]


def test_requests_are_processed_and_answered_in_the_order_of_their_rids(nodes, ann, user):
    session = online(nodes, user)
    first, second = session.next_body(to_ann("first")), session.next_body(to_ann("second"))
    # When one copy has replaced the other, the second request is known to have arrived.
    copies = [session.send_body(second), session.send_body(second)]
    replaced = eventually(lambda: next(filter(Request.is_answered, copies), None), "the second request")
    copies.remove(replaced)
    assert replaced.response().get("type") == "error"
    tell(ann, user, "one")
    assert not copies[0].is_answered()
    responses = [session.send_body(first).response()]
    tell(ann, user, "two")
    responses.append(copies[0].response())
    assert texts(responses[0].stanzas) + received(session, ann, responses[1]) == ["one", "two"]
    assert received_by_ann(ann, session) == ["first", "second"]


@pytest.mark.smoke
def test_swapped_and_repeated_requests_lose_and_duplicate_nothing(nodes, ann, user):
    session, bob, came, count = online(nodes, user), Raw(nodes[2], "tls").login(new_user(nodes)), [], 20
    for number in range(count):
        bob.send(chat(user, f"in {number}"))
        first, second = session.next_body(to_ann(f"{number}a")), session.next_body(to_ann(f"{number}b") + barrier(number))
        late, early = session.send_body(second), session.send_body(first)
        responses = [early.response(), late.response()]
        assert [session.send_body(text).response() for text in (first, second)] == responses
        came += responses[0].stanzas + responses[1].stanzas
        if not any(stanza.get("id") == str(number) for stanza in came):
            came += session.collect("iq", id=str(number))
    assert texts(came) + received(session, bob) == [f"in {number}" for number in range(count)]
    assert received_by_ann(ann, session) == [f"{number}{part}" for number in range(count) for part in "ab"]


def test_a_rid_whose_response_is_no_longer_kept_is_not_found(nodes, user):
    session = Session(nodes).login(user)
    old = session.next_body(barrier("old"))
    session.send_body(old).response()
    for _ in range(20):
        assert is_alive(session)
    assert session.send_body(old).response().terminal == "item-not-found"


# Delivery


def test_a_message_whose_response_was_never_acknowledged_is_delivered_again(nodes, ann, user):
    session = online(nodes, user)
    tell(ann, user, "acknowledged")
    assert session.expect("message").body == "acknowledged"
    held = session.hold()
    tell(ann, user, "perhaps lost")
    assert texts(held.response().stanzas) == ["perhaps lost"]
    assert at_next_login(nodes[::-1], user, ann) == ["perhaps lost"]


def test_an_explicit_ack_decides_what_has_arrived(nodes, ann, user):
    session = online(nodes, user, ack=1)
    tell(ann, user, "acknowledged")
    session.expect("message")
    last_received = session.rid
    tell(ann, user, "lost")
    session.expect("message")
    session.post(barrier("later"), ack=last_received)
    assert at_next_login(nodes, user, ann) == ["lost"]


def test_terminate_sends_its_payload_and_ends_the_session(nodes, ann, user):
    session = online(nodes, user)
    tell(ann, user, "read")
    session.expect("message")
    held = session.hold()
    last = session.start(to_ann("bye") + "<presence type='unavailable'/>", type="terminate")
    # The oldest open request has the acknowledgement (section 13).
    terminals = [held.response().terminal, last.response().terminal]
    assert "" in terminals and set(terminals) <= {"", None}
    assert ann.expect("message", child="body").body == "bye"
    eventually(lambda: session.jid not in nodes[1].sessions(), "the end of the session")
    assert session.post().terminal is not None
    assert at_next_login(nodes, user, ann) == []


def test_a_message_that_no_request_has_fetched_outlives_terminate(nodes, ann, user):
    session = online(nodes, user)
    tell(ann, user, "unread")
    last = session.post(type="terminate")
    assert "unread" in texts(last.stanzas) + at_next_login(nodes, user, ann)


@pytest.mark.timing
def test_a_pause_releases_all_requests_and_keeps_messages(nodes, ann, user):
    session = online(nodes, user)
    held = session.hold()
    with quickly():
        responses = [session.post(pause=session.created.get("maxpause")), held.response()]
    assert [(response.terminal, response.stanzas) for response in responses] == [(None, [])] * 2
    tell(ann, user, "during the pause")
    assert session.post(pause=30).stanzas == []
    assert received(session, ann) == ["during the pause"]


def test_a_pause_above_maxpause_is_a_policy_violation(nodes, user):
    session = Session(nodes).login(user)
    assert session.post(pause=int(session.created.get("maxpause")) + 1).terminal == "policy-violation"


@pytest.mark.parametrize("terms", [{"hold": 0}, {"wait": 0}], ids=["hold", "wait"])
@pytest.mark.timing
def test_a_polling_client_is_answered_at_once(nodes, ann, user, terms):
    session = online(nodes, user, **terms)
    assert (session.created.get("hold"), session.created.get("requests")) == ("0", "1") and session.created.get("polling")
    with quickly():
        assert session.post().stanzas == []
    tell(ann, user, "polled")
    assert received(session, ann) == ["polled"]


# Errors


@pytest.mark.parametrize("is_held", [True, False], ids=["held", "next request"])
def test_a_second_login_with_the_resource_is_a_conflict(nodes, user, is_held):
    session = Session(nodes).login(user)
    held = is_held and session.hold(at=nodes[2])
    Session(nodes[::-1]).login(user)
    last = session.end(held and held.response())
    assert (last.terminal, last.stream_error) == ("remote-stream-error", "conflict")


def test_a_kick_ends_the_session_with_the_error_that_tcp_clients_get(nodes, user):
    session, other = Session(nodes).login(user), Raw(nodes[0], "tls").login(user)
    held = session.hold(at=nodes[1])
    assert nodes[2].api("DELETE", f"/sessions/{user}").status_code == 200
    last = session.end(held.response())
    if last.stream_error:
        assert last.terminal == "remote-stream-error" and f"<{last.stream_error} " in other.rest()
    else:
        assert last.terminal == "" and "<stream:error" not in other.rest()
    assert session.jid not in nodes[2].sessions()


@pytest.mark.parametrize(("to", "condition"), [("other.example", "host-unknown"), ("", "improper-addressing"), (None, "improper-addressing")])
def test_a_session_needs_the_domain_of_the_server(nodes, to, condition):
    assert Session(nodes).create(to=to).terminal == condition


@pytest.mark.timing
def test_an_unknown_sid_is_not_found_at_any_node(nodes, user):
    session = Session(nodes).login(user)

    def changed(at):
        return session.sid[:at] + ("1" if session.sid[at] == "0" else "0") + session.sid[at + 1 :]

    for sid in ("nonsense", changed(0), changed(len(session.sid) - 1)):
        with quickly():
            assert [Session([node], sid, session.rid).post().terminal for node in nodes] == ["item-not-found"] * 3
    assert is_alive(session)


BAD_BODIES = {
    "empty": "",
    "not XML": "rid=1",
    "cut off": body(rid=1, to=DOMAIN)[:-3],
    "two roots": body(rid=1, to=DOMAIN) * 2,
    "other element": f"<message xmlns='{HTTPBIND}' rid='1' to='{DOMAIN}'/>",
    "other namespace": f"<body xmlns='jabber:client' rid='1' to='{DOMAIN}'/>",
    "no rid": body(to=DOMAIN),
    "negative rid": body(rid=-1, to=DOMAIN),
    "rid above 2^53": body(rid=1 << 53, to=DOMAIN),
    "wait is no number": body(rid=1, to=DOMAIN, wait="long"),
    "invalid UTF-8": body(rid=1, to="?").encode().replace(b"?", b"\xff"),
    "DTD": "<!DOCTYPE body [<!ENTITY a 'ha'>]>" + body(rid=1, to="&a;"),
}


@pytest.mark.parametrize("name", BAD_BODIES)
def test_a_malformed_body_is_a_bad_request(nodes, name):
    assert Request(nodes[0], BAD_BODIES[name]).response().terminal == "bad-request"


@pytest.mark.parametrize("payload", ["<message>", "<message></iq>", "</stream:stream>", "text", "<!-- comment -->", "<?pi?>", "<a>&nbsp;</a>"])
def test_a_forbidden_payload_is_a_terminal_error(nodes, user, payload):
    session = Session(nodes).login(user, wait=2)
    text = session.next_body("PAYLOAD").replace("PAYLOAD", payload)
    assert session.send_body(text).response().terminal in ("bad-request", "remote-stream-error")


def test_an_xml_declaration_and_a_prefix_for_the_body_are_accepted(nodes):
    text = f"<?xml version='1.0' encoding='UTF-8'?>\n<b:body xmlns:b='{HTTPBIND}' rid='1' to='{DOMAIN}' hold='1' wait='5' ver='1.11'/>\n"
    assert Request(nodes[0], text).response().get("sid")


def test_stanzas_without_a_namespace_are_accepted(nodes, ann, user):
    """XEP-0206, section 2, notes that many clients omit it."""
    session = Session(nodes).login(user)
    session.send_body(session.next_body("PAYLOAD").replace("PAYLOAD", to_ann("bare") + barrier("bare"))).response()
    assert received_by_ann(ann, session) == ["bare"]


# Limits


@pytest.mark.timing
def test_a_body_above_the_limit_is_refused_before_it_is_sent(nodes):
    with quickly():
        request = Request(nodes[0], b"<body ", headers={"Content-Length": str(MAX_BODY_BYTES + 1)})
        assert request.response().terminal == "policy-violation"


@pytest.mark.timing
def test_a_chunked_body_above_the_limit_is_refused(nodes):
    with quickly():
        assert Request(nodes[0], iter([b" " * (MAX_BODY_BYTES + 1)])).response().terminal == "policy-violation"


def test_large_stanzas_pass_through_another_node_up_to_the_stanza_limit(nodes, user):
    session, large = online(nodes, user), "x" * 200_000
    came = session.collect("iq", session.post(chat(session.jid, large) + barrier("large"), at=nodes[1]), id="large")
    assert texts(came) == [large] or session.expect("message").body == large
    last = session.end(session.post(chat(session.jid, "x" * 300_000), at=nodes[2]))
    assert "policy-violation" in (last.terminal, last.stream_error)


@pytest.mark.timing
def test_a_client_cannot_have_more_requests_held_than_the_server_allows(nodes, user):
    session = Session(nodes).login(user, hold=50, wait=3600)
    assert (session.created.get("hold"), session.created.get("wait")) == ("1", "60")
    with quickly():
        *displaced, held = [session.start() for _ in range(4)]
        assert [request.response().stanzas for request in displaced] == [[]] * 3
        assert session.post(rid=session.rid + 100).terminal == "item-not-found"
        assert held.response().terminal == "item-not-found"
    eventually(lambda: session.jid not in nodes[0].sessions(), "the end of the session")


@pytest.mark.timing
def test_sessions_that_have_not_logged_in_are_limited_per_address_and_in_total():
    with one_node(f"{CONFIG}[xmpp]\nlogins = 3\nlogins_per_address = 2\n") as node:

        def client(address):
            return Session([node], headers={"X-Forwarded-For": f"192.0.2.{address}"})

        logged_in, first = client(1).login("ann"), client(1)
        with quickly():
            terminals = [session.create().terminal for session in (first, client(1), client(1), client(2), client(3))]
        assert terminals == [None, None, "policy-violation", None, "policy-violation"]
        assert is_alive(logged_in)
        first.post(type="terminate")
        eventually(lambda: client(3).create().terminal is None, "room for another login")


@pytest.mark.timing
def test_a_request_above_the_connection_limit_is_refused_and_not_left_waiting():
    with one_node(f"{WEB}allow_plain = true\nconnections = 4\n") as node:
        sessions = [Session([node]).login("ann", f"tab{number}") for number in range(4)]
        desk, held = over_tcp(node), []
        for session in sessions:
            held.append(session.start(to_ann("held")))
            desk.expect("message", child="body")  # so the server has the request
        with quickly(), contextlib.suppress(ConnectionError):
            extra = Session([node]).start(to=DOMAIN)
            extra.socket.settimeout(4)
            assert extra.http().status == 503
        assert not any(map(Request.is_answered, held))


# Listeners


@pytest.mark.parametrize("listener", ["http", "https"])
def test_the_ports_for_browsers_expose_no_administration(nodes, listener):
    def status(listener, path):
        return Request(nodes[0], None, listener, path, "GET", {"Authorization": SECRET}).http().status

    for path in ("/plugins/restapi/v1/users", "/plugins/restapi/v1/system/readiness", "/hearth/v1/cluster", "/console/login", "/metrics"):
        assert (status("api", path), status(listener, path)) == (200, 404), path
        assert status(listener, f"/http-bind/..{path}") == 404, path


def test_the_ports_for_browsers_serve_websocket(nodes):
    upgrade = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Protocol": "xmpp"}
    for listener in ("http", "https"):
        request = Request(nodes[0], None, listener, "/ws/", "GET", upgrade | {"Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ=="})
        assert request.http().status == 101


def test_the_ports_for_browsers_are_closed_unless_configured(node):
    assert Session([node], listener="api").create().get("sid")
    assert not {"http", "https"} & set(node.ports)


def test_plain_needs_https_or_allow_plain(nodes):
    remote = {"X-Forwarded-For": "192.0.2.7"}
    with one_node(CONFIG.replace("allow_plain = true\n", "")) as node:
        assert "PLAIN" in Session([node], listener="https").mechanisms()
        assert "PLAIN" in Session([node], headers=remote | {"X-Forwarded-Proto": "https"}).mechanisms()
        session = Session([node], headers=remote)
        mechanisms = session.mechanisms()
        assert "SCRAM-SHA-1" in mechanisms and "PLAIN" not in mechanisms
        assert [stanza.name for stanza in session.post(plain_auth("ann")).stanzas] == ["failure"]
    assert "PLAIN" in Session(nodes, headers=remote).mechanisms()
    assert "PLAIN" not in Session(nodes, listener="api").mechanisms(), "allow_plain is for the ports of [web] only"


def test_the_api_port_refuses_remote_clients_without_https(nodes):
    assert Session(nodes, listener="api", headers={"X-Forwarded-For": "192.0.2.7"}).start(to=DOMAIN).http().status == 403


def test_a_session_that_began_over_https_refuses_plain_http(nodes, ann, user):
    session = Session(nodes, listener="https").login(user)
    for node in nodes:
        insecure = Session([node], session.sid, session.rid, headers={"X-Forwarded-For": "192.0.2.7"})
        assert insecure.post(to_ann("in the clear")).terminal is not None
    assert received_by_ann(ann, session) == [], "the session goes on (section 19.1)"


def test_get_is_not_allowed(nodes):
    response = Request(nodes[0], None, method="GET").http()
    assert response.status == 405 and "POST" in response.headers["Allow"]


@pytest.mark.parametrize(("listener", "s"), [("api", ""), ("http", ""), ("https", "s")])
def test_host_meta_announces_bosh_and_websocket(nodes, listener, s):
    host = f"127.0.0.1:{port_of(nodes[0], listener)}"
    expected = {"urn:xmpp:alt-connections:xbosh": f"http{s}://{host}/http-bind/", "urn:xmpp:alt-connections:websocket": f"ws{s}://{host}/ws/"}
    for name, links in (("host-meta", ElementTree.fromstring), ("host-meta.json", lambda text: json.loads(text)["links"])):
        response = Request(nodes[0], None, listener, f"/.well-known/{name}", "GET").http()
        assert {link.get("rel"): link.get("href") for link in links(response.text)} == expected
        assert response.headers["Access-Control-Allow-Origin"] == "*"


def cors(node, origin=PAGE, method="OPTIONS", listener="http"):
    """The CORS headers of a response, without their common prefix."""
    headers = {"Origin": origin, "Access-Control-Request-Method": "POST", "Access-Control-Request-Headers": "content-type"}
    response = Request(node, body(rid=1, sid="unknown") if method == "POST" else None, listener, method=method, headers=headers).http()
    assert response.status in (200, 204)
    prefix = "access-control-"
    return {name.lower().removeprefix(prefix): value for name, value in response.headers.items() if name.lower().startswith(prefix)}


@pytest.mark.parametrize("listener", ["api", "http"])
def test_pages_of_any_origin_may_connect_by_default(nodes, listener):
    preflight = cors(nodes[0], listener=listener)
    assert preflight["allow-origin"] in (PAGE, "*") and preflight["max-age"] == "86400"
    assert "POST" in preflight["allow-methods"] and "Content-Type" in preflight["allow-headers"]
    assert cors(nodes[0], method="POST", listener=listener)["allow-origin"] in (PAGE, "*")


@pytest.mark.parametrize("listener", ["api", "http"])
def test_the_cors_properties_of_openfire_apply_at_every_node(nodes, listener):
    def put(name, value):
        assert nodes[0].api("POST", "/system/properties", json={"key": f"httpbind.CORS.{name}", "value": value}).status_code == 201
        assert nodes[1].api("GET", f"/system/properties/httpbind.CORS.{name}").status_code == 200  # a linearizable read

    properties = {"domains": f"https://other.example,{PAGE}", "methods": "POST", "headers": "Content-Type,X-Shop", "max_age": "60"}
    try:
        for name, value in properties.items():
            put(name, value)
        preflight = cors(nodes[1], listener=listener)
        shown = [preflight[name].replace(" ", "") for name in ("allow-origin", "allow-methods", "allow-headers", "max-age")]
        assert shown == [PAGE, "POST", "Content-Type,X-Shop", "60"]
        for method in ("OPTIONS", "POST"):
            assert cors(nodes[1], f"{PAGE}.other.example", method, listener) == {}
        put("enabled", "false")
        assert cors(nodes[1], listener=listener) == cors(nodes[1], method="POST", listener=listener) == {}
    finally:
        for name in (*properties, "enabled"):
            nodes[0].api("DELETE", f"/system/properties/httpbind.CORS.{name}")


@pytest.mark.parametrize("entry", ["shop.example", "https://*.example", f"{PAGE}/chat", f"{PAGE}:443"])
def test_an_origin_that_cannot_match_is_refused(nodes, entry):
    answer = nodes[0].api("POST", "/system/properties", json={"key": "httpbind.CORS.domains", "value": f"{PAGE},{entry}"})
    assert answer.status_code == 400 and f'"{entry}" is not * or an origin such as' in answer.json()["message"], answer.text


def test_httpbind_enabled_turns_off_bosh_but_not_websocket(nodes):
    def statuses():
        return {Request(nodes[0], body(rid=1, sid="unknown"), listener).http().status for listener in ("api", "http", "https")}

    assert nodes[0].api("POST", "/system/properties", json={"key": "httpbind.enabled", "value": "false"}).status_code == 201
    try:
        assert statuses() == {404}
        links = json.loads(Request(nodes[0], None, "http", "/.well-known/host-meta.json", "GET").http().text)["links"]
        assert [link["rel"] for link in links] == ["urn:xmpp:alt-connections:websocket"]
        assert "success" in WebSocket(nodes[0]).plain("ann")
    finally:
        nodes[0].api("DELETE", "/system/properties/httpbind.enabled")
    assert statuses() == {200}


# Nodes that stop


@pytest.fixture(scope="module")
def restartable():
    with three_nodes() as nodes:
        yield nodes


def stop(node, how):
    """Keeps its data."""
    if how == "restart":
        node.halt()
    else:
        node.process.kill()
        node.process.wait()
        node.follower.join()


def resume(node):
    node.ports.clear()
    node.resume()
    eventually(lambda: node.api("GET", "/system/readiness").status_code == 200, "a ready node")


def repeated_until_answered(session, text):
    """Repeats a request after an HTTP error, as clients do."""

    def attempt():
        response = session.send_body(text).http()
        return response.status == 200 and Response(response.text)

    return eventually(attempt, "a response")


@pytest.mark.parametrize("how", ["restart", "kill"])
def test_a_session_continues_when_a_forwarding_node_stops(restartable, how):
    home, forwarder, third = restartable
    user, ann = new_user(restartable), over_tcp(third)
    session = online(restartable, user)
    held = session.hold(at=forwarder)
    stop(forwarder, how)
    session.nodes.remove(forwarder)
    try:
        assert held.response().terminal is None
    except ConnectionError:
        assert how == "kill", "a node that shuts down answers the requests that it holds"
        session.rid -= 1
    new_user([home])  # the others have a leader
    tell(ann, user, "while it is down")
    assert received(session, ann) == ["while it is down"]
    resume(forwarder)
    held = session.hold(at=forwarder)
    tell(ann, user, "when it is back")
    assert texts(held.response().stanzas) == ["when it is back"]
    assert received_by_ann(ann, session) == []


@pytest.mark.parametrize("how", ["restart", "kill"])
def test_a_session_ends_with_its_node_and_its_messages_wait_for_the_next_login(restartable, how):
    home, *others = restartable
    user, ann = new_user(restartable), over_tcp(others[0])
    session, idle = online(restartable, user), Session(restartable).login(user, "idle")
    held = session.hold(at=others[0])
    tell(ann, user, "unacknowledged")
    assert texts(held.response().stanzas) == ["unacknowledged"]
    held = idle.hold(at=others[1])
    stop(home, how)
    for one in (session, idle):
        one.nodes.remove(home)
    answer = held.http()
    last = Response(answer.text) if answer.status == 200 else repeated_until_answered(idle, body(rid=idle.rid, sid=idle.sid))
    assert last.terminal == ("system-shutdown" if how == "restart" else "item-not-found")
    assert repeated_until_answered(session, session.next_body()).terminal in ("system-shutdown", "item-not-found")
    tell(ann, user, "while it is down")
    assert at_next_login(others, user, ann) == ["unacknowledged", "while it is down"]
    resume(home)
    for node in restartable:
        assert repeated_until_answered(Session([node]), session.next_body()).terminal == "item-not-found"
