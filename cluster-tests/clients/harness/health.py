"""Reads the health checks through the API, the command line and the metrics."""

from harness.cli import run_cli
from harness.metrics import metric
from harness.node import Node
from harness.waiting import eventually

LEVELS = {None: 0, "warning": 1, "degraded": 2, "critical": 3}


def overview(node: Node) -> dict:
    return node.api("GET", "/cluster", own=True).json()


def finding(node: Node, check: str) -> dict:
    return next((one for one in overview(node)["health"]["findings"] if one["check"] == check), {})


def expect(node: Node, check: str, severity: str | None, words: str = "") -> None:
    """Waits for a finding, or for its end, and compares the API, the metric, the command line and the readiness probe."""

    def matches():
        found = finding(node, check)
        return found.get("severity") == severity and words in found.get("message", "")

    eventually(matches, f"{check} is {severity}: {words}")
    eventually(lambda: metric(node, f'hearth_health_check_severity{{check="{check}"}}') == LEVELS[severity], f"the metric of {check}")
    status = run_cli(node, "cluster", "status", via="url")
    is_healthy = LEVELS[severity] <= 1
    assert status.returncode == (0 if is_healthy else 7), status
    assert status.stdout.startswith("Healthy" if is_healthy else severity.capitalize()), status.stdout
    assert (f"[{check}]" in status.stdout) == bool(severity) and words in status.stdout, status.stdout
    assert node.api("GET", "/system/readiness").status_code == 200


def confirm_time(node: Node) -> None:
    """Ends the hold on deletions that follows a jump of the clock."""
    assert node.api("POST", "/cluster/time/confirmation", own=True).status_code == 200


def absence(nodes: list[Node], name: str, reason: str) -> dict:
    """Waits until all these nodes give this reason for the absence of a member, with the same message and time."""

    def agreed():
        first, *others = (next((one["absence"] for one in overview(node)["nodes"] if one["name"] == name), None) for node in nodes)
        return first and first["reason"] == reason and all(other == first for other in others) and first

    return eventually(agreed, f"{name} is absent: {reason}")


def node_name(node: Node, member: int | None = None) -> str:
    """The name under which a node lists a member, by default itself."""
    status = overview(node)
    return next(one["name"] for one in status["nodes"] if one["id"] == (member or status["nodeId"]))


def events(node: Node, kind: str) -> list[str]:
    """The texts of the cluster's recent events of one kind."""
    history = node.api("GET", "/cluster/history", own=True, params={"series": "cpu"}).json()
    return [event["text"] for one in history["nodes"] for event in one["events"] if event["kind"] == kind]
