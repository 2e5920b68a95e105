"""HAProxy with the configuration that is shipped, in front of nodes that trust it."""

import contextlib
import csv
import os
import subprocess

import requests

from harness.needs import find_program, require
from harness.paths import ROOT
from harness.ports import free_ports
from harness.waiting import TIMEOUT

CONFIG = ROOT / "deploy" / "haproxy.cfg"
# What its nodes need in their configuration.
TRUSTING = '[proxies]\ntrusted = ["127.0.0.1"]\n'


class Balancer:
    """The addresses of a running HAProxy, with the attributes that clients expect of a node."""

    def __init__(self, ports):
        self.ports, self.url = ports, f"http://127.0.0.1:{ports['rest']}"

    def server(self, backend, number):
        """HAProxy's statistics for a node, counted from 0. Empty until HAProxy listens."""
        try:
            text = requests.get(f"http://127.0.0.1:{self.ports['stats']}/;csv", timeout=TIMEOUT).text
        except requests.ConnectionError:
            return {}
        return next(row for row in csv.DictReader(text.splitlines()) if (row["# pxname"], row["svname"]) == (backend, f"node{number + 1}"))


@contextlib.contextmanager
def balanced(nodes, certificate=None):
    """Clients connect to what this gives as to a node. There are three places, so one node may be given three times.

    It has the ports "http", "components", "s2s" and "s2ss" if the nodes do. `certificate`, a PEM file with its key, adds "https" in
    front of "http".
    """
    names = ("rest", "stats", "files", "starttls", "tls", "http", "components", "s2s", "s2ss", "https", "api_https")
    free = dict(zip(names, free_ports(len(names)), strict=True))
    variables = {"rest": "LISTEN", "stats": "STATS", "files": "FILES", "starttls": "XMPP", "tls": "XMPPS"}
    optional = {"http": "WEB", "components": "COMPONENTS", "s2s": "S2S", "s2ss": "S2SS"}
    variables |= {name: variable for name, variable in optional.items() if name in nodes[0].ports}
    # Ports that the nodes lack get an unused local one, so that HAProxy does not resolve its default host names.
    (unused,) = free_ports(1)
    at = {f"{variable}_{number}": unused for variable in ("FILES", *optional.values()) for number in (1, 2, 3)}
    for number, node in enumerate(nodes, 1):
        at[f"NODE_{number}"] = node.url.rsplit(":", 1)[1]
        at |= {f"{variable}_{number}": node.ports[name] for name, variable in variables.items() if name in node.ports}
    require("haproxy")
    environment = dict(os.environ)
    if certificate:
        variables |= {"https": "WEBS", "api_https": "HTTPS"}
        environment["HEARTH_CERT"] = str(certificate)
    at |= {variable: free[name] for name, variable in variables.items()}
    environment |= {f"HEARTH_{name}": f"127.0.0.1:{port}" for name, port in at.items()}
    balancer = subprocess.Popen([find_program("haproxy"), "-f", CONFIG], env=environment, stdout=subprocess.DEVNULL)
    try:
        yield Balancer({name: free[name] for name in variables})
    finally:
        balancer.terminate()
        balancer.wait(60)
