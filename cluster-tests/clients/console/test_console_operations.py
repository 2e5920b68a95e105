"""The console's first steps, certificates, incidents, logs and search, each seen from another node than the one that changed."""

import asyncio
import html
import re

from harness.certificates import Authority
from harness.cli import cli_output
from harness.console import Console, text
from harness.node import DOMAIN, Node
from harness.ports import free_ports
from harness.rest import create_user, node_id
from harness.waiting import eventually
from harness.xmpp.client import logged_in


def install(console, chain, key, **fields):
    return console.post("certificates", "install", files={"chain": chain.read_bytes(), "key": key.read_bytes()}, **fields)


def menu(console):
    return re.findall('href="([^"]*)"', html.unescape(console.get("").text).split('id="menu"')[1].split("</nav>")[0])


def test_the_first_steps_follow_the_state(cluster, tmp_path):
    first, console = cluster[0], Console(cluster[1])
    for expected in ("0 of 4 done", f"Domain {DOMAIN}", "Self-signed", "Last backup None yet"):
        assert expected in text(console.get(""))
    create_user(first, "ann")
    assert "1 of 4 done" in text(console.get(""))

    async def connect():
        async with logged_in(first, "ann"):
            pass

    asyncio.run(connect())
    cli_output(first, "backup", tmp_path)
    assert "3 of 4 done" in text(console.get("")) and "None yet" not in text(console.get("backup"))

    issued = Authority(tmp_path).issue()
    assert install(Console(first), issued.cert, issued.key).ok
    eventually(lambda: text(console.get("certificates")).count("XMPP Cluster certificate") == 3, "the certificate on every node")
    assert "First steps" not in text(console.get(""))
    assert "Remove the cluster certificate?" in text(console.post("certificates", "remove"))
    assert "was removed" in text(console.post("certificates", "remove", sure="yes"))
    eventually(lambda: text(console.get("certificates")).count("Self-signed") == 3, "the generated certificates")
    assert "Self-signed" in text(console.get("node", id=node_id(first)))


def test_a_node_shows_its_configured_address_and_certificate_file(tmp_path, cleanup):
    (port,), own_issuer = free_ports(1), Authority(tmp_path).root
    node = Node(f'[xmpp]\n{own_issuer.config()}[web]\ntls_listen = "127.0.0.1:{port}"\n[notifications]\nxmpp = ["admin"]\n').serving()
    cleanup.callback(node.kill)
    console = Console(node)
    assert f"wss://127.0.0.1:{port}/ws/ local only" in text(console.get(""))
    assert re.search("Self-signed Expires .* XMPP File on the node", text(console.get("certificates")))
    assert "was sent to 1 recipient" in text(console.post("incidents", "test"))


def test_an_unsuitable_certificate_is_refused_without_showing_its_key(cluster, tmp_path):
    console, authority, large = Console(cluster[0]), Authority(tmp_path), tmp_path / "large"
    own, other = authority.issue(), authority.issue("other.example")
    large.write_bytes(b"x" * (256 * 1024))
    for chain, reason in ((other.cert, "select “Accept another domain"), (own.cert, "match"), (large, "exceeds 256 KB")):
        refused = install(console, chain, other.key)
        assert refused.status_code == 422 and reason in text(refused) and "PRIVATE KEY" not in refused.text
    assert install(console, own.cert, own.key, token="stale").status_code == 403
    assert "None is installed" in text(console.get("certificates"))


def test_an_incident_that_all_nodes_saw_is_listed_once_and_logged_by_each(cluster):
    console, drained = Console(cluster[0]), node_id(cluster[2])

    def listed():
        return [part.count("<code>drained</code>") for part in console.get("incidents").text.split('id="past"')]

    assert console.post("node", "drain", node=drained).ok
    eventually(lambda: text(console.get("logs", find="DRAINED")).count("[drained]") == 3, "a line of each node")
    assert text(console.get("logs", node=drained)).count("[drained]") == 1
    assert "No line matches" in text(console.get("logs", find="drained", level="error"))
    assert listed() == [1, 0]
    for page in ("", "incidents", "history", "logs"):
        assert "`" not in console.get(page).text, page
    assert console.post("node", "undrain", node=drained).ok
    eventually(lambda: listed() == [0, 1] and "ongoing" not in console.get("incidents").text, "the end of the incident")
    links = re.search('<code>drained</code>.*?href="(history[^"]*)".*?href="(logs[^"]*)"', console.get("incidents").text)
    charts, logs = (console.get(link.replace("&amp;", "&")) for link in links.groups())
    assert re.search('class="shade maintenance" data-from="[0-9]+" data-to=', charts.text) and "[drained]" in text(logs)
    assert "No line matches" in text(console.get("logs", to="2020-01-01"))


def test_the_navigation_and_the_search_offer_only_what_the_viewer_may_open(cluster, tmp_path):
    admin = Console(cluster[0])
    create_user(cluster[0], "watcher")
    assert admin.post("user", "entrust", name="watcher", scope="cluster:read").ok
    watcher = Console(cluster[0], "secret", "watcher")
    offered = menu(watcher)
    assert {"certificates", "incidents", "logs"} < set(offered)
    for href in menu(admin):
        admin.get(href)
        assert watcher.session.get(watcher.url + href).status_code == (200 if href in offered else 403), href
    for words, href in (
        ("certificate", "certificates"),
        ("offline messages", "topic?name=messages"),
        ("retention", "#conversation.maxAge"),
        ("plaintext", "#ldap.allowPlaintext"),
        ("xmpp.client.idle", "#xmpp.client.idle"),
    ):
        assert f'{href}"' in admin.get("find", q=words).text.split("<main")[1], words
    assert "No results" in text(watcher.get("find", q="retention"))
    issued = Authority(tmp_path).issue()
    assert install(watcher, issued.cert, issued.key).status_code == 403
