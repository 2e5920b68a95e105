"""The servers of the federation tests: Hearth, Prosody and ejabberd behind one interface, in the network of `internet.py`."""

import contextlib
import itertools
import os
import pathlib
import subprocess

import pytest

from harness.chat_api import call, get, ready
from harness.needs import find_program, require
from harness.node import DOMAIN, Node, is_listening
from harness.offline import start_all
from harness.ports import free_ports
from harness.process import crash
from harness.rest import create_user
from harness.servers.internet import BOTH_USAGES, RANGE, STARTTLS_PORT, TLS_PORT
from harness.waiting import eventually
from harness.xmpp.streams import BackgroundClient

COMPONENT_SECRET = "a component's secret"
# One scheduler that does not spin while it is idle. With the defaults, a start takes minutes on a busy machine.
ERLANG = ("erl", "-noinput", "+S", "1", "+sbwt", "none", "+sbwtdcpu", "none", "+sbwtdio", "none")
serials = itertools.count()


def new_name():
    return f"ann{next(serials)}"


class Server(contextlib.AbstractContextManager):
    """`usage` is the extended key usage of its certificate. With `dialback`, Prosody and ejabberd accept and use XEP-0220."""

    def __init__(self, internet, domain, size=1, usage=BOTH_USAGES, srv="xmpp-server", dialback=False):
        self.internet, self.domain, self.dialback = internet, domain, dialback
        self.addresses = [internet.address() for _ in range(size)]
        self.certificate = internet.authority.certify(domain, usage)
        self.accounts, self.clients = set(), []
        internet.publish(domain, self.addresses, srv)

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.disconnect_clients()
        self.kill()

    def account(self, name):
        """Creates the account unless it exists, and returns its JID."""
        if name not in self.accounts:
            self.register(name)
            self.accounts.add(name)
        return f"{name}@{self.domain}"

    def connect(self, node=None):
        self.clients.append(BackgroundClient(node.ports["starttls"] if node else self.client_port(), self.domain))
        return self.clients[-1]

    def login(self, name=None, resource="r", node=None):
        name = name or new_name()
        self.account(name)
        return self.connect(node).login(name, resource)

    def online(self, name=None, resource="r", node=None):
        return self.login(name, resource, node).available()

    def disconnect_clients(self):
        while self.clients:
            self.clients.pop().send("</stream:stream>").drop()

    def allow(self, domain):
        """Prosody and ejabberd federate with every domain."""


class Hearth(Server):
    """A cluster in which every node is a gateway. Clients are spread over the nodes."""

    def __init__(self, internet, domain=DOMAIN, size=1, config="", xmpp="", binary="", faults=(), **options):
        super().__init__(internet, domain, size, **options)
        self.nodes, self.turns = [], itertools.count()
        seeds = [f"{address}:5275" for address in self.addresses]
        for address, seed in zip(self.addresses, seeds, strict=True):
            federation = f'listen = "{address}:{STARTTLS_PORT}"\ntls_listen = "{address}:{TLS_PORT}"\nallow = ["{RANGE}"]\nca = "{internet.ca}"\n'
            cluster = ["--cluster-listen", seed, "--cluster-advertise", seed, "--cluster-seeds", ",".join(seeds)]
            cluster += ["--cluster-bootstrap-expect", str(size)]
            settings = f"[xmpp]\n{xmpp}{self.certificate.config()}[federation]\n{federation}{config}"
            node = Node(settings, cluster if size > 1 else [], start=False, binary=binary, faults=faults)
            node.command = internet.command(*(domain if part == DOMAIN else part for part in node.command))
            node.environment["HEARTH_CLUSTER_SECRET"] = f"the cluster secret of {domain}"
            node.address, node.process = address, None
            self.nodes.append(node)

    def __exit__(self, *_):
        super().__exit__()
        for node in self.nodes:
            node.folder.cleanup()

    def running(self):
        return [node for node in self.nodes if node.process and node.process.poll() is None]

    @property
    def node(self):
        return self.running()[0]

    def start(self):
        """Starts the nodes that are not running."""
        start_all([node for node in self.nodes if node not in self.running()])
        eventually(lambda: len(self.node.voters()) == len(self.nodes), "the vote of every node")
        ready(self.nodes)
        eventually(lambda: call(self.node, "GET", "/federation/domains").ok, "the federation API")

    def kill(self):
        for node in self.running():
            crash(node)

    def signal(self, number):
        for node in self.running():
            node.process.send_signal(number)

    def log(self):
        return "".join(f"{node.address}: {line}" for node in self.nodes for line in node.log[-30:])

    def register(self, name):
        create_user(self.node, name)

    def client_port(self):
        running = self.running()
        return running[next(self.turns) % len(running)].ports["starttls"]

    def allow(self, domain, policy="allow", **more):
        answer = call(self.node, "PUT", f"/federation/domains/{domain}", json={"policy": policy, **more})
        assert answer.ok, answer.text

    @contextlib.contextmanager
    def setting(self, key, value):
        answer = self.node.api("POST", "/system/properties", json={"key": key, "value": value})
        assert answer.status_code == 201, answer.text
        try:
            yield
        finally:
            self.node.api("DELETE", f"/system/properties/{key}")

    def links(self):
        return get(self.node, "/federation/links")["links"]

    def link(self, domain, local=None, **expected):
        """Waits until the link to a domain has these fields, and returns it."""
        expected |= {"domain": domain, "localDomain": local or self.domain}
        return eventually(lambda: next((one for one in self.links() if expected.items() <= one.items()), None), f"a link with {expected}")

    def owner(self, domain, local=None):
        """The node that owns the link to a domain."""
        uuid = self.link(domain, local, state="connected")["node"]
        (address,) = (member["address"] for member in get(self.node, "/cluster")["nodes"] if member["uuid"] == uuid)
        return next(node for node in self.nodes if address.startswith(f"{node.address}:"))


class ThirdParty(Server):
    """A server of one process, whose accounts are created by in-band registration (XEP-0077)."""

    def __init__(self, internet, domain, **options):
        super().__init__(internet, domain, **options)
        self.folder, self.process = internet.directory(domain), None
        (self.address,), (self.port, self.component_port) = self.addresses, free_ports(2)

    def run(self, *command, **environment):
        with open(self.folder / "output", "a") as output:
            variables = {"PATH": os.environ["PATH"], "HOME": str(self.folder), **environment}
            self.process = subprocess.Popen(
                self.internet.command(*command), cwd=self.folder, env=variables, stdin=subprocess.DEVNULL, stdout=output, stderr=output
            )
        eventually(self.is_ready, self.domain)

    def is_ready(self):
        assert self.process.poll() is None, self.log()
        return is_listening("127.0.0.1", self.port) and is_listening(self.address, STARTTLS_PORT)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def signal(self, number):
        self.process.send_signal(number)

    def log(self):
        return "".join((self.folder / "output").read_text().splitlines(keepends=True)[-40:])

    def client_port(self):
        return self.port

    def register(self, name):
        client = self.connect().follow()
        client.change(f"<query xmlns='jabber:iq:register'><username>{name}</username><password>secret</password></query>")
        client.drop()


class Prosody(ThirdParty):
    """Its subdomain `pubsub` is an external component."""

    def __init__(self, internet, domain="prosody.example", **options):
        self.program = find_program("prosody")
        require("prosody")
        super().__init__(internet, domain, **options)

    def start(self):
        modules = ["disco", "roster", "saslauth", "tls", "ping", "register", "blocklist", "carbons", "mam", "pep", "smacks", "vcard_legacy"]
        modules += ["dialback"] if self.dialback else []
        (self.folder / "prosody.cfg.lua").write_text(f"""
            run_as_root = true
            data_path = "{self.folder}"
            certificates = "{self.folder}"
            log = {{ info = "*console" }}
            use_ipv6 = false
            network_settings = {{ nagle = false }}
            unbound = {{ resolvconf = true, trustfile = "/dev/null" }}
            c2s_interfaces = {{ "127.0.0.1" }}
            c2s_ports = {{ {self.port} }}
            component_interfaces = {{ "127.0.0.1" }}
            component_ports = {{ {self.component_port} }}
            interfaces = {{ "{self.address}" }}
            s2s_ports = {{ {STARTTLS_PORT} }}
            s2s_direct_tls_ports = {{ {TLS_PORT} }}
            s2s_secure_auth = {str(not self.dialback).lower()}
            ssl = {{ cafile = "{self.internet.ca}", certificate = "{self.certificate.cert}", key = "{self.certificate.key}" }}
            authentication = "internal_plain"
            allow_registration = true
            modules_enabled = {{ {", ".join(f'"{name}"' for name in modules)} }}
            VirtualHost "{self.domain}"
            Component "conference.{self.domain}" "muc"
                modules_enabled = {{ "muc_mam" }}
            Component "pubsub.{self.domain}"
                component_secret = "{COMPONENT_SECRET}"
        """)
        self.run(self.program, "-F", "--config", self.folder / "prosody.cfg.lua")


class Ejabberd(ThirdParty):
    """Runs without a node name, and so without epmd. Accounts are in SQLite, where they survive `kill`."""

    def __init__(self, internet, domain="ejabberd.example", **options):
        self.libraries = next(pathlib.Path("/usr/lib").glob("*/ejabberd-*"), None)
        require("ejabberd")
        super().__init__(internet, domain, **options)

    def start(self):
        config = self.folder / "ejabberd.yml"
        config.write_text(f"""
            hosts: [{self.domain}]
            loglevel: info
            certfiles: ["{self.certificate.cert}", "{self.certificate.key}"]
            ca_file: "{self.internet.ca}"
            acme: {{auto: false}}
            s2s_use_starttls: required
            outgoing_s2s_families: [ipv4]
            sql_type: sqlite
            sql_database: "{self.folder}/ejabberd.db"
            new_sql_schema: true
            auth_method: [sql]
            registration_timeout: infinity
            listen:
              - {{ip: 127.0.0.1, port: {self.port}, module: ejabberd_c2s, starttls_required: true}}
              - {{ip: {self.address}, port: {TLS_PORT}, module: ejabberd_s2s_in, tls: true}}
              - {{ip: {self.address}, port: {STARTTLS_PORT}, module: ejabberd_s2s_in}}
            modules:
              mod_blocking: {{}}
              # It opens the database before the ports. Otherwise the first query does, and a concurrent one fails.
              mod_bosh: {{ram_db_type: sql}}
              mod_caps: {{}}
              mod_carboncopy: {{}}
              mod_disco: {{}}
              mod_mam: {{default: always, db_type: sql}}
              mod_muc: {{default_room_options: {{mam: true}}}}
              mod_offline: {{}}
              mod_ping: {{}}
              mod_privacy: {{}}
              mod_pubsub: {{plugins: [flat, pep]}}
              mod_register: {{}}
              mod_roster: {{}}
              mod_vcard: {{}}
              {"mod_s2s_dialback: {}" if self.dialback else ""}
        """)
        self.run(
            *[*ERLANG, "-mnesia", "dir", f'"{self.folder}"', "-s", "ejabberd"],
            ERL_LIBS=str(self.libraries.parent),
            EJABBERD_CONFIG_PATH=str(config),
            EJABBERD_LOG_PATH=str(self.folder / "ejabberd.log"),
        )


PEERS = {"prosody": Prosody, "ejabberd": Ejabberd, "hearth": Hearth}
# The keys of `PEERS` as test parameters.
PEER_KINDS = [*(pytest.param(kind, marks=pytest.mark.needs(kind)) for kind in ("prosody", "ejabberd")), "hearth"]


def federate(one, other):
    one.allow(other.domain)
    other.allow(one.domain)


@contextlib.contextmanager
def tidy(*servers):
    """For a fixture around each test: disconnects its clients, and prints the logs, which pytest shows if the test has failed."""
    try:
        yield
    finally:
        for server in servers:
            server.disconnect_clients()
            print(f"The log of {server.domain}:\n{server.log()}")
