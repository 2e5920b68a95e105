"""People on three nodes meet in a room, and the API shows and steers it from any node."""

import re

import pytest

from harness.cluster import start_cluster
from harness.node import DOMAIN
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp import stanzas
from harness.xmpp.client import Raw
from harness.xmpp.muc import MUC, SERVICE, ask, configure, enter, form, log_in, refusal, say
from xmpp import fixtures

users, room = fixtures.users, fixtures.room


def search_archive(client, room, query):
    """The text of the results of an archive query, and of its reply."""
    return "".join(stanzas.ask_with_results(client, query, room, "set"))


def next_chat(client):
    """The next message that somebody has written to a room."""
    return client.expect("message", type="groupchat", child="body")


@pytest.mark.smoke
def test_everybody_hears_the_same_on_every_node(cluster, room):
    ann, bob, cid = (log_in(node, user) for node, user in zip(cluster, ("ann", "bob", "cid")))
    first = enter(ann, room, "Ann")
    assert "code='110'" in first and "affiliation='owner' role='moderator'" in first
    burst = enter(bob, room, "Bob")
    assert burst.index(f"{room}/Ann") < burst.index(f"{room}/Bob") < burst.index("code='110'")
    ann.expect("presence", sender=f"{room}/Bob")
    enter(cid, room, "Cid")
    for client in (ann, bob):
        client.until(f"from='{room}/Cid'")
    for number in range(30):
        say((ann, bob, cid)[number % 3], room, f"number {number}")
    heard = []
    for client in (ann, bob, cid):
        texts = []
        while len(texts) < 30:
            message = next_chat(client)
            texts.append((message.body, message.all("stanza-id")[0].get("id")))
        heard.append(texts)
    assert heard[0] == heard[1] == heard[2]
    history = cluster[2].api("GET", "/chatrooms/lab/chathistory").json()["message"]
    assert [one["body"] for one in history] == [text for text, _ in heard[0][-25:]]
    occupants = cluster[1].api("GET", "/chatrooms/lab/occupants").json()["occupants"]
    assert {one["userAddress"] for one in occupants} == {f"{name}@{DOMAIN}/r" for name in ("ann", "bob", "cid")}
    cid.send(f"<iq type='set' id='q' to='{room}'><query xmlns='urn:xmpp:mam:2'><set xmlns='http://jabber.org/protocol/rsm'><max>100</max></set></query></iq>")
    archive = cid.until("</fin>")
    assert re.findall("<result [^>]* id='([^']+)'", archive) == [number for _, number in heard[0]]
    late = log_in(cluster[0], "dee")
    burst = enter(late, room, "Dee", "<history maxstanzas='2'/>")
    assert re.findall("<body>(.*?)</body>", burst) == [text for text, _ in heard[0][-2:]]
    assert f"<delay xmlns='urn:xmpp:delay' from='{room}'" in burst


def test_who_says_something_and_leaves_at_once_is_heard(cluster, room):
    ann, bob = log_in(cluster[0], "ann"), log_in(cluster[1], "bob")
    enter(ann, room, "Ann")
    enter(bob, room, "Bob")
    words = "".join(f"<message to='{room}' type='groupchat'><body>{number}</body></message>" for number in range(9))
    bob.send(f"{words}<presence to='{room}/Bob' type='unavailable'/>")
    came = ann.collect("presence", sender=f"{room}/Bob", type="unavailable")
    assert [stanza.body for stanza in came if stanza.get("type") == "groupchat"] == list("012345678")


def test_nicknames_subjects_and_private_messages(cluster, room):
    ann, bob = log_in(cluster[0], "ann"), log_in(cluster[1], "bob")
    enter(ann, room, "Ann")
    enter(bob, room, "Bob")
    ann.until(f"from='{room}/Bob'")
    bob.send(f"<presence to='{room}/Ann'/>")
    assert refusal(bob, "presence") == "conflict"
    bob.send(f"<presence to='{room}/Robert'/>")
    gone = ann.expect("presence", sender=f"{room}/Bob", type="unavailable")
    assert "nick='Robert'" in gone and 303 in gone.codes
    ann.until(f"from='{room}/Robert'")
    ann.send(f"<message to='{room}' type='groupchat'><subject>Tea</subject></message>")
    assert "<subject>Tea</subject>" in bob.expect("message", child="subject")
    assert cluster[2].api("GET", "/chatrooms/lab").json()["subject"] == "Tea"
    ann.expect("message", child="subject")
    ann.send(f"<message to='{room}/Robert' type='chat'><body>psst</body></message>")
    whisper = bob.expect("message", type="chat")
    assert (whisper.body, whisper.get("from")) == ("psst", f"{room}/Ann")
    ann.send(f"<iq type='get' id='self' to='{room}/Ann'><ping xmlns='urn:xmpp:ping'/></iq>")
    assert ann.expect("iq", id="self").get("type") == "result"
    ann.send(f"<iq type='get' id='v' to='{room}/Robert'><query xmlns='jabber:iq:version'/></iq>")
    assert bob.expect("iq", type="get", child="query").get("from") == f"{room}/Ann"
    bob.send(f"<iq type='result' id='v' to='{room}/Ann'><query xmlns='jabber:iq:version'><name>raw</name></query></iq>")
    answer = ann.expect("iq", id="v")
    assert "<name>raw</name>" in answer and f"from='{room}/Robert'" in answer


def test_moderators_and_the_api_decide_who_is_inside(cluster, room):
    ann, bob, cid = (log_in(node, user) for node, user in zip(cluster, ("ann", "bob", "cid")))
    for client, nick in ((ann, "Ann"), (bob, "Bob"), (cid, "Cid")):
        enter(client, room, nick)
    kick = "<iq type='set' id='k' to='{}'><query xmlns='http://jabber.org/protocol/muc#admin'><item nick='{}' role='none'><reason>Bye</reason></item></query></iq>"
    bob.send(kick.format(room, "Cid"))
    assert bob.expect("iq", id="k").error == "forbidden"
    ann.send(kick.format(room, "Cid"))
    kicked = cid.expect("presence", code=307)
    assert "<reason>Bye</reason>" in kicked
    bob.until("code='307'")
    assert cluster[0].api("POST", f"/chatrooms/lab/outcasts/bob@{DOMAIN}").status_code == 201
    for client in (ann, bob):
        client.expect("presence", sender=f"{room}/Bob", code=301)
    bob.send(f"<presence to='{room}/Bob'><x xmlns='{MUC}'/></presence>")
    assert refusal(bob, "presence") == "forbidden"
    assert cluster[1].api("DELETE", "/chatrooms/lab").status_code == 200
    assert "<destroy" in ann.expect("presence", sender=f"{room}/Ann", type="unavailable")


def test_a_client_makes_a_room(cluster):
    ann, bob = log_in(cluster[0], "ann"), log_in(cluster[1], "bob")
    room = f"new@{SERVICE}"
    assert "code='201'" in enter(ann, room, "Ann")
    bob.send(f"<presence to='{room}/Bob'><x xmlns='{MUC}'/></presence>")
    assert refusal(bob, "presence") == "item-not-found"
    owner = "http://jabber.org/protocol/muc#owner"
    ann.send(f"<iq type='get' id='f' to='{room}'><query xmlns='{owner}'/></iq>")
    assert "muc#roomconfig_maxusers" in ann.expect("iq", id="f")
    admins = f"<field var='muc#roomconfig_roomadmins'><value>bob@{DOMAIN}</value></field>"
    ann.send(f"<iq type='set' id='s' to='{room}'><query xmlns='{owner}'><x xmlns='jabber:x:data' type='submit'>{admins}</x></query></iq>")
    ann.until("id='s'")
    assert "affiliation='admin'" in enter(bob, room, "Bob")
    items = ann.send(f"<iq type='get' id='i' to='{SERVICE}'><query xmlns='http://jabber.org/protocol/disco#items'/></iq>").expect("iq", id="i")
    assert room in items
    for client, nick in ((ann, "Ann"), (bob, "Bob")):
        client.send(f"<presence to='{room}/{nick}' type='unavailable'/>").expect("presence", sender=f"{room}/{nick}", type="unavailable")
    assert eventually(lambda: cluster[2].api("GET", "/chatrooms/new").status_code == 404, "the end of the room")


def test_people_are_invited_refuse_and_are_sent_elsewhere(cluster, room):
    ann, bob, cid = (log_in(node, user) for node, user in zip(cluster, ("ann", "bob", "cid")))
    for client in (bob, cid):
        client.send("<presence/>")
    enter(ann, room, "Ann")
    mediated = f"<message to='{room}'><x xmlns='{MUC}#user'>{{}}</x></message>"
    ann.send(mediated.format(f"<invite to='cid@{DOMAIN}'><reason>Tea?</reason></invite>"))
    invited = cid.expect("message", sender=room, child="invite")
    assert "<reason>Tea?</reason>" in invited and f"<invite from='ann@{DOMAIN}/r'>" in invited
    cid.send(mediated.format(f"<decline to='ann@{DOMAIN}/r'><reason>Too late</reason></decline>"))
    assert f"<decline from='cid@{DOMAIN}'><reason>Too late</reason>" in ann.expect("message", child="decline")
    ann.send(mediated.format("<invite to='cid@elsewhere.example'/>"))
    assert refusal(ann, "message") == "remote-server-not-found"
    cid.send(mediated.format("<decline to='ann@elsewhere.example'/>"))
    assert refusal(cid, "message") == "not-allowed", "a decline needs an invitation"
    ann.send(f"<message to='bob@{DOMAIN}'><x xmlns='jabber:x:conference' jid='{room}' reason='Come'/></message>")
    assert "jabber:x:conference" in bob.expect("message", sender=f"ann@{DOMAIN}/r", child="x")
    enter(bob, room, "Bob")
    destroy = f"<destroy jid='kitchen@{SERVICE}'><reason>Fire</reason></destroy>"
    assert "<error" not in ask(ann, room, f"<query xmlns='{MUC}#owner'>{destroy}</query>", "set")
    destroyed = bob.expect("presence", child="destroy")
    assert f"jid='kitchen@{SERVICE}'" in destroyed and "<reason>Fire</reason>" in destroyed


def test_nobody_outside_learns_what_happens_in_a_closed_room(cluster, room):
    ann, dee = log_in(cluster[0], "ann"), log_in(cluster[1], "dee")
    enter(ann, room, "Ann")
    say(ann, room, "the safe is open")
    ann.until("</body>")
    items = "<query xmlns='http://jabber.org/protocol/disco#items'/>"
    members = f"<query xmlns='{MUC}#admin'><item {{}}/></query>"
    assert f"{room}/Ann" in ask(dee, room, items)
    for settings in ({"muc__roomconfig_membersonly": 1}, {"muc__roomconfig_membersonly": 0, "muc__roomconfig_passwordprotectedroom": 1, "muc__roomconfig_roomsecret": "x"}):
        configure(ann, room, **settings)
        assert f"{room}/Ann" not in ask(dee, room, items)
        for question in (members.format("affiliation='member'"), members.format("role='moderator'")):
            assert "<forbidden" in ask(dee, room, question)
        found = search_archive(dee, room, "<query xmlns='urn:xmpp:mam:2'/>")
        assert "<forbidden" in found and "safe" not in found
    say(dee, room, "hello?")
    assert refusal(dee, "message") == "not-acceptable"


@pytest.mark.smoke
def test_only_the_people_of_a_dead_node_leave():
    nodes = start_cluster()
    try:
        for name in ("ann", "bob", "cid"):
            create_user(nodes[0], name)
        room = f"lab@{SERVICE}"
        clients = [log_in(node, user) for node, user in zip(nodes, ("ann", "bob", "cid"))]
        enter(clients[0], room, "ann")
        clients[0].send(f"<iq type='set' id='s' to='{room}'><query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'/></query></iq>").until("id='s'")
        for client, nick in zip(clients[1:], ("bob", "cid")):
            enter(client, room, nick)
        nodes.pop(0).kill()

        def inside():
            return sorted(one["jid"] for one in nodes[0].api("GET", "/chatrooms/lab/occupants").json().get("occupants", []))

        # The others are told later: she may come back at another node.
        eventually(lambda: inside() == [f"{room}/bob", f"{room}/cid"], "her end in the list")
        say(clients[1], room, "still here")
        assert next_chat(clients[2]).body == "still here"
    finally:
        for node in nodes:
            node.kill()


def test_users_become_members_and_keep_their_nicknames(cluster, room):
    ann, bob, cid = (log_in(node, user) for node, user in zip(cluster, ("ann", "bob", "cid")))
    ann.send("<presence/>")
    enter(ann, room, "Ann")
    question = "<query xmlns='jabber:iq:register'/>"
    register = "<query xmlns='jabber:iq:register'>{}</query>"
    assert "muc#register_roomnick" in ask(bob, room, question)
    assert "<bad-request" in ask(bob, room, register, "set")
    assert "<error" not in ask(bob, room, register.format(form("register", muc__register_roomnick="Bobby")), "set")
    assert f"jid='bob@{DOMAIN}'" in ann.expect("message", sender=room, child="item")
    assert "<registered" in (answer := ask(bob, room, question)) and "<username>Bobby</username>" in answer
    assert "name='Bobby'" in ask(bob, room, "<query xmlns='http://jabber.org/protocol/disco#info' node='x-roomuser-item'/>")
    assert cluster[2].api("GET", "/chatrooms/lab/members").json()["members"] == [f"bob@{DOMAIN}"]
    cid.send(f"<presence to='{room}/Bobby'><x xmlns='{MUC}'/></presence>")
    assert refusal(cid, "presence") == "conflict"
    configure(ann, room, muc__roomconfig_membersonly=1)
    cid.send(f"<presence to='{room}/Cid'><x xmlns='{MUC}'/></presence>")
    assert refusal(cid, "presence") == "registration-required"
    cid.send("<presence/>")
    assert "<error" not in ask(cid, room, register.format(form("register", muc__register_roomnick="Cid")), "set")
    application = ann.expect("message", sender=room, child="field")
    assert f"cid@{DOMAIN}" in application and "muc#register_allow" in application
    fields = {"x-muc__register_jid": f"cid@{DOMAIN}", "muc__register_roomnick": "Cid", "muc__register_allow": "1"}
    ann.send(f"<message to='{room}'>{form('register', **fields)}</message>")
    cid.until("<invite")
    enter(cid, room, "Cid")


def test_visitors_ask_for_voice(cluster, room):
    ann, bob = log_in(cluster[0], "ann"), log_in(cluster[1], "bob")
    enter(ann, room, "Ann")
    configure(ann, room, muc__roomconfig_moderatedroom=1)
    assert "role='visitor'" in enter(bob, room, "Bob")
    say(bob, room, "let me speak")
    assert refusal(bob, "message") == "forbidden"
    bob.send(f"<message to='{room}'>{form('request', muc__role='participant')}</message>")
    asked = ann.expect("message", sender=room, child="field")
    assert "muc#request_allow" in asked and f"<value>bob@{DOMAIN}/r</value>" in asked and "<value>Bob</value>" in asked
    fields = {"muc__role": "participant", "muc__jid": f"bob@{DOMAIN}/r", "muc__roomnick": "Bob", "muc__request_allow": "1"}
    bob.send(f"<message to='{room}'>{form('request', **fields)}</message>")
    assert refusal(bob, "message") == "forbidden", "nobody gives himself a voice"
    ann.send(f"<message to='{room}'>{form('request', **fields)}</message>")
    assert "role='participant'" in bob.expect("presence", sender=f"{room}/Bob")
    say(bob, room, "thank you")
    assert next_chat(bob).body == "thank you"


def test_the_archive_knows_who_has_said_what(cluster, room):
    ann, bob = log_in(cluster[0], "ann"), log_in(cluster[1], "bob")
    enter(ann, room, "Ann")
    enter(bob, room, "Bob")
    say(ann, room, "one")
    ann.until("one</body>")
    forged = f"<x xmlns='{MUC}#user'><item jid='ann@{DOMAIN}'/></x>"
    bob.send(f"<message to='{room}' type='groupchat'><body>two</body>{forged}</message>")
    message = next_chat(ann)
    assert message.body == "two" and not message.all("item")
    ann.send(f"<message to='{room}' type='groupchat'><subject>Tea</subject></message>").until("Tea</subject>")

    def search(client, with_):
        fields = f"<field var='FORM_TYPE'><value>urn:xmpp:mam:2</value></field><field var='with'><value>{with_}</value></field>"
        came = search_archive(client, room, f"<query xmlns='urn:xmpp:mam:2'><x xmlns='jabber:x:data' type='submit'>{fields}</x></query>")
        return "".join(re.findall("<result .*?</result>|<error.*?</error>", came))

    for with_, texts in ((f"bob@{DOMAIN}", ["two"]), (f"{room}/Ann", ["one"]), (f"ann@{DOMAIN}/other", []), (room, ["one", "two"])):
        assert re.findall("<body>(.*?)</body>", search(bob, with_)) == texts, with_
    found = search(bob, f"ann@{DOMAIN}")
    assert f"jid='ann@{DOMAIN}/r'" in found and "<occupant-id" in found and "<subject>Tea</subject>" in found
    configure(ann, room, muc__roomconfig_whois="moderators")
    assert "<forbidden" in search(bob, f"ann@{DOMAIN}")
    found = search(bob, f"{room}/Ann")
    assert "<body>one</body>" in found and f"ann@{DOMAIN}" not in found
    assert f"ann@{DOMAIN}/r" in search(ann, f"{room}/Ann")


def test_the_rooms_of_a_service_are_listed_page_by_page(cluster):
    """XEP-0059: a client gets rooms beyond the first thousand."""
    node = cluster[0]
    assert node.api("POST", "/chatservices", json={"serviceName": "pages", "description": "many", "hidden": False}).status_code == 201
    rooms = [{"roomName": f"r{number}", "persistent": True, "publicRoom": True} for number in range(1, 6)]
    assert len(node.api("POST", "/chatrooms/bulk?servicename=pages", json={"chatRooms": rooms}).json()["success"]) == 5
    client = Raw(cluster[1]).start_tls().login("ann", "pages")

    def page(more=""):
        wanted = f"<set xmlns='http://jabber.org/protocol/rsm'><max>2</max>{more}</set>"
        client.send(f"<iq type='get' id='p' to='pages.{DOMAIN}'><query xmlns='http://jabber.org/protocol/disco#items'>{wanted}</query></iq>")
        return re.findall("jid='(r.)@", client.expect("iq", id="p"))

    assert [page(), page("<after>r2</after>"), page("<after>r4</after>")] == [["r1", "r2"], ["r3", "r4"], ["r5"]]
    assert [page("<before/>"), page("<before>r4</before>")] == [["r4", "r5"], ["r2", "r3"]]
    assert page("<after>r5</after>") == []


def test_a_room_is_found_with_its_picture_on_every_node(cluster, room):
    ann, bob = log_in(cluster[0], "ann"), log_in(cluster[1], "bob")
    enter(ann, room, "Ann")
    enter(bob, room, "Bob")
    vcard = "<vCard xmlns='vcard-temp'><PHOTO><TYPE>image/png</TYPE><BINVAL>iVBORw0KGgo=</BINVAL></PHOTO></vCard>"
    assert "<forbidden" in ask(bob, room, vcard, "set")
    assert "<error" not in ask(ann, room, vcard, "set")
    bob.until("code='104'")
    info, picture = "<query xmlns='http://jabber.org/protocol/disco#info'/>", "4caece539b039b16e16206ea2478f8c5ffb2ca05"
    assert picture in ask(bob, room, info)
    assert "<BINVAL>iVBORw0KGgo=</BINVAL>" in ask(bob, room, "<vCard xmlns='vcard-temp'/>")

    def search(**fields):
        wanted = form("", **fields).replace(f"{MUC}#", "urn:xmpp:channel-search:0:search-params")
        return ask(bob, SERVICE, f"<search xmlns='urn:xmpp:channel-search:0:search'>{wanted}</search>")

    assert f"<item address='{room}'>" in (found := search(q="LA")) and "<nusers>2</nusers>" in found
    assert "<item" not in search(q="lab", sindescription="1")
    assert "<conflicting-fields" in search(q="lab", all="1")
    # An administrator takes the picture away.
    assert cluster[2].api("DELETE", f"/pubsub/{room}/vcard-temp", own=True).status_code == 200
    bob.until("code='104'")
    assert picture not in ask(bob, room, info) and "<vCard xmlns='vcard-temp'/>" in ask(bob, room, "<vCard xmlns='vcard-temp'/>")


def test_people_find_each_other_as_far_as_administrators_let_them(cluster):
    ann, service = log_in(cluster[0], "ann"), f"search.{DOMAIN}"
    person = {"username": "zoe", "password": "secret", "name": "Zoe Tea", "email": "zoe@tea.example"}
    assert cluster[1].api("POST", "/users", json=person).status_code == 201

    def search(text):
        filled_in = f"<x xmlns='jabber:x:data' type='submit'><field var='search'><value>{text}</value></field></x>"
        return ask(ann, service, f"<query xmlns='jabber:iq:search'>{filled_in}</query>", "set")

    def set_property(key, value):
        answer = cluster[2].api("POST", "/system/properties", json={"key": f"plugin.search.{key}", "value": value})
        assert answer.status_code == 201

    found = search("tea ZO")
    assert f"<value>zoe@{DOMAIN}</value>" in found and "<value>Zoe Tea</value>" in found and "tea.example" not in found
    assert "<item" not in search("tea.example") and f"ann@{DOMAIN}" in search("*")
    simple = ask(ann, service, "<query xmlns='jabber:iq:search'><last>tea</last></query>", "set")
    assert f"<item jid='zoe@{DOMAIN}'><first>Zoe Tea</first>" in simple
    set_property("excludedFields", "")
    assert "<value>zoe@tea.example</value>" in search("tea.example")
    assert cluster[0].api("POST", "/lockouts/zoe").status_code == 201
    assert "<item" not in search("zoe")
    set_property("groupOnly", "true")
    assert "<item" not in search("*")
    set_property("serviceEnabled", "false")
    assert "<remote-server-not-found" in search("*")
