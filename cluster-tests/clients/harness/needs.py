"""The prerequisites that a test can declare with `pytest.mark.needs`: how each is detected, and what provides it."""

import contextlib
import dataclasses
import functools
import glob
import os
import shutil
import socket
import subprocess
import tempfile
from collections.abc import Callable, Iterable, Iterator

from harness.node import OLD


@dataclasses.dataclass(frozen=True)
class Need:
    """It is met if all `programs` are installed, every pattern in `files` matches, and `probe` returns true."""

    programs: tuple[str, ...] = ()
    files: tuple[str, ...] = ()
    probe: Callable[[], object] = lambda: True
    # The Debian packages that provide it, and advice for what no package provides.
    packages: str = ""
    advice: str = ""

    def is_met(self) -> bool:
        return all(map(find_program, self.programs)) and all(map(glob.glob, self.files)) and bool(self.probe())


def find_program(name: str) -> str | None:
    """The path of a program. Debian installs servers in /usr/sbin, which is not on an ordinary user's PATH."""
    return shutil.which(name, path=f"{os.environ['PATH']}:/usr/sbin")


def find_collector() -> str | None:
    return find_program("otelcol") or find_program("otelcol-contrib")


def _succeeds(*command: str) -> bool:
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def _can_unshare() -> bool:
    return _succeeds("setpriv", "--pdeathsig", "KILL", "unshare", "--net", "--mount", "true")


def _can_mount() -> bool:
    with tempfile.TemporaryDirectory(prefix="hearth-mount-") as folder:
        return _succeeds("mount", "-t", "tmpfs", "-o", "size=2m", "tmpfs", folder) and _succeeds("umount", folder)


def _can_bind_ldap_port() -> bool:
    with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", 389)):
        return True
    return False


NEEDS = {
    "root": Need(probe=lambda: os.geteuid() == 0, advice="run as root"),
    "namespaces": Need(("setpriv", "unshare"), probe=_can_unshare, advice="run as root, with permission to create network namespaces"),
    "mount": Need(("mount", "umount"), probe=_can_mount, advice="run as root, with permission to mount a tmpfs"),
    "loop": Need(("mkfs.ext4",), ("/dev/loop-control",), _can_mount, "e2fsprogs", "run as root, with permission to use loop devices"),
    "ldap-port": Need(probe=_can_bind_ldap_port, advice="run as root, with nothing listening on port 389"),
    "release": Need(probe=lambda: OLD, advice="set OLD to the binary of the last release"),
    "age": Need(("age", "age-keygen"), packages="age"),
    "alertmanager": Need(("prometheus-alertmanager",), packages="prometheus-alertmanager"),
    "biboumi": Need(("biboumi",), packages="biboumi"),
    "cargo": Need(("cargo",), advice="install Rust"),
    "chromium": Need(("chromium", "chromedriver"), packages="chromium chromium-driver"),
    "curl": Need(("curl",), packages="curl"),
    "jq": Need(("jq",), packages="jq"),
    "dino": Need(
        ("dino-im", "Xvfb", "xdotool", "xclip", "dbus-daemon"),
        ("/usr/libexec/at-spi2-registryd", "/usr/lib/python3/dist-packages/gi/overrides/Gio.py"),
        packages="dino-im xvfb xdotool xclip dbus-daemon at-spi2-core python3-gi",
    ),
    "dnsmasq": Need(("dnsmasq",), packages="dnsmasq-base"),
    "dpkg": Need(("dpkg-deb",), packages="dpkg"),
    "ejabberd": Need(("erl",), ("/usr/lib/*/ejabberd-*/ebin", "/usr/lib/erlang/lib/p1_sqlite3-*"), packages="ejabberd erlang-p1-sqlite3"),
    "go-sendxmpp": Need(("go-sendxmpp",), packages="go-sendxmpp"),
    "haproxy": Need(("haproxy",), packages="haproxy"),
    "helm": Need(("helm",), advice="install Helm"),
    "kubernetes": Need(
        ("kubectl", "etcd", "kube-apiserver", "kube-controller-manager"), advice="install kubectl, etcd, kube-apiserver and kube-controller-manager"
    ),
    "libfaketime": Need(files=("/usr/lib/*/faketime/libfaketimeMT.so.1",), packages="libfaketime"),
    "mdbook": Need(("mdbook",), advice="install mdBook"),
    "nginx": Need(("nginx",), ("/etc/nginx/modules-enabled/*-mod-stream.conf",), packages="nginx libnginx-mod-stream"),
    "ngircd": Need(("ngircd",), packages="ngircd"),
    "npm": Need(("node", "npm"), packages="nodejs npm"),
    "otelcol": Need(probe=find_collector, advice="`make collector-test` builds the OpenTelemetry Collector"),
    "pebble": Need(("pebble", "lego"), packages="pebble lego"),
    "prlimit": Need(("prlimit",), packages="util-linux"),
    "promtool": Need(("promtool",), packages="prometheus"),
    "prosody": Need(("prosody", "prosody-migrator"), ("/usr/lib/*/lua/*/lunbound.so",), packages="prosody lua-unbound"),
    "samba": Need(
        ("samba", "samba-tool", "ldapmodify"),
        ("/usr/share/samba/setup",),
        packages="samba samba-ad-provision samba-dsdb-modules samba-vfs-modules ldap-utils",
    ),
    "seaweedfs": Need(("weed",), advice="install SeaweedFS"),
    "slapd": Need(("slapd", "ldapmodify"), ("/usr/lib/ldap",), packages="slapd ldap-utils"),
    "strace": Need(("strace",), packages="strace"),
}

# The needs of the running test. None outside of pytest, as in the scripts of `tools`.
_declared: set[str] | None = None


@functools.cache
def _is_met(name: str) -> bool:
    return NEEDS[name].is_met()


def describe_missing(names: Iterable[str]) -> str:
    """Says which of these needs the machine lacks and how to get them. Empty if it has them all."""
    missing = [f"{name} ({NEEDS[name].advice or f'apt-get install {NEEDS[name].packages}'})" for name in names if not _is_met(name)]
    return f"needs {', '.join(missing)}" if missing else ""


@contextlib.contextmanager
def declared(names: Iterable[str]) -> Iterator[None]:
    """Sets the needs that `require` accepts while a test runs."""
    global _declared
    outer, _declared = _declared, set(names)
    try:
        yield
    finally:
        _declared = outer


def require(*names: str) -> None:
    """Called by support code that uses a prerequisite, so that a missing marker fails also on a machine that has everything."""
    undeclared = [] if _declared is None else [name for name in names if name not in _declared]
    if undeclared:
        raise RuntimeError(f"the test uses {', '.join(undeclared)}; declare that with pytest.mark.needs")
    if missing := describe_missing(names):
        raise RuntimeError(missing)
