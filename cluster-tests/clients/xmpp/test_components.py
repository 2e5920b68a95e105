"""External components (XEP-0114) on three nodes: a bare socket, slixmpp's component, and the IRC gateway biboumi."""

import asyncio
import contextlib
import hashlib
import signal
import socket
import subprocess

import pytest
import slixmpp

from harness.chat_api import account, archived, block, call, online, ready
from harness.cluster import start_cluster
from harness.metrics import metric
from harness.needs import find_program, require
from harness.node import DOMAIN, Node, jid
from harness.ports import free_ports
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Raw, logged_in
from harness.xmpp.component import LISTENER, SECRET, Component, connect, path, register, status, stream_error
from harness.xmpp.stanzas import PING, ask, change, finish
from harness.xmpp.user import MUC, User, body

DISCO_INFO, DISCO_ITEMS = (f"<query xmlns='http://jabber.org/protocol/disco#{kind}'/>" for kind in ("info", "items"))
ROSTER = "<query xmlns='jabber:iq:roster'/>"


@pytest.fixture(scope="module")
def nodes():
    nodes = ready(start_cluster(config=LISTENER))
    yield nodes
    for node in nodes:
        node.kill()


@pytest.fixture
def gateway(nodes):
    """A component that is connected to the last node."""
    gateway = connect(nodes[2], register(nodes[0]))
    yield gateway
    call(nodes[0], "DELETE", path(gateway.domain))


@pytest.fixture
def cleanup():
    with contextlib.ExitStack() as stack:
        yield stack


def numbers(*limits):
    return [str(number) for number in range(*limits)]


def say(client, to, texts):
    for text in texts:
        client.message(to, body(text), f"m{text}")


def read_up_to(client, text):
    """The bodies of the messages up to the one that `say` has sent with this text."""
    return [one.body for one in client.collect("message", id=f"m{text}") if one.name == "message"]


def wait_for_status(node, domain, **expected):
    eventually(lambda: expected.items() <= call(node, "GET", path(domain)).json().items(), f"{domain} with {expected}")


def disconnect(node, gateway):
    gateway.close()
    wait_for_status(node, gateway.domain, connected=False, queued=0)


def subscriptions(client):
    return {item.get("jid"): item.get("subscription") for item in ask(client, ROSTER).all("item")}


def befriend(user, gateway):
    """Subscribes a user and the gateway's bot to each other, and returns the bot's JID."""
    bot = f"bot@{gateway.domain}"
    user.send(f"<presence type='subscribe' to='{bot}'/>")
    gateway.expect("presence", type="subscribe", sender=user.jid, to=bot)
    gateway.presence(user.jid, "subscribed").presence(user.jid, "subscribe")
    user.expect("presence", type="subscribe", sender=bot)
    user.send(f"<presence type='subscribed' to='{bot}'/>")
    gateway.expect("presence", type="subscribed", sender=user.jid, to=bot)
    return bot


# The handshake and the registration


def test_a_component_connects_to_any_node_with_its_secret(nodes):
    domain, ids, node_ids = register(nodes[0]), set(), set()
    assert (status(nodes[1], domain)["connected"], status(nodes[1], domain).get("node")) == (False, None)
    for node in nodes:
        gateway = connect(node, domain)
        assert "xmlns='jabber:component:accept'" in gateway.header
        assert f"from='{domain}'" in gateway.header
        assert [status(other, domain)["connected"] for other in nodes] == [True] * 3
        ids.add(gateway.id)
        node_ids.add(status(nodes[0], domain)["node"])
        disconnect(nodes[0], gateway)
    assert (len(ids), len(node_ids)) == (3, 3)


def test_a_failed_handshake_is_refused_and_leaves_the_connected_component_alone(nodes, gateway):
    ann = online(nodes[0])
    replayed = hashlib.sha1((gateway.id + SECRET).encode()).hexdigest()
    attempts = [
        lambda other: other.handshake("wrong"),
        lambda other: other.send("<handshake/>"),
        lambda other: other.send(f"<handshake>{replayed}</handshake>"),
        lambda other: other.message(ann.jid, body("without a handshake")),
    ]
    for attempt in attempts:
        answer = attempt(Component(nodes[0], gateway.domain).open()).rest()
        assert (stream_error(answer), "<handshake" in answer) == ("not-authorized", False)
    say(gateway, ann.jid, ["still here"])
    assert read_up_to(ann, "still here") == ["still here"]


@pytest.mark.parametrize("domain", [f"unknown.{DOMAIN}", DOMAIN, f"conference.{DOMAIN}", "irc.elsewhere.example", ""])
def test_a_name_that_is_not_registered_is_refused(nodes, domain):
    assert stream_error(Component(nodes[0], domain).open().rest()) == "host-unknown"


@pytest.mark.parametrize("name", ["conference", "Conference", "pubsub", "search", "upload", "httpfileupload", f"search.{DOMAIN}", DOMAIN])
def test_the_name_of_a_built_in_service_cannot_be_registered(nodes, name):
    assert call(nodes[0], "POST", "/components", json={"name": name, "secret": SECRET}).status_code == (400 if name == DOMAIN else 409)


def test_a_chat_service_cannot_take_a_components_name(nodes, gateway):
    service = {"serviceName": gateway.domain.partition(".")[0], "description": "Rooms"}
    assert nodes[0].api("POST", "/chatservices", json=service).status_code == 409


def test_a_second_connection_replaces_the_first(nodes, gateway):
    ann, first = online(nodes[1]), gateway
    for node in (nodes[0], nodes[0], nodes[2]):
        second = connect(node, gateway.domain)
        assert stream_error(first.rest()) == "conflict"
        first.socket.close()
        ann.message(gateway.domain, body("hello")).send(f"<iq type='get' id='q' to='{gateway.domain}'>{PING}</iq>")
        assert [one.body for one in second.collect("iq", id="q")] == ["hello", None]
        second.settle()
        wait_for_status(nodes[1], gateway.domain, connected=True, queued=0)
        first = second


def test_a_new_secret_closes_the_connection_and_keeps_the_queue(nodes, gateway):
    ann = User(nodes[1])
    assert call(nodes[0], "PUT", path(gateway.domain), json={"secret": "néw"}).ok
    assert stream_error(gateway.rest())
    ann.message(gateway.domain, body("meanwhile")).settle()
    assert stream_error(Component(nodes[1], gateway.domain).open().handshake().rest()) == "not-authorized"
    assert connect(nodes[1], gateway.domain, "néw").expect("message").body == "meanwhile"


def test_a_handshake_that_began_before_the_secret_changed_fails(nodes, gateway):
    late = Component(nodes[1], gateway.domain).open()
    assert call(nodes[0], "PUT", path(gateway.domain), json={"secret": "new"}).ok
    assert late.handshake().next_stanza().name == "error"
    assert not status(nodes[0], gateway.domain)["connected"]


def test_deletion_closes_the_connection_and_drops_the_queue(nodes, gateway):
    ann = User(nodes[0])
    ann.message(gateway.domain, body("for the old one")).settle()
    assert call(nodes[0], "DELETE", path(gateway.domain)).ok
    assert stream_error(gateway.rest()) == "host-gone"
    assert stream_error(Component(nodes[1], gateway.domain).open().rest()) == "host-unknown"
    assert ann.message(gateway.domain, body("for nobody"), "late").expect("message", id="late").error == "remote-server-not-found"

    assert call(nodes[0], "POST", "/components", json={"name": gateway.domain, "secret": SECRET}).status_code == 201
    say(ann, gateway.domain, ["new"])
    assert read_up_to(connect(nodes[1], gateway.domain), "new") == ["new"]


# Routing


def test_slixmpps_component_serves_users_on_every_node(nodes):
    domain, names = register(nodes[0]), [account(node) for node in nodes]

    async def chat():
        echo, started = slixmpp.ComponentXMPP(domain, SECRET, "127.0.0.1", nodes[1].ports["components"]), asyncio.Event()
        echo.register_plugin("xep_0030")
        echo.add_event_handler("session_start", lambda _: started.set())
        echo.add_event_handler("message", lambda message: message.reply(message["body"].upper()).send())
        echo.connect()
        await asyncio.wait_for(started.wait(), TIMEOUT)
        await echo.plugin["xep_0030"].add_identity("gateway", "echo", jid=domain)
        for node, name in zip(nodes, names, strict=True):
            async with logged_in(node, name) as user:
                info = await user.plugin["xep_0030"].get_info(domain, timeout=TIMEOUT)
                assert [one[:2] for one in info["disco_info"]["identities"]] == [("gateway", "echo")]
                user.send_message(f"echo@{domain}", f"hello {name}", mtype="chat")
                reply = await user.wait("message")
                assert (reply["from"], reply["body"]) == (f"echo@{domain}", f"hello {name}".upper())
        # Without a ping plugin it answers pings with an error, which confirms messages as well.
        await asyncio.to_thread(wait_for_status, nodes[0], domain, queued=0)
        await echo.disconnect()

    asyncio.run(chat())


@pytest.mark.smoke
@pytest.mark.parametrize("at", range(3))
def test_messages_presence_and_iqs_arrive_in_order_in_both_directions(nodes, gateway, at):
    ann, bot = online(nodes[at]), f"bot@{gateway.domain}/b"

    def stanzas(addresses):
        for number in range(15):
            yield f"<message {addresses} type='chat' id='m{number}'>{body(number)}</message>"
            yield f"<presence {addresses} id='p{number}'/>"
            yield f"<message {addresses} type='chat' id='s{number}'><composing xmlns='http://jabber.org/protocol/chatstates'/></message>"
            yield f"<iq {addresses} type='set' id='i{number}'><query xmlns='example:query'/></iq>"

    ids = [f"{kind}{number}" for number in range(15) for kind in "mpsi"]
    ann.send("".join(stanzas(f"to='{bot}'")))
    came = gateway.collect("iq", id="i14")
    assert [(one.get("id"), one.get("from"), one.get("to")) for one in came] == [(id, f"{ann.jid}/r", bot) for id in ids]
    assert not any("jabber:client" in one for one in came)

    gateway.send("".join(stanzas(f"from='{bot}' to='{ann.jid}/r'")))
    came = ann.collect("iq", id="i14")
    assert [(one.get("id"), one.get("from")) for one in came] == [(id, bot) for id in ids]
    assert not any("jabber:component" in one for one in came)

    ann.send(f"<iq type='result' id='i14' to='{bot}'/>")
    gateway.expect("iq", id="i14", type="result", sender=f"{ann.jid}/r")
    gateway.send(f"<iq type='result' id='i14' from='{bot}' to='{ann.jid}/r'/>")
    ann.expect("iq", id="i14", type="result", sender=bot)


def test_a_presence_does_not_overtake_a_long_run_of_messages(nodes, gateway):
    ann = User(nodes[0])
    say(ann, gateway.domain, numbers(250))
    ann.send(f"<presence to='{gateway.domain}'/>").settle()
    assert [one.body for one in gateway.collect("presence")] == [*numbers(250), None]


def test_a_message_does_not_overtake_an_earlier_presence_while_the_component_is_slow(nodes, gateway):
    ann = User(nodes[0])
    say(ann, gateway.domain, ["first", "second"])
    ann.settle()
    ann.message(gateway.domain, body("third")).send(f"<presence to='room@{gateway.domain}/Ann'/>").settle()
    say(ann, gateway.domain, ["last"])
    ann.settle()
    assert [one.body for one in gateway.collect("message", id="mlast")] == ["first", "second", "third", None, "last"]


def test_a_conversation_with_a_component_is_archived_and_carbon_copied(nodes, gateway):
    phone, bot = online(nodes[0]), f"bot@{gateway.domain}"
    desk = Raw(nodes[1]).start_tls().login(phone.user, "desk")
    change(desk, "<enable xmlns='urn:xmpp:carbons:2'/>")
    desk.send("<presence/>").expect("presence", sender=f"{phone.jid}/desk")
    phone.message(bot, body("question"))
    assert gateway.expect("message").all("stanza-id") == []
    assert desk.expect("message", child="sent").all("body")[0].text == "question"
    gateway.message(f"{phone.jid}/r", body("answer"))
    (stanza_id,) = phone.expect("message", sender=bot).all("stanza-id")
    assert desk.expect("message", child="received").all("body")[0].text == "answer"
    archive = phone.archive()
    assert [(one.get("from"), one.findtext("{jabber:client}body")) for one in archive.values()] == [(f"{phone.jid}/r", "question"), (bot, "answer")]
    assert (stanza_id.get("by"), stanza_id.get("id")) == (phone.jid, list(archive)[1])


def test_an_address_at_a_component_is_not_taken_for_the_user_with_that_name(nodes, gateway):
    ann, bob = online(nodes[0]), online(nodes[1])
    namesake = f"{bob.user}@{gateway.domain}/r"
    ann.message(namesake, body("out")).send(f"<presence to='{namesake}'/><iq type='get' id='q' to='{namesake}'>{PING}</iq>")
    assert [one.name for one in gateway.collect("iq", id="q")] == ["message", "presence", "iq"]
    gateway.message(ann.jid, body("in"), sender=bob.user).message(jid("nobody"), body("lost"), sender=bob.user).expect("message", type="error")
    assert ann.expect("message").body == "in"
    assert [one for one in bob.settle() if one.get("id") != "ask"] == []
    assert archived(nodes[2], bob.user) == []


def test_a_components_messages_wait_for_an_offline_user(nodes, gateway):
    name = account(nodes[0])
    say(gateway, jid(name), numbers(3))
    assert gateway.settle() == []
    came = [one for one in User(nodes[1], name).send("<presence/>").collect("message", id="m2") if one.name == "message"]
    assert [(one.body, len(one.all("delay"))) for one in came] == [(text, 1) for text in numbers(3)]


@pytest.mark.parametrize(
    ("to", "condition"), [(jid("nobody"), "service-unavailable"), ("ann@elsewhere.example", "remote-server-not-found"), ("a@b@c", "jid-malformed")]
)
def test_a_stanza_to_an_unknown_recipient_bounces(gateway, to, condition):
    bot = f"bot@{gateway.domain}"
    bounce = gateway.message(to, body("hello"), id="lost").expect("message")
    assert (bounce.get("id"), bounce.get("to"), bounce.error) == ("lost", bot, condition)
    bounce = gateway.send(f"<iq type='get' id='q' from='{bot}' to='{to}/r'>{PING}</iq>").expect("iq")
    assert (bounce.get("id"), bounce.get("to"), bounce.error) == ("q", bot, condition)
    # An error is never answered (RFC 6120, section 8.3.1).
    assert gateway.send(f"<message type='error' from='{bot}' to='{to}'/><iq type='result' id='r' from='{bot}' to='{to}'/>").settle() == []


def test_messages_to_an_unknown_user_stay_out_of_the_log(nodes, gateway):
    before = metric(nodes[2], "hearth_raft_last_log_index")
    for _ in range(30):
        assert gateway.message(jid("nobody"), body("hello")).expect("message").error == "service-unavailable"
    assert metric(nodes[2], "hearth_raft_last_log_index") < before + 15


def test_the_server_lists_a_component_and_answers_its_discovery(nodes, gateway):
    def is_listed(node):
        node.sessions()  # a linearizable read
        return gateway.domain in [item.get("jid") for item in ask(User(node), DISCO_ITEMS, DOMAIN).all("item")]

    assert all(map(is_listed, nodes))
    info = gateway.send(f"<iq type='get' id='q' from='{gateway.domain}' to='{DOMAIN}'>{DISCO_INFO}</iq>").expect("iq", id="q")
    assert "server" in [one.get("category") for one in info.all("identity")]
    assert call(nodes[0], "DELETE", path(gateway.domain)).ok
    assert not any(map(is_listed, nodes))


def test_components_reach_each_other(nodes, gateway):
    other = connect(nodes[0], register(nodes[0]))
    for sender, recipient in ((gateway, other), (other, gateway)):
        to = f"x@{recipient.domain}"
        sender.message(to, body("hello")).presence(to).send(f"<iq type='get' id='q' from='bot@{sender.domain}' to='{to}'>{PING}</iq>")
        came = recipient.collect("iq", id="q")
        assert [(one.name, one.get("from"), one.get("to")) for one in came] == [(name, f"bot@{sender.domain}", to) for name in ("message", "presence", "iq")]


# What a component may not do


@pytest.mark.parametrize("name", ["message", "presence", "iq"])
@pytest.mark.parametrize(
    "sender",
    [
        "ann@elsewhere.example",
        pytest.param(jid("admin"), marks=pytest.mark.smoke),
        DOMAIN,
        f"room@conference.{DOMAIN}",
        "bot@sub.{}",
        "{}@example.org",
    ],
)
def test_a_component_speaks_only_for_its_own_domain(nodes, gateway, name, sender):
    ann = online(nodes[2], "target")
    content = {"message": f"type='chat'>{body('forged')}", "presence": ">", "iq": f"type='get'>{PING}"}[name]
    gateway.send(f"<{name} from='{sender.format(gateway.domain)}' to='{ann.jid}/r' id='forged' {content}</{name}>")
    assert stream_error(gateway.rest()) == "invalid-from"
    assert [one for one in ann.settle() if one.get("id") == "forged"] == []
    finish(ann)


def test_a_stanza_id_in_the_users_name_is_removed_and_the_components_own_is_kept(nodes, gateway):
    ann, room = online(nodes[0]), f"room@{gateway.domain}"
    ids = "".join(f"<stanza-id xmlns='urn:xmpp:sid:0' by='{by}' id='{id}'/>" for by, id in ((ann.jid, "forged"), (ann.jid.upper(), "forged"), (room, "own")))
    for kind in ("chat", "groupchat", "headline"):
        gateway.send(f"<message from='{room}/Bob' to='{ann.jid}/r' type='{kind}'>{body('hello')}{ids}</message>")
        found = [one.get("id") for one in ann.expect("message", type=kind).all("stanza-id")]
        assert ("forged" in found, "own" in found) == (False, True), kind
    assert all(one.get("id") != "forged" for message in ann.archive().values() for one in message.iter())


def test_a_component_cannot_read_or_change_a_users_data(nodes, gateway):
    ann = online(nodes[0])
    requests = [
        ("get", ROSTER),
        ("set", f"<query xmlns='jabber:iq:roster'><item jid='bot@{gateway.domain}'/></query>"),
        ("set", "<query xmlns='urn:xmpp:mam:2'/>"),
        ("get", "<query xmlns='jabber:iq:private'><notes xmlns='example:notes'/></query>"),
        ("set", "<vCard xmlns='vcard-temp'><FN>Forged</FN></vCard>"),
    ]
    for kind, payload in requests:
        for to in (ann.jid, DOMAIN):
            gateway.send(f"<iq type='{kind}' id='q' from='{ann.user}@{gateway.domain}/r' to='{to}'>{payload}</iq>")
            assert gateway.expect("iq", id="q").error in ("service-unavailable", "forbidden"), payload
    assert subscriptions(ann) == {}


@pytest.mark.parametrize("blocked", ["bot@{}", "{}"])
def test_blocking_stops_stanzas_in_both_directions(nodes, gateway, blocked):
    ann, bot = online(nodes[0]), f"bot@{gateway.domain}"
    block(ann, blocked.format(gateway.domain))
    assert gateway.message(ann.jid, body("spam")).expect("message").error == "service-unavailable"
    assert gateway.send(f"<iq type='get' id='q' from='{bot}' to='{ann.jid}/r'>{PING}</iq>").expect("iq").error == "service-unavailable"
    gateway.presence(ann.jid).presence(ann.jid, "subscribe").send(f"<message from='{bot}' to='{ann.jid}/r' type='headline'/>").settle()
    ann.message(bot, body("hello")).send(f"<presence to='{bot}'/><iq type='get' id='q' to='{bot}'>{PING}</iq>")
    came = [one for one in ann.collect("iq", id="q") if gateway.domain in (one.get("from") or "")]
    assert {one.error for one in came} == {"not-acceptable"}
    assert archived(nodes[1], ann.user) == []

    change(ann, "<unblock xmlns='urn:xmpp:blocking'/>")
    say(ann, bot, ["again"])
    assert [one.body for one in gateway.collect("message", id="magain") if not one.error] == ["again"]
    say(gateway, ann.jid, ["again"])
    assert read_up_to(ann, "again") == ["again"]


# Presence


def test_subscriptions_work_in_both_directions_with_broadcast_and_probes(nodes, gateway):
    ann = online(nodes[0])
    assert subscriptions(ann) == {}
    bot = befriend(ann, gateway)
    assert gateway.expect("presence", sender=f"{ann.jid}/r", to=bot).get("type") is None
    assert subscriptions(ann) == {bot: "both"}
    gateway.presence(ann.jid, content="<status>beep</status>")
    assert ann.expect("presence", sender=bot).all("status")[0].text == "beep"
    ann.send("<presence><show>dnd</show></presence>")
    assert gateway.expect("presence", sender=f"{ann.jid}/r", to=bot).all("show")[0].text == "dnd"
    assert gateway.presence(ann.jid, "probe").expect("presence", sender=f"{ann.jid}/r", to=bot).all("show")[0].text == "dnd"

    finish(ann)
    assert gateway.expect("presence", sender=f"{ann.jid}/r", to=bot).get("type") == "unavailable"
    assert gateway.presence(ann.jid, "probe").expect("presence", sender=ann.jid).get("type") == "unavailable"
    ann = online(nodes[1], ann.user)
    came = {(one.get("from"), one.get("type")) for one in (gateway.expect("presence", to=bot), gateway.expect("presence", to=bot))}
    assert came == {(ann.jid, "probe"), (f"{ann.jid}/r", None)}

    gateway.presence(ann.jid, "unsubscribe")
    gateway.expect("presence", sender=f"{ann.jid}/r", type="unavailable")
    assert subscriptions(ann) == {bot: "to"}
    gateway.presence(ann.jid, "unsubscribed").settle()
    assert subscriptions(ann) == {bot: "none"}


def test_removing_a_contact_cancels_both_subscriptions(nodes, gateway):
    ann = online(nodes[0])
    bot = befriend(ann, gateway)
    gateway.expect("presence", sender=f"{ann.jid}/r")
    change(ann, f"<query xmlns='jabber:iq:roster'><item jid='{bot}' subscription='remove'/></query>")
    say(ann, bot, ["bye"])
    came = gateway.collect("message") + gateway.settle()
    assert {one.get("type") for one in came if one.name == "presence"} == {"unsubscribe", "unsubscribed", "unavailable"}


def test_blocking_a_subscriber_makes_the_user_unavailable_to_it(nodes, gateway):
    """XEP-0191, sections 3.3 and 3.4."""
    ann = online(nodes[0])
    bot = befriend(ann, gateway)
    gateway.expect("presence", sender=f"{ann.jid}/r")
    block(ann, bot)
    ann.send("<presence><show>dnd</show></presence>").settle()
    change(ann, "<unblock xmlns='urn:xmpp:blocking'/>")
    say(ann, bot, ["back"])
    came = gateway.collect("message") + gateway.settle()
    assert [(one.get("type"), len(one.all("show"))) for one in came if one.matches("presence", f"{ann.jid}/r")] == [("unavailable", 0), (None, 1)]


def test_a_component_gets_no_presence_without_a_subscription(nodes, gateway):
    ann = online(nodes[0])
    came = gateway.presence(ann.jid, "subscribed").presence(ann.jid, "probe").settle()
    ann.send("<presence><show>dnd</show></presence>").message(gateway.domain, body("end"))
    assert [one for one in came + gateway.collect("message")[:-1] if one.get("type") not in ("unsubscribed", "unsubscribe")] == []
    assert subscriptions(ann) == {}


def test_a_subscription_request_to_a_disconnected_component_is_refused_or_delivered_later(nodes, gateway):
    ann, bot = online(nodes[0]), f"bot@{gateway.domain}"
    disconnect(nodes[0], gateway)
    is_refused = any(one.error for one in ann.send(f"<presence type='subscribe' to='{bot}'/>").settle())
    gateway = connect(nodes[1], gateway.domain)
    finish(ann)
    online(nodes[0], ann.user).message(bot, body("end"))
    came = gateway.collect("message") + gateway.settle()
    assert is_refused != any(one.matches("presence", ann.jid, type="subscribe") for one in came)


def test_a_subscription_request_waits_for_an_offline_user(nodes, gateway):
    name = account(nodes[0])
    gateway.presence(jid(name), "subscribe").settle()
    User(nodes[1], name).send("<presence/>").expect("presence", type="subscribe", sender=f"bot@{gateway.domain}")


@pytest.mark.parametrize("reconnects_to", [None, 2, 1], ids=["connected", "reconnected", "moved"])
def test_directed_presence_ends_with_the_session(nodes, gateway, reconnects_to):
    """A gateway such as biboumi keeps its users in their channels while it reconnects."""
    ann, occupant = User(nodes[0]), f"room@{gateway.domain}/Ann"
    ann.send(f"<presence to='{occupant}'><x xmlns='{MUC}'/></presence>")
    gateway.expect("presence", sender=f"{ann.jid}/r", to=occupant, child="x")
    if reconnects_to:
        disconnect(nodes[0], gateway)
        gateway = connect(nodes[reconnects_to], gateway.domain)
    ann.socket.close()
    assert gateway.expect("presence", sender=f"{ann.jid}/r", to=occupant).get("type") == "unavailable"


# Restarts and failures


@pytest.mark.smoke
def test_messages_wait_while_a_component_restarts_and_requests_are_refused(nodes, gateway):
    ann = User(nodes[0])
    say(ann, gateway.domain, ["before"])
    assert read_up_to(gateway, "before") == ["before"]
    disconnect(nodes[0], gateway)
    say(ann, gateway.domain, numbers(250))
    assert [one for one in ann.settle() if one.error] == []
    assert ask(ann, PING, gateway.domain).error in ("service-unavailable", "remote-server-timeout")
    assert status(nodes[1], gateway.domain)["queued"] == 250

    gateway = connect(nodes[1], gateway.domain)
    assert read_up_to(gateway, 249) == numbers(250)
    disconnect(nodes[0], gateway)
    say(ann, gateway.domain, ["after"])
    assert read_up_to(connect(nodes[0], gateway.domain), "after") == ["after"]


def test_no_message_is_lost_when_a_component_hangs_and_then_dies(nodes, gateway):
    ann, gateway.answers_pings = User(nodes[0]), False
    say(ann, gateway.domain, numbers(20))
    ann.settle()
    gateway.expect("message")
    gateway.socket.close()
    assert read_up_to(connect(nodes[1], gateway.domain), 19) == numbers(20)


def test_messages_that_a_component_sends_just_before_it_disconnects_are_delivered(nodes, gateway):
    ann = online(nodes[0])
    say(gateway, ann.jid, numbers(250))
    gateway.socket.shutdown(socket.SHUT_WR)
    assert read_up_to(ann, 249) == numbers(250)


def test_a_nodes_death_loses_no_message_and_ends_the_presence_of_its_users(cleanup):
    nodes = ready(start_cluster(config=LISTENER))
    for node in nodes:
        cleanup.callback(node.kill)
    doomed, survivor = connect(nodes[2], register(nodes[0])), connect(nodes[1], register(nodes[0]))
    ann, bob, occupant = online(nodes[0]), online(nodes[2]), f"room@{survivor.domain}/Bob"
    bot = befriend(bob, survivor)
    bob.send(f"<presence to='{occupant}'/>")
    survivor.expect("presence", to=occupant)
    say(ann, doomed.domain, numbers(10))
    ann.settle()
    nodes[2].process.send_signal(signal.SIGSTOP)
    say(ann, doomed.domain, numbers(10, 20))
    nodes[2].kill()
    say(ann, doomed.domain, numbers(20, 30))

    assert {survivor.expect("presence", sender=f"{bob.jid}/r", type="unavailable").get("to") for _ in range(2)} == {occupant, bot}
    wait_for_status(nodes[0], doomed.domain, connected=False, queued=30)
    assert read_up_to(connect(nodes[0], doomed.domain), 29) == numbers(30)
    assert [one for one in ann.settle() if one.error] == []


def test_a_queue_survives_a_restart_and_expires(cleanup):
    node = Node(LISTENER).serving()
    cleanup.callback(node.kill)
    ann, gateway = User(node), connect(node, register(node))
    ann.message(gateway.domain, body("kept")).settle()
    node.restart()
    assert stream_error(gateway.rest()) == "system-shutdown"
    gateway = connect(node, gateway.domain)
    assert gateway.expect("message").body == "kept"
    disconnect(node, gateway)

    assert node.api("POST", "/system/properties", json={"key": "xmpp.component.queue.seconds", "value": "1"}).ok
    ann = online(node, ann.user)
    bounce = ann.message(f"bot@{gateway.domain}", body("stale"), "stale").expect("message")
    assert (bounce.get("id"), bounce.get("from"), bounce.error) == ("stale", f"bot@{gateway.domain}", "remote-server-timeout")
    gateway = connect(node, gateway.domain)
    say(ann, gateway.domain, ["fresh"])
    assert read_up_to(gateway, "fresh") == ["fresh"]


def test_a_stopping_node_still_reads_what_a_component_has_sent(cleanup):
    nodes = ready(start_cluster(config=LISTENER))
    for node in nodes:
        cleanup.callback(node.kill)
    ann, gateway = online(nodes[0]), connect(nodes[2], register(nodes[0]))
    nodes[2].process.terminate()
    assert stream_error(gateway.expect("error")) == "system-shutdown"
    gateway.message(ann.jid, body("crossing"))
    assert ann.expect("message").body == "crossing"


def test_a_new_room_cannot_take_over_the_domain_of_a_component(nodes, gateway):
    service = gateway.domain.removesuffix(f".{DOMAIN}")
    answer = nodes[0].api("POST", f"/chatrooms?servicename={service}", json={"roomName": "lobby", "naturalName": "Lobby", "description": "A room"})
    assert answer.status_code == 404, answer.text


def run(cleanup, *command):
    process = cleanup.enter_context(subprocess.Popen(command))
    cleanup.callback(process.kill)


@pytest.fixture
def biboumi(nodes, cleanup, tmp_path):
    """The domain of a running biboumi, whose only IRC server is 127.0.0.1."""
    require("biboumi")
    binary, domain = find_program("biboumi"), register(nodes[0])
    settings = {"hostname": domain, "password": SECRET, "xmpp_server_ip": "127.0.0.1", "port": nodes[2].ports["components"]}
    settings |= {"db_name": tmp_path / "biboumi.sqlite", "identd_port": 0, "fixed_irc_server": "127.0.0.1", "log_level": 1}
    (tmp_path / "biboumi.cfg").write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    run(cleanup, binary, tmp_path / "biboumi.cfg")
    wait_for_status(nodes[0], domain, connected=True)
    return domain


@pytest.fixture
def irc(cleanup, tmp_path):
    """An IRC client with the nickname `ivan`, which is in #tea on a new server."""
    require("ngircd")
    binary, (port,) = find_program("ngircd"), free_ports(1)
    config = f"[Global]\nName = irc.test\nInfo = Test\nListen = 127.0.0.1\nPorts = {port}\nMotdPhrase = Hello\n"
    config += "[Limits]\nMaxPenaltyTime = 0\n[Options]\nDNS = no\nIdent = no\nPAM = no\n"
    (tmp_path / "ngircd.conf").write_text(config)
    run(cleanup, binary, "--nodaemon", "--config", tmp_path / "ngircd.conf")

    def try_to_connect():
        with contextlib.suppress(ConnectionRefusedError):
            return socket.create_connection(("127.0.0.1", port), TIMEOUT)

    client = Raw.__new__(Raw)
    client.attach(eventually(try_to_connect, "ngircd"))
    client.send("NICK ivan\r\nUSER ivan 0 * :Ivan\r\n").until(" 001 ")
    client.send("JOIN #tea\r\n").until(" 366 ")
    return client


@pytest.mark.needs("biboumi")
def test_biboumi_connects_and_answers_discovery(nodes, biboumi):
    info = ask(User(nodes[0]), DISCO_INFO, biboumi)
    assert [(one.get("category"), one.get("type")) for one in info.all("identity")] == [("conference", "irc")]


@pytest.mark.needs("biboumi", "ngircd")
def test_a_user_chats_in_an_irc_channel_through_biboumi(nodes, biboumi, irc):
    ann, room = online(nodes[0]), f"#tea@{biboumi}"
    # The port of an IRC server is a setting of each user, made with an ad-hoc command (XEP-0050).
    command = "<command xmlns='http://jabber.org/protocol/commands' node='{}' {}>{}</command>"
    (form,) = ask(ann, command.format("server-configure", "action='execute'", ""), biboumi, "set").all("command")
    ports = f"<field var='ports'><value>{irc.socket.getpeername()[1]}</value></field><field var='tls_ports'/>"
    submitted = f"<x xmlns='jabber:x:data' type='submit'>{ports}</x>"
    change(ann, command.format("server-configure", f"sessionid='{form.get('sessionid')}' action='complete'", submitted), biboumi)

    ann.join(room, "ann")
    irc.until("JOIN :#tea")
    ann.message(room, body("hello IRC"), kind="groupchat")
    irc.until("PRIVMSG #tea :hello IRC")
    irc.send("PRIVMSG #tea :hello XMPP\r\n")
    assert ann.expect("message", sender=f"{room}/ivan", type="groupchat").body == "hello XMPP"
    wait_for_status(nodes[0], biboumi, queued=0)
    ann.socket.close()
    irc.until(":ann!")
    assert irc.until("\r\n").split()[1] in ("PART", "QUIT")


def test_a_component_learns_of_a_deleted_account_when_it_connects_again(nodes):
    node = nodes[0]
    domain, ann = register(node), User(node)
    contact = {"jid": f"bot@{domain}", "subscriptionType": 3}
    assert node.api("POST", f"/users/{ann.user}/roster", json=contact).ok
    assert node.api("DELETE", f"/users/{ann.user}").ok
    gateway = connect(node, domain)
    assert [gateway.expect("presence", sender=ann.jid).get("type") for _ in range(2)] == ["unsubscribe", "unsubscribed"]
    gateway.close()
    assert connect(node, domain).settle() == []
