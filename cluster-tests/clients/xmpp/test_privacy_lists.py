"""Privacy lists (XEP-0016) survive an export, an import and a change of the store format."""

from xml.etree import ElementTree

import pytest

from harness.cli import cli_output
from harness.node import Node
from harness.rest import create_user
from harness.samples import open_sample
from harness.xmpp.client import Raw
from harness.xmpp.stanzas import ask, change, finish
from xmpp.privacy import PRIVACY, item, items_of, query

INVISIBLE = "<item action='deny' order='1'><presence-out/></item>"


@pytest.fixture
def start():
    """Starts single nodes, and stops them after the test."""
    nodes = []

    def start_node():
        nodes.append(Node().serving())
        return nodes[-1]

    yield start_node
    for node in nodes:
        assert node.stop() == 0, "".join(node.log)


def stored(node, user):
    """The name of the default list, and the items of all lists."""
    client = Raw(node).start_tls().login(user)
    names = ask(client, query())
    lists = {one.get("name"): items_of(ask(client, query(f"<list name='{one.get('name')}'/>")).xml) for one in names.all("list")}
    finish(client)
    return [one.get("name") for one in names.all("default")], lists


def test_all_lists_are_exported_and_imported(start, tmp_path):
    old, new = start(), start()
    create_user(old, "amy")
    amy = Raw(old).start_tls().login("amy")
    change(amy, query(f"<list name='invisible'>{INVISIBLE}</list>"))
    change(amy, query(f"<list name='work'>{item('subscription', 'none', 'message')}{item('jid', 'a.org', order=5)}</list>"))
    change(amy, query("<default name='work'/>"))
    finish(amy)
    work = [("subscription", "none", "deny", "message"), ("jid", "a.org", "deny")]
    expected = (["work"], {"invisible": [(None, None, "deny", "presence-out")], "work": work})
    personal = ElementTree.fromstring(old.api("GET", "/users/amy/export", own=True, accept="application/xml").content)
    assert {one.get("name"): items_of(one) for one in personal.iter(f"{{{PRIVACY}}}list")} == expected[1]
    file = tmp_path / "all.xml"
    cli_output(old, "export", file)
    cli_output(new, "import", file)
    cli_output(new, "import", "--check", "--against-cluster", file)
    new.restart()
    assert stored(new, "amy") == expected


def test_a_blocklist_of_format_2_is_the_default_list(cleanup):
    node = open_sample(cleanup, "2/blocklist").start()
    amy = Raw(node).start_tls().login("amy")
    change(amy, query("<active name='blocked'/>"))
    finish(amy)
    assert stored(node, "amy") == (["blocked"], {"blocked": [("jid", "a.org", "deny"), ("jid", "eve@b.org", "deny")]})
