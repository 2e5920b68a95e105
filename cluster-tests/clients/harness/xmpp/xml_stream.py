"""Splits the text of an XMPP stream into parsed stanzas."""

import re
from xml.etree import ElementTree

TAG = re.compile(r"""<(?:[^>'"]|'[^']*'|"[^"]*")*>""")
STREAM_TAGS = ("<?xml", "<stream:stream", "</stream:stream")
STANZA_ERRORS = "{urn:ietf:params:xml:ns:xmpp-stanzas}"


class Stanza(str):
    """The text of exactly one top-level element. `xml` is its parsed form."""

    def __init__(self, text):
        (self.xml,) = ElementTree.fromstring(f"<s xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams'>{text}</s>")
        self.name = self.xml.tag.rpartition("}")[2]

    def get(self, attribute):
        return self.xml.get(attribute)

    def all(self, name):
        """The descendants with this local name, in any namespace."""
        return self.xml.findall(f".//{{*}}{name}")

    @property
    def body(self):
        return self.xml.findtext("{jabber:client}body")

    @property
    def error(self):
        """The error condition (RFC 6120, section 8.3.3), or None."""
        children = self.xml.findall(f"{{jabber:client}}error/{STANZA_ERRORS}*")
        return children[0].tag.removeprefix(STANZA_ERRORS) if children else None

    @property
    def codes(self):
        """The status codes of multi-user chat (XEP-0045)."""
        return {int(status.get("code")) for status in self.all("status") if status.get("code")}

    def matches(self, name, sender=None, child=None, code=None, **attributes):
        """Whether it has this name and these attributes, `from` address, descendant and status code."""
        return (
            self.name == name
            and sender in (None, self.get("from"))
            and (child is None or bool(self.all(child)))
            and (code is None or code in self.codes)
            and all(self.get(key) == value for key, value in attributes.items())
        )


def spans(text):
    """Yields start and end of each complete top-level element. The text must not begin inside an element."""
    depth = start = position = 0
    # A tag is matched only at the next "<", so one that is cut off ends the scan.
    while (position := text.find("<", position)) >= 0 and (tag := TAG.match(text, position)):
        position = tag.end()
        if tag[0].startswith(STREAM_TAGS):
            continue
        if depth == 0:
            start = tag.start()
        depth += -1 if tag[0].startswith("</") else 0 if tag[0].endswith("/>") else 1
        if depth == 0:
            yield start, position
