"""Reads and writes a profile as vCard4 (XEP-0292) and as vcard-temp (XEP-0054)."""

from xml.etree import ElementTree

from harness.xmpp.pubsub import PUBSUB
from harness.xmpp.stanzas import ask, spelled

NODE, VCARD4 = "urn:xmpp:vcard4", "urn:ietf:params:xml:ns:vcard-4.0"
GENDER = "<gender><sex>F</sex></gender>"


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
