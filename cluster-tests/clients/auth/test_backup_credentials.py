"""Whoever reads a backup or the log learns no credential of the live cluster, also after an upgrade from format 7."""

import base64
import hashlib
import hmac
import re
import uuid

import pytest

from harness.backup_records import records
from harness.backups import applied_index
from harness.chat_api import call, get
from harness.cli import cli_output
from harness.cluster import start_cluster
from harness.node import CLUSTER_SECRET, PASSWORD, SECRET, Node
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.device import Device

PIN = "format = 7\n"
# How the API turns an `Idempotency-Key` into a request id.
NAMESPACE = uuid.UUID("7d2b54b1-4c7e-4f0d-9a53-6f0c5d0e8a11")
CLUSTER_KEY = re.compile(rb"nonexistent-users\x10(\w{16})")


def backup(node) -> bytes:
    answer = call(node, "GET", "/backup", accept="*/*")
    assert answer.status_code == 200, answer.text
    return records(answer.content)


def log(node) -> bytes:
    """All that the log endpoint gives, from whichever position."""
    cluster = uuid.UUID(bytes=call(node, "GET", "/backup/log", accept="*/*").content[9:25])
    answers = [call(node, "GET", "/backup/log", accept="*/*", params={"after": f"{cluster}:{at}"}) for at in range(applied_index(node))]
    assert {answer.status_code for answer in answers} - {410} == {200}
    return b"".join(answer.content for answer in answers)


def files_with(node, text: str) -> list[str]:
    return [str(path) for path in node.data.rglob("*") if path.is_file() and text.encode() in path.read_bytes()]


class Issued:
    """A request that issues a credential, and can be retried."""

    def __init__(self, node, path, body, field):
        self.path, self.body, self.field, self.key = path, body, field, str(uuid.uuid4())
        self.secret = self.send(node)

    def send(self, node) -> str:
        answer = call(node, "POST", self.path, headers={"Idempotency-Key": self.key}, json=self.body)
        assert answer.status_code == 201, answer.text
        return answer.json()[self.field]

    def follows_from(self, data: bytes) -> bool:
        """Whether the cluster key and the request's id and fingerprint give it, as they do before format 8."""
        request = uuid.uuid5(NAMESPACE, f"REST API\0{self.key}").bytes
        fingerprints = re.findall(re.escape(request) + rb"\x01(.{16})", data, re.DOTALL)
        texts = [request + fingerprint + purpose for fingerprint in fingerprints for purpose in (b"API key", b"login token")]
        return any(hmac.digest(CLUSTER_KEY.search(data)[1], text, "sha256").hex()[:40] in self.secret for text in texts)


def api_key(node, name) -> Issued:
    return Issued(node, "/keys", {"name": name, "scopes": ["users:write"], "expires": None}, "key")


def app_password(node, name) -> Issued:
    return Issued(node, "/users/ann/logins", {"name": name}, "password")


def varint(data: bytes) -> int:
    length = next((at + 1 for at, byte in enumerate(data) if byte < 0x80), 0)
    return sum((byte & 0x7F) << 7 * at for at, byte in enumerate(data[:length]))


def token_follows_from(data: bytes, device: Device) -> bool:
    """Whether the cluster key and a number in the device's record give its token, as they do before format 8."""
    start, key = data.index(device.id.bytes), CLUSTER_KEY.search(data)[1]
    numbers = (varint(data[at : at + 10]) for at in range(start, start + 150))
    texts = (f"token {number} ServerEndPoint of {device.id} {device.user}".encode() for number in numbers)
    return base64.urlsafe_b64decode(device.token + "=") in (hmac.digest(key, text, "sha256") for text in texts)


def logged_in(node, user, password="secret") -> Device:
    device = Device(user)
    assert "<token " in device.by_password(node, password).answer
    return device


def serving(cleanup, node: Node) -> Node:
    cleanup.callback(node.kill)
    return node.serving()


@pytest.mark.smoke
def test_a_new_cluster_stores_no_credential(cleanup):
    node = serving(cleanup, Node())
    create_user(node, "ann")
    issued = [api_key(node, "portal"), app_password(node, "mail")]
    phone = logged_in(node, "admin", PASSWORD)

    # The command line sends an `Idempotency-Key`, so a fingerprint of the request is stored.
    for secret in ("the second secret", SECRET):
        cli_output(None, "property", "set", "plugin.restapi.secret", secret, "--data-dir", node.data)

    data = backup(node) + log(node)
    for secret in (SECRET.encode(), b"the second secret"):
        assert secret not in data and hashlib.sha256(secret).digest()[:8] not in data
    assert not any(one.follows_from(data) for one in issued)
    assert not token_follows_from(data, phone)
    assert (node.data / "external-key").read_bytes() not in data
    assert not files_with(node, SECRET)

    stored = re.search(rb"\$pbkdf2-sha256\$\d+\$\w{32}\$\w{64}", data)[0].decode()
    assert node.api("GET", "/users", headers={"Authorization": stored}).status_code == 401

    node.restart()
    assert [one.send(node) for one in issued] == [one.secret for one in issued]
    assert "<success" in phone.by_token(node).answer


def test_the_upgrade_removes_the_credentials_of_format_7_and_keeps_them_working(cleanup):
    node = serving(cleanup, Node(f"[cluster]\n{PIN}"))
    create_user(node, "ann")
    issued = [api_key(node, "portal"), app_password(node, "mail")]
    phone, of_admin = logged_in(node, "ann"), logged_in(node, "admin", PASSWORD)

    # This shows that the searches work.
    for data in (backup(node), log(node)):
        assert SECRET.encode() in data and all(one.follows_from(data) for one in issued)
    assert token_follows_from(backup(node), phone)

    node.halt()
    config = node.data.parent / "hearth.toml"
    config.write_text(config.read_text().replace(PIN, ""))
    node.resume()
    eventually(lambda: get(node, "/cluster")["format"] > 7, "the newest format")

    data = backup(node) + log(node)
    assert SECRET.encode() not in data
    assert not any(one.follows_from(data) for one in issued)
    assert [one.send(node) for one in issued] == [one.secret for one in issued]

    assert "credentials-expired" in of_admin.by_token(node).answer
    assert "<token " in phone.by_token(node).answer
    assert "<success" in phone.by_token(node).answer
    assert not token_follows_from(backup(node), phone)


def test_credentials_work_at_every_node_while_the_cluster_secret_is_changed(cleanup):
    nodes = start_cluster(2)
    for node in nodes:
        cleanup.callback(node.kill)
    create_user(nodes[0], "ann")
    assert SECRET.encode() not in backup(nodes[0]) + log(nodes[0])
    assert [files_with(node, SECRET) for node in nodes] == [[], []]
    phone, forgotten = logged_in(nodes[0], "ann"), logged_in(nodes[0], "ann")

    def restart(node, own, accepted=None):
        node.environment.pop("HEARTH_CLUSTER_ACCEPTED_SECRET", None)
        node.environment |= {"HEARTH_CLUSTER_SECRET": own} | ({"HEARTH_CLUSTER_ACCEPTED_SECRET": accepted} if accepted else {})
        node.restart()
        for one in nodes:
            eventually(lambda one=one: one.api("GET", "/system/readiness").ok and one.api("GET", "/users").ok, "readiness")

    new = "the next cluster secret"
    restart(nodes[0], CLUSTER_SECRET, new)
    restart(nodes[1], new, CLUSTER_SECRET)

    key = api_key(nodes[0], "portal")
    assert key.send(nodes[1]) == key.secret
    assert "<token " in phone.by_token(nodes[1]).answer

    restart(nodes[0], new)
    assert "<success" in phone.by_token(nodes[0]).answer
    assert "credentials-expired" in forgotten.by_token(nodes[0]).answer
    assert call(nodes[0], "GET", "/whoami", key.secret).status_code == 200
