"""nginx with the configuration that is shipped, in front of nodes that trust it."""

import contextlib
import pathlib
import re
import subprocess
import tempfile
import types

from harness.needs import find_program, require
from harness.node import is_listening
from harness.paths import BALANCER_CONFIG
from harness.ports import free_port
from harness.waiting import TIMEOUT, eventually

NODE_PORTS = {9090: "rest", 5222: "starttls", 5223: "tls", 5443: "files", 7070: "http", 5347: "components", 5269: "s2s", 5270: "s2ss"}
LISTENERS = NODE_PORTS | {443: "api_https", 7443: "https"}
# The example in the file.
PREFIX = "/chat"


def _config(nodes, ports, certificate, folder):
    """The file with its optional settings turned on, and with the test's addresses and paths."""
    text = subprocess.check_output([BALANCER_CONFIG, "--ipv4-only", "nginx", *(f"host{number}" for number in range(len(nodes)))], text=True)
    text = re.sub(r"#(?! \S)", "", text)
    text = re.sub(r"/etc/nginx/hearth\.\w+", str(certificate), text) if certificate else re.sub(r".*(ssl_certificate| ssl;).*", "", text)
    unused = free_port()
    at = [node.ports | {"rest": node.url.rsplit(":", 1)[1]} for node in nodes]
    text = re.sub(r"host(\d+):(\d+)", lambda found: f"127.0.0.1:{at[int(found[1])].get(NODE_PORTS[int(found[2])], unused)}", text)
    text = re.sub(r"listen (?:127.0.0.1:)?(\d+)", lambda found: f"listen 127.0.0.1:{ports[LISTENERS[int(found[1])]]}", text)
    paths = "".join(f"{kind}_temp_path {folder}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    text = text.replace("\nhttp {", "\nhttp {" + paths).replace("/run/", f"{folder}/")
    return text.replace("/var/log/nginx/error.log", "stderr")


@contextlib.contextmanager
def balanced(nodes, certificate=None):
    """The counterpart of `haproxy.balanced`. It also serves everything under `PREFIX`."""
    require("nginx")
    ports = {name: free_port() for name in LISTENERS.values()}
    with tempfile.TemporaryDirectory(prefix="hearth-nginx-") as folder:
        config = pathlib.Path(folder) / "nginx.conf"
        config.write_text(_config(nodes, ports, certificate, folder))
        process = subprocess.Popen([find_program("nginx"), "-e", "stderr", "-c", config, "-g", "daemon off; master_process off;"])
        try:
            # nginx writes this file once all its ports are open.
            eventually(lambda: process.poll() is not None or config.with_suffix(".pid").exists(), "the start of nginx")
            assert is_listening("127.0.0.1", ports["rest"]), "nginx has rejected its configuration"
            yield types.SimpleNamespace(ports=ports, url=f"http://127.0.0.1:{ports['rest']}")
        finally:
            process.kill()
            process.wait(TIMEOUT)
