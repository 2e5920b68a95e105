"""Installs the cluster certificate, and finds the HTTPS port."""

import re

from harness.cli import run_cli
from harness.rest import create_user

HTTPS = '[rest]\ntls_listen = "127.0.0.1:0"\n'


def ready(nodes):
    """Creates the user `ann`, which waits until the cluster accepts writes."""
    create_user(nodes[0], "ann")
    return nodes


def install(node, issued, *options):
    return run_cli(node, "certificate", "set", "--cert", issued.cert, "--key", issued.key, *options, via="data-dir")


def https_port(node) -> int:
    if node.ports.get("https", (None,))[0] is not node.process:
        node.ports["https"] = node.process, int(re.findall(r"serving https://127\.0\.0\.1:(\d+)", "".join(node.log))[-1])
    return node.ports["https"][1]
