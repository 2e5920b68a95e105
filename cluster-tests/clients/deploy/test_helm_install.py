"""Installs, upgrades and scales the Helm chart on a real Kubernetes control plane, at the `restricted` pod security level."""

import pathlib

import pytest
import yaml

from harness.needs import require
from harness.servers.kubernetes import CHART, ControlPlane, Namespace
from harness.waiting import eventually

pytestmark = pytest.mark.needs("helm", "kubernetes")


EVERYTHING = yaml.safe_load(pathlib.Path(__file__).with_name("chart_values.yaml").read_text())


@pytest.fixture(scope="module")
def plane(tmp_path_factory):
    require("helm", "kubernetes")
    with ControlPlane() as plane:
        plane.start(tmp_path_factory.mktemp("kubernetes"))
        yield plane


@pytest.fixture
def namespace(plane):
    return Namespace(plane)


def start_pods(namespace: Namespace, replicas: int):
    for n in range(replicas):
        namespace.set_ready(f"hearth-{n}")
    eventually(lambda: ready_replicas(namespace) == replicas, "ready pods")
    await_budget(namespace, healthy=replicas, allowed=1)


def ready_replicas(namespace: Namespace) -> int:
    return namespace.api("GET", "statefulsets/hearth", group="apps").json()["status"].get("readyReplicas", 0)


def is_observed(namespace: Namespace) -> bool:
    nodes = namespace.api("GET", "statefulsets/hearth", group="apps").json()
    return nodes["status"]["observedGeneration"] == nodes["metadata"]["generation"]


def await_budget(namespace: Namespace, healthy: int, allowed: int):
    def is_current() -> bool:
        status = namespace.api("GET", "poddisruptionbudgets/hearth", group="policy").json()["status"]
        return (status["currentHealthy"], status["disruptionsAllowed"]) == (healthy, allowed)

    eventually(is_current, f"{healthy} healthy pods and {allowed} allowed evictions")


def uid(namespace: Namespace, path: str, group: str = "") -> str | None:
    return namespace.api("GET", path, group=group).json()["metadata"].get("uid")


def test_every_feature_is_admitted_and_uninstalling_keeps_the_data(plane, namespace):
    for kind in ("ServiceMonitor", "PrometheusRule"):
        plane.define("monitoring.coreos.com", kind)
    result = namespace.deploy(EVERYTHING)
    assert "PodSecurity" not in result.stderr
    assert "https://hearth.example.org/console/" in result.stdout and "WARNING" not in result.stdout
    eventually(lambda: namespace.names("pods") == {f"hearth-{n}" for n in range(5)}, "the pods of the nodes")
    # The control plane has no controller for Deployments.
    follower = namespace.api("GET", "deployments/hearth-follower", group="apps").json()["spec"]["template"]["spec"]
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "follower"}, "spec": follower}
    namespace.kubectl("create", "--dry-run=server", "--filename", "-", stdin=yaml.safe_dump(pod))
    namespace.kubectl("create", "job", "now", "--from=cronjob/hearth-backup")
    eventually(lambda: any(name.startswith("now-") for name in namespace.names("pods")), "the pod of the backup")
    namespace.kubectl("create", "--filename", "-", stdin=namespace.helm("get", "hooks", "hearth").stdout)
    namespace.helm("uninstall", "hearth", "--no-hooks")
    assert namespace.names("services") == set()
    claims = namespace.api("GET", "persistentvolumeclaims").json()["items"]
    kept = {claim["metadata"]["name"] for claim in claims if "deletionTimestamp" not in claim["metadata"]}
    assert kept == {"hearth-backups", "hearth-archive", *(f"data-hearth-{n}" for n in range(5))}


def test_the_namespace_really_enforces_the_restricted_level(namespace):
    namespace.deploy({"securityContext": {"allowPrivilegeEscalation": True}})
    eventually(lambda: "violates PodSecurity" in namespace.api("GET", "events").text, "the rejection")
    assert namespace.names("pods") == set()


def test_one_pod_is_evicted_at_a_time_at_every_size(namespace):
    for replicas in (1, 3, 5, 7):
        namespace.deploy({"replicas": replicas})
        start_pods(namespace, replicas)
        assert namespace.evict("hearth-0") == 201
        await_budget(namespace, healthy=replicas - 1, allowed=0)
        assert [namespace.evict(f"hearth-{n}") for n in range(1, replicas)] == [429] * (replicas - 1)


def test_an_upgrade_replaces_one_pod_at_a_time_and_can_be_rolled_back(namespace):
    def uids() -> list[str | None]:
        return [uid(namespace, f"pods/hearth-{n}") for n in range(3)]

    namespace.deploy({})
    start_pods(namespace, 3)
    old = uids()
    namespace.deploy({"image": {"tag": "9.9.9"}, "config": {"xmpp": {"archive_days": 30}}, "https": {"enabled": True}})
    for n in (2, 1, 0):
        eventually(lambda n=n: uids()[n] not in (None, old[n]), f"a new pod {n}")
        assert uids()[:n] == old[:n]
        namespace.set_ready(f"hearth-{n}")
    assert namespace.api("GET", "pods/hearth-0").json()["spec"]["containers"][0]["image"] == "hearth:9.9.9"
    namespace.helm("rollback", "hearth")
    assert "archive_days" not in namespace.api("GET", "configmaps/hearth").text


def test_an_upgrade_stops_no_ready_pod_while_another_is_down_and_that_pod_can_be_fixed(namespace):
    def uids() -> list[str | None]:
        return [uid(namespace, f"pods/hearth-{n}") for n in range(3)]

    def image(n: int) -> str:
        return namespace.api("GET", f"pods/hearth-{n}").json()["spec"]["containers"][0]["image"]

    def await_replacement(n: int):
        eventually(lambda: uids()[n] not in (None, old[n]), f"a new pod {n}")
        assert image(n) == "hearth:9.9.9"

    namespace.deploy({})
    start_pods(namespace, 3)
    namespace.set_ready("hearth-0", False)
    eventually(lambda: ready_replicas(namespace) == 2, "the failure")
    old, fix = uids(), {"image": {"tag": "9.9.9"}}
    assert "would stop hearth-1 while hearth-0 is not ready" in namespace.deploy(fix, check=False).stderr
    assert "would stop hearth-2 while hearth-0 is not ready" in namespace.deploy({"replicas": 2}, check=False).stderr
    namespace.deploy({"xmppService": {"enabled": True}})  # restarts nothing

    # The procedure in the manual.
    namespace.deploy(fix, "--set", "updateStrategy.type=OnDelete")
    eventually(lambda: is_observed(namespace), "the new revision")
    assert uids() == old
    namespace.kubectl("delete", "pod", "hearth-0", "--wait=false")
    await_replacement(0)
    assert "while hearth-0 is not ready" in namespace.deploy(fix, check=False).stderr
    assert uids()[1:] == old[1:]
    namespace.set_ready("hearth-0")
    namespace.deploy(fix)
    await_replacement(2)

    # The update waits for that pod, and would do so with other values too.
    stuck = uids()[2]
    namespace.deploy({})
    eventually(lambda: uids()[2] not in (None, stuck), "the reverted pod")
    assert uids()[1] == old[1]


def test_an_upgrade_restarts_no_pod_until_a_stopped_node_is_removed(namespace):
    namespace.deploy({"replicas": 4})
    start_pods(namespace, 4)
    new = {"replicas": 3, "image": {"tag": "9.9.9"}}
    assert "while it removes hearth-3" in namespace.deploy(new, check=False).stderr
    namespace.deploy({"replicas": 3})
    assert "hearth-3 may still be a voter" in namespace.deploy(new, check=False).stderr
    namespace.kubectl("delete", "pvc", "data-hearth-3", "--wait=false")
    namespace.deploy(new)


def test_scaling_down_is_refused_where_it_would_cost_the_quorum(namespace):
    namespace.deploy({})
    start_pods(namespace, 3)
    assert "cannot scale down from 3 to 1 replicas at once" in namespace.deploy({"replicas": 1}, check=False).stderr
    assert "delete pvc data-hearth-2" in namespace.deploy({"replicas": 2}).stdout
    eventually(lambda: ready_replicas(namespace) == 2, "two pods")
    assert "while hearth-1 is a member" in namespace.deploy({"replicas": 1}, check=False).stderr
    namespace.set_ready("hearth-1", False)  # as after its removal
    eventually(lambda: ready_replicas(namespace) == 1, "one ready pod")
    namespace.deploy({"replicas": 1})
    eventually(lambda: namespace.names("pods") == {"hearth-0"}, "one pod")


def test_the_domain_cannot_change(namespace):
    namespace.deploy({})
    assert "cannot change the domain from example.org to other.org" in namespace.deploy({"domain": "other.org"}, check=False).stderr
    assert "other.org" not in namespace.api("GET", "configmaps/hearth").text


def test_a_service_that_becomes_a_load_balancer_loses_its_plain_http_port(namespace):
    namespace.deploy({})
    assert "http://hearth-api:9090" in namespace.deploy({"service": {"type": "LoadBalancer"}, "https": {"enabled": True}}).stdout
    assert [port["port"] for port in namespace.api("GET", "services/hearth").json()["spec"]["ports"]] == [9443, 5222, 5223, 5443]


def test_the_plain_manifests_apply_and_helm_can_take_them_over(namespace):
    assert "PodSecurity" not in namespace.kubectl("apply", "--kustomize", CHART.parents[1] / "kubernetes").stderr
    start_pods(namespace, 3)
    before = uid(namespace, "statefulsets/hearth", "apps")
    # Only Helm 4 has server-side apply, and therefore conflicts.
    force = ["--force-conflicts"] if "--force-conflicts" in namespace.helm("upgrade", "--help").stdout else []
    namespace.deploy({"selectByNameOnly": True, "backup": {"enabled": True}, "tls": {"secretName": "hearth-tls"}}, "--take-ownership", *force)
    nodes = namespace.api("GET", "statefulsets/hearth", group="apps").json()
    assert nodes["metadata"]["uid"] == before
    assert [volume["configMap"]["name"] for volume in nodes["spec"]["template"]["spec"]["volumes"] if "configMap" in volume] == ["hearth"]
