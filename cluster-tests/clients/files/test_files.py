"""Files that people send to each other: uploaded at one node, there at all, whatever becomes of that node."""

import asyncio
import hashlib
import io
import re
import socket
import ssl
import subprocess
import sys
import types
import xml.etree.ElementTree as ElementTree

import pytest

from harness.cluster import start_cluster
from harness.health import confirm_time
from harness.libfaketime import on_day
from harness.node import DOMAIN, Node
from harness.rest import create_user
from harness.uploads import LISTENER, UPLOAD, People, https, put
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Raw, logged_in

PICTURE = bytes(range(256)) * 4096


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster(config=LISTENER)
    for name in ("ann", "bob"):
        create_user(nodes[0], name)
    yield nodes
    for node in nodes:
        if node.process.poll() is None:
            node.stop()


@pytest.fixture(scope="module")
def people():
    return People()


def session(node):
    """What slixmpp needs of aiohttp, which would bring ten more packages: an upload to a node."""

    class Session:
        def __init__(self, headers):
            self.headers = headers

        async def __aenter__(self):
            return self

        async def __aexit__(self, *error):
            pass

        async def put(self, url, data, headers):
            assert url.startswith(f"https://{DOMAIN}:{node.ports['files']}/"), url
            answer = await asyncio.to_thread(https, node, "PUT", url, body=data.read(), headers={**self.headers, **headers})
            return types.SimpleNamespace(status=answer.status, text=lambda: asyncio.sleep(0, answer.data), close=lambda: None)

    return Session


@pytest.mark.smoke
def test_a_client_uploads_a_file_and_every_node_has_it(nodes, monkeypatch):
    monkeypatch.setitem(sys.modules, "aiohttp", types.SimpleNamespace(ClientSession=session(nodes[0])))

    async def upload():
        async with logged_in(nodes[0], "ann") as client:
            client.register_plugin("xep_0363")
            plugin = client.plugin["xep_0363"]
            return await plugin.upload_file("très cool.jpg", input_file=io.BytesIO(PICTURE), timeout=TIMEOUT), plugin.max_file_size

    url, largest = asyncio.run(upload())
    assert largest == 50 << 20 and url.endswith("/tr%C3%A8s%20cool.jpg"), url
    for node in nodes:
        found = https(node, "GET", url)
        assert (found.status, found.data) == (200, PICTURE)
        assert found.headers["Content-Type"] == "image/jpeg" and found.headers["Content-Disposition"].startswith("inline")
        assert found.headers["Content-Security-Policy"] == "sandbox; default-src 'none'"
        assert found.headers["X-Content-Type-Options"] == "nosniff" and found.headers["Access-Control-Allow-Origin"] == "*"
        part = https(node, "GET", url, headers={"Range": "bytes=300000-"})
        assert (part.status, part.data) == (206, PICTURE[300000:])
        head = https(node, "HEAD", url)
        assert (head.status, head.headers["Content-Length"], head.data) == (200, str(len(PICTURE)), b"")
        assert https(node, "GET", url, headers={"If-None-Match": found.headers["ETag"]}).status == 304
    asked = https(nodes[0], "OPTIONS", url, headers={"Origin": "https://chat.example", "Access-Control-Request-Method": "PUT"})
    assert asked.status == 204 and "PUT" in asked.headers["Access-Control-Allow-Methods"]
    assert "Authorization" in asked.headers["Access-Control-Allow-Headers"]


@pytest.mark.smoke
def test_a_browser_runs_nothing(nodes, people):
    for kind in ("text/html", "image/svg+xml"):
        url = put(nodes[0], people, "ann", "page", b"<script/>", kind)
        assert https(nodes[1], "GET", url).headers["Content-Disposition"].startswith("attachment")


def test_what_is_wrong_with_an_upload_is_said_and_leaves_nothing(nodes, people):
    node = nodes[0]
    before = node.api("GET", "/files", own=True).json()
    answer, _, _ = people.slot(node, "ann", "film.mp4", 50 * 1024 * 1024 + 1)
    assert "<file-too-large" in answer and f"<max-file-size>{50 << 20}<" in answer and "not-acceptable" in answer
    _, url, token = people.slot(node, "ann", "a.jpg", 1000)

    def status(data, **headers):
        return https(node, "PUT", url, body=data, headers={"Authorization": token, "Content-Type": "image/jpeg", **headers}).status

    assert status(bytes(1001)) == 413
    assert status(bytes(999)) == 400
    assert status(bytes(1000), **{"Content-Type": "text/html"}) == 415
    assert status(bytes(1000), Authorization=token[:-1]) == 403
    assert https(node, "GET", url).status == 404
    # The rest of this one never comes.
    trust = ssl.create_default_context(cafile=node.certificate)
    with trust.wrap_socket(socket.create_connection(("127.0.0.1", node.ports["files"])), server_hostname=DOMAIN) as cut:
        path = "/" + url.split("/", 3)[3]
        cut.sendall(f"PUT {path} HTTP/1.1\r\nHost: {DOMAIN}\r\nAuthorization: {token}\r\nContent-Length: 1000\r\n\r\n".encode() + bytes(500))
    eventually(lambda: not list((node.data / "files").glob("new-*")), "the end of what was cut")
    assert https(node, "GET", url).status == 404
    assert node.api("GET", "/files", own=True).json() == before
    # The slot is as good as before.
    assert status(bytes(1000)) == 201


def test_people_have_a_limit_for_each_day(nodes, people):
    limit = {"key": "xmpp.upload.day.max", "value": "3000000"}
    assert nodes[0].api("POST", "/system/properties", json=limit).status_code == 201
    put(nodes[0], people, "bob", "a.jpg", bytes(2_000_000))
    answer, _, _ = people.slot(nodes[0], "bob", "b.jpg", 2_000_000)
    assert "resource-constraint" in answer and re.search(f"<retry xmlns='{UPLOAD}' stamp='20", answer), answer
    assert nodes[0].api("DELETE", "/system/properties/xmpp.upload.day.max").status_code == 200


def test_files_are_found_and_removed_by_administrators(nodes, people):
    url = put(nodes[1], people, "bob", "secret plan.txt", b"run", "text/plain")
    (file,) = nodes[0].api("GET", "/files?username=bob&search=PLAN", own=True).json()["files"]
    assert (file["name"], file["size"], file["type"]) == ("secret plan.txt", 3, "text/plain")
    person = nodes[2].api("GET", "/users/bob/export", own=True).text
    (one,) = [one for one in ElementTree.fromstring(person).iter("{urn:hearth:person:0}file") if one.get("name") == "secret plan.txt"]
    assert one.get("address").split("/")[3:] == url.split("/")[3:]
    assert nodes[2].api("DELETE", f"/files/{file['id']}", own=True).status_code == 200
    assert nodes[2].api("DELETE", f"/files/{file['id']}", own=True).status_code == 404
    assert [https(node, "GET", url).status for node in nodes] == [404] * 3


def test_calls_find_their_relay(nodes, people):
    relays = {"xmpp.relay.secret": "north", "xmpp.relay.servers": "stun:relay.example.org,turn:relay.example.org:80?transport=tcp"}
    for key, value in relays.items():
        assert nodes[0].api("POST", "/system/properties", json={"key": key, "value": value}).status_code == 201
    assert nodes[0].api("GET", "/system/properties/xmpp.relay.secret").json()["value"] == "***"
    client = Raw(nodes[0]).start_tls().login("ann", "calls")
    client.send("<iq type='get' id='r'><services xmlns='urn:xmpp:extdisco:2' type='turn'/></iq>")
    (relay,) = re.findall("<service [^>]*>", client.expect("iq", id="r"))
    assert "port='80'" in relay and "transport='tcp'" in relay and re.search("username='[0-9]+:ann'", relay), relay
    client.send("<iq type='get' id='c'><credentials xmlns='urn:xmpp:extdisco:2'><service type='stun' host='relay.example.org'/></credentials></iq>")
    assert "type='stun'" in (answer := client.expect("iq", id="c")) and "username" not in answer


@pytest.mark.smoke
def test_files_outlive_the_node_that_took_them(nodes, people, tmp_path):
    """A node that was down gets them later, and so does a new cluster from a backup."""
    taker, other, away = nodes
    away.halt()
    data = hashlib.sha512(b"away").digest() * 10_000
    url = put(taker, people, "ann", "late.jpg", data)
    away.resume()
    stored = away.data / "files" / hashlib.sha256(data).hexdigest()
    assert https(away, "GET", url).data == data, "another node gives it"
    eventually(stored.exists, "the file on the disk of the node that was away")
    eventually(lambda: len(taker.voters()) == 3, "the vote of every node")

    data = hashlib.sha512(b"killed").digest() * 10_000
    url = put(taker, people, "ann", "last.jpg", data)
    taker.process.kill()
    for node in (other, away):
        found = eventually(lambda node=node: https(node, "GET", url).data == data, "the file after the death of its node")
        assert found

    backup = eventually(lambda: (answer := other.api("GET", "/backup", own=True)).ok and answer.content, "a backup")
    new = Node(config=LISTENER, start=False)
    restored = subprocess.run([other.command[0], "restore", "-", "--data-dir", new.data], input=backup, capture_output=True)
    assert restored.returncode == 0, restored.stderr
    new.resume()
    assert https(new, "GET", url).data == data
    assert new.stop() == 0


@pytest.mark.needs("libfaketime")
def test_old_files_go_by_themselves():
    node = Node(LISTENER, environment=on_day(-40)).serving()
    create_user(node, "ann")
    assert node.api("POST", "/system/properties", json={"key": "xmpp.upload.days", "value": "30"}).status_code == 201
    assert node.api("POST", "/cluster/retention/confirmation", own=True).ok
    old = put(node, People(), "ann", "old.jpg", b"old")
    node.environment |= on_day(-1)
    node.restart()
    new = put(node, People(), "ann", "new.jpg", b"new")
    confirm_time(node)
    eventually(lambda: https(node, "GET", old).status == 404, "the end of the old file")
    assert https(node, "GET", new).data == b"new"
    assert node.stop() == 0
