"""SeaweedFS as an S3 server, on loopback, with one bucket and one pair of keys."""

import contextlib
import datetime
import hashlib
import hmac
import json
import pathlib
import subprocess
import urllib.parse
from xml.etree import ElementTree

import requests

from harness.needs import require
from harness.ports import free_port
from harness.waiting import TIMEOUT, eventually

BUCKET, REGION = "backups", "us-east-1"
ACCESS_KEY, SECRET_KEY = "test-access-key", "test-secret-key"


class SeaweedFs:
    """It keeps its ports and its objects when it is stopped and started again."""

    def __init__(self, folder: pathlib.Path) -> None:
        require("seaweedfs")
        self.folder = folder
        self.ports = {f"{part}.port{kind}": free_port() for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")}
        self.address = f"127.0.0.1:{self.ports['s3.port']}"
        self.environment = {"AWS_ENDPOINT_URL": f"http://{self.address}", "AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}

        folder.mkdir()
        identity = {"name": "hearth", "credentials": [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}], "actions": ["Admin"]}
        (folder / "s3.json").write_text(json.dumps({"identities": [identity]}))

    def start(self) -> None:
        """One of the first writes after a start waits for about 20 seconds, until the master assigns it a volume."""
        listeners = ["-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3.port.iceberg=0", *(f"-{name}={port}" for name, port in self.ports.items())]
        files = ["-dir=.", "-s3.config=s3.json", "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"]
        volumes = ["-master.volumeSizeLimitMB=64", "-volume.max=32", "-volume.minFreeSpace=0"]
        command = ["weed", "server", "-s3", "-master.telemetry=false", *listeners, *files, *volumes]

        with (self.folder / "log").open("a") as log:
            self.process = subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log)
        eventually(self._accepts_objects, "SeaweedFS")

    def stop(self) -> None:
        self.process.kill()
        self.process.wait(TIMEOUT)

        # No option moves these sockets.
        for name, port in self.ports.items():
            pathlib.Path(f"/tmp/seaweedfs-{name.partition('.')[0]}-grpc-{port}.sock").unlink(missing_ok=True)

    def _accepts_objects(self) -> bool:
        assert self.process.poll() is None, (self.folder / "log").read_text()
        with contextlib.suppress(requests.ConnectionError):
            self.request("PUT")
            return self.request("PUT", "probe", body=b"probe").ok
        return False

    def objects(self, prefix: str) -> dict[str, str]:
        """The entity tags of the first 1,000 objects, by the rest of their keys."""
        response = self.request("GET", query={"list-type": "2", "prefix": prefix})
        response.raise_for_status()

        listed = ElementTree.fromstring(response.content).iterfind("{*}Contents")
        return {one.findtext("{*}Key").removeprefix(prefix): one.findtext("{*}ETag").strip('"') for one in listed}

    def request(self, method: str, key: str = "", query: dict[str, str] | None = None, body: bytes = b"") -> requests.Response:
        """Sends a request for an object, or for the bucket, with AWS Signature Version 4."""
        path = urllib.parse.quote(f"/{BUCKET}/{key}".removesuffix("/"))
        parameters = urllib.parse.urlencode(sorted((query or {}).items()), quote_via=urllib.parse.quote)
        time, digest = datetime.datetime.now(datetime.UTC).strftime("%Y%m%dT%H%M%SZ"), hashlib.sha256(body).hexdigest()
        headers = {"host": self.address, "x-amz-content-sha256": digest, "x-amz-date": time}

        names, scope = ";".join(headers), f"{time[:8]}/{REGION}/s3/aws4_request"
        canonical = "\n".join([method, path, parameters, *(f"{name}:{value}" for name, value in headers.items()), "", names, digest])
        to_sign = "\n".join(["AWS4-HMAC-SHA256", time, scope, hashlib.sha256(canonical.encode()).hexdigest()])

        signature = f"AWS4{SECRET_KEY}".encode()
        for text in (*scope.split("/"), to_sign):
            signature = hmac.digest(signature, text.encode(), "sha256")
        headers["authorization"] = f"AWS4-HMAC-SHA256 Credential={ACCESS_KEY}/{scope}, SignedHeaders={names}, Signature={signature.hex()}"

        return requests.request(method, f"http://{self.address}{path}?{parameters}", headers=headers, data=body, timeout=TIMEOUT)
