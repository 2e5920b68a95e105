"""The formats of the notification webhook, its proxy, and the commands for silences."""

import json

import pytest

from harness.cli import cli_output, run_cli
from harness.cluster import start_cluster
from harness.health import node_name, overview
from harness.node import Node
from harness.process import crash
from harness.rest import node_id
from harness.servers.alertmanager import Alertmanager
from harness.servers.connect_proxy import ConnectProxy
from harness.servers.webhooks import Receiver
from harness.waiting import eventually


def notifications(**webhook):
    return "[notifications]\ndelay_s = 1\n" + "".join(f'webhook_{key} = "{value}"\n' for key, value in webhook.items())


@pytest.mark.needs("alertmanager")
def test_every_listed_alertmanager_gets_the_alert_although_one_is_down(cleanup, tmp_path_factory):
    down, *running = managers = [Alertmanager(tmp_path_factory.mktemp("alertmanager")) for _ in range(3)]
    for manager in running:
        manager.start()
        cleanup.callback(manager.stop)
    node = Node(notifications(format="alertmanager") + f"webhook_url = {json.dumps([manager.url for manager in managers])}").serving()
    cleanup.callback(node.kill)

    tested = run_cli(node, "cluster", "test-notification")
    assert tested.returncode == 7 and "webhook 1" in tested.stdout + tested.stderr and down.address not in tested.stdout, tested

    cli_output(node, "cluster", "drain")
    eventually(lambda: all(manager.firing(check="drained") for manager in running), "both alerts")


@pytest.mark.needs("alertmanager")
def test_alertmanager_fires_for_as_long_as_the_incident_lasts(cleanup, tmp_path):
    manager = Alertmanager(tmp_path)
    manager.start()
    cleanup.callback(manager.stop)
    nodes = first, second, third = sorted(start_cluster(config=notifications(url=manager.url, format="alertmanager")), key=node_id)
    for node in nodes:
        cleanup.callback(node.kill)
    name = node_name(first)
    cli_output(third, "cluster", "test-notification")
    assert manager.firing(alertname="HearthTest")

    def firing():
        return manager.firing(check="drained")

    cli_output(first, "cluster", "drain")
    (alert,) = eventually(firing, "the alert").values()
    assert (alert["labels"]["severity"], alert["labels"]["node"], alert["annotations"]["sender"]) == ("warning", name, name)

    def still_firing():
        alerts = firing()
        assert alerts["warning"]["fingerprint"] == alert["fingerprint"] and alerts["warning"]["startsAt"] <= alert["startsAt"]
        return alerts

    # The sender stops, and is then overdue.
    crash(first)
    eventually(lambda: still_firing() and run_cli(third, "cluster", "drain", "--node", name, "--deadline", "1s").returncode == 0, "the deadline")
    assert eventually(lambda: still_firing().get("critical"), "the escalation")["annotations"]["sender"] == node_name(second)
    eventually(lambda: still_firing()["warning"]["status"]["inhibitedBy"], "the inhibition")

    # A silence at another node neither ends the alerts nor keeps them from an Alertmanager that has forgotten them.
    cli_output(third, "cluster", "silence", "--node", name)
    eventually(lambda: overview(second)["silences"], "the silence")
    manager.stop()
    manager.start()
    eventually(lambda: firing().keys() == {"warning", "critical"}, "the repetition")
    assert firing()["warning"]["fingerprint"] == alert["fingerprint"]

    first.resume()
    eventually(lambda: not firing(), "the end")


def test_text_goes_through_a_proxy_whose_password_is_never_shown(cleanup, tmp_path):
    receiver = Receiver(tmp_path)
    proxy = ConnectProxy(receiver.server.server_port, "ann:swordfish@/")
    for server in (receiver.server, proxy.server):
        cleanup.callback(server.shutdown)
    config = notifications(url=receiver.url, ca=receiver.certificate, format="text", proxy=f"http://ann:swordfish%40%2F@{proxy.address}")
    node = Node(config + '[log]\nfilter = "info,ureq=trace,hearth_service=trace"\n').serving()
    cleanup.callback(node.kill)
    cli_output(node, "cluster", "test-notification")
    ((headers, body),) = [(headers, json.loads(body)) for headers, body in receiver.deliveries if b"This is a test" in body]
    assert list(body) == ["text"] and "proxy-authorization" not in headers
    assert set(proxy.targets) == {f"127.0.0.1:{receiver.server.server_port}"}

    token, proxy.token = proxy.token, "another"
    refused = run_cli(node, "cluster", "test-notification")
    assert refused.returncode == 7 and "407" in refused.stdout, refused
    shown = refused.stdout + node.api("GET", "/cluster/diagnostics", own=True).text + "".join(node.log)
    assert "swordfish" not in shown and token not in shown


def test_the_status_shows_a_silence_until_it_is_ended(cleanup):
    node = Node().serving()
    cleanup.callback(node.kill)
    added = cli_output(node, "cluster", "silence", "--check", "memory", "--for", "2h", "--comment", "a load test")
    assert added.startswith("silenced memory on all nodes until 2")
    node.restart()
    assert added.removeprefix("silenced ").strip() in cli_output(node, "cluster", "status")
    cli_output(node, "cluster", "unsilence", cli_output(node, "cluster", "silences", "-q").strip())
    assert "silenced" not in cli_output(node, "cluster", "status")
