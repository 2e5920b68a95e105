"""Writes the stores and the backup in released/2/damaged, which the release itself can no longer start on.

HEARTH_BIN=<the binary of 9f64f86> python cluster-tests/clients/damaged_stores.py
"""

import os
import pathlib
import subprocess

from conftest import Node, create_user
from contents import pack

FOLDER = pathlib.Path(__file__).parent.parent / "released" / "2" / "damaged"
DOMAINS = {"invalid-domain": "example.org, example.com", "other-domain": "example.com", "deleted-domain": None}
"""The value of `xmpp.domain` in each store."""
INVALID = {"xmpp.client.idle": "nonsense", "xmpp.upload.days": "-1", "sasl.token-days": "36500", "xmpp.pubsub.create.anyone": "no"}
"""Other invalid values in every store."""


def write(name, domain):
    node = Node().serving()
    create_user(node, "ann")
    welcome = {"registration.welcome.enabled": "TRUE", "registration.welcome.message": "Welcome aboard"}
    for key, value in (INVALID | welcome | {"xmpp.domain": domain}).items():
        if value is None:
            assert node.api("DELETE", f"/system/properties/{key}").status_code == 200
        else:
            assert node.api("POST", "/system/properties", json={"key": key, "value": value}).status_code == 201
    if name == "invalid-domain":
        subprocess.run([os.environ["HEARTH_BIN"], "backup", "--data-dir", node.data, FOLDER / f"{name}.backup"], check=True)
    node.halt()
    pack(node.data, FOLDER / f"{name}.tar.xz")
    node.stop()


if __name__ == "__main__":
    FOLDER.mkdir(exist_ok=True)
    for name, domain in DOMAINS.items():
        write(name, domain)
