"""Uploads through the API (`POST /files`) and by components."""

import contextlib
import json

import pytest

from harness.chat_api import (
    INVALID,
    NOT_ALLOWED,
    OLDER_SCOPES,
    account,
    archived,
    call,
    create_key,
    failure,
    get,
    ready,
    retract,
    send,
    succeeds,
    upload,
)
from harness.cli import cli_output, run_cli
from harness.cluster import start_cluster
from harness.node import DOMAIN, jid
from harness.uploads import LISTENER, SERVICE, UPLOAD, https
from harness.xmpp import component

PICTURE = bytes(range(256)) * 8192


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster(config=LISTENER + component.LISTENER)
    yield ready(nodes)
    for node in nodes:
        node.kill()


@contextlib.contextmanager
def setting(node, name, value):
    succeeds(node.api("POST", "/system/properties", json={"key": f"xmpp.upload.{name}", "value": str(value)}))
    try:
        yield
    finally:
        succeeds(node.api("DELETE", f"/system/properties/xmpp.upload.{name}"))


def url_of(answer):
    assert answer.status_code == 201, answer.text
    return answer.json()["url"]


def files(node, **query):
    return [(one["username"], one["name"], one["size"]) for one in get(node, "/files", **query)["files"]]


def request_slot(gateway, size, name="bridged.png"):
    request = f"<request xmlns='{UPLOAD}' filename='{name}' size='{size}' content-type='image/png'/>"
    return gateway.send(f"<iq type='get' id='slot' from='bot@{gateway.domain}' to='{SERVICE}'>{request}</iq>").expect("iq", id="slot")


def put(node, slot, data):
    return https(node, "PUT", slot.all("put")[0].get("url"), body=data, headers={"Authorization": slot.all("header")[0].text}).status


@pytest.mark.smoke
def test_every_node_serves_an_uploaded_file_also_after_its_message_is_retracted(nodes):
    ann, bob = account(nodes[0]), account(nodes[0])
    url = url_of(upload(nodes[0], "très cool?.png", PICTURE, ann, create_key(nodes[0], "chat:write")[1]))
    assert url.startswith(f"https://{DOMAIN}:{nodes[0].ports['files']}/") and url.endswith("/tr%C3%A8s%20cool%3F.png")
    succeeds(retract(nodes[1], ann, send(nodes[1], bob, None, ann, attachments=[{"url": url}])["id"]))
    for node in nodes:
        found = https(node, "GET", url)
        assert (found.status, found.headers["Content-Type"], found.data) == (200, "image/png", PICTURE)
    assert files(nodes[2], username=ann) == [(ann, "très cool?.png", len(PICTURE))]
    succeeds(nodes[2].api("DELETE", f"/users/{ann}"))
    assert https(nodes[2], "GET", url).data == PICTURE


def test_a_file_without_from_belongs_to_the_server_and_can_be_deleted(nodes):
    url = url_of(upload(nodes[0], "logo.png", b"logo"))
    (file,) = get(nodes[1], "/files", search="logo")["files"]
    assert file["username"] == DOMAIN
    succeeds(call(nodes[1], "DELETE", f"/files/{file['id']}"))
    assert https(nodes[1], "GET", url).status == 404


@pytest.mark.parametrize("kind", ["application/json", "application/xml", "text/html", "image/svg+xml", "application/x-www-form-urlencoded", None])
def test_the_body_is_stored_as_it_is_and_a_browser_runs_nothing(nodes, kind):
    found = https(nodes[1], "GET", url_of(upload(nodes[0], "page", b"<script>{\xff", kind=kind)))
    assert found.data == b"<script>{\xff" and found.headers["Content-Disposition"].startswith("attachment")
    assert found.headers["Content-Type"].startswith(kind or "application/octet-stream")


def test_a_retry_gets_the_same_url_and_stores_one_file(nodes):
    ann = account(nodes[0])
    once = {"Idempotency-Key": ann}
    (url,) = {url_of(upload(node, "a.png", b"first", ann, headers=once)).split("/", 3)[3] for node in nodes}
    assert upload(nodes[1], "a.png", b"other", ann, headers=once).status_code == 422
    assert files(nodes[2], username=ann) == [(ann, "a.png", 5)]
    assert url not in url_of(upload(nodes[0], "a.png", b"first", ann, create_key(nodes[0], "chat:write")[1], once))


def test_a_retry_succeeds_when_its_first_attempt_has_used_up_the_quota(nodes):
    ann = account(nodes[0])
    with setting(nodes[0], "day.max", 1000):
        assert len({url_of(upload(nodes[0], "a.png", bytes(1000), ann, headers={"Idempotency-Key": ann})) for _ in range(2)}) == 1


def test_an_invalid_upload_is_refused_and_leaves_nothing(nodes):
    ann, locked, before = account(nodes[0]), account(nodes[0]), files(nodes[0])
    succeeds(nodes[0].api("POST", f"/lockouts/{locked}"))
    for name, data in ((None, b"x"), ("", b"x"), ("..", b"x"), ("a\0.png", b"x"), ("x" * 2000, b"x"), ("empty.png", b"")):
        assert failure(upload(nodes[1], name, data, ann)) == INVALID, name
    assert failure(call(nodes[1], "POST", "/files?name=a.png&size=1", data=b"x")) == INVALID
    assert upload(nodes[1], "a.png", iter([b"chunked"]), ann).status_code == 411
    for sender in ("nobody", f"{ann}@elsewhere.example"):
        assert failure(upload(nodes[1], "a.png", b"x", sender)) == (404, "UserNotFoundException")
    assert failure(upload(nodes[1], "a.png", b"x", locked)) == NOT_ALLOWED
    assert upload(nodes[1], "a.png", b"x", ann, create_key(nodes[1], *OLDER_SCOPES, "archive:read")[1]).status_code == 403
    assert upload(nodes[1], "a.png", b"x", "admin", create_key(nodes[1], "chat:write")[1]).status_code == 403
    assert files(nodes[2]) == before


def test_the_upload_limits_apply_to_users_and_to_the_server(nodes):
    ann, bob = account(nodes[0]), account(nodes[0])
    with setting(nodes[0], "file.max", 1000):
        assert failure(upload(nodes[1], "a.png", bytes(1001), ann)) == (413, "PayloadTooLargeException")
        url_of(upload(nodes[1], "a.png", bytes(1000), ann))
    with setting(nodes[0], "day.max", 10_000):
        for sender in (bob, None):
            url_of(upload(nodes[1], "a.png", bytes(6000), sender))
            assert failure(upload(nodes[2], "b.png", bytes(6000), sender)) == NOT_ALLOWED
        url_of(upload(nodes[2], "b.png", bytes(6000), ann))
    for name, value in (("total.max", 1000), ("enabled", "false")):
        with setting(nodes[0], name, value):
            assert failure(upload(nodes[1], "c.png", b"x", ann)) == NOT_ALLOWED, name


def test_the_command_line_uploads_a_file_or_its_standard_input(nodes, tmp_path):
    ann, picture = account(nodes[0]), tmp_path / "tea & cake.PNG"
    picture.write_bytes(PICTURE)
    found = https(nodes[1], "GET", cli_output(nodes[0], "file", "upload", picture, "--from", ann).strip())
    assert (found.headers["Content-Type"], found.data) == ("image/png", PICTURE)
    piped = run_cli(nodes[0], "file", "upload", "-", "--name", "note.txt", "--from", ann, "--json", stdin="note", check=True)
    assert https(nodes[1], "GET", json.loads(piped.stdout)["url"]).data == b"note"
    assert files(nodes[2], username=ann) == [(ann, "note.txt", 4), (ann, picture.name, len(PICTURE))]
    assert run_cli(nodes[0], "file", "upload", tmp_path / "missing").returncode != 0


def test_a_component_uploads_only_while_it_is_allowed_to(nodes):
    domain, ann = component.register(nodes[0]), account(nodes[0])
    gateway, name = component.connect(nodes[1], domain), domain.partition(".")[0]
    assert request_slot(gateway, 5).error and not component.status(nodes[2], domain)["upload"]

    cli_output(nodes[1], "component", "allow-upload", name)
    slot = request_slot(gateway, len(PICTURE))
    assert put(nodes[0], slot, PICTURE) == 201
    gateway.message(jid(ann), f"<body>photo</body><x xmlns='jabber:x:oob'><url>{slot.all('get')[0].get('url')}</url></x>").settle()
    (message,) = archived(nodes[2], ann)
    assert https(nodes[2], "GET", message["attachments"][0]["url"]).data == PICTURE
    assert files(nodes[2], username=domain) == [(domain, "bridged.png", len(PICTURE))]

    succeeds(call(nodes[1], "PUT", component.path(domain), json={"secret": component.SECRET}))
    assert component.status(nodes[2], domain)["upload"], "a change of the secret keeps the permission"
    cli_output(nodes[1], "component", "forbid-upload", name)
    assert request_slot(gateway, 5).error
    component.connect(nodes[2], domain)


def test_a_component_discovers_the_upload_service_and_has_the_limits_of_a_user(nodes):
    succeeds(call(nodes[0], "POST", "/components", json={"name": "bridge", "secret": component.SECRET, "upload": True}))
    gateway = component.connect(nodes[0], f"bridge.{DOMAIN}")

    def discover(kind, to):
        query = f"<query xmlns='http://jabber.org/protocol/disco#{kind}'/>"
        return gateway.send(f"<iq type='get' id='disco' from='{gateway.domain}' to='{to}'>{query}</iq>").expect("iq", id="disco")

    assert SERVICE in [item.get("jid") for item in discover("items", DOMAIN).all("item")]
    assert UPLOAD in [feature.get("var") for feature in discover("info", SERVICE).all("feature")]
    assert request_slot(gateway, (50 << 20) + 1).all("file-too-large")
    with setting(nodes[0], "day.max", 1000):
        assert put(nodes[1], request_slot(gateway, 600), bytes(600)) == 201
        assert len(files(nodes[0], username=gateway.domain)) == 1
        assert request_slot(gateway, 600).error == "resource-constraint"
