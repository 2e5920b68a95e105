"""Converse.js in a real browser, on three nodes: bookmarks, avatars and OMEMO on two devices, though a node dies."""

import base64
import contextlib

import pytest

from harness import npm
from harness.browser import WebBrowser
from harness.cluster import start_cluster
from harness.node import DOMAIN
from harness.rest import create_user
from harness.xmpp.client import wait_for_pubsub
from harness.xmpp.pubsub import PICTURES
from web.converse import JANE, ConverseWindow, site

AVATARS = [base64.b64encode(picture).decode() for picture in PICTURES]


@pytest.fixture
def browser():
    with contextlib.closing(WebBrowser()) as browser:
        yield browser


@pytest.fixture
def folder(tmp_path):
    return npm.install("converse", tmp_path)


@pytest.fixture
def nodes():
    nodes = start_cluster()
    yield nodes
    for node in nodes:
        node.kill()


@pytest.fixture
def devices(browser, folder, nodes):
    create_user(nodes[0], "jane")
    for node in nodes:
        wait_for_pubsub(node, "jane")
    with site(folder, nodes) as one, site(folder, nodes) as other:
        yield ConverseWindow(browser, one), ConverseWindow(browser, other)


@pytest.mark.needs("chromium", "npm")
def test_two_devices_share_bookmarks_avatars_and_keys_though_a_node_dies(devices, nodes):
    laptop, phone = devices
    laptop.arrive(nodes[0])
    laptop.has([[laptop.do("id")]] * 2, "keys", JANE)
    phone.arrive(nodes[1])
    keys = [sorted(device.do("id") for device in devices)] * 2
    for device in devices:
        device.has(keys, "keys", JANE)

    laptop.bookmark("tea")
    phone.has(["tea"], "bookmarks")
    laptop.do("setAvatar", JANE, AVATARS[0])
    phone.has(AVATARS[0], "avatar", JANE)
    laptop.write("The kettle is on.")
    phone.has(["The kettle is on."], "decrypted", JANE)

    nodes[0].kill()
    laptop.has(False, "isConnected")
    create_user(nodes[1], "john")  # the others take changes again
    phone.bookmark("milk")
    phone.has(True, "hasHeard", "milk@")
    laptop.arrive(nodes[2])
    for device in devices:
        device.has(["milk", "tea"], "bookmarks")
        device.has(AVATARS[0], "fetchAvatar", JANE)
        device.has(keys, "keys", JANE)

    laptop.bookmark("cake")
    phone.has(["cake", "milk", "tea"], "bookmarks")
    phone.bookmark("jam")
    laptop.has(["cake", "jam", "milk", "tea"], "bookmarks")
    phone.do("setAvatar", JANE, AVATARS[1])
    laptop.has(AVATARS[1], "avatar", JANE)
    phone.write("I bring cups.")
    laptop.has(["The kettle is on.", "I bring cups."], "decrypted", JANE)
    for device in devices:
        assert device.do("foreign") == []


@pytest.mark.slow
@pytest.mark.needs("chromium", "npm")
@pytest.mark.parametrize("joins_group", ["before the sender enters", "while the sender is in the room"])
def test_an_absent_member_of_a_group_decrypts_what_was_said_in_its_room(browser, folder, nodes, joins_group):
    room, john = f"deals@conference.{DOMAIN}", f"john@{DOMAIN}"

    def add_to_group(name):
        deals = {"membersOnly": True, "canAnyoneDiscoverJID": True, "logEnabled": True, "groupAffiliations": {"Sales": "member"}}
        manifest = {"groups": {"Sales": {"members": {name: "member"}}}, "rooms": {"deals": deals}}
        nodes[2].api("POST", "/manifest", own=True, json=manifest).raise_for_status()

    for name, node in zip(["jane", "john"], nodes):
        create_user(node, name)
        wait_for_pubsub(node, name)
    add_to_group("jane")

    with site(folder, nodes) as one, site(folder, nodes) as other:
        sender, reader = ConverseWindow(browser, one), ConverseWindow(browser, other, john)
        for device, node in zip([sender, reader], nodes):
            device.arrive(node)
            device.has([[device.do("id")]] * 2, "keys", device.jid)

        if joins_group.startswith("while"):
            sender.do("join", room, "jane")
            sender.has([JANE], "members", room)
        add_to_group("john")
        sender.do("join", room, "jane")
        sender.has([JANE, john], "members", room)

        sender.do("encryptTo", room, "The deal is on.")
        assert not any("The deal is on." in stanza for stanza in sender.do("stanzas"))

        # Converse 14 asks the full JID in the archive for a device list, and gets no answer while that client is online.
        sender.has(["The deal is on."], "decrypted", room)
        sender.do("logOut")
        reader.do("join", room, "john")
        reader.has(["The deal is on."], "decrypted", room)
