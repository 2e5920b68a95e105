"""HAProxy with the configuration that is shipped, in front of nodes that trust it."""

import contextlib
import csv
import os
import pathlib
import shutil
import subprocess

import pytest
import requests

from conftest import PATIENCE, free_ports

CONFIG = pathlib.Path(__file__).parents[2] / "deploy" / "haproxy.cfg"
# What its nodes need in their configuration.
TRUSTING = '[proxies]\ntrusted = ["127.0.0.1"]\n'
needs_haproxy = pytest.mark.skipif(not shutil.which("haproxy"), reason="HAProxy is not installed")


class Balancer:
    """The addresses of a running HAProxy, with the attributes that clients expect of a node."""

    def __init__(self, ports):
        self.ports, self.url = ports, f"http://127.0.0.1:{ports['rest']}"

    def server(self, backend, number):
        """HAProxy's statistics for a node, counted from 0. Empty until HAProxy listens."""
        try:
            text = requests.get(f"http://127.0.0.1:{self.ports['stats']}/;csv", timeout=PATIENCE).text
        except requests.ConnectionError:
            return {}
        return next(row for row in csv.DictReader(text.splitlines()) if (row["# pxname"], row["svname"]) == (backend, f"node{number + 1}"))


@contextlib.contextmanager
def balanced(nodes):
    """Clients connect to what this gives as to a node. There are three places, so one node may be given three times."""
    listen, stats, files, starttls, tls = free_ports(5)
    at = {"LISTEN": listen, "STATS": stats, "FILES": files, "XMPP": starttls, "XMPPS": tls}
    for number, node in enumerate(nodes, 1):
        at |= {f"NODE_{number}": node.url.rsplit(":", 1)[1], f"XMPP_{number}": node.ports["starttls"], f"XMPPS_{number}": node.ports["tls"]}
        if "files" in node.ports:
            at[f"FILES_{number}"] = node.ports["files"]
    environment = {**os.environ, **{f"HEARTH_{name}": f"127.0.0.1:{port}" for name, port in at.items()}}
    balancer = subprocess.Popen([shutil.which("haproxy"), "-f", CONFIG], env=environment, stdout=subprocess.DEVNULL)
    try:
        yield Balancer({"starttls": starttls, "tls": tls, "rest": listen, "files": files, "stats": stats})
    finally:
        balancer.terminate()
        balancer.wait(60)
