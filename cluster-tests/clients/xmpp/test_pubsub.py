"""Publish-subscribe on three nodes: bookmarks, pictures and keys on every device, and how older clients see them."""

import asyncio
import base64
import hashlib

import pytest
from slixmpp.xmlstream.handler import Callback
from slixmpp.xmlstream.matcher import MatchXPath

from harness.cluster import start_cluster
from harness.node import DOMAIN, jid
from harness.rest import create_user
from harness.waiting import TIMEOUT
from harness.xmpp.client import Raw, wait_for_pubsub
from harness.xmpp.pubsub import DATA, METADATA, MOOD, PICTURES, PUBSUB, PubSubClient, refused

SERVICE = f"pubsub.{DOMAIN}"
BOOKMARKS = "urn:xmpp:bookmarks:1"
DEVICES, BUNDLES = "urn:xmpp:omemo:2:devices", "urn:xmpp:omemo:2:bundles"
NAMES = ("amy", "ben", "cyd", "dan")


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster()
    for name in NAMES:
        create_user(nodes[0], name)
    for one, other in (("amy", "ben"), ("ben", "amy")):
        contact = {"jid": jid(other), "subscriptionType": 3}
        assert nodes[0].api("POST", f"/users/{one}/roster", json=contact).status_code == 201
    wait_for_pubsub(nodes[0], "amy")
    yield nodes
    for node in nodes:
        if node.process.poll() is None:
            node.stop()


def bookmark(name):
    return f"<conference xmlns='{BOOKMARKS}' name='{name}' autojoin='true'/>"


@pytest.mark.smoke
def test_bookmarks_are_the_same_on_every_device_old_and_new(nodes):
    private = "<iq type='{}' id='{}'><query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'>{}</storage></query></iq>"

    async def run():
        phone = await PubSubClient("amy", "phone", BOOKMARKS).arrive(nodes[0])
        tablet = await PubSubClient("amy", "tablet", BOOKMARKS).arrive(nodes[1])
        await phone.publish(BOOKMARKS, "tea@rooms", bookmark("Tea"))
        assert await tablet.told(BOOKMARKS) == ("items", [("item", "tea@rooms")])
        old = Raw(nodes[2]).start_tls().login("amy", "old")
        assert "jid='tea@rooms'" in old.send(private.format("get", "a", "")).expect("iq", id="a")
        await tablet.publish(BOOKMARKS, "cake@rooms", bookmark("Cake"))
        # The old client has not seen this one, and does not remove it.
        old.send(private.format("set", "b", "<conference jid='jam@rooms' name='Jam'/>")).until("id='b'")
        assert set(await phone.items(BOOKMARKS)) == {"cake@rooms", "jam@rooms"}
        assert await refused(tablet.items(BOOKMARKS, jid("ben"))) == "item-not-found"
        await phone.disconnect()
        await tablet.disconnect()

    asyncio.run(run())


@pytest.mark.smoke
def test_a_picture_reaches_contacts_and_old_clients_however_it_was_set(nodes):
    first, second = (hashlib.sha1(picture).hexdigest() for picture in PICTURES)

    async def run():
        amy = await PubSubClient("amy", "phone").arrive(nodes[0])
        ben = await PubSubClient("ben", "phone", METADATA, MOOD).arrive(nodes[1])
        text = base64.b64encode(PICTURES[0]).decode()
        await amy.publish(DATA, first, f"<data xmlns='{DATA}'>{text}</data>")
        info = f"<info id='{first}' bytes='{len(PICTURES[0])}' type='image/gif'/>"
        await amy.publish(METADATA, first, f"<metadata xmlns='{METADATA}'>{info}</metadata>")
        assert await ben.told(METADATA) == ("items", [("item", first)])
        await ben.shown(jid("amy"), first)
        card = await ben.ask("<vCard xmlns='vcard-temp'/>", to=jid("amy"))
        assert card.find(".//{vcard-temp}BINVAL").text == text
        # An administrator sets another one.
        text = base64.b64encode(PICTURES[1]).decode()
        card = f"<vCard xmlns='vcard-temp'><FN>Amy</FN><PHOTO><TYPE>image/gif</TYPE><BINVAL>{text}</BINVAL></PHOTO></vCard>"
        headers = {"Content-Type": "application/xml"}
        assert nodes[2].api("PUT", "/users/amy/vcard", data=card, headers=headers).status_code < 300
        assert await ben.told(METADATA) == ("items", [("item", second)])
        await ben.shown(jid("amy"), second)
        # Whoever is blocked hears nothing.
        await amy.plugin["xep_0191"].block(jid("ben"))
        await amy.publish(MOOD, "1", f"<mood xmlns='{MOOD}'><happy/></mood>")
        await ben.ask("<query xmlns='jabber:iq:private'><a xmlns='b'/></query>", "set")
        assert ben.events.empty()
        assert await refused(ben.items(MOOD, jid("amy"))) == "service-unavailable"
        await amy.plugin["xep_0191"].unblock(jid("ben"))
        assert await ben.told(MOOD) == ("items", [("item", "1")])
        # The newest item also comes to whoever arrives later, once.
        late = await PubSubClient("ben", "late", MOOD).arrive(nodes[2])
        assert await late.told(MOOD) == ("items", [("item", "1")])
        await amy.publish(MOOD, "2", f"<mood xmlns='{MOOD}'><sad/></mood>")
        assert await late.told(MOOD) == ("items", [("item", "2")])
        for device in (amy, ben, late):
            await device.disconnect()

    asyncio.run(run())


def test_what_breaks_a_rule_is_refused_and_changes_nothing(nodes):
    async def run():
        amy = await PubSubClient("amy", "phone").arrive(nodes[0])
        cyd = await PubSubClient("cyd", "phone").arrive(nodes[1])
        largest = {"key": "xmpp.pubsub.payload.max", "value": "100"}
        assert nodes[0].api("POST", "/system/properties", json=largest).status_code == 201
        assert await refused(amy.publish("notes", "1", f"<a xmlns='b'>{'x' * 100}</a>")) == "not-acceptable"
        assert nodes[0].api("DELETE", "/system/properties/xmpp.pubsub.payload.max").status_code == 200
        await amy.publish("notes", "1", "<a xmlns='b'/>")
        form = "<field var='FORM_TYPE'><value>{}#publish-options</value></field><field var='pubsub#access_model'><value>open</value></field>"
        options = f"<publish-options><x xmlns='jabber:x:data' type='submit'>{form.format(PUBSUB)}</x></publish-options>"
        assert await refused(amy.publish("notes", "2", "<a xmlns='b'/>", more=options)) == "conflict"
        assert await refused(cyd.publish("notes", "3", "<a xmlns='b'/>", jid("amy"))) == "item-not-found"
        assert list(await amy.items("notes")) == ["1"]
        await amy.disconnect()
        await cyd.disconnect()

    asyncio.run(run())


def test_an_owner_decides_who_hears_of_a_node_of_the_service(nodes):
    async def run():
        ben = await PubSubClient("ben", "phone").arrive(nodes[0])
        cyd = await PubSubClient("cyd", "phone").arrive(nodes[1])
        field = "<field var='pubsub#access_model'><value>authorize</value></field>"
        form = f"<configure><x xmlns='jabber:x:data' type='submit'>{field}</x></configure>"
        await ben.change(f"<create node='news'/>{form}", SERVICE)
        await ben.publish("news", "1", "<a xmlns='b'/>", SERVICE)
        asked = ben.make_message(SERVICE)
        question = asyncio.Queue()
        ben.register_handler(Callback("question", MatchXPath("{jabber:client}message/{jabber:x:data}x"), question.put_nowait))
        answer = await cyd.change(f"<subscribe node='news' jid='{jid('cyd')}'/>", SERVICE)
        assert answer[0][0].get("subscription") == "pending"
        assert await refused(cyd.items("news", SERVICE)) == "not-authorized"
        form = (await asyncio.wait_for(question.get(), TIMEOUT)).xml.find("{jabber:x:data}x")
        form.set("type", "submit")
        form.find(".//*[@var='pubsub#allow']")[0].text = "true"
        asked.xml.append(form)
        asked.send()
        assert await cyd.told("news") == ("subscription", [])
        assert await cyd.told("news") == ("items", [("item", "1")])
        await ben.change("<retract node='news'><item id='1'/></retract>", SERVICE)
        assert await cyd.told("news") == ("items", [("retract", "1")])
        await ben.change("<delete node='news'/>", SERVICE, "#owner")
        assert await cyd.told("news") == ("delete", [])
        await ben.disconnect()
        await cyd.disconnect()

    asyncio.run(run())


def test_devices_hear_how_far_one_has_read_in_order_and_contacts_do_not(nodes):
    read, chats = "urn:xmpp:mds:displayed:0", [f"chat{number}@rooms" for number in range(40)]

    async def run():
        phone = await PubSubClient("amy", "phone").arrive(nodes[0])
        others = [await PubSubClient("amy", f"desk{at}", read).arrive(node) for at, node in enumerate(nodes)]
        ben = await PubSubClient("ben", "phone").arrive(nodes[1])
        for some in (chats[:1], chats[1:]):
            await asyncio.gather(*(phone.publish(read, chat, f"<displayed xmlns='{read}'/>") for chat in some))
            for device in others:
                assert [await device.told(read) for _ in some] == [("items", [("item", chat)]) for chat in some]
        assert await refused(ben.items(read, jid("amy"))) == "item-not-found"
        for device in (phone, ben, *others):
            await device.disconnect()

    asyncio.run(run())


def test_nodes_go_with_their_account(nodes):
    async def run():
        dan = await PubSubClient("dan", "phone").arrive(nodes[0])
        await dan.publish(BOOKMARKS, "tea@rooms", bookmark("Tea"))
        await dan.disconnect()
        assert nodes[1].api("PUT", "/users/dan", json={"username": "don", "password": "secret"}).status_code == 200
        don = await PubSubClient("don", "phone").arrive(nodes[2])
        assert list(await don.items(BOOKMARKS)) == ["tea@rooms"]
        await don.disconnect()
        assert nodes[1].api("DELETE", "/users/don").status_code == 200
        create_user(nodes[1], "don")
        don = await PubSubClient("don", "phone").arrive(nodes[0])
        assert await refused(don.items(BOOKMARKS)) == "item-not-found"
        await don.disconnect()

    asyncio.run(run())


@pytest.mark.smoke
def test_keys_are_there_for_strangers_after_a_node_has_died(nodes):
    """This one is the last: it kills a node."""

    async def run():
        phone = await PubSubClient("amy", "phone", DEVICES).arrive(nodes[0])
        tablet = await PubSubClient("amy", "tablet", DEVICES).arrive(nodes[1])
        await phone.publish(DEVICES, "current", "<devices xmlns='urn:xmpp:omemo:2'><device id='7'/></devices>")
        await phone.publish(BUNDLES, "7", f"<bundle xmlns='urn:xmpp:omemo:2'>{'k' * 20_000}</bundle>")
        assert await tablet.told(DEVICES) == ("items", [("item", "current")])
        nodes[0].kill()
        cyd = await PubSubClient("cyd", "phone").arrive(nodes[2])
        assert (await cyd.items(DEVICES, jid("amy")))["current"][0].get("id") == "7"
        assert (await cyd.items(BUNDLES, jid("amy")))["7"].text == "k" * 20_000
        await tablet.publish(BUNDLES, "8", "<bundle xmlns='urn:xmpp:omemo:2'/>")
        assert set(await cyd.items(BUNDLES, jid("amy"))) == {"7", "8"}
        for device in (tablet, cyd):
            await device.disconnect()

    asyncio.run(run())
