"""Interoperability tests that do not depend on the transport. test_xmpp_interop.py runs them over TCP, and test_bosh_interop.py over BOSH."""

import base64
import hashlib
import random
import re
import shutil
import subprocess

import pytest

from harness.node import DOMAIN
from harness.rest import create_user
from harness.uploads import UPLOAD, https
from harness.waiting import TIMEOUT
from harness.xmpp.client import Raw
from harness.xmpp.device import SM
from harness.xmpp.muc import MUC, SERVICE, configure, enter
from harness.xmpp.stanzas import ask, change, exchange

DISCO = "<query xmlns='http://jabber.org/protocol/disco#info'/>"


def login(node, user, resource="r"):
    return Raw(node, "tls").login(user, resource)


def set_property(node, key, value):
    return node.api("POST", "/system/properties", json={"key": key, "value": value}).status_code


@pytest.mark.needs("go-sendxmpp")
def test_go_sendxmpp_sends_a_message_over_starttls(server, tmp_path):
    bob = login(server, "bob").send("<presence/>")
    address = f"127.0.0.1:{server.ports['starttls']}"
    command = [shutil.which("go-sendxmpp"), "-n", "-u", f"ann@{DOMAIN}", "-p", "secret", "-j", address, f"bob@{DOMAIN}"]
    done = subprocess.run(command, check=False, input="disk full\n", env={"HOME": str(tmp_path)}, capture_output=True, text=True, timeout=TIMEOUT)
    assert done.returncode == 0, done.stderr
    assert bob.expect("message", child="body").body.strip() == "disk full"


@pytest.mark.smoke
def test_an_acknowledgement_that_is_too_high_gets_both_counts(server):
    client = login(server, "ann")
    client.send(f"<enable xmlns='{SM}'/>").expect("enabled")
    client.send("<iq type='get' id='p'><ping xmlns='urn:xmpp:ping'/></iq>").expect("iq", id="p")
    (detail,) = client.send(f"<a xmlns='{SM}' h='7'/>").expect("error").all("handled-count-too-high")
    assert detail.attrib == {"h": "7", "send-count": "1"}


def test_a_group_made_by_monal_has_an_archive(server):
    ann, room = login(server, "ann"), f"family@{SERVICE}"
    enter(ann, room, "ann")
    offered = {field.get("var") for field in ask(ann, f"<query xmlns='{MUC}#owner'/>", room).all("field")}
    assert "muc#roomconfig_enablearchiving" in offered
    wanted = {"muc#roomconfig_membersonly": 1, "muc#roomconfig_enablelogging": 0}
    configure(ann, room, **{name: value for name, value in wanted.items() if name in offered})
    assert "urn:xmpp:mam:2" in ask(ann, DISCO, room)
    assert "code='170'" not in enter(ann, room, "ann"), "an archive is not a public log"


@pytest.mark.parametrize("field", ["muc#roomconfig_enablearchiving", "mam", "muc#roomconfig_enablelogging"])
def test_each_name_of_the_archive_field_sets_log_enabled(server, field):
    ann, room = login(server, "ann"), f"switch@{SERVICE}"
    enter(ann, room, "ann")
    for value in (0, 1):
        configure(ann, room, **{field: value})
        assert server.api("GET", "/chatrooms/switch").json()["logEnabled"] == bool(value)


def test_spark_message_events_are_delivered_or_dropped_silently(server):
    ann, bob = login(server, "ann"), login(server, "bob")
    event = "<x xmlns='jabber:x:event'><displayed/><id>1</id></x>"
    assert not any(stanza.error for stanza in exchange(ann.send(f"<message to='bob@{DOMAIN}/gone'>{event}</message>")))
    ann.send(f"<message to='bob@{DOMAIN}/r'>{event}</message>")
    bob.expect("message", child="displayed")
    ann.send(f"<message to='bob@{DOMAIN}/gone'><body>text</body>{event}</message>")
    assert ann.expect("message", type="error").error == "service-unavailable"


def test_spark_uploads_a_file_without_headers(server):
    ann = login(server, "ann")

    def slot(request):
        answer = ask(ann, request, f"httpfileupload.{DOMAIN}")
        return [answer.all(method)[0].get("url") for method in ("put", "get")]

    put, get = slot(f"<request xmlns='{UPLOAD}'><size>3</size><filename>a.txt</filename></request>")
    for url in (get, put[:-2]):
        assert https(server, "PUT", url, body=b"xyz").status == 403
    assert https(server, "PUT", put, body=b"abc", headers={"Content-Type": "application/binary"}).status == 201
    assert https(server, "GET", get).data == b"abc"
    put, get = slot(f"<request xmlns='{UPLOAD}' size='3' filename='a.txt'/>")
    assert put == get, "a standard request gets its token only as a header"


@pytest.mark.smoke
def test_spark_changes_its_status_at_the_bare_jid_of_a_room(server):
    ann, bob, room = login(server, "ann"), login(server, "bob"), f"lobby@{SERVICE}"
    away = f"<presence to='{room}'><show>away</show></presence>"
    enter(ann, room, "ann")
    configure(ann, room)
    assert bob.send(away).expect("presence", type="error").error == "jid-malformed"
    enter(bob, room, "Bobby")
    bob.send(away)
    ann.expect("presence", sender=f"{room}/Bobby", child="show")


def test_spark_learns_the_shared_groups_that_its_user_sees(server):
    for name in ("cid", "dee"):
        create_user(server, name)
    for name, member, shared in (("Staff", "cid", True), ("Board", "dee", True), ("Payroll", "cid", False)):
        group = {"name": name, "description": "", "members": [member], "admins": [], "shared": shared}
        assert server.api("POST", "/groups", json=group).status_code == 201
    answer = ask(login(server, "cid"), "<sharedgroup xmlns='http://www.jivesoftware.org/protocol/sharedgroup'/>")
    assert [group.text for group in answer.all("group")] == ["Staff"]


def picture(size):
    return base64.b64encode(b"\x89PNG" + random.Random(size).randbytes(size)).decode()


def vcard(note="", photo=""):
    photo = photo and f"<PHOTO><TYPE>image/png</TYPE><BINVAL>{photo}</BINVAL></PHOTO>"
    return f"<vCard xmlns='vcard-temp'><NOTE>{note}</NOTE>{photo}</vCard>"


def own_vcard(client):
    return re.search("<vCard.*</vCard>", ask(client, "<vCard xmlns='vcard-temp'/>"), re.DOTALL)[0]


def test_the_avatar_does_not_count_towards_the_vcard_limit(server):
    create_user(server, "pat")
    pat, photo = login(server, "pat"), picture(100_000)
    change(pat, vcard("old", photo))
    assert ask(pat, vcard("x" * 66_000, photo), kind="set").error == "policy-violation"
    assert ask(pat, vcard("old", picture(160_000)), kind="set").error == "policy-violation"
    # The avatar survives even if it is above the current limit.
    assert set_property(server, "xmpp.pubsub.payload.max", "70000") == 201
    try:
        change(pat, own_vcard(pat).replace(">old<", ">newer<"))
    finally:
        server.api("DELETE", "/system/properties/xmpp.pubsub.payload.max")
    assert ">newer<" in own_vcard(pat) and photo in own_vcard(pat)


def test_a_large_vcard_from_an_administrator_can_be_saved_again(server):
    create_user(server, "val")
    val = login(server, "val")

    def store(text):
        assert server.api("PUT", "/users/val/vcard", data=text, headers={"Content-Type": "application/xml"}).status_code == 200

    store(vcard("old", picture(160_000)))
    change(val, own_vcard(val).replace(">old<", ">newer<"))
    store(vcard("x" * 70_000))
    change(val, own_vcard(val))
    assert ask(val, vcard("x" * 71_000), kind="set").error == "policy-violation"


def test_contact_addresses_are_discovered_and_covered_by_the_capabilities_hash(server):
    before = login(server, "ann")
    assert not ask(before, DISCO, DOMAIN).all("x")
    assert set_property(server, "xmpp.contact.abuse", "abuse@example.org") == 400
    assert set_property(server, "xmpp.contact.abuse", "mailto:abuse@example.org, xmpp:abuse@example.org") == 201
    ann = login(server, "ann")
    old, new = (re.search(" ver='([^']*)'", client.features)[1] for client in (before, ann))
    assert old != new
    answer = ask(ann, DISCO.replace("/>", f" node='urn:hearth:server#{new}'/>"), DOMAIN)
    assert {field.get("var"): [value.text for value in field] for field in answer.all("field")} == {
        "FORM_TYPE": ["http://jabber.org/network/serverinfo"],
        "abuse-addresses": ["mailto:abuse@example.org", "xmpp:abuse@example.org"],
    }


def test_turn_usernames_avoid_what_coturn_rejects(server):
    assert set_property(server, "xmpp.relay.servers", "turn:relay.example.org") == 201
    assert set_property(server, "xmpp.relay.secret", "north") == 201
    for name, is_hashed in (("j.doe-2", False), ("o\\27brien", True), ("union.select", True)):
        create_user(server, name)
        (service,) = ask(login(server, name), "<services xmlns='urn:xmpp:extdisco:2'/>", DOMAIN).all("service")
        expected = f"sha1/{hashlib.sha1(name.encode()).hexdigest()}" if is_hashed else name
        assert service.get("username").partition(":")[2] == expected
