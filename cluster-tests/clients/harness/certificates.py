"""Certificate authorities for the tests: a local one made with openssl, and Pebble with lego as its ACME client."""

import contextlib
import dataclasses
import itertools
import json
import os
import pathlib
import ssl
import subprocess

from harness.needs import require
from harness.node import DOMAIN, is_listening
from harness.ports import free_ports
from harness.waiting import TIMEOUT, eventually

P256 = ("ec", "-pkeyopt", "ec_paramgen_curve:prime256v1")


@dataclasses.dataclass
class Issued:
    cert: pathlib.Path
    key: pathlib.Path

    def body(self) -> dict[str, str]:
        return {"chain": self.cert.read_text(), "key": self.key.read_text()}

    def der(self) -> bytes:
        """The first certificate of the chain."""
        return ssl.PEM_cert_to_DER_cert(self.cert.read_text().partition(ssl.PEM_FOOTER)[0] + ssl.PEM_FOOTER)

    def config(self) -> str:
        return f'cert = "{self.cert}"\nkey = "{self.key}"\n'


class Authority:
    def __init__(self, folder: pathlib.Path, environment: dict[str, str] | None = None, name: str = "Test CA"):
        self.folder, self.serials = folder, itertools.count()
        self.root = self._request(name, P256, ["-days", "365", "-addext", "keyUsage=keyCertSign"], environment or {})

    def issue(self, name: str = DOMAIN, key=P256, environment: dict[str, str] | None = None, usage: str = "serverAuth") -> Issued:
        """A certificate for a name and for 127.0.0.1, valid for 90 days, followed by that of its issuer."""
        extensions = ["-addext", f"subjectAltName=DNS:{name},IP:127.0.0.1", "-addext", "basicConstraints=critical,CA:FALSE"]
        extensions += ["-addext", f"extendedKeyUsage={usage}"]
        issued = self._request(name, key, ["-days", "90", "-CA", self.root.cert, "-CAkey", self.root.key, *extensions], environment or {})
        issued.cert.write_text(issued.cert.read_text() + self.root.cert.read_text())
        return issued

    def _request(self, name, key, options, environment) -> Issued:
        serial = next(self.serials)
        files = Issued(self.folder / f"{serial}-cert.pem", self.folder / f"{serial}-key.pem")
        command = ["openssl", "req", "-x509", "-nodes", "-newkey", *key, "-subj", f"/CN={name}", "-out", files.cert, "-keyout", files.key]
        subprocess.run([*command, *options], env={**os.environ, **environment}, check=True, capture_output=True)
        return files


def presented(port: int) -> bytes:
    """The certificate that a TLS port presents, in DER."""
    return ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(("127.0.0.1", port), timeout=TIMEOUT))


@contextlib.contextmanager
def pebble(authority: Authority, folder: pathlib.Path):
    """Runs Pebble, and yields a function that runs lego against it and returns the certificate for the domain."""
    require("pebble")
    acme, challenge = free_ports(2)
    own = authority.issue("localhost")
    settings = {"listenAddress": f"127.0.0.1:{acme}", "certificate": str(own.cert), "privateKey": str(own.key), "httpPort": challenge}
    (folder / "pebble.json").write_text(json.dumps({"pebble": settings}))
    # Pebble accepts challenges without validating them, so it resolves no name and connects to nothing.
    switches = {"PEBBLE_VA_ALWAYS_VALID": "1", "PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0"}

    def lego(*arguments: str, environment: dict[str, str] | None = None) -> Issued:
        account = ["--server", f"https://127.0.0.1:{acme}/dir", "--accept-tos", "--email", f"admin@{DOMAIN}", "--path", folder / "lego"]
        command = ["lego", *account, "--domains", DOMAIN, "--http", "--http.port", f"127.0.0.1:{challenge}", *arguments]
        variables = {"PATH": os.environ["PATH"], "LEGO_CA_CERTIFICATES": str(authority.root.cert), **(environment or {})}
        done = subprocess.run(command, env=variables, check=False, capture_output=True, text=True, timeout=TIMEOUT)
        assert done.returncode == 0, done.stdout + done.stderr
        return Issued(*(folder / "lego/certificates" / f"{DOMAIN}.{kind}" for kind in ("crt", "key")))

    with subprocess.Popen(["pebble", "-config", folder / "pebble.json"], env={**os.environ, **switches}, stdout=subprocess.DEVNULL) as server:
        try:
            eventually(lambda: is_listening("127.0.0.1", acme), "Pebble")
            yield lego
        finally:
            server.kill()
