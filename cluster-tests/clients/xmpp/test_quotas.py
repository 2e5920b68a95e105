"""Per-account quotas, as XMPP clients and operators see them."""

import base64
import contextlib
import itertools

import pytest

from harness.cli import cli_output
from harness.cluster import start_cluster
from harness.console import console_session
from harness.libfaketime import on_day
from harness.node import DOMAIN, PASSWORD, Node
from harness.quotas import set_limit, usage, usages
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import Raw
from harness.xmpp.stanzas import ask, change, exchange

SERVICE = f"pubsub.{DOMAIN}"
PUBSUB = "http://jabber.org/protocol/pubsub"
MUC = "http://jabber.org/protocol/muc"
RESOURCES = (f"r{number}" for number in itertools.count())


def prepare(node):
    for name in ("ann", "bob"):
        create_user(node, name)
    return node


@pytest.fixture
def node():
    node = prepare(Node().serving())
    yield node
    assert node.stop() == 0, "".join(node.log)


def login(node, user, password="secret"):
    client = Raw(node, "tls")
    client.plain(user, password)
    client.bind(next(RESOURCES))
    return client


def assert_refused(stanza, quota, condition="policy-violation"):
    assert stanza.error == condition, stanza
    assert f"quota exceeded: xmpp.quota.{quota} " in stanza.all("text")[0].text


def room(name):
    return f"{name}@conference.{DOMAIN}"


def enter(client, name, nick="me"):
    client.send(f"<presence to='{room(name)}/{nick}'><x xmlns='{MUC}'/></presence>")
    return client.expect("presence", sender=f"{room(name)}/{nick}")


def form(fields):
    fields = "".join(f"<field var='{name}'><value>{value}</value></field>" for name, value in fields.items())
    return f"<x xmlns='jabber:x:data' type='submit'>{fields}</x>"


def configure(client, name, **fields):
    fields = {f"muc#roomconfig_{key}": value for key, value in {"persistentroom": 1, **fields}.items()}
    return ask(client, f"<query xmlns='{MUC}#owner'>{form(fields)}</query>", room(name), "set")


def create_room(client, name, **fields):
    assert enter(client, name).error is None
    assert configure(client, name, **fields).error is None


def grant(client, name, **affiliations):
    items = "".join(f"<item jid='{user}@{DOMAIN}' affiliation='{to}'/>" for user, to in affiliations.items())
    return ask(client, f"<query xmlns='{MUC}#admin'>{items}</query>", room(name), "set")


def pubsub(client, payload, to=SERVICE, owner=False):
    return ask(client, f"<pubsub xmlns='{PUBSUB}{'#owner' if owner else ''}'>{payload}</pubsub>", to, "set")


def item(name, id, size):
    return f"<publish node='{name}'><item id='{id}'><a xmlns='urn:example'>{'x' * size}</a></item></publish>"


def affiliate(client, name, to=SERVICE, **affiliations):
    items = "".join(f"<affiliation jid='{user}@{DOMAIN}' affiliation='{what}'/>" for user, what in affiliations.items())
    return pubsub(client, f"<affiliations node='{name}'>{items}</affiliations>", to, owner=True)


def contact(name, groups=0, more=""):
    groups = "".join(f"<group>{number}{'x' * 200}</group>" for number in range(groups))
    return f"<query xmlns='jabber:iq:roster'><item jid='{name}@{DOMAIN}' {more}>{groups}</item></query>"


def message(to, id, size, kind="chat"):
    return f"<message to='{to}' id='{id}' type='{kind}'><body>{'x' * size}</body></message>"


@pytest.mark.smoke
def test_rooms_are_limited_and_a_handover_changes_nobodys_usage(node):
    set_limit(node, "rooms", 2)
    ann, bob = login(node, "ann"), login(node, "bob")
    for name in ("one", "two"):
        create_room(ann, name)
    assert_refused(enter(ann, "three"), "rooms")
    assert node.api("GET", "/chatrooms/three").status_code == 404

    assert grant(ann, "one", bob="owner", ann="none").error is None
    assert_refused(enter(ann, "three"), "rooms")
    assert usage(node, "bob") == {}
    create_room(bob, "bobs")
    assert enter(ann, "bobs", "ann").error is None, "joining a room is not limited"

    change(bob, f"<query xmlns='{MUC}#owner'><destroy/></query>", room("one"))
    assert enter(ann, "three").error is None


def test_room_settings_and_affiliations_count_for_whoever_writes_them(node):
    set_limit(node, "muc.bytes", 2000)
    ann, bob = login(node, "ann"), login(node, "bob")
    create_room(ann, "tea")
    assert_refused(configure(ann, "tea", roomdesc="x" * 3000), "muc.bytes")
    assert_refused(grant(ann, "tea", **{f"u{number}": "member" for number in range(10)}), "muc.bytes")
    assert node.api("GET", "/chatrooms/tea/members").text.count("u0@") == 0

    assert grant(ann, "tea", bob="owner").error is None
    before = usage(node, "ann")
    assert configure(bob, "tea", roomdesc="x" * 1000).error is None
    assert grant(bob, "tea", u1="member", u2="outcast").error is None
    assert usage(node, "ann") == before
    assert usage(node, "bob")["muc.bytes"] > 1500

    set_limit(node, "muc.bytes", 0)
    assert grant(bob, "tea", u1="outcast", u2="none").error is None
    assert configure(bob, "tea", roomdesc="short").error is None
    assert usage(node, "bob")["muc.bytes"] < 400


def test_pubsub_nodes_are_limited_and_a_handover_changes_nobodys_usage(node):
    set_limit(node, "pubsub.nodes", 1)
    ann, bob = login(node, "ann"), login(node, "bob")
    assert pubsub(ann, "<create node='one'/>").error is None
    assert pubsub(ann, item("one", 1, 1000)).error is None
    assert affiliate(ann, "one", bob="owner", ann="none").error is None
    assert_refused(pubsub(ann, "<create node='two'/>"), "pubsub.nodes")
    assert usage(node, "bob") == {}
    assert pubsub(bob, "<delete node='one'/>", owner=True).error is None
    assert usage(node, "ann") == {}
    assert pubsub(ann, "<create node='two'/>").error is None


@pytest.mark.parametrize("host", [SERVICE, f"ann@{DOMAIN}"])
def test_items_count_for_their_publisher_and_can_shrink_over_quota(node, host):
    set_limit(node, "pubsub.bytes", 10_000)
    ann, bob = login(node, "ann"), login(node, "bob")
    assert pubsub(ann, f"<create node='n'/><configure>{form({'pubsub#max_items': 10})}</configure>", host).error is None
    assert affiliate(ann, "n", host, bob="publisher").error is None
    assert pubsub(ann, item("n", "a", 6000), host).error is None
    assert_refused(pubsub(ann, item("n", "b", 6000), host), "pubsub.bytes")
    title = f"<configure node='n'>{form({'pubsub#title': 'x' * 900})}</configure>"
    before = usage(node, "ann")
    assert pubsub(bob, item("n", "b", 6000), host).error is None
    assert usage(node, "ann") == before

    set_limit(node, "pubsub.bytes", 100)
    assert_refused(pubsub(ann, title, host, owner=True), "pubsub.bytes")
    assert_refused(pubsub(ann, item("n", "a", 6001), host), "pubsub.bytes")
    assert pubsub(ann, item("n", "a", 3000), host).error is None
    assert pubsub(bob, "<retract node='n'><item id='b'/></retract>", host).error is None
    assert usage(node, "bob") == {}


def test_bookmarks_and_vcard_photos_are_pep_items(node):
    set_limit(node, "pubsub.bytes", 1000)
    ann = login(node, "ann")

    def bookmarks(count):
        rooms = "".join(f"<conference jid='{room(f'r{number}')}'/>" for number in range(count))
        return ask(ann, f"<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'>{rooms}</storage></query>", kind="set")

    assert_refused(bookmarks(10), "pubsub.bytes")
    assert bookmarks(1).error is None
    photo = f"<PHOTO><TYPE>image/png</TYPE><BINVAL>{base64.b64encode(bytes(3000)).decode()}</BINVAL></PHOTO>"
    assert_refused(ask(ann, f"<vCard xmlns='vcard-temp'>{photo}</vCard>", kind="set"), "pubsub.bytes")
    change(ann, "<vCard xmlns='vcard-temp'><FN>Ann</FN></vCard>")


def test_affiliations_and_subscriptions_count_for_whoever_creates_them(node):
    set_limit(node, "pubsub.affiliations", 3)
    ann, bob = login(node, "ann"), login(node, "bob")
    assert pubsub(ann, "<create node='n'/>").error is None
    assert_refused(affiliate(ann, "n", a="member", b="member", c="member", d="member"), "pubsub.affiliations")
    assert affiliate(ann, "n", a="member", b="member").error is None

    def subscribe_bob(resource):
        subscription = f"<subscription jid='bob@{DOMAIN}/{resource}' subscription='subscribed'/>"
        return pubsub(ann, f"<subscriptions node='n'>{subscription}</subscriptions>", owner=True)

    assert subscribe_bob("one").error is None
    assert_refused(subscribe_bob("two"), "pubsub.affiliations")
    assert usage(node, "bob") == {}
    assert pubsub(bob, f"<subscribe node='n' jid='bob@{DOMAIN}'/>").error is None
    assert [usage(node, user)["pubsub.affiliations"] for user in ("ann", "bob")] == [3, 1]
    assert affiliate(ann, "n", a="none").error is None
    assert subscribe_bob("two").error is None


@pytest.mark.smoke
def test_a_roster_is_limited_and_a_request_counts_for_its_sender(node):
    set_limit(node, "roster.bytes", 3000)
    ann, bob = login(node, "ann"), login(node, "bob")
    change(ann, contact("a", groups=10))
    assert_refused(ask(ann, contact("b", groups=10), kind="set"), "roster.bytes")
    request = "<presence to='{}@example.org' type='subscribe'><status>" + "x" * 1000 + "</status></presence>"
    assert_refused(ann.send(request.format("bob")).expect("presence", type="error"), "roster.bytes")

    before = usage(node, "ann")
    ann.send("<presence/>")
    exchange(ann, "<query xmlns='jabber:iq:roster'/>")
    bob.send(request.format("ann"))
    ann.expect("presence", type="subscribe")
    assert usage(node, "ann") == before
    assert usage(node, "bob")["roster.bytes"] > 1000

    set_limit(node, "roster.bytes", 100)
    change(ann, contact("a", groups=5))
    change(ann, contact("a", more="subscription='remove'"))
    assert usage(node, "ann") == {}


@pytest.mark.needs("libfaketime")
def test_the_daily_quota_stops_the_sender_alone_until_the_next_day(node):
    set_limit(node, "messages.bytes", 5000)
    ann, bob = login(node, "ann"), login(node, "bob")
    create_room(ann, "tea")
    for client in (ann, bob):
        exchange(client.send("<presence/>"))
    ann.send("".join(message(f"bob@{DOMAIN}", number, 2000) for number in range(3)))
    refusal = ann.expect("message", type="error")
    assert refusal.get("id") == "2"
    assert_refused(refusal, "messages.bytes", "resource-constraint")
    assert [one.get("id") for one in bob.collect("message", id="1") if one.name == "message"] == ["0", "1"]

    invitation = f"<x xmlns='{MUC}#user'><invite to='bob@{DOMAIN}'><reason>{'x' * 900}</reason></invite></x>"
    for stanza in (message(room("tea"), "r", 2000, "groupchat"), f"<message to='{room('tea')}'>{invitation}</message>"):
        assert_refused(ann.send(stanza).expect("message", type="error"), "messages.bytes", "resource-constraint")
    bob.send(message(f"ann@{DOMAIN}", "reply", 2000))
    assert ann.expect("message", id="reply").error is None

    before = usage(node, "ann")
    node.restart()
    assert usage(node, "ann") == before
    node.environment |= on_day(1)
    node.restart()
    ann = login(node, "ann")
    assert not any(one.error for one in exchange(ann.send(message(f"bob@{DOMAIN}", "new", 2000))))
    assert 2000 < eventually(lambda: usage(node, "ann").get("messages.bytes"), "the message") < 3000


def test_invitations_count_as_messages(node):
    ann = login(node, "ann")
    create_room(ann, "tea")
    invitation = f"<x xmlns='{MUC}#user'><invite to='bob@{DOMAIN}'><reason>{'x' * 900}</reason></invite></x>"
    exchange(ann.send(f"<message to='{room('tea')}'>{invitation}</message>"))
    assert usage(node, "ann")["messages.bytes"] > 900


def test_the_api_and_administrators_are_exempt(node):
    for one in usages(node, "/quotas"):
        set_limit(node, one["quota"], 0)
    tea = {"roomName": "tea", "naturalName": "Tea", "description": "Tea", "persistent": True, "owners": [f"ann@{DOMAIN}"]}
    assert node.api("POST", "/chatrooms", json=tea).status_code == 201
    assert node.api("POST", "/users/ann/roster", json={"jid": f"bob@{DOMAIN}", "subscriptionType": 0}).status_code == 201
    assert set(usage(node, "ann")) == {"rooms", "roster.bytes"}

    admin = login(node, "admin", PASSWORD)
    create_room(admin, "staff", roomdesc="x" * 100)
    change(admin, contact("ann"))
    assert pubsub(admin, "<create node='n'/>").error is None
    assert pubsub(admin, item("n", 1, 100)).error is None
    assert affiliate(admin, "n", ann="member").error is None
    exchange(admin.send(message(f"ann@{DOMAIN}", 1, 100)))
    # An administrator changes affiliations as the service does, so these count for nobody.
    metered = {"rooms", "muc.bytes", "pubsub.nodes", "pubsub.bytes", "roster.bytes", "messages.bytes"}
    eventually(lambda: set(usage(node, "admin")) == metered, "the usage of the administrator")
    assert all(one["exempt"] for one in usages(node, "/users/admin/quotas"))

    set_limit(node, "rooms", -1)
    assert enter(login(node, "ann"), "more").error is None
    assert node.api("POST", "/system/properties", json={"key": "xmpp.quota.rooms", "value": "many"}).status_code == 400


def test_an_import_is_exempt(node, tmp_path):
    for one in usages(node, "/quotas"):
        set_limit(node, one["quota"], 0)
    roster = f"<query xmlns='jabber:iq:roster'><item jid='bob@{DOMAIN}' subscription='none'/></query>"
    bookmarks = f"<storage xmlns='storage:bookmarks'><conference jid='{room('tea')}'/></storage>"
    user = f"<user name='cyd' password='secret'>{roster}<query xmlns='jabber:iq:private'>{bookmarks}</query></user>"
    export = tmp_path / "export.xml"
    export.write_text(f"<server-data xmlns='urn:xmpp:pie:0'><host jid='{DOMAIN}'>{user}</host></server-data>")
    cli_output(node, "import", export)
    assert set(usage(node, "cyd")) == {"pubsub.bytes", "roster.bytes"}


def test_the_api_the_cli_and_the_console_list_the_largest_consumers(node):
    change(login(node, "ann"), contact("a", groups=1))
    change(login(node, "bob"), contact("a", groups=5))
    assert [one["username"] for one in usages(node, "/quotas/roster.bytes")] == ["bob", "ann"]
    assert [one["username"] for one in usages(node, "/quotas/roster.bytes?top=1")] == ["bob"]
    overview = {one["quota"]: one for one in usages(node, "/quotas")}
    expected = {"quota": "roster.bytes", "username": "bob", "limit": 16 << 20, "unit": "bytes", "exempt": False}
    assert overview["roster.bytes"] == {**expected, "used": usage(node, "bob")["roster.bytes"]}
    assert overview["rooms"].get("username") is None
    for path, status in [("/quotas/none", 404), ("/quotas/rooms?top=0", 400), ("/quotas/rooms?top=x", 400), ("/users/nobody/quotas", 404)]:
        assert node.api("GET", path, own=True).status_code == status, path

    top = cli_output(node, "quota", "top", "roster.bytes")
    assert top.index("bob") < top.index("ann")
    assert "bob" in cli_output(node, "quota", "list")
    assert str(usage(node, "ann")["roster.bytes"]) in cli_output(node, "quota", "usage", "ann")

    browser = console_session(node)
    page = browser.get(f"{node.url}/console/quotas").text
    assert page.index("name=bob") < page.index("name=ann")
    assert "16 MB" in browser.get(f"{node.url}/console/user?name=ann&tab=quotas").text


def test_pipelined_sessions_at_three_nodes_cannot_overshoot():
    nodes = start_cluster(config="[store]\nsnapshot_log_entries = 50\n")
    try:
        prepare(nodes[0])
        limits = {"rooms": 5, "pubsub.nodes": 5, "roster.bytes": 10_000, "messages.bytes": 10_000}
        for quota, limit in limits.items():
            set_limit(nodes[0], quota, limit)
        for node in nodes:
            usage(node, "ann")  # a linearizable read: the node has the limits afterwards
        clients = [login(node, "ann") for node in nodes * 2]
        for number, client in enumerate(clients):
            for name in (f"n{number}-{round}" for round in range(10)):
                client.send(
                    f"<presence to='{room(name)}/me'><x xmlns='{MUC}'/></presence>"
                    f"<iq type='set' id='{name}' to='{room(name)}'><query xmlns='{MUC}#owner'>{form({'muc#roomconfig_persistentroom': 1})}</query></iq>"
                    f"<iq type='set' id='{name}' to='{SERVICE}'><pubsub xmlns='{PUBSUB}'><create node='{name}'/></pubsub></iq>"
                    + message(f"bob@{DOMAIN}", name, 500)
                    + f"<iq type='set' id='{name}'>{contact(name, groups=2)}</iq>"
                )
        for client in clients:
            exchange(client)
        used = usage(nodes[0], "ann")
        for quota, limit in limits.items():
            assert limit * 0.9 <= used[quota] <= limit, quota
        nodes[2].restart()
        assert [usage(node, "ann") for node in nodes] == [used] * 3
    finally:
        for node in nodes:
            with contextlib.suppress(ProcessLookupError):
                node.stop()
