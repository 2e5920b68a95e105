"""Guests, who log in without an account (SASL ANONYMOUS, XEP-0175), on three nodes."""

import asyncio
import contextlib
import socket

import pytest

from harness import uploads
from harness.chat_api import account, archived, block, bodies, bot_account, call, online, post, ready, received, send
from harness.cluster import start_cluster
from harness.metrics import metric
from harness.node import DOMAIN, Node, jid
from harness.samples import open_sample
from harness.waiting import TIMEOUT, eventually
from harness.xmpp import component
from harness.xmpp.client import HEADER, Client, Raw
from harness.xmpp.stanzas import PING, ask, ask_with_results, exchange, finish
from harness.xmpp.user import MUC, User, body, create_room

ENABLED, MAX, MAX_PER_ADDRESS = "xmpp.auth.anonymous", "xmpp.guests.max", "xmpp.guests.maxPerAddress"
AUTH = "<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='ANONYMOUS'>=</auth>"
DISCO_INFO, DISCO_ITEMS = (f"<query xmlns='http://jabber.org/protocol/disco#{kind}'/>" for kind in ("info", "items"))
ROSTER, VCARD = "<query xmlns='jabber:iq:roster'/>", "<vCard xmlns='vcard-temp'/>"
PUBSUB = "http://jabber.org/protocol/pubsub"
SM = "urn:xmpp:sm:3"
REFUSALS = {"not-allowed", "forbidden", "service-unavailable"}


class Guest(User):
    """An anonymous login from a loopback address. `refusal` is the error of its bind request, if any."""

    def __init__(self, node, address="127.0.0.1"):
        self.attach(socket.create_connection(("127.0.0.1", node.ports["starttls"]), TIMEOUT, (address, 0)))
        self.start_tls().send(HEADER).expect("features")
        answer = self.send(AUTH).next_stanza()
        assert answer.name == "success", answer
        self.send(HEADER).expect("features")
        bind = "<bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>wish</resource></bind>"
        bound = self.send(f"<iq type='set' id='b'>{bind}</iq>").expect("iq", id="b")
        self.refusal = bound.error
        if not self.refusal:
            self.full = bound.all("jid")[0].text
            self.jid = self.full.partition("/")[0]
            self.user = self.jid.partition("@")[0]


def use(node, properties):
    for key, value in properties.items():
        assert node.api("POST", "/system/properties", json={"key": key, "value": str(value)}).ok


def admits_guests(node):
    """Whether an anonymous login succeeds, which it must if and only if the mechanism is offered."""
    client = Raw(node).start_tls()
    offered = [one.text for one in client.send(HEADER).expect("features").all("mechanism")]
    answer = client.send(AUTH).next_stanza()
    client.socket.close()
    assert (answer.name == "success") == ("ANONYMOUS" in offered), (offered, answer)
    return answer.name == "success"


def start(config=""):
    nodes = ready(start_cluster(config=config))
    use(nodes[0], {ENABLED: "true"})
    for node in nodes:
        eventually(lambda node=node: admits_guests(node), "guests at every node")
    return nodes


@pytest.fixture(scope="module")
def nodes():
    nodes = start(uploads.LISTENER + component.LISTENER)
    relays = {"xmpp.relay.secret": "north", "xmpp.relay.servers": "turn:relay.example.org"}
    use(nodes[0], {MAX_PER_ADDRESS: 100, "register.inband": "true", "register.password": "true", **relays})
    yield nodes
    for node in nodes:
        node.kill()


@pytest.fixture
def cleanup():
    with contextlib.ExitStack() as stack:
        yield stack


def available(node):
    guest = Guest(node)
    guest.send("<presence/>").settle()
    return guest


def leave(node, guest):
    finish(guest)
    eventually(lambda: guest.full not in node.sessions(), "the end of the session")


def test_guests_are_refused_unless_the_property_is_true(cleanup):
    node = Node().serving()
    cleanup.callback(node.kill)
    assert not admits_guests(node)
    use(node, {ENABLED: "true"})
    assert admits_guests(node)
    use(node, {ENABLED: "false"})
    assert not admits_guests(node)


def test_slixmpp_logs_in_as_a_guest_and_chats_with_a_user_on_another_node(nodes):
    ann = online(nodes[0])

    async def chat():
        guest = Client("anybody", "", "ANONYMOUS")
        address = await guest.login(nodes[1])
        guest.send_presence()
        guest.send_message(ann.jid, "hello", mtype="chat")
        message = await asyncio.to_thread(ann.expect, "message")
        assert (message.get("from"), message.body) == (address, "hello")
        assert guest.boundjid.domain == DOMAIN
        assert guest.boundjid.user != "anybody"
        ann.message(address, body("welcome"))
        reply = await guest.wait("message")
        assert (reply["from"], reply["body"]) == (f"{ann.jid}/r", "welcome")
        await guest.disconnect()

    asyncio.run(chat())


def test_messages_reach_a_guest_in_order_by_full_and_bare_jid(nodes):
    ann, guest = online(nodes[0]), available(nodes[2])
    for number in range(20):
        guest.message(ann.jid, body(number), f"m{number}")
        ann.message(guest.full if number % 2 else guest.jid, body(number), f"m{number}")
    for client in (ann, guest):
        assert [one.body for one in client.collect("message", id="m19") if one.body] == [str(number) for number in range(20)]


def test_a_rest_bot_reads_and_answers_a_guest(nodes):
    bot, guest = bot_account(nodes[0]), available(nodes[1])
    guest.message(jid(bot), body("help")).settle()
    (question,) = archived(nodes[2], bot)
    assert (question["from"].partition("/")[0], question["body"]) == (guest.jid, "help")
    send(nodes[2], guest.jid, "at once", bot)
    answer = guest.expect("message")
    assert (answer.get("from").partition("/")[0], answer.body) == (jid(bot), "at once")
    leave(nodes[2], guest)
    assert post(nodes[2], guest.jid, "too late", bot).status_code == 404


def test_a_guests_message_waits_for_an_offline_user(nodes):
    name, guest = account(nodes[0]), Guest(nodes[1])
    guest.message(jid(name), body("call me"))
    leave(nodes[0], guest)
    message = User(nodes[2], name).send("<presence/>").expect("message")
    assert (message.get("from"), message.body) == (guest.full, "call me")


def test_guests_reach_each_other_and_exchange_iqs_with_clients(nodes):
    ann, one, other = online(nodes[0]), available(nodes[1]), available(nodes[2])
    one.message(other.jid, body("you too?"))
    assert other.expect("message", sender=one.full).body == "you too?"
    ann.send(f"<iq type='get' id='q' to='{one.full}'>{DISCO_INFO}</iq>")
    one.expect("iq", sender=f"{ann.jid}/r", id="q")
    one.send(f"<iq type='result' id='q' to='{ann.jid}/r'/>")
    ann.expect("iq", sender=one.full, id="q", type="result")


def test_a_user_can_block_a_guest(nodes):
    ann, guest = online(nodes[0]), available(nodes[1])
    block(ann, guest.jid)
    assert guest.message(ann.jid, body("spam")).rejection() == "service-unavailable"
    assert received(ann) == []


@pytest.mark.smoke
def test_nothing_is_stored_or_queued_for_a_guest(nodes):
    ann, guest = online(nodes[0]), available(nodes[1])
    ann.message(guest.jid, body("one"))
    assert guest.expect("message").body == "one"
    guest.message(ann.jid, body("two")).settle()
    assert bodies(archived(nodes[2], ann.user)) == ["one", "two"]
    assert call(nodes[2], "GET", f"/users/{guest.user}/messages").status_code == 404
    assert nodes[2].api("GET", f"/users/{guest.user}").status_code == 404
    assert guest.user not in nodes[2].api("GET", "/users").text
    leave(nodes[0], guest)
    for to in (guest.jid, guest.full):
        assert ann.message(to, body("too late")).rejection() == "service-unavailable"
    assert bodies(archived(nodes[2], ann.user)) == ["one", "two"]


def test_a_guests_session_cannot_be_resumed_and_ends_with_its_connection(nodes):
    guest = available(nodes[0])
    enabled = guest.send(f"<enable xmlns='{SM}' resume='true'/>").expect("enabled")
    other = Raw(nodes[1]).start_tls()
    other.send(HEADER).expect("features")
    other.send(AUTH).expect("success")
    other.send(HEADER).expect("features")
    assert other.send(f"<resume xmlns='{SM}' h='0' previd='{enabled.get('id')}'/>").next_stanza().name == "failed"
    # Since nobody can resume it, the session must not keep its place in the limits.
    guest.socket.close()
    eventually(lambda: guest.full not in nodes[1].sessions(), "the end of the session")
    assert enabled.get("resume") not in ("true", "1")


@pytest.mark.smoke
def test_a_guest_takes_part_in_an_open_room(nodes):
    ann, guest = User(nodes[0]), Guest(nodes[1])
    room = create_room(nodes[0], ann.jid)
    ann.join(room, "Ann")
    ann.say(room, body("earlier"))
    assert [one.body for one in guest.join(room, "Guest")] == ["earlier"]
    guest.say(room, body("hello"), "hello")
    assert ann.expect("message", sender=f"{room}/Guest").body == "hello"
    ann.message(f"{room}/Guest", body("in private"), "private")
    assert guest.expect("message", sender=f"{room}/Ann", id="private").body == "in private"
    assert ask(guest, PING, f"{room}/Guest").get("type") == "result"
    guest.socket.close()
    ann.expect("presence", sender=f"{room}/Guest", type="unavailable")


def test_a_guest_neither_enters_a_members_only_room_nor_creates_one(nodes):
    guest = Guest(nodes[1])
    closed = create_room(nodes[0], jid(account(nodes[0])), membersOnly=True)
    for room, condition in ((closed, "registration-required"), (f"mine@conference.{DOMAIN}", "not-allowed")):
        assert guest.send(f"<presence to='{room}/Guest'><x xmlns='{MUC}'/></presence>").expect("presence").error == condition
    assert ask(guest, "<query xmlns='urn:xmpp:mam:2'/>", closed, "set").get("type") == "error"
    assert nodes[0].api("GET", "/chatrooms/mine").status_code == 404


def test_a_guest_cannot_register_with_a_room(nodes):
    guest, room = Guest(nodes[1]), create_room(nodes[0], jid(account(nodes[0])), registrationEnabled=True)
    guest.join(room, "Guest")
    fields = "<field var='FORM_TYPE'><value>http://jabber.org/protocol/muc#register</value></field>"
    fields += "<field var='muc#register_roomnick'><value>Guest</value></field>"
    form = f"<query xmlns='jabber:iq:register'><x xmlns='jabber:x:data' type='submit'>{fields}</x></query>"
    for to in (room, f"{room}/Guest"):
        guest.send(f"<iq type='set' id='r' to='{to}'>{form}</iq>")
    assert guest.expect("iq", id="r", sender=room).error in REFUSALS
    guest.settle()
    assert guest.user not in nodes[0].api("GET", f"/chatrooms/{room.partition('@')[0]}").text


def test_a_group_shared_with_everybody_shows_a_guest_nobody(nodes, cleanup):
    member = online(nodes[0])
    group = {"name": "help", "shared": True, "sharedWithEverybody": True, "displayName": "Help Desk", "members": [member.user]}
    early = available(nodes[1])
    ask(early, ROSTER)
    assert call(nodes[0], "POST", "/groups", json=group).status_code == 201
    cleanup.callback(nodes[0].api, "DELETE", "/groups/help")
    user, late = User(nodes[1]), Guest(nodes[1])
    assert [item.get("jid") for item in ask(user, ROSTER).all("item")] == [member.jid]
    user.send("<presence/>").expect("presence", sender=f"{member.jid}/r")

    seen = exchange(late, ROSTER) + late.send(f"<presence/><presence type='probe' to='{member.jid}'/>").settle()
    member.send("<presence><status>busy</status></presence>")
    user.expect("presence", child="status")
    for guest in (early, late):
        seen += guest.settle()
        roster = ask(guest, ROSTER)
        assert (roster.get("type"), roster.all("item")) == ("result", [])
    assert [one for one in seen if member.user in one and not one.error] == []
    assert [one for one in member.settle() if early.user in one or late.user in one] == []


ITEM = "<item id='current'><nick xmlns='http://jabber.org/protocol/nick'>Nick</nick></item>"
NICK = "node='http://jabber.org/protocol/nick'"
# The payload, recipient and type of requests that succeed for a user.
NEED_AN_ACCOUNT = {
    "roster item": (f"<query xmlns='jabber:iq:roster'><item jid='friend@{DOMAIN}'/></query>", "", "set"),
    "search form": ("<query xmlns='jabber:iq:search'/>", f"search.{DOMAIN}", "get"),
    "search": ("<query xmlns='jabber:iq:search'><nick>user</nick></query>", f"search.{DOMAIN}", "set"),
    "own vcard": ("<vCard xmlns='vcard-temp'><FN>Name</FN></vCard>", "", "set"),
    "upload": (f"<request xmlns='{uploads.UPLOAD}' filename='a.txt' size='1'/>", uploads.SERVICE, "get"),
    "upload alias": (f"<request xmlns='{uploads.UPLOAD}' filename='a.txt' size='1'/>", f"httpfileupload.{DOMAIN}", "get"),
    "pep": (f"<pubsub xmlns='{PUBSUB}'><publish {NICK}>{ITEM}</publish></pubsub>", "", "set"),
    "pubsub": (f"<pubsub xmlns='{PUBSUB}'><subscriptions/></pubsub>", f"pubsub.{DOMAIN}", "get"),
    "private storage": ("<query xmlns='jabber:iq:private'><notes xmlns='example:notes'>x</notes></query>", "", "set"),
    "blocking": (f"<block xmlns='urn:xmpp:blocking'><item jid='foe@{DOMAIN}'/></block>", "", "set"),
    "privacy list": ("<query xmlns='jabber:iq:privacy'><list name='l'><item action='deny' order='1'/></list></query>", "", "set"),
    "mam": ("<query xmlns='urn:xmpp:mam:2'/>", "", "set"),
    "registration": ("<query xmlns='jabber:iq:register'/>", DOMAIN, "get"),
    "relays": ("<services xmlns='urn:xmpp:extdisco:2'/>", DOMAIN, "get"),
}


@pytest.mark.parametrize("name", NEED_AN_ACCOUNT)
def test_a_guest_is_refused_what_needs_an_account(nodes, name):
    payload, to, kind = NEED_AN_ACCOUNT[name]
    assert ask(User(nodes[0], "regular"), payload, to, kind).get("type") == "result"
    guest = Guest(nodes[0])
    assert ask(guest, payload, to, kind).error in REFUSALS
    # Nor does it help to add a resource to the address, or a permitted payload to the request.
    guest.send(f"<iq type='{kind}' id='resource' to='{to or guest.jid}/x'>{payload}</iq>")
    assert guest.expect("iq", id="resource").get("type") == "error"
    assert ask(guest, payload + PING, to, kind).get("type") == "error"
    finish(guest)


def test_a_guest_can_neither_create_an_account_nor_run_commands(nodes):
    guest = Guest(nodes[1])
    for name in (guest.user, "newcomer"):
        registration = f"<query xmlns='jabber:iq:register'><username>{name}</username><password>secret</password></query>"
        assert ask(guest, registration, DOMAIN, "set").error in REFUSALS
        assert nodes[1].api("GET", f"/users/{name}").status_code == 404
    commands = "http://jabber.org/protocol/commands"
    assert ask(guest, f"<query xmlns='http://jabber.org/protocol/disco#items' node='{commands}'/>", DOMAIN).all("item") == []
    command = f"<command xmlns='{commands}' node='http://jabber.org/protocol/admin#get-online-users-list' action='execute'/>"
    assert ask(guest, command, DOMAIN, "set").error in REFUSALS


def test_a_guest_learns_nothing_about_a_user(nodes):
    ann, guest = online(nodes[0]), Guest(nodes[1])
    assert ask(ann, "<vCard xmlns='vcard-temp'><FN>Ann Example</FN></vCard>", kind="set").get("type") == "result"
    assert "Ann Example" in ask(User(nodes[1]), VCARD, ann.jid)
    items = f"<pubsub xmlns='{PUBSUB}'><items node='urn:xmpp:vcard4'/></pubsub>"
    for payload in (VCARD, items, DISCO_INFO, DISCO_ITEMS, ROSTER, "<query xmlns='jabber:iq:last'/>"):
        refusals = {ask(guest, payload, to).error for to in (ann.jid, jid("nobody"))}
        assert len(refusals) == 1, payload
        assert refusals <= REFUSALS, payload
    assert [one.get("type") for one in ask_with_results(guest, "<query xmlns='urn:xmpp:mam:2'/>", ann.jid, "set")] == ["error"]


def test_discovery_identifies_a_guest_as_anonymous(nodes):
    guest = Guest(nodes[0])
    identities = ask(guest, DISCO_INFO, guest.jid).all("identity")
    assert [(one.get("category"), one.get("type")) for one in identities] == [("account", "anonymous")]
    assert f"conference.{DOMAIN}" in [item.get("jid") for item in ask(guest, DISCO_ITEMS, DOMAIN).all("item")]


def test_a_guest_has_no_subscriptions(nodes):
    ann, guest = online(nodes[0]), available(nodes[1])
    assert guest.send(f"<presence type='subscribe' to='{ann.jid}'/>").expect("presence", type="error").error in REFUSALS
    ann.send(f"<presence type='subscribe' to='{guest.jid}'/>").settle()
    guest.send(f"<presence type='subscribed' to='{ann.jid}'/>").settle()
    assert [one for one in ann.settle() if one.get("type") in ("subscribe", "subscribed")] == []
    assert {item.get("subscription") for item in ask(ann, ROSTER).all("item")} <= {"none"}
    assert ask(guest, ROSTER).all("item") == []


def test_a_guests_directed_presence_ends_with_its_session(nodes):
    ann, guest = online(nodes[0]), available(nodes[1])
    guest.send(f"<presence to='{ann.jid}'/>")
    assert ann.expect("presence", sender=guest.full).get("type") is None
    guest.socket.close()
    assert ann.expect("presence", sender=guest.full).get("type") == "unavailable"


def test_a_guest_reaches_no_component_and_no_other_server(nodes):
    gateway = component.connect(nodes[0], component.register(nodes[0]))
    ann, guest = User(nodes[1]), Guest(nodes[1])
    for to in (gateway.domain, f"bot@{gateway.domain}/r", "ann@elsewhere.example"):
        assert guest.message(to, body("hello")).rejection() in REFUSALS
        assert guest.send(f"<presence to='{to}'/>").expect("presence").error in REFUSALS
        assert ask(guest, PING, to).error in REFUSALS
    ann.message(gateway.domain, body("hello"))
    assert [one.get("from") for one in gateway.collect("message")] == [f"{ann.jid}/r"]


def test_no_account_can_take_a_guests_name(nodes):
    guest, other = Guest(nodes[0]), account(nodes[0])

    def assert_reserved():
        for name in (guest.user, guest.user.upper()):
            for method, path in (("POST", "/users"), ("PUT", f"/users/{other}")):
                answer = nodes[1].api(method, path, json={"username": name, "password": "secret"})
                assert answer.status_code == 400 and "reserved for guests" in answer.json()["message"], answer.text
            client = Raw(nodes[2]).start_tls()
            client.send(HEADER).expect("features")
            registration = f"<query xmlns='jabber:iq:register'><username>{name}</username><password>secret</password></query>"
            assert client.send(f"<iq type='set' id='r'>{registration}</iq>").expect("iq", id="r").error == "not-acceptable"
        assert nodes[1].api("GET", f"/users/{guest.user}").status_code == 404

    assert_reserved()
    leave(nodes[1], guest)
    assert_reserved()


def test_the_sessions_api_shows_guests_as_openfire_does(nodes):
    guest = available(nodes[0])
    assert guest.full == f"{guest.user}@{DOMAIN}/{guest.user}"
    expected = {"sessionId": guest.full, "username": "Anonymous", "resource": guest.user, "node": "Local", "sessionStatus": "Authenticated"}
    expected |= {"presenceStatus": "Online", "priority": 0, "hostAddress": "127.0.0.1", "secure": True}
    assert expected.items() <= nodes[0].sessions()[guest.full].items()
    remote = nodes[1].sessions()[guest.full]
    assert (remote["node"], remote["resource"]) == ("Remote", guest.user)

    assert nodes[0].api("GET", "/sessions/Anonymous").json()["sessions"] == []
    assert nodes[0].api("DELETE", "/sessions/Anonymous").status_code == 200
    assert [one["sessionId"] for one in nodes[1].api("GET", f"/sessions/{guest.user}").json()["sessions"]] == [guest.full]
    assert nodes[1].api("DELETE", f"/sessions/{guest.user}").status_code == 200
    assert component.stream_error(guest.rest()) == "not-authorized"
    assert guest.full not in nodes[2].sessions()


@pytest.mark.smoke
def test_the_limits_count_across_nodes_and_are_freed_by_logout_and_node_death(cleanup):
    nodes = start()
    for node in nodes:
        cleanup.callback(node.kill)
    use(nodes[0], {MAX: 3, MAX_PER_ADDRESS: 2})
    for node in nodes:
        node.sessions()  # a linearizable read, after which the node has the limits
    first, doomed = Guest(nodes[0]), Guest(nodes[2])
    assert (first.refusal, doomed.refusal, Guest(nodes[1]).refusal) == (None, None, "resource-constraint")
    third = Guest(nodes[1], "127.0.0.2")
    assert (third.refusal, Guest(nodes[0], "127.0.0.3").refusal) == (None, "resource-constraint")
    eventually(lambda: [metric(node, "hearth_xmpp_guests") for node in nodes] == [3, 3, 3], "the metric")
    finish(online(nodes[0]))

    leave(nodes[1], first)
    fourth = Guest(nodes[1])
    assert (fourth.refusal, Guest(nodes[1]).refusal) == (None, "resource-constraint")

    nodes[2].kill()
    eventually(lambda: (listed := nodes[0].api("GET", "/sessions")).ok and doomed.full not in listed.text, "the end of its sessions")
    fifth = Guest(nodes[0])
    assert (fifth.refusal, Guest(nodes[0], "127.0.0.3").refusal) == (None, "resource-constraint")


def test_a_value_stored_in_format_2_admits_no_guest_until_it_is_set_again(cleanup):
    node = open_sample(cleanup, "2/guests").start()
    assert not admits_guests(node)
    assert node.api("GET", f"/system/properties/{ENABLED}").json().get("value") != "true"
    node.restart()
    assert not admits_guests(node)
    use(node, {ENABLED: "true"})
    assert Guest(node).refusal is None
    node.restart()
    assert Guest(node).refusal is None


def test_a_value_stored_in_format_3_survives_the_upgrade(cleanup):
    assert Guest(open_sample(cleanup, "3/guests").start()).refusal is None


def test_a_guest_reaches_no_component_and_no_vcard_through_a_room(nodes):
    owner, guest = online(nodes[0]), Guest(nodes[1])
    gateway = component.connect(nodes[2], component.register(nodes[0]))
    room = create_room(nodes[0], owner.jid, publicRoom=True, canOccupantsInvite=True)
    owner.join(room, "Owner")
    guest.join(room, "Guest")
    for content in ("invite", "decline"):
        guest.message(room, f"<x xmlns='{MUC}#user'><{content} to='bot@{gateway.domain}'/></x>", kind="normal")
        assert guest.rejection() == "not-allowed"
    assert ask(guest, VCARD, f"{room}/Owner").error == "not-allowed"
    assert gateway.settle() == []
