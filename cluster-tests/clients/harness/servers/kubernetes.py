"""A real Kubernetes control plane on loopback: etcd, kube-apiserver and the controllers. It has no kubelet, so no pod runs."""

import contextlib
import json
import os
import pathlib
import secrets
import subprocess

import requests

from harness.paths import ROOT
from harness.ports import free_ports
from harness.waiting import TIMEOUT, eventually

CHART = ROOT / "deploy/helm/hearth"


def run(program: str, *arguments, kubeconfig=os.devnull, stdin: str = "", check: bool = True) -> subprocess.CompletedProcess:
    """Runs helm or kubectl with the given kubeconfig only, so that it never reaches a cluster of the developer."""
    environment = {key: value for key, value in os.environ.items() if not key.startswith(("HELM_", "KUBE"))}
    command = [program, "--kubeconfig", kubeconfig, *arguments]
    result = subprocess.run(command, input=stdin, env=environment, capture_output=True, encoding="utf-8", timeout=2 * TIMEOUT, check=False)
    assert not check or result.returncode == 0, result.stdout + result.stderr
    return result


class ControlPlane(contextlib.ExitStack):
    """Stops its processes when its `with` block ends."""

    def start(self, folder: pathlib.Path):
        self.folder, self.kubeconfig, self.processes = folder, folder / "kubeconfig", {}
        etcd, peer, port = free_ports(3)
        etcd, peer, self.url = f"http://127.0.0.1:{etcd}", f"http://127.0.0.1:{peer}", f"https://127.0.0.1:{port}"
        self.token, self.ca, key = secrets.token_hex(), folder / "apiserver.crt", folder / "accounts.key"
        (folder / "tokens.csv").write_text(f"{self.token},admin,admin,system:masters\n")
        subprocess.run(["openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", key], check=True)
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "test", "cluster": {"server": self.url, "certificate-authority": str(self.ca)}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        }
        self.kubeconfig.touch(0o600)
        self.kubeconfig.write_text(json.dumps(config))
        self._spawn(
            "etcd", f"--data-dir={folder}/etcd", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}",
            f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}",
        )  # fmt: skip
        self._spawn(
            "kube-apiserver", f"--etcd-servers={etcd}", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", f"--secure-port={port}",
            "--endpoint-reconciler-type=none", f"--cert-dir={folder}", f"--token-auth-file={folder}/tokens.csv", "--authorization-mode=RBAC",
            f"--service-account-issuer={self.url}", f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
            "--service-cluster-ip-range=10.96.0.0/24",
        )  # fmt: skip
        eventually(self._is_ready, "kube-apiserver")
        self._spawn(
            "kube-controller-manager", f"--kubeconfig={self.kubeconfig}", "--secure-port=0", "--leader-elect=false",
            "--controllers=statefulset,disruption,serviceaccount,job,pvc-protection",
        )  # fmt: skip

    def _spawn(self, program: str, *arguments: str):
        with open(self.folder / f"{program}.log", "w") as log:
            process = self.processes[program] = subprocess.Popen([program, *arguments], stdout=log, stderr=log, env={"PATH": os.environ["PATH"]})
        self.callback(process.wait)
        self.callback(process.kill)

    def _is_ready(self) -> bool:
        for program, process in self.processes.items():
            assert process.poll() is None, (self.folder / f"{program}.log").read_text()
        with contextlib.suppress(OSError):  # no certificate or no listener yet
            return self.api("GET", "/readyz").ok
        return False

    def api(self, method: str, path: str, body: dict | None = None) -> requests.Response:
        headers = {"Authorization": f"Bearer {self.token}"}
        if method == "PATCH":
            headers["Content-Type"] = "application/merge-patch+json"
        return requests.request(method, self.url + path, json=body, headers=headers, verify=str(self.ca), timeout=TIMEOUT)

    def define(self, group: str, kind: str):
        """Adds a custom resource that accepts any fields."""
        plural = kind.lower() + "s"
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        version = {"name": "v1", "served": True, "storage": True, "schema": schema}
        spec = {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": [version]}
        definition = {"metadata": {"name": f"{plural}.{group}"}, "spec": spec}
        self.api("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition).raise_for_status()
        eventually(lambda: f'"{plural}"' in self.api("GET", f"/apis/{group}/v1").text, f"the resource {kind}")


class Namespace:
    """A namespace that enforces the `restricted` Pod Security Standard."""

    def __init__(self, plane: ControlPlane):
        self.plane, self.name = plane, f"test-{secrets.token_hex(4)}"
        labels = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")}
        plane.api("POST", "/api/v1/namespaces", {"metadata": {"name": self.name, "labels": labels}}).raise_for_status()
        eventually(lambda: self.api("GET", "serviceaccounts/default").ok, "the service account")

    def api(self, method: str, path: str, body: dict | None = None, group: str = "") -> requests.Response:
        return self.plane.api(method, f"/{'apis/' + group if group else 'api'}/v1/namespaces/{self.name}/{path}", body)

    def helm(self, *arguments, **options) -> subprocess.CompletedProcess:
        return run("helm", "--namespace", self.name, *arguments, kubeconfig=self.plane.kubeconfig, **options)

    def kubectl(self, *arguments, **options) -> subprocess.CompletedProcess:
        cache = f"--cache-dir={self.plane.folder}/cache"
        return run("kubectl", "--namespace", self.name, cache, *arguments, kubeconfig=self.plane.kubeconfig, **options)

    def deploy(self, values: dict, *options: str, check: bool = True) -> subprocess.CompletedProcess:
        """Installs or upgrades the release `hearth`."""
        values = json.dumps({"domain": "example.org"} | values)
        return self.helm("upgrade", "--install", "hearth", CHART, "--values", "-", *options, stdin=values, check=check)

    def names(self, resource: str) -> set[str]:
        return {item["metadata"]["name"] for item in self.api("GET", resource).json()["items"]}

    def set_ready(self, pod: str, ready: bool = True):
        """Reports the state of a pod, as a kubelet would."""
        status = {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": str(ready)}]}}
        eventually(lambda: self.api("PATCH", f"pods/{pod}/status", status).ok, f"the pod {pod}")

    def evict(self, pod: str) -> int:
        """Keeps the pod until the disruption controller has seen its deletion, as a grace period does.

        The controller knows an evicted pod only by its name. If a new pod has the name by then, it counts as evicted for two minutes.
        """

        def set_finalizers(*names: str):
            self.api("PATCH", f"pods/{pod}", {"metadata": {"finalizers": names}}).raise_for_status()

        def is_seen() -> bool:
            budgets = self.api("GET", "poddisruptionbudgets", group="policy").json()["items"]
            return all(pod not in budget["status"].get("disruptedPods", {}) for budget in budgets)

        set_finalizers("example.org/grace-period")
        response = self.api("POST", f"pods/{pod}/eviction", {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}})

        eventually(is_seen, f"that the disruption controller has seen the eviction of {pod}")
        set_finalizers()
        return response.status_code
