"""HAProxy with the configuration that is shipped, in front of nodes that trust it."""

import contextlib
import csv
import os
import subprocess
import tempfile

import requests

from harness.needs import find_program, require
from harness.paths import BALANCER_CONFIG
from harness.ports import free_ports
from harness.waiting import TIMEOUT, eventually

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
    """Clients connect to what this gives as to a node. One node may be given several times.

    It has the ports "http", "components", "s2s" and "s2ss" if the nodes do. `certificate`, a PEM file with its key, adds "https" in
    front of "http".
    """
    names = ("rest", "stats", "files", "starttls", "tls", "http", "components", "s2s", "s2ss", "https", "api_https")
    free = dict(zip(names, free_ports(len(names)), strict=True))
    variables = {"rest": "LISTEN", "stats": "STATS", "files": "FILES", "starttls": "XMPP", "tls": "XMPPS"}
    optional = {"http": "WEB", "components": "COMPONENTS", "s2s": "S2S", "s2ss": "S2SS"}
    variables |= {name: variable for name, variable in optional.items() if name in nodes[0].ports}
    # Ports that the nodes lack get an unused local one instead of the default.
    (unused,) = free_ports(1)
    at = {f"{variable}_{number}": unused for variable in ("XMPP", "XMPPS", "FILES", *optional.values()) for number in range(1, len(nodes) + 1)}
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
    with tempfile.NamedTemporaryFile(prefix="hearth-haproxy-") as config:
        subprocess.run([BALANCER_CONFIG, "haproxy", *["127.0.0.1"] * len(nodes)], stdout=config, check=True)
        process = subprocess.Popen([find_program("haproxy"), "-f", config.name], env=environment)
        try:
            balancer = Balancer({name: free[name] for name in variables})
            eventually(lambda: balancer.server("nodes", 0), "the start of HAProxy")
            yield balancer
        finally:
            process.terminate()
            process.wait(60)
