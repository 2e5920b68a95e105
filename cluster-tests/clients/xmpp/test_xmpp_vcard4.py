"""vCard4 (XEP-0292) shows profiles that come from store format 2 or from LDAP."""


import pytest

from harness.directory import PHOTO, company, person, renew, use
from harness.node import Node, jid
from harness.rest import create_user
from harness.samples import open_sample
from harness.servers import slapd as directory
from harness.servers.slapd import OPEN
from harness.waiting import eventually
from harness.xmpp.client import Raw
from harness.xmpp.stanzas import ask, change
from xmpp.vcards import GENDER, NODE, fn, legacy, publication, pubsub, read_api, read_legacy, read_vcard4


def login(node, user):
    client = Raw(node, "tls").login(user)
    client.user, client.jid = user, jid(user)
    return client


def test_items_of_store_format_2_join_the_profile(cleanup):
    node = open_sample(cleanup, "2/two-vcards").start()
    eventually(lambda: read_api(node, "ann") == ["<FN>Spark</FN>", "<TITLE>Chef</TITLE>", "<ROLE>Cook</ROLE>"], "the migration")
    ann = login(node, "ann")
    assert read_vcard4(ann) == [fn("Spark"), "<title><text>Chef</text></title>", fn("Gajim"), "<role><text>Cook</text></role>", GENDER]
    change(ann, legacy("<FN>Ann</FN>"))
    assert read_vcard4(ann) == [fn("Ann"), GENDER]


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
