"""A data directory and a backup of each release since 0.2.0 give the answers that the release gave. So does the archive of a
continuous backup, since 0.6.0.

Unlike the stores of `test_released.py`, the sample has an uploaded file, a job and a delegated administrator. In `answers.json`,
`key` is an API key, `file` is the path of the upload, `login` is a login token of jörg, and every other entry is a path
with its status and body.
"""

import hashlib
import json
from datetime import UTC, datetime, timedelta

import pytest
import requests

from harness.backups import Archive
from harness.cli import run_cli
from harness.contents.run import KEEPING, unpack
from harness.faults.clock import Clock
from harness.node import DOMAIN, Node
from harness.paths import RELEASED
from harness.released import differences
from harness.uploads import LISTENER, https
from harness.waiting import TIMEOUT
from harness.xmpp.client import Raw

PROPERTIES, AUDIT_LOG = "/system/properties", "/logs/security?limit=1000"
FILE_SHA256 = "c978508c732958bab419215f00a9186b0ead186679c664624c4ed6fd0ba3b68f"


def open_store(node, sample):
    unpack(sample / "store.tar.xz", node.folder.name)


def restore_backup(node, sample):
    run_cli(node, "restore", sample / "backup", via="data-dir", check=True)


def restore_archive(node, sample):
    unpack(sample / "archive.tar.xz", node.folder.name)
    archive = Archive(node.data.with_name("archive"))
    assert archive.verify("--replay")["problems"] == []
    archive.run("restore", "--data-dir", node.data, check=True)


LOADERS = {"store.tar.xz": open_store, "backup": restore_backup, "archive.tar.xz": restore_archive}
FILES = sorted(file for file in RELEASED.glob("*/sample/*") if file.name != "answers.json")


def get(node, path):
    answer = node.api("GET", path.removeprefix("/hearth/v1"), own=path.startswith("/hearth/v1"), accept="application/json, application/xml")
    return [answer.status_code, answer.text]


def entries(answer):
    """The entries of the only list in an answer."""
    (listed,) = json.loads(answer[1]).values()
    return listed


def clock_of(recorded):
    """Starts an hour after the sample was written, because its job, file and login token expire."""
    written = datetime.fromtimestamp(max(entry["timestamp"] for entry in entries(recorded[AUDIT_LOG])), UTC)
    clock = Clock()
    clock.jump(written + timedelta(hours=1) - clock.now())
    return clock


@pytest.mark.parametrize("source", FILES, ids=lambda file: f"format {file.parent.parent.name}, {file.name}")
def test_the_sample_gives_the_answers_of_its_release(source):
    sample, load = source.parent, LOADERS[source.name]
    recorded = json.loads((sample / "answers.json").read_text())
    key, file = recorded.pop("key"), recorded.pop("file")
    login = recorded.pop("login", None)
    # The sample has an API secret of its own, which this option replaces with the one of the tests.
    node = Node(KEEPING + LISTENER, ["--restore-access"], start=False, faults=[clock_of(recorded)])
    load(node, sample)
    node.resume()
    try:
        # Openfire's list no longer has `plugin.restapi.*`.
        found = {path: get(node, path) for path in recorded} | {PROPERTIES: get(node, "/hearth/v1/effective-properties")}
        # Later releases know more properties, and a restore adds to the audit log.
        for path in (PROPERTIES, AUDIT_LOG):
            current = entries(found.pop(path))
            # Format 4 lists the administrator whom an unset list stood for.
            expected = [entry | {"value": f"admin@{DOMAIN}"} if entry == {"key": "admin.authorizedJIDs"} else entry for entry in entries(recorded.pop(path))]
            assert [entry for entry in expected if entry not in current] == []
        assert differences(recorded, found) == {}
        assert requests.get(f"{node.url}/plugins/restapi/v1/users/ann", headers={"Authorization": f"Bearer {key}"}, timeout=TIMEOUT).ok
        assert login is None or "<success" in Raw(node, "tls").plain("jörg", login)
        download = https(node, "GET", f"https://{DOMAIN}{file}")
        assert download.status == 200
        assert hashlib.sha256(download.data).hexdigest() == FILE_SHA256
        # The node has settled that no backup has the change feed, so no later read takes that for damage.
        assert load is open_store or any("as after a restore; they expire" in line for line in node.log)
    finally:
        assert node.stop() == 0, "".join(node.log)
