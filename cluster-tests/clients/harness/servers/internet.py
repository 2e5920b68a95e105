"""A private network for the federation tests: a network namespace with loopback only, a DNS server and a certificate authority.

The thread that runs the tests enters the namespace for the duration of a module, so its sockets, threads and child processes are
inside, and other modules are not. Each server gets a mount namespace of its own for /etc/resolv.conf. The namespaces have no names,
so they end with their last process.
"""

import contextlib
import ctypes
import fcntl
import itertools
import os
import pathlib
import socket
import struct
import subprocess
import tempfile

from harness.certificates import P256, Authority, Issued
from harness.needs import find_program, require
from harness.node import is_listening
from harness.waiting import eventually

CLONE_NEWNET, SIOCSIFFLAGS, IFF_UP = 0x40000000, 0x8914, 1
NAME_SERVER = "127.0.0.53"
# The range in which `Internet.address` allocates.
RANGE = "127.0.1.0/24"
STARTTLS_PORT, TLS_PORT = 5269, 5270
SUBDOMAINS = ("conference", "pubsub")
BOTH_USAGES = "serverAuth,clientAuth"
DNSMASQ = f"""
keep-in-foreground
pid-file=
user=root
log-facility=-
no-resolv
no-hosts
local=/#/
bind-interfaces
listen-address={NAME_SERVER}
"""


class DomainAuthority(Authority):
    def certify(self, domain, usage=BOTH_USAGES) -> Issued:
        """A certificate for a domain and its services."""
        names = ",".join(f"DNS:{name}" for name in with_subdomains(domain))
        extensions = [f"subjectAltName={names}", f"extendedKeyUsage={usage}", "basicConstraints=critical,CA:FALSE"]
        options = ["-days", "90", "-CA", self.root.cert, "-CAkey", self.root.key]
        return self._request(domain, P256, options + [part for one in extensions for part in ("-addext", one)], {})


def with_subdomains(domain):
    return [domain, *(f"{name}.{domain}" for name in SUBDOMAINS)]


class Internet:
    """Names that have not been published do not exist."""

    def __init__(self, folder: pathlib.Path):
        self.folder, self.hosts, self.records, self.dns = folder, itertools.count(1), {}, None
        self.authority = DomainAuthority(self.directory("ca"))
        self.ca = self.authority.root.cert
        (folder / "resolv.conf").write_text(f"nameserver {NAME_SERVER}\n")

    def directory(self, name):
        return pathlib.Path(tempfile.mkdtemp(prefix=f"{name}-", dir=self.folder))

    def address(self):
        return f"127.0.1.{next(self.hosts)}"

    def command(self, *arguments):
        """Wraps a command so that it uses the private DNS server, and dies with the tests. It keeps its process id."""
        script = 'mount --bind "$0" /etc/resolv.conf && exec "$@"'
        return ["setpriv", "--pdeathsig", "KILL", "unshare", "--mount", "sh", "-c", script, self.folder / "resolv.conf", *arguments]

    def publish(self, domain, addresses, srv="xmpp-server"):
        """Sets the SRV records of a domain and its services. Their targets are in no certificate. With `srv=None`, sets A records."""
        port = TLS_PORT if srv == "xmpps-server" else STARTTLS_PORT
        lines = []
        for address in addresses:
            host = f"host-{address.replace('.', '-')}.hosting.example"
            lines.append(f"host-record={host},{address}")
            for name in with_subdomains(domain):
                lines.append(f"srv-host=_{srv}._tcp.{name},{host},{port},0,1" if srv else f"host-record={name},{address}")
        self.records[domain] = lines
        self.restart_dns()

    def restart_dns(self):
        self.stop_dns()
        config = self.folder / "dnsmasq.conf"
        config.write_text(DNSMASQ + "".join(f"{line}\n" for lines in self.records.values() for line in lines))
        self.dns = subprocess.Popen(self.command(find_program("dnsmasq"), f"--conf-file={config}"), stderr=subprocess.DEVNULL)
        eventually(lambda: is_listening(NAME_SERVER, 53), "the DNS server")

    def stop_dns(self):
        if self.dns:
            self.dns.kill()
            self.dns.wait()


@contextlib.contextmanager
def network_namespace():
    """Moves the calling thread into a new network namespace, and back."""
    libc = ctypes.CDLL(None, use_errno=True)
    require("namespaces")
    with open("/proc/thread-self/ns/net") as original:
        assert libc.unshare(CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())
        try:
            with socket.socket() as control:
                fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
            yield
        finally:
            assert libc.setns(original.fileno(), CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())


@contextlib.contextmanager
def private_internet():
    """For a fixture of module scope. Fixtures of a wider scope, such as `node`, are not reachable from inside."""
    require("dnsmasq")
    with network_namespace(), tempfile.TemporaryDirectory(prefix="hearth-internet-") as folder:
        internet = Internet(pathlib.Path(folder))
        try:
            internet.restart_dns()
            yield internet
        finally:
            internet.stop_dns()
