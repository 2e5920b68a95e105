"""Prometheus's Alertmanager, on loopback and without its cluster."""

import contextlib
import json
import pathlib
import subprocess

import requests

from harness.needs import require
from harness.ports import free_address
from harness.waiting import TIMEOUT, eventually


class Alertmanager:
    """An alert that names no end expires after a second. The inhibition rule is that of the manual."""

    def __init__(self, folder: pathlib.Path) -> None:
        require("alertmanager")
        self.folder, self.address = folder, free_address()
        self.url = f"http://{self.address}/api/v2/alerts"
        inhibition = {
            "source_matchers": ["alertname = HearthIncident", "severity = critical"],
            "target_matchers": ["alertname = HearthIncident", "severity = warning"],
            "equal": ["domain", "id"],
        }
        config = {"global": {"resolve_timeout": "1s"}, "route": {"receiver": "none"}, "receivers": [{"name": "none"}], "inhibit_rules": [inhibition]}
        (folder / "alertmanager.yml").write_text(json.dumps(config))

    def start(self) -> None:
        files = [f"--config.file={self.folder}/alertmanager.yml", f"--storage.path={self.folder}/alertmanager"]
        listeners = [f"--web.listen-address={self.address}", "--cluster.listen-address="]
        self.process = subprocess.Popen(["prometheus-alertmanager", *files, *listeners, "--log.level=warn"])
        eventually(self._answers, "Alertmanager")

    def stop(self) -> None:
        self.process.kill()
        self.process.wait(TIMEOUT)

    def _answers(self) -> bool:
        with contextlib.suppress(requests.ConnectionError):
            return requests.get(self.url, timeout=TIMEOUT).ok
        return False

    def firing(self, **labels: str) -> dict[str, dict]:
        """The unresolved alerts with these labels, by their severity."""
        alerts = [one for one in requests.get(self.url, timeout=TIMEOUT).json() if labels.items() <= one["labels"].items()]
        by_severity = {one["labels"]["severity"]: one for one in alerts}
        assert len(by_severity) == len(alerts), alerts
        return by_severity
