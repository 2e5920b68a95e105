"""Staged incidents: what the status says of them, what is recorded, and who is told."""

import contextlib
import json
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import pytest

from harness import uploads
from harness.alerts import firing
from harness.certificates import Authority
from harness.chat_api import archived, bodies, create_key, online, send
from harness.cli import run_cli
from harness.cluster import leader, start_cluster
from harness.directory import use
from harness.faults.disk import Disk, Operation
from harness.health import events, expect, finding, node_name, overview
from harness.metrics import is_leader
from harness.network import Network
from harness.node import Node, jid
from harness.ports import free_ports
from harness.process import crash
from harness.rest import create_user, node_id
from harness.servers.webhooks import Receiver
from harness.waiting import eventually

LIVENESS, READINESS = "/system/liveness/deadlock", "/system/readiness"


@pytest.fixture
def receiver(tmp_path):
    receiver = Receiver(tmp_path)
    yield receiver
    receiver.server.shutdown()


def notifying(receiver, *recipients):
    webhook = f'webhook_url = "{receiver.url}"\nwebhook_ca = "{receiver.certificate}"\nwebhook_authorization = "Bearer token"'
    return f"[notifications]\n{webhook}\nxmpp = {json.dumps(recipients)}\ndelay_s = 3\n"


def notified(receiver, check):
    return [body for body in (json.loads(body) for _, body in receiver.deliveries) if body["check"] == check]


def cluster(cleanup, **options):
    """Three healthy nodes, the leader first, each with its disk."""
    disks = [Disk() for _ in range(3)]
    nodes = start_cluster(faults=lambda index: [disks[index]], **options)
    for node, disk in zip(nodes, disks, strict=True):
        node.disk = disk
        cleanup.callback(node.kill)
    eventually(lambda: all(overview(node)["health"]["healthy"] for node in nodes), "a healthy cluster")
    first = leader(nodes)
    return nodes if "network" in options else sorted(nodes, key=lambda node: node is not first)


def stall(node):
    return node.disk.stall(Operation.SYNC)


@pytest.mark.needs("promtool")
@pytest.mark.timing
def test_an_idle_cluster_that_cannot_commit_is_critical_and_says_so_without_a_quorum(cleanup, receiver):
    nodes = first, second, witness = cluster(cleanup, config=notifying(receiver))
    names = [node_name(node) for node in (first, second)]
    with stall(first), stall(second):
        began = time.monotonic()
        message = eventually(lambda: finding(witness, "progress"), "the finding")["message"]
        assert time.monotonic() - began < 15
        assert all(f"the disk of {name} has stalled" in message for name in names), message
        assert eventually(lambda: notified(receiver, "progress"), "the webhook")[0]["severity"] == "critical"
        alerts = firing(nodes)
        assert {one.get("node") for one in alerts if one["severity"] == "critical" and one.get("check") == "disk_stall"} == set(names), alerts
        assert any(one.get("check") == "progress" for one in alerts), alerts
        eventually(lambda: time.monotonic() - began > 25, "the watchdog's timeout")
        assert [node.api("GET", LIVENESS).status_code for node in nodes] == [200] * 3
    eventually(lambda: notified(receiver, "progress")[-1]["status"] == "resolved", "the end of the incident")
    create_user(witness, "ann")


@pytest.mark.timing
def test_the_probe_answers_in_time_while_reads_wait_for_a_write_that_no_follower_can_sync(cleanup):
    first, second, third = cluster(cleanup)

    def refused_probe():
        response = first.api("GET", READINESS)
        return response.status_code == 503 and [response]

    with ThreadPoolExecutor() as pool, stall(second), stall(third):
        pool.submit(second.api, "POST", "/system/properties", json={"key": "x", "value": "y"})
        [response] = eventually(refused_probe, "the readiness probe")
        assert response.elapsed.total_seconds() < 8, "it has waited for the timeout of a read"


@pytest.mark.smoke
@pytest.mark.timing
def test_a_leader_whose_disk_stalls_hands_over_and_is_no_redundancy(cleanup, receiver):
    first, *others = cluster(cleanup, config=notifying(receiver, "admin"))
    name = node_name(first)
    with stall(first):
        eventually(lambda: any(map(is_leader, others)), "another leader")
        create_user(others[0], "ann")
        assert overview(others[0])["health"]["summary"].endswith("Tolerates no failures.")
        refused = run_cli(others[0], "cluster", "next")
        assert refused.returncode == 5 and name in refused.stderr, refused
        eventually(lambda: first.api("GET", READINESS).status_code == 503, "the readiness probe")
        eventually(lambda: not is_leader(first), "the end of its leadership")
        eventually(lambda: notified(receiver, "disk_stall"), "the notification")
    eventually(lambda: len(notified(receiver, "disk_stall")) > 1, "the second notification")
    assert [(one["status"], one["node"]) for one in notified(receiver, "disk_stall")] == [("firing", name), ("resolved", name)]
    assert receiver.deliveries[0][0]["authorization"] == "Bearer token"

    def messages():
        return [body.split(":")[0] for body in bodies(archived(others[0], "admin")) if "[disk_stall]" in body]

    eventually(lambda: messages() == ["Critical", "Cleared"], "both messages")
    for kind in ("finding", "cleared"):
        assert len([text for text in events(others[1], kind) if f"[disk_stall] the disk of {name}" in text]) == 1
    assert any('"level":"WARN"' in line and "[disk_stall]" in line for line in others[1].log)


def test_another_node_announces_what_the_first_cannot_deliver(cleanup, receiver):
    nodes = cluster(cleanup, config=notifying(receiver))
    first, second, third = sorted(nodes, key=node_id)
    config = first.data.with_name("hearth.toml")
    config.write_text(config.read_text().replace(receiver.url, f"https://127.0.0.1:{free_ports(1)[0]}/"))
    first.restart()
    run_cli(third, "cluster", "next", "--wait", check=True)
    assert run_cli(third, "cluster", "drain").returncode == 0
    assert eventually(lambda: notified(receiver, "drained"), "the notification")[0]["sender"] == node_name(second)


def incidents(node):
    return node.api("GET", "/cluster/incidents", own=True).json()["incidents"]


def test_an_alarm_gets_its_end_after_a_crash(cleanup, receiver):
    node = Node(notifying(receiver)).serving()
    cleanup.callback(node.kill)
    run_cli(node, "cluster", "drain", check=True)
    alarm = eventually(lambda: notified(receiver, "drained"), "the alarm")[0]
    node.halt()
    node.resume()
    eventually(lambda: notified(receiver, "drained")[-1]["status"] == "resolved", "its end")
    assert {one["id"] for one in notified(receiver, "drained")} == {alarm["id"]}
    [record] = [one for one in incidents(node) if one["check"] == "drained"]
    assert record["id"] == f"{alarm['id']}-{record['startDate']}" and record["startDate"] < alarm["eventDate"] < record["endDate"]
    assert record["id"] in run_cli(node, "cluster", "incidents", "--range", "1h", check=True).stdout


def test_a_rejected_notification_holds_back_no_other(cleanup, receiver):
    node = Node(notifying(receiver) + "[xmpp]\narchive_messages = 10\n").serving()
    cleanup.callback(node.kill)
    receiver.answers += [400] * 1000
    assert run_cli(node, "cluster", "drain").returncode == 0
    eventually(lambda: notified(receiver, "drained"), "the first notification")
    for _ in range(8):
        send(node, "admin", "hello")
    eventually(lambda: notified(receiver, "archive_size"), "the second notification")


def test_a_certificate_file_that_hangs_stops_no_write(cleanup, tmp_path):
    disk = Disk(tmp_path)
    node = Node("[xmpp]\n" + Authority(tmp_path).issue().config(), faults=[disk]).serving()
    cleanup.callback(node.kill)
    with disk.stall(Operation.READ) as fault:
        eventually(lambda: fault.hits, "a reload")
        create_user(node, "ann")


def test_the_history_has_the_outage_of_each_node_once(cleanup):
    first, *others = cluster(cleanup)
    names = [node_name(node) for node in others]
    for node, name in zip(others, names, strict=True):
        node.halt()
        expect(first, "members", "critical", name)
        node.resume()
        expect(first, "members", None)
    outages = [text.split()[2] for text in events(first, "finding") if text.endswith("is unreachable")]
    assert outages == names
    for node in others:
        node.halt()
    eventually(lambda: any(one["check"] == "quorum" and not one["endDate"] for one in incidents(first)), "the record of the lost quorum")
    assert {one["subjects"][0]["name"] for one in incidents(first) if one["check"] == "members"} == set(names)


def test_every_node_reports_a_link_that_fails_in_one_direction_and_requests_over_it_get_errors(cleanup):
    network = Network()
    nodes = cluster(cleanup, network=network)
    caller, callee = (at for at, node in enumerate(nodes) if node is not leader(nodes))
    ann, bob = online(nodes[caller]), online(nodes[callee])
    message = f"{node_name(nodes[caller])} cannot reach {node_name(nodes[callee])}"

    def ping(id):
        ann.send(f"<iq type='get' id='{id}' to='{bob.jid}/r'><ping xmlns='urn:xmpp:ping'/></iq>")

    ping("answered")
    bob.expect("iq", id="answered")
    bob.send(f"<iq type='result' id='answered' to='{ann.jid}/r'/>")
    ann.expect("iq", id="answered", type="result")
    network.link(caller, callee).clear()
    for id in ("under way", "afterwards"):
        ping(id)
        error = ann.expect("iq", type="error")
        assert (error.get("id"), error.error) == (id, "service-unavailable")
    # If the leader failed, these two could not be sure to elect another.
    assert [overview(node)["health"]["summary"] for node in nodes] == [f"Critical: {message}. Tolerates no failures."] * 3
    bob.send(f"<iq type='get' id='reverse' to='{ann.jid}/r'><ping xmlns='urn:xmpp:ping'/></iq>")
    assert bob.expect("iq", id="reverse").error == "service-unavailable"
    network.link(caller, callee).set()
    expect(nodes[callee], "connectivity", None)


@pytest.mark.parametrize("direction", ["outgoing", "incoming"])
@pytest.mark.timing
def test_all_nodes_agree_when_all_links_of_one_fail_in_one_direction(cleanup, direction):
    network = Network()
    nodes = cluster(cleanup, network=network)
    cut = next(at for at, node in enumerate(nodes) if not is_leader(node))
    pairs = [(cut, other) if direction == "outgoing" else (other, cut) for other in range(3) if other != cut]
    expected = {f"{node_name(nodes[caller])} cannot reach {node_name(nodes[callee])}" for caller, callee in pairs}
    for pair in pairs:
        network.link(*pair).clear()

    def agree():
        verdicts = [{one["message"] for one in overview(node)["health"]["findings"]} for node in nodes]
        return expected <= verdicts[0] == verdicts[1] == verdicts[2]

    eventually(agree, "the same findings at all nodes")


def test_a_node_that_cannot_note_what_it_applies_still_reports_its_status(cleanup):
    first, second, _ = cluster(cleanup)
    crash(second)  # only then does it note new entries
    second.resume()
    eventually(lambda: overview(first)["health"]["healthy"], "a healthy cluster")
    with second.disk.stall(Operation.WRITE, path="applying") as fault:
        create_user(first, "ann")
        eventually(lambda: fault.hits, "the write")
        assert not finding(first, "members")


@pytest.mark.needs("promtool")
def test_a_drain_raises_no_critical_alert_and_a_node_keeps_its_name_while_it_is_down(cleanup):
    nodes = first, second, third = cluster(cleanup)
    name = node_name(third)
    assert run_cli(first, "cluster", "drain", "--node", name).returncode == 0
    expect(first, "drained", "warning", name)
    alerts = firing(nodes, lambda: [third.api("GET", READINESS) for _ in range(15)])
    assert [one for one in alerts if one["severity"] == "critical"] == []
    third.halt()
    expect(second, "drained", "warning", f"{name}: away")
    assert "counts as failed" in run_cli(first, "cluster", "undrain", "--node", name, check=True).stderr
    for node in (first, second):
        expect(node, "members", "critical", f"{name} is unreachable")
    assert [one["node"] for one in firing([first, second]) if one["alertname"] == "HearthNodeUnreachable"] == [name]
    unknown = run_cli(first, "cluster", "drain", "--node", "elsewhere")
    assert unknown.returncode and name in unknown.stderr, unknown
    eventually(lambda: run_cli(first, "cluster", "remove", name, "--yes").returncode == 0, "the removal")
    summaries = [entry["summary"] for entry in first.api("GET", "/logs/security").json()["logs"]]
    assert [text.split()[0] for text in summaries if f"({name})" in text] == ["removed", "undrained", "drained"]


def test_limits_that_come_with_age_warn_in_time(cleanup):
    node = Node(uploads.LISTENER + "[xmpp]\narchive_messages = 10\n").serving()
    cleanup.callback(node.kill)
    create_user(node, "ann")
    use(node, {"xmpp.upload.total.max": "1000"})
    uploads.put(node, uploads.People(), "ann", "a.jpg", bytes(850))
    for _ in range(8):
        send(node, "ann", "hello")
    expect(node, "upload_space", "warning", "85%")
    expect(node, "archive_size", "warning", "80%")
    use(node, {"xmpp.upload.total.max": "10000"})
    expect(node, "upload_space", None)


def test_a_memory_budget_that_stays_nearly_full_is_a_finding(cleanup):
    node = Node("[limits]\nmemory_bytes = 67108864\n").serving()
    cleanup.callback(node.kill)
    with contextlib.ExitStack() as uploading:
        for _ in range(16):
            _, key = create_key(node, "users:write")
            headers = f"Authorization: Bearer {key}\r\nContent-Type: application/json\r\nContent-Length: 1000000"
            connection = uploading.enter_context(socket.create_connection(("127.0.0.1", urlsplit(node.url).port)))
            connection.sendall(f"POST /plugins/restapi/v1/users HTTP/1.1\r\nHost: node\r\n{headers}\r\n\r\n{{".encode())
        assert "limits.memory_bytes" in eventually(lambda: finding(node, "memory"), "the finding")["message"]
    expect(node, "memory", None)


def test_a_manual_ldap_sync_that_fails_on_a_follower_is_a_finding(cleanup):
    first, second, _ = cluster(cleanup)
    use(first, {"ldap.baseDN": "dc=example", "ldap.port": str(free_ports(1)[0]), "ldap.host": "127.0.0.1"})
    assert run_cli(second, "directory", "sync").returncode
    assert any(one["message"].startswith(f"{node_name(second)}: LDAP sync failed") for one in overview(first)["health"]["findings"])
    assert first.api("DELETE", "/system/properties/ldap.host").ok
    expect(second, "ldap_sync", None)


def test_the_test_notification_reports_each_recipient(cleanup, receiver):
    node = Node(notifying(receiver, "admin", "room0@conference.example.org", "nobody")).serving()
    cleanup.callback(node.kill)
    assert node.api("POST", "/chatrooms", json={"roomName": "room0", "persistent": True, "logEnabled": True, "owners": [jid("admin")]}).ok
    done = run_cli(node, "cluster", "test-notification", "--json")
    assert done.returncode == 7, done
    assert [one["error"] is None for one in json.loads(done.stdout)["recipients"]] == [True, True, True, False]
    assert json.loads(receiver.delivery(0)[1])["status"] == "test"
    assert bodies(archived(node, "room0@conference.example.org"))[0].startswith("This is a test")
    report = node.api("GET", "/cluster/diagnostics", own=True).text
    assert receiver.url not in report and "Bearer token" not in report


@pytest.mark.timing
def test_the_lost_quorum_of_one_node_is_cleared_only_when_it_is_back(cleanup, receiver):
    network = Network()
    nodes = cluster(cleanup, network=network, config=notifying(receiver))
    at = next(at for at, node in enumerate(nodes) if not is_leader(node))
    name, links = node_name(nodes[at]), [network.link(at, other) for other in range(3) if other != at]
    for link in links:
        link.clear()
    network.cut(at)
    eventually(lambda: notified(receiver, "quorum"), "the notification")
    # The others can call it again, but it cannot call them.
    network.heal(at)
    # Two rounds of the other nodes' health checks.
    time.sleep(11)
    assert [(one["status"], one["node"]) for one in notified(receiver, "quorum")] == [("firing", name)]
    for link in links:
        link.set()
    eventually(lambda: notified(receiver, "quorum")[-1]["status"] == "resolved", "the end of the incident")
