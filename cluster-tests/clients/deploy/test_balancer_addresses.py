"""A generated load balancer configuration listens on IPv4 and IPv6, and starts on a machine without IPv6."""

import contextlib
import pathlib
import re
import socket
import subprocess

import pytest

from harness.needs import find_program
from harness.paths import BALANCER_CONFIG
from harness.servers.internet import network_namespace
from harness.waiting import TIMEOUT, eventually

pytestmark = pytest.mark.needs("haproxy", "nginx", "namespaces")
each_program = pytest.mark.parametrize("program", ["haproxy", "nginx"])

PORTS = (9090, 5222, 5223, 5443)


def accepts(host: str, port: int) -> bool:
    with contextlib.suppress(OSError), socket.create_connection((host, port), TIMEOUT):
        return True
    return False


@contextlib.contextmanager
def running(program: str, folder: pathlib.Path):
    """Runs it with its default addresses, so the caller must be in a network namespace."""
    text = subprocess.check_output([BALANCER_CONFIG, program, "127.0.0.2"], text=True)
    # The node's ports must not lead back to the load balancer.
    text = re.sub(r"127\.0\.0\.2:\d+", "127.0.0.2:1", text)
    paths = "".join(f"{kind}_temp_path {folder}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    text = text.replace("\nhttp {", "\nhttp {" + paths).replace("/run/", f"{folder}/").replace("/var/log/nginx/", f"{folder}/")
    (config := folder / "config").write_text(text)

    options = {"haproxy": ["-f", config], "nginx": ["-e", "stderr", "-c", config, "-g", "daemon off; master_process off;"]}
    with subprocess.Popen([find_program(program), *options[program]], stdout=subprocess.DEVNULL) as process:
        try:
            eventually(lambda: process.poll() is not None or all(accepts("127.0.0.1", port) for port in PORTS), f"the start of {program}")
            assert process.poll() is None
            yield
        finally:
            process.kill()


@each_program
def test_every_port_accepts_both_families(program, tmp_path):
    with network_namespace(), running(program, tmp_path):
        eventually(lambda: all(accepts("::1", port) for port in PORTS), "that the ports accept IPv6")


@each_program
def test_it_starts_where_ipv6_is_switched_off(program, tmp_path):
    with network_namespace():
        for interface in ("all", "lo"):
            pathlib.Path(f"/proc/sys/net/ipv6/conf/{interface}/disable_ipv6").write_text("1")
        with running(program, tmp_path):
            assert not accepts("::1", PORTS[0])


@each_program
def test_a_kernel_without_ipv6_gets_only_ipv4(program):
    # Such a kernel has no /proc/net/if_inet6.
    without_ipv6 = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs none /proc && exec "$@"', "sh"]
    generated = subprocess.check_output([*without_ipv6, BALANCER_CONFIG, program, "node1"], text=True)

    assert "[::]" not in generated
    assert generated == subprocess.check_output([BALANCER_CONFIG, "--ipv4-only", program, "node1"], text=True)
