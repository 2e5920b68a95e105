"""Federation of a three-node cluster with Prosody, ejabberd and another Hearth, in both directions.

Both users of a test have the same username, so that a look-up that ignores the domain finds the wrong one.
"""

import base64
import hashlib

import pytest

from harness.servers.internet import private_internet
from harness.servers.peers import PEER_KINDS, PEERS, Hearth, federate, new_name, tidy
from harness.waiting import eventually
from harness.xmpp.stanzas import PING
from harness.xmpp.streams import AVATAR_METADATA, CAPS, DEVICE_LIST, DISCO_INFO, MUC, PUBSUB, form, numbers

pytestmark = pytest.mark.needs("dnsmasq", "namespaces")


OMEMO = "eu.siacs.conversations.axolotl"
REFUSALS = ("forbidden", "not-allowed", "service-unavailable")
OPEN = f"<publish-options>{form(f'{PUBSUB}#publish-options', {'pubsub#access_model': 'open'})}</publish-options>"


@pytest.fixture(scope="module")
def internet():
    with private_internet() as internet:
        yield internet


@pytest.fixture(scope="module")
def hearth(internet):
    with Hearth(internet, size=3) as hearth:
        yield hearth


@pytest.fixture(scope="module", params=PEER_KINDS)
def peer(request, internet, hearth):
    with PEERS[request.param](internet, f"{request.param}.example") as peer:
        federate(hearth, peer)
        yield peer


@pytest.fixture(autouse=True)
def cleanup(hearth, peer):
    with tidy(hearth, peer):
        yield


@pytest.fixture(params=["from_hearth", "to_hearth"])
def sides(request, hearth, peer):
    return (hearth, peer) if request.param == "from_hearth" else (peer, hearth)


@pytest.fixture
def users(sides):
    """An available client on each side."""
    return namesakes(*sides)


def namesakes(*servers):
    name = new_name()
    return [server.online(name) for server in servers]


def subscribe(user, contact):
    user.presence(contact.jid, "subscribe")
    contact.take("presence", type="subscribe", sender=user.jid)
    contact.presence(user.jid, "subscribed")
    user.take("presence", type=None, sender=contact.full)


def befriend(one, other):
    subscribe(one, other)
    subscribe(other, one)


def publish(client, node, payload, id="current", options=""):
    client.change(f"<pubsub xmlns='{PUBSUB}'><publish node='{node}'><item id='{id}'>{payload}</item></publish>{options}</pubsub>")


def items(node):
    return f"<pubsub xmlns='{PUBSUB}'><items node='{node}'/></pubsub>"


def devices(id):
    return f"<list xmlns='{OMEMO}'><device id='{id}'/></list>"


def set_role(nick, role):
    return f"<query xmlns='{MUC}#admin'><item nick='{nick}' role='{role}'/></query>"


# Messages


def test_messages_arrive_in_order_and_are_archived_on_both_sides(users):
    near, far = users
    near.say(far.jid, *numbers(10))
    assert far.bodies_up_to("9", sender=near.full) == numbers(10)
    far.say(near.full, "reply")
    reply = near.take("message", sender=far.full, body="reply")
    assert [one.get("by") for one in reply.all("stanza-id")].count(near.jid) == 1
    assert near.pending("message") == []
    assert near.archive() == far.archive() == [*numbers(10), "reply"]


def test_a_local_namesake_of_the_recipient_gets_nothing(sides):
    sender, (namesake, recipient) = sides[0].online(), namesakes(*sides)
    sender.say(recipient.full, "private").presence(recipient.full)
    recipient.take("message", body="private")
    recipient.take("presence", sender=sender.full)
    assert sender.query(PING, recipient.full).get("from") == recipient.full
    sender.say(namesake.full, "last")
    namesake.take("message", body="last")
    assert [one for one in namesake.stanzas if one.get("from") == sender.full] == []
    assert namesake.archive() == ["last"]


def test_other_devices_get_carbon_copies(sides, users):
    near, far = users
    desks = [server.online(near.name, "desk") for server in sides]
    for desk in desks:
        desk.change("<enable xmlns='urn:xmpp:carbons:2'/>")
    near.say(far.full, "copied")
    for desk, direction in zip(desks, ("sent", "received"), strict=True):
        (copy,) = desk.take("message", child=direction, sender=desk.jid).all("message")
        assert (copy.get("from"), copy.get("to"), copy.findtext("{jabber:client}body")) == (near.full, far.full, "copied")


def test_messages_wait_for_an_offline_user(sides, users):
    (near, far), name = users, new_name()
    near.say(sides[1].account(name), "first", "second").say(far.jid, "barrier")
    far.take("message", body="barrier")
    late = sides[1].online(name)
    came = [late.take("message", sender=near.full) for _ in range(2)]
    assert [(one.body, len(one.all("delay"))) for one in came] == [("first", 1), ("second", 1)]


def test_chat_states_receipts_and_forwarded_messages_pass_unchanged(users):
    near, far = users
    near.message(far.full, "<composing xmlns='http://jabber.org/protocol/chatstates'/>", "state")
    near.message(far.full, "<received xmlns='urn:xmpp:receipts' id='1'/>", "receipt")
    inner = "<message xmlns='jabber:client' from='a@b.example'><body>&lt;é&amp;😀</body></message>"
    near.message(far.full, f"<body>look</body><forwarded xmlns='urn:xmpp:forward:0'>{inner}</forwarded>", "forward")
    assert far.take("message", id="state", sender=near.full).all("composing")
    assert far.take("message", id="receipt", sender=near.full).all("received")
    assert far.take("message", id="forward").all("forwarded")[0].findtext("{jabber:client}message/{jabber:client}body") == "<é&😀"


def test_a_message_to_an_unknown_user_is_returned(sides):
    near, nobody = sides[0].online(), f"nobody@{sides[1].domain}"
    assert near.say(nobody, "lost").take("message", id="lost", sender=nobody).error == "service-unavailable"


def test_a_block_stops_the_remote_user_and_not_the_local_namesake(sides):
    user, (namesake, blocked) = sides[0].online(), namesakes(*sides)
    user.change(f"<block xmlns='urn:xmpp:blocking'><item jid='{blocked.jid}'/></block>")
    assert blocked.say(user.jid, "in").take("message", id="in").error == "service-unavailable"
    assert blocked.ask(PING, user.full).error == "service-unavailable"
    assert user.say(blocked.jid, "out").take("message", id="out").error == "not-acceptable"
    namesake.say(user.jid, "local")
    assert user.bodies_up_to("local") == ["local"]
    user.change(f"<unblock xmlns='urn:xmpp:blocking'><item jid='{blocked.jid}'/></unblock>")
    blocked.say(user.jid, "again")
    assert user.bodies_up_to("again") == ["again"]
    user.say(blocked.jid, "welcome")
    assert blocked.bodies_up_to("welcome") == ["welcome"]


# Presence


def test_contacts_see_each_others_presence_logouts_and_logins(sides, users):
    near, far = users
    befriend(near, far)
    assert (near.roster(), far.roster()) == ({far.jid: "both"}, {near.jid: "both"})
    near.send("<presence><show>away</show></presence>")
    far.take("presence", sender=near.full, child="show")
    far.send("<presence><status>at work</status></presence>")
    near.take("presence", sender=far.full, child="status")
    near.logout()
    far.take("presence", sender=near.full, type="unavailable")
    phone = sides[0].online(near.name, "phone")
    far.take("presence", sender=phone.full, type=None)
    assert phone.take("presence", sender=far.full, type=None).all("status")[0].text == "at work"


def test_a_subscription_request_waits_for_an_offline_user(sides, users):
    (near, far), name = users, new_name()
    near.presence(sides[1].account(name), "subscribe").say(far.jid, "barrier")
    far.take("message", body="barrier")
    late = sides[1].online(name)
    late.take("presence", type="subscribe", sender=near.jid)
    late.presence(near.jid, "subscribed")
    near.take("presence", type=None, sender=late.full)
    assert (near.roster(), late.roster()) == ({late.jid: "to"}, {near.jid: "from"})


def test_removing_a_contact_ends_both_subscriptions(users):
    near, far = users
    befriend(near, far)
    near.change(f"<query xmlns='jabber:iq:roster'><item jid='{far.jid}' subscription='remove'/></query>")
    eventually(lambda: far.roster() == {near.jid: "none"}, "the end of the subscriptions")
    far.clear()
    near.send("<presence><show>dnd</show></presence>").say(far.jid, "barrier")
    far.take("message", body="barrier")
    assert far.pending("presence", child="show") == []


def test_directed_presence_ends_with_the_session(users):
    near, far = users
    near.presence(far.full)
    far.take("presence", sender=near.full, type=None)
    near.drop()
    far.take("presence", sender=near.full, type="unavailable")


# Profiles and keys


def test_servers_and_clients_answer_discovery_and_pings(sides, users):
    (near, far), domain = users, sides[1].domain
    assert near.query(PING, domain).get("from") == domain
    for address, category in ((domain, "server"), (f"conference.{domain}", "conference"), (far.full, "client")):
        assert category in [one.get("category") for one in near.query(f"<query xmlns='{DISCO_INFO}'/>", address).all("identity")]
    assert near.ask(PING, f"{far.jid}/gone").error == "service-unavailable"


def test_a_vcard_and_omemo_keys_are_readable_while_their_owner_is_away(users):
    near, far = users
    for client in users:
        client.change(f"<vCard xmlns='vcard-temp'><NICKNAME>{client.domain}</NICKNAME></vCard>")
    publish(far, DEVICE_LIST, devices(7), options=OPEN)
    publish(far, f"{OMEMO}.bundles:7", f"<bundle xmlns='{OMEMO}'><identityKey>a2V5</identityKey></bundle>", options=OPEN)
    publish(far, "urn:example:contacts-only", "<secret xmlns='urn:example'/>")
    far.logout()
    assert near.query("<vCard xmlns='vcard-temp'/>", far.jid).all("NICKNAME")[0].text == far.domain
    assert near.query(items(DEVICE_LIST), far.jid).all("device")[0].get("id") == "7"
    assert near.query(items(f"{OMEMO}.bundles:7"), far.jid).all("identityKey")[0].text == "a2V5"
    assert near.ask(items("urn:example:contacts-only"), far.jid).error in ("forbidden", "not-authorized", "item-not-found")


def test_a_contact_is_notified_of_devices_and_avatars(users):
    near, far = users
    publish(near, DEVICE_LIST, devices(1), options=OPEN)
    befriend(near, far)
    far.send(f"<presence>{CAPS}</presence>")
    assert far.take("message", sender=near.jid, child="device").all("device")[0].get("id") == "1"
    publish(near, DEVICE_LIST, devices(23456), options=OPEN)
    far.take("message", sender=near.jid, child="device", containing="23456")

    picture = b"\x89PNG\r\n\x1a\n" + bytes(range(256)) * 40
    id, data = hashlib.sha1(picture).hexdigest(), base64.b64encode(picture).decode()
    publish(near, "urn:xmpp:avatar:data", f"<data xmlns='urn:xmpp:avatar:data'>{data}</data>", id)
    publish(near, AVATAR_METADATA, f"<metadata xmlns='{AVATAR_METADATA}'><info id='{id}' bytes='{len(picture)}' type='image/png'/></metadata>", id)
    assert far.take("message", sender=near.jid, child="info").all("info")[0].get("id") == id
    assert far.query(items("urn:xmpp:avatar:data"), near.jid).all("data")[0].text == data
    assert far.pending("message", child="data") == [], "the client has not asked for events of that node"


# Rooms


def test_a_remote_user_gets_history_messages_and_the_archive_of_a_room(users):
    owner, guest = users
    room = owner.create_room()
    owner.say(room, "earlier", kind="groupchat").take("message", body="earlier")
    (item,) = guest.join(room, "guest").all("item")
    assert (item.get("affiliation"), item.get("role")) == ("none", "participant")
    assert guest.pending("presence", sender=f"{room}/owner")
    assert [one.body for one in guest.pending("message", child="delay")] == ["earlier"]
    assert owner.take("presence", sender=f"{room}/guest").all("item")[0].get("jid") == guest.full
    guest.clear()

    guest.say(room, *numbers(5), kind="groupchat")
    for client in users:
        assert client.bodies_up_to("4", sender=f"{room}/guest") == numbers(5)
    owner.say(room, "later", kind="groupchat")
    guest.take("message", sender=f"{room}/owner", body="later")
    assert guest.archive(room) == ["earlier", *numbers(5), "later"]

    guest.presence(f"{room}/guest", "unavailable").take("presence", sender=f"{room}/guest", type="unavailable", code=110)
    owner.take("presence", sender=f"{room}/guest", type="unavailable")


def test_occupants_exchange_private_messages_and_a_logout_leaves_the_room(users):
    owner, guest = users
    room = owner.create_room()
    guest.join(room, "guest")
    guest.say(f"{room}/owner", "psst")
    owner.take("message", sender=f"{room}/guest", type="chat", body="psst")
    owner.say(f"{room}/guest", "yes")
    guest.take("message", sender=f"{room}/owner", type="chat", body="yes")
    assert guest.ask(PING, f"{room}/guest").get("type") == "result", "a self-ping (XEP-0410)"
    guest.logout()
    owner.take("presence", sender=f"{room}/guest", type="unavailable")


def test_a_remote_occupant_can_be_kicked_and_can_moderate_only_with_the_role(sides, users):
    (owner, guest), third = users, sides[0].online()
    room = owner.create_room()
    guest.join(room, "guest")
    third.join(room, "third")
    assert guest.ask(set_role("third", "none"), room, "set").error in ("forbidden", "not-allowed")
    assert guest.ask(f"<query xmlns='{MUC}#owner'/>", room).error == "forbidden"
    owner.change(set_role("guest", "moderator"), room)
    guest.change(set_role("third", "none"), room)
    third.take("presence", sender=f"{room}/third", type="unavailable", code=307)
    owner.change(set_role("guest", "none"), room)
    assert 110 in guest.take("presence", sender=f"{room}/guest", type="unavailable", code=307).codes
    assert guest.say(room, "outside", kind="groupchat").take("message", id="outside").error == "not-acceptable"


def test_direct_and_mediated_invitations_cross_servers(sides, users):
    (owner, guest), friend = users, sides[0].online()
    room = owner.create_room()
    owner.message(guest.jid, f"<x xmlns='jabber:x:conference' jid='{room}'/>", kind="normal")
    assert guest.take("message", sender=owner.full).all("x")[0].get("jid") == room
    owner.message(room, f"<x xmlns='{MUC}#user'><invite to='{guest.jid}'><reason>tea</reason></invite></x>", kind="normal")
    assert guest.take("message", sender=room, child="invite").all("reason")[0].text == "tea"
    guest.join(room, "guest")
    guest.message(room, f"<x xmlns='{MUC}#user'><invite to='{friend.jid}'><reason>cake</reason></invite></x>", kind="normal")
    assert friend.take("message", sender=room, child="invite").all("reason")[0].text == "cake"


# What only Hearth does


def test_the_api_invites_a_remote_member_and_lists_the_occupant(hearth, peer):
    local, remote = namesakes(hearth, peer)
    name, node = f"club-{remote.name}", hearth.node
    room = f"{name}@conference.{hearth.domain}"
    assert node.api("POST", "/chatrooms", json={"roomName": name, "persistent": True, "membersOnly": True, "members": [remote.jid]}).ok
    assert node.api("POST", f"/chatrooms/{name}/invite/{remote.jid}", json={"reason": "welcome"}).ok
    assert remote.take("message", sender=room, child="invite").all("reason")[0].text == "welcome"
    assert remote.join(room, "guest").all("item")[0].get("affiliation") == "member"
    assert [one["userAddress"] for one in node.api("GET", f"/chatrooms/{name}/occupants").json()["occupants"]] == [remote.full]
    assert local.presence(f"{room}/local", content=f"<x xmlns='{MUC}'/>").take("presence", type="error").error == "registration-required"
    assert local.pending("message") == []


def test_last_activity_is_for_remote_contacts_only(hearth, peer):
    local, remote = namesakes(hearth, peer)
    last = "<query xmlns='jabber:iq:last'/>"
    assert remote.ask(last, local.jid).error == "forbidden"
    subscribe(remote, local)
    assert remote.query(last, local.jid).all("query")[0].get("seconds") == "0"


def test_a_remote_user_reads_and_subscribes_to_a_pubsub_node_but_cannot_publish(hearth, peer):
    local, remote = namesakes(hearth, peer)
    service, node = f"pubsub.{hearth.domain}", f"news-{local.name}"

    def entry(id):
        return f"<pubsub xmlns='{PUBSUB}'><publish node='{node}'><item id='{id}'><entry xmlns='urn:example'/></item></publish></pubsub>"

    local.change(f"<pubsub xmlns='{PUBSUB}'><create node='{node}'/></pubsub>", service)
    local.change(entry("first"), service)
    assert [one.get("id") for one in remote.query(items(node), service).all("item")] == ["first"]
    remote.change(f"<pubsub xmlns='{PUBSUB}'><subscribe node='{node}' jid='{remote.jid}'/></pubsub>", service)
    local.change(entry("second"), service)
    remote.take("message", sender=service, containing="second")
    assert remote.ask(entry("third"), service, "set").error in REFUSALS
    assert "third" not in local.query(items(node), service)
    assert local.pending("message") == []


def test_requests_that_are_not_opened_to_remote_users_are_refused(hearth, peer):
    local, remote = namesakes(hearth, peer)
    local.change("<query xmlns='jabber:iq:roster'><item jid='secret@friend.example'/></query>")
    local.change("<query xmlns='jabber:iq:private'><note xmlns='urn:example'>secret</note></query>")
    local.change("<vCard xmlns='vcard-temp'><NICKNAME>mine</NICKNAME></vCard>")
    local.say(local.jid, "secret").take("message", body="secret")
    requests = [
        ("get", "<query xmlns='jabber:iq:roster'/>"),
        ("set", "<query xmlns='jabber:iq:roster'><item jid='planted@friend.example'/></query>"),
        ("get", "<query xmlns='jabber:iq:private'><note xmlns='urn:example'/></query>"),
        ("set", "<query xmlns='urn:xmpp:mam:2'/>"),
        ("get", "<prefs xmlns='urn:xmpp:mam:2'/>"),
        ("get", "<blocklist xmlns='urn:xmpp:blocking'/>"),
        ("set", "<block xmlns='urn:xmpp:blocking'><item jid='friend.example'/></block>"),
        ("get", "<query xmlns='jabber:iq:privacy'/>"),
        ("set", "<enable xmlns='urn:xmpp:carbons:2'/>"),
        ("set", f"<enable xmlns='urn:xmpp:push:0' jid='{peer.domain}' node='n'/>"),
        ("set", "<vCard xmlns='vcard-temp'><NICKNAME>planted</NICKNAME></vCard>"),
        ("set", f"<pubsub xmlns='{PUBSUB}'><publish node='{DEVICE_LIST}'><item>{devices(666)}</item></publish></pubsub>"),
        ("set", f"<query xmlns='jabber:iq:register'><username>{local.name}</username><password>planted</password></query>"),
        ("get", "<services xmlns='urn:xmpp:extdisco:2'/>"),
        ("get", "<query xmlns='jabber:iq:search'/>"),
        ("get", "<request xmlns='urn:xmpp:http:upload:0' filename='a.txt' size='1'/>"),
        ("get", "<sharedgroup xmlns='http://www.jivesoftware.org/protocol/sharedgroup'/>"),
        ("set", "<command xmlns='http://jabber.org/protocol/commands' node='http://jabber.org/protocol/admin#get-online-users-list'/>"),
    ]
    answers = {(payload, to): remote.ask(payload, to, kind) for kind, payload in requests for to in (local.jid, hearth.domain)}
    assert {request: answer for request, answer in answers.items() if answer.error not in REFUSALS} == {}

    assert remote.ask(f"<pubsub xmlns='{PUBSUB}'><create node='planted'/></pubsub>", f"pubsub.{hearth.domain}", "set").error in REFUSALS
    remote.presence(f"planted@conference.{hearth.domain}/guest", content=f"<x xmlns='{MUC}'/>")
    assert remote.take("presence", type="error").error in (*REFUSALS, "item-not-found")
    assert hearth.node.api("GET", "/chatrooms/planted").status_code == 404
    assert remote.pending("message") == []
    assert hearth.login(local.name, "again").roster() == {"secret@friend.example": "none"}
    assert local.query("<vCard xmlns='vcard-temp'/>").all("NICKNAME")[0].text == "mine"
