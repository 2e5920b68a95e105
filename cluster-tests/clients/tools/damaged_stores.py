"""Writes the stores and the backup in released/2/damaged, which the release itself can no longer start on.

HEARTH_BIN=<the binary of 9f64f86> PYTHONPATH=cluster-tests/clients python -m tools.damaged_stores
"""

from harness.cli import run_cli
from harness.contents.run import pack
from harness.node import Node
from harness.rest import create_user
from upgrade.damaged_stores import DOMAINS, FOLDER, INVALID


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
        run_cli(node, "backup", FOLDER / f"{name}.backup", via="data-dir", check=True)
    node.halt()
    pack(node.data, FOLDER / f"{name}.tar.xz")
    node.stop()


if __name__ == "__main__":
    FOLDER.mkdir(exist_ok=True)
    for name, domain in DOMAINS.items():
        write(name, domain)
