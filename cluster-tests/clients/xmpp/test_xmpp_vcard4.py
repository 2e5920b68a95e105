"""vCard4 (XEP-0292) and vcard-temp (XEP-0054) are two views of one profile."""

import asyncio
import base64
import itertools
import pathlib
from xml.etree import ElementTree

import pytest

from harness.directory import PHOTO, company, person, renew, use
from harness.node import Node, jid
from harness.rest import create_user
from harness.servers import slapd as directory
from harness.servers.slapd import OPEN
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Raw, wait_for_pubsub
from harness.xmpp.pubsub import PICTURES, PUBSUB, PubSubClient
from harness.xmpp.stanzas import ask, change, spelled

NODE, VCARD4 = "urn:xmpp:vcard4", "urn:ietf:params:xml:ns:vcard-4.0"
PICTURE = base64.b64encode(PICTURES[0]).decode()
GENDER = "<gender><sex>F</sex></gender>"
NUMBERS = itertools.count()

# Each field in both formats.
FIELDS = {
    "<FN>Ann Lee</FN>": "<fn><text>Ann Lee</text></fn>",
    "<N><FAMILY>Lee</FAMILY><GIVEN>Ann</GIVEN></N>": "<n><surname>Lee</surname><given>Ann</given><additional></additional><prefix></prefix><suffix></suffix></n>",
    "<NICKNAME>annie</NICKNAME>": "<nickname><text>annie</text></nickname>",
    "<BDAY>1990-02-03</BDAY>": "<bday><date>1990-02-03</date></bday>",
    "<ADR><HOME></HOME><STREET>Elm 1</STREET><CTRY>NO</CTRY></ADR>": "<adr><parameters><type><text>home</text></type></parameters><pobox></pobox><ext></ext><street>Elm 1</street><locality></locality><region></region><code></code><country>NO</country></adr>",
    "<TEL><WORK></WORK><FAX></FAX><NUMBER>+47-11</NUMBER></TEL>": "<tel><parameters><type><text>work</text><text>fax</text></type></parameters><uri>tel:+47-11</uri></tel>",
    "<TEL><CELL></CELL><NUMBER>(0) 12</NUMBER></TEL>": "<tel><parameters><type><text>cell</text></type></parameters><text>(0) 12</text></tel>",
    "<EMAIL><INTERNET></INTERNET><PREF></PREF><USERID>a@mail.example</USERID></EMAIL>": "<email><parameters><pref><integer>1</integer></pref></parameters><text>a@mail.example</text></email>",
    "<JABBERID>a@chat.example</JABBERID>": "<impp><uri>xmpp:a@chat.example</uri></impp>",
    "<TZ>Europe/Oslo</TZ>": "<tz><text>Europe/Oslo</text></tz>",
    "<GEO><LAT>59.9</LAT><LON>10.7</LON></GEO>": "<geo><uri>geo:59.9,10.7</uri></geo>",
    "<TITLE>Chef</TITLE>": "<title><text>Chef</text></title>",
    "<ROLE>Cook</ROLE>": "<role><text>Cook</text></role>",
    "<ORG><ORGNAME>Inn</ORGNAME></ORG>": "<org><text>Inn</text></org>",
    "<CATEGORIES><KEYWORD>a</KEYWORD><KEYWORD>b</KEYWORD></CATEGORIES>": "<categories><text>a</text><text>b</text></categories>",
    "<DESC>Hello</DESC>": "<note><text>Hello</text></note>",
    "<URL>https://inn.example/</URL>": "<url><uri>https://inn.example/</uri></url>",
    "<KEY><CRED>AAAA</CRED></KEY>": "<key><text>AAAA</text></key>",
}


@pytest.fixture(scope="module")
def server():
    node = Node().serving()
    create_user(node, "stranger")
    wait_for_pubsub(node, "stranger")
    yield node
    assert node.stop() == 0


def login(node, user):
    client = Raw(node, "tls").login(user)
    client.user, client.jid = user, jid(user)
    return client


@pytest.fixture
def stranger(server):
    return login(server, "stranger")


@pytest.fixture
def ann(server):
    name = f"ann{next(NUMBERS)}"
    create_user(server, name)
    return login(server, name)


@pytest.fixture
def friend(server, ann):
    name = f"friend-of-{ann.user}"
    create_user(server, name)
    for one, other in ((name, ann.user), (ann.user, name)):
        assert server.api("POST", f"/users/{one}/roster", json={"jid": jid(other), "subscriptionType": 3}).status_code == 201
    return login(server, name)


def legacy(fields):
    return f"<vCard xmlns='vcard-temp'>{fields}</vCard>"


def vcard4(fields):
    return f"<vcard xmlns='{VCARD4}'>{fields}</vcard>"


def fn(name):
    return f"<fn><text>{name}</text></fn>"


def pubsub(request, owner=""):
    return f"<pubsub xmlns='{PUBSUB}{owner}'>{request}</pubsub>"


def access_form(kind, model):
    form_type = f"<field var='FORM_TYPE' type='hidden'><value>{PUBSUB}#{kind}</value></field>"
    return f"<x xmlns='jabber:x:data' type='submit'>{form_type}<field var='pubsub#access_model'><value>{model}</value></field></x>"


def publication(fields, access=None):
    options = f"<publish-options>{access_form('publish-options', access)}</publish-options>" if access else ""
    return pubsub(f"<publish node='{NODE}'><item id='current'>{vcard4(fields)}</item></publish>{options}")


def children(document):
    return [spelled(child, document.tag[1:].split("}")[0]) for child in document]


def shown(answer, name):
    """The fields of the document in an answer, or its error condition."""
    return answer.error or [field for document in answer.all(name) for field in children(document)]


def read_vcard4(client, owner=""):
    return shown(ask(client, pubsub(f"<items node='{NODE}' max_items='1'/>"), owner), "vcard")


def read_legacy(client, owner=""):
    return shown(ask(client, legacy(""), owner), "vCard")


def read_api(node, user):
    answer = node.api("GET", f"/users/{user}/vcard", accept="application/xml")
    return children(ElementTree.fromstring(answer.text)) if answer.status_code == 200 else []


def write_api(node, user, fields):
    assert node.api("PUT", f"/users/{user}/vcard", data=legacy(fields), headers={"Content-Type": "application/xml"}).status_code == 200


@pytest.mark.smoke
def test_every_field_of_vcard_temp_is_shown_as_vcard4(server, ann, stranger):
    assert read_vcard4(stranger, ann.jid) == "item-not-found"
    write_api(server, ann.user, "".join(FIELDS))
    assert read_vcard4(stranger, ann.jid) == list(FIELDS.values())
    assert shown(ask(stranger, vcard4(""), ann.jid), "vcard") == list(FIELDS.values())
    features = ask(ann, "<query xmlns='http://jabber.org/protocol/disco#info'/>").all("feature")
    assert VCARD4 in {feature.get("var") for feature in features}


@pytest.mark.parametrize("request_of", [publication, vcard4], ids=["PEP", "IQ"])
def test_every_field_of_vcard4_is_shown_as_vcard_temp(server, ann, stranger, request_of):
    change(ann, request_of("".join(FIELDS.values())))
    assert read_legacy(stranger, ann.jid) == read_api(server, ann.user) == list(FIELDS)
    assert read_vcard4(stranger, ann.jid) == list(FIELDS.values())
    change(ann, request_of(fn("Ann")))
    assert read_legacy(stranger, ann.jid) == ["<FN>Ann</FN>"]


@pytest.mark.smoke
def test_what_only_vcard_temp_expresses_survives_a_vcard4_save(ann):
    phone = "<TEL><MSG></MSG><NUMBER>1</NUMBER></TEL>"
    photo = f"<PHOTO><TYPE>image/gif</TYPE><BINVAL>{PICTURE}</BINVAL></PHOTO>"
    change(ann, legacy(f"<FN/>{photo}{phone}<MAILER>mutt</MAILER><ORG><ORGNAME>Inn</ORGNAME><ORGUNIT>Kitchen</ORGUNIT></ORG>"))
    change(ann, publication("".join(read_vcard4(ann)).replace("Inn", "Hotel") + fn("Ann")))
    assert read_legacy(ann) == [phone, "<MAILER>mutt</MAILER>", "<ORG><ORGNAME>Hotel</ORGNAME><ORGUNIT>Kitchen</ORGUNIT></ORG>", "<FN>Ann</FN>", photo]
    assert ask(ann, pubsub("<items node='urn:xmpp:avatar:data'/>")).all("data")[0].text == PICTURE


@pytest.mark.smoke
def test_what_only_vcard4_expresses_survives_a_vcard_temp_save(server, ann):
    title = "<title><parameters><language><language-tag>nb</language-tag></language></parameters><text>Kokk</text></title>"
    sip = "<impp><uri>sip:ann@inn.example</uri></impp>"
    change(ann, publication(f"{fn('Ann')}{GENDER}{title}{sip}<note><text>private</text></note>"))
    change(ann, legacy("<FN>Anna</FN><TITLE>Kokk</TITLE>"))
    assert read_vcard4(ann) == [fn("Anna"), GENDER, title, sip]
    export = server.api("GET", f"/users/{ann.user}/export", own=True, accept="*/*")
    assert export.status_code == 200 and b"<sex>F</sex>" in export.content and b">private<" not in export.content


def test_contacts_are_notified_of_changes_in_either_format(server, ann, friend):
    async def next_profile(device):
        async with asyncio.timeout(TIMEOUT):
            while (items := (await device.events.get()).xml.find(f".//{{*}}items[@node='{NODE}']")) is None:
                pass
        return "retracted" if items[0].tag.endswith("retract") else children(items[0][0])

    async def run():
        write_api(server, ann.user, "<FN>Before</FN>")
        gajim = await PubSubClient(friend.user, "gajim", NODE).arrive(server)
        assert await next_profile(gajim) == [fn("Before")], "the last item is sent on presence"
        change(ann, legacy("<FN>Spark</FN>"))
        assert await next_profile(gajim) == [fn("Spark")]
        server.api("DELETE", f"/users/{ann.user}/vcard")
        assert await next_profile(gajim) == "retracted"
        change(ann, publication(fn("Gajim") + GENDER))
        assert await next_profile(gajim) == [fn("Gajim"), GENDER]
        write_api(server, ann.user, "<FN>API</FN>")
        assert await next_profile(gajim) == [fn("API"), GENDER]
        write_api(server, ann.user, "<FN>API</FN><ROLE>Cook</ROLE>")
        assert await next_profile(gajim) == [fn("API"), "<role><text>Cook</text></role>", GENDER]
        server.api("DELETE", f"/users/{ann.user}/vcard")
        assert await next_profile(gajim) == "retracted"
        await gajim.disconnect()

    asyncio.run(run())
    assert read_vcard4(friend, ann.jid) == []


def test_a_profile_that_was_never_published_can_have_subscribers(server, ann, stranger):
    write_api(server, ann.user, "<FN>Ann</FN>")
    ask(stranger.send("<presence/>"), legacy(""))
    request = pubsub(f"<subscribe node='{NODE}' jid='{stranger.jid}'/>")
    stranger.send(f"<iq type='set' id='s' to='{ann.jid}'>{request}</iq>")
    assert shown(stranger.expect("message", sender=ann.jid), "vcard") == [fn("Ann")]
    change(ann, legacy("<FN>Anna</FN>"))
    assert shown(stranger.expect("message", sender=ann.jid), "vcard") == [fn("Anna")]


def test_a_profile_for_contacts_is_hidden_from_others_in_both_formats(server, ann, friend, stranger):
    change(ann, publication(fn("Ann"), access="presence"))
    assert (read_vcard4(friend, ann.jid), read_legacy(friend, ann.jid)) == ([fn("Ann")], ["<FN>Ann</FN>"])
    assert read_vcard4(stranger, ann.jid) == read_legacy(stranger, ann.jid) == ask(stranger, vcard4(""), ann.jid).error == "item-not-found"
    assert read_api(server, ann.user) == ["<FN>Ann</FN>"]
    # This is how Gajim makes a profile public.
    assert ask(ann, publication(fn("Anna"), access="open"), kind="set").error == "conflict"
    assert read_legacy(ann) == ["<FN>Ann</FN>"]
    change(ann, pubsub(f"<configure node='{NODE}'>{access_form('node_config', 'open')}</configure>", "#owner"))
    change(ann, publication(fn("Anna"), access="open"))
    assert read_legacy(stranger, ann.jid) == ["<FN>Anna</FN>"]


@pytest.mark.parametrize("is_published", [False, True])
@pytest.mark.parametrize(
    "removal",
    [pubsub(f"<retract node='{NODE}'><item id='current'/></retract>"), pubsub(f"<purge node='{NODE}'/>", "#owner"), pubsub(f"<delete node='{NODE}'/>", "#owner")],
    ids=["retract", "purge", "delete"],
)
def test_removing_the_item_removes_the_shared_fields(ann, stranger, removal, is_published):
    change(ann, legacy("<FN>Ann</FN><MAILER>mutt</MAILER>"))
    if is_published:
        change(ann, publication(fn("Ann") + GENDER))
    assert ask(stranger, removal, ann.jid, "set").error == "forbidden"
    assert fn("Ann") in read_vcard4(ann)
    change(ann, removal)
    assert (read_vcard4(ann), read_legacy(ann)) == ([], ["<MAILER>mutt</MAILER>"])


def test_a_refused_publication_changes_neither_format(ann, stranger):
    change(ann, legacy("<FN>Ann</FN>"))
    other = pubsub(f"<publish node='{NODE}'><item><other xmlns='urn:example'/></item></publish>")
    assert ask(ann, other, kind="set").error == "bad-request"
    assert ask(ann, publication(fn("x" * 66_000)), kind="set").error == "policy-violation"
    assert ask(ann, publication(f"{fn('Anna')}<photo><uri>{'x' * 200_000}</uri></photo>"), kind="set").error == "not-acceptable"
    for request in (publication(fn("Eve")), vcard4(fn("Eve"))):
        assert ask(stranger, request, ann.jid, "set").error == "forbidden"
    assert (read_vcard4(ann), read_legacy(ann)) == ([fn("Ann")], ["<FN>Ann</FN>"])


def test_items_of_store_format_2_join_the_profile():
    node = Node("[cluster]\nformat = 2\n").serving()
    try:
        create_user(node, "ann")
        wait_for_pubsub(node, "ann")
        ann, role = login(node, "ann"), "<role><text>Cook</text></role>"
        change(ann, legacy("<FN>Spark</FN><TITLE>Chef</TITLE>"))
        change(ann, publication(fn("Gajim") + role + GENDER))
        assert (read_vcard4(ann), read_legacy(ann)) == ([fn("Gajim"), role, GENDER], ["<FN>Spark</FN>", "<TITLE>Chef</TITLE>"])
        (pathlib.Path(node.folder.name) / "hearth.toml").write_text("")
        node.restart()
        eventually(lambda: read_api(node, "ann") == ["<FN>Spark</FN>", "<TITLE>Chef</TITLE>", "<ROLE>Cook</ROLE>"], "the migration")
        ann = login(node, "ann")
        assert read_vcard4(ann) == [fn("Spark"), "<title><text>Chef</text></title>", fn("Gajim"), role, GENDER]
        change(ann, legacy("<FN>Ann</FN>"))
        assert read_vcard4(ann) == [fn("Ann"), GENDER]
    finally:
        node.stop()


@pytest.mark.needs("slapd")
def test_fields_from_ldap_are_read_only():
    slapd = directory.start()
    node = Node(f'[directory]\nca = "{slapd.certificate}"').serving()
    try:
        slapd.modify(OPEN, "\n".join([company(OPEN), person("mira", title="Chef", jpegPhoto=PHOTO)]))
        create_user(node, "stranger")
        mapping = legacy("<TITLE>{title}</TITLE><URL>{labeledURI}</URL><PHOTO><TYPE>image/png</TYPE><BINVAL>{jpegPhoto}</BINVAL></PHOTO>")
        use(node, slapd.settings(OPEN, **{"vcard-mapping": mapping}))
        renew(node)
        mira, title = Raw(node, "tls"), "<title><text>Chef</text></title>"
        mira.plain("mira", "pass of mira")
        mira.bind()
        assert read_vcard4(mira) == [title]
        for fields in (title.replace("Chef", "Boss"), title + fn("Mira"), GENDER):
            assert ask(mira, publication(fields), kind="set").error == "not-allowed"
        change(mira, publication(title + GENDER, access="presence"))
        assert read_vcard4(mira) == [title, GENDER]
        assert "<TITLE>Chef</TITLE>" in read_legacy(login(node, "stranger"), jid("mira"))
        use(node, {"ldap.vcard-mapping": mapping.replace("{title}", "{sn}")})
        renew(node)
        assert read_vcard4(mira) == ["<title><text>X</text></title>", GENDER]
        change(mira, pubsub(f"<delete node='{NODE}'/>", "#owner"))
        assert read_vcard4(mira) == ["<title><text>X</text></title>"]
    finally:
        node.stop()
        slapd.stop()
