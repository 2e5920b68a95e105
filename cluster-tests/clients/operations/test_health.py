"""One list of health checks decides the command line, the API, the console and the metric."""

import contextlib
import datetime
import json
import os
import re
import signal
import subprocess

import pytest

from harness.browser import WebBrowser
from harness.cli import run_cli
from harness.cluster import leader, start_cluster
from harness.console import log_in
from harness.directory import company, person, renew, use
from harness.health import expect, finding, overview
from harness.libfaketime import on_day
from harness.metrics import metric
from harness.node import DOMAIN, SECRET, Node
from harness.ports import free_ports
from harness.rest import create_user
from harness.servers import slapd as directory
from harness.servers.slapd import OPEN
from harness.servers.webhooks import Receiver, allowing
from harness.waiting import TIMEOUT, eventually


@pytest.fixture
def cleanup():
    with contextlib.ExitStack() as stack:
        yield stack


def started(cleanup, *nodes):
    for node in nodes:
        cleanup.callback(node.kill)
    return [node.serving() for node in nodes]


def write_certificate(folder, days_old: int, lifetime: int):
    """A certificate that was issued so many days ago."""
    request = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", str(lifetime)]
    names = ["-subj", f"/CN={DOMAIN}", "-addext", f"subjectAltName=DNS:{DOMAIN}", "-addext", "basicConstraints=critical,CA:FALSE"]
    files = ["-keyout", folder / "key.pem", "-out", folder / "cert.pem"]
    subprocess.run([*request, *names, *files], env={**os.environ, **on_day(-days_old)}, check=True, capture_output=True)
    return ["--xmpp-cert", folder / "cert.pem", "--xmpp-key", folder / "key.pem"]


@pytest.mark.needs("libfaketime")
@pytest.mark.parametrize(("days_old", "lifetime", "severity"), [(1, 6, None), (30, 45, None), (36, 45, "warning"), (46, 45, "critical")])
def test_a_certificate_is_judged_by_the_share_of_its_lifetime(cleanup, tmp_path, days_old, lifetime, severity):
    (node,) = started(cleanup, Node(options=write_certificate(tmp_path, days_old, lifetime)))
    eventually(lambda: metric(node, 'hearth_worker_last_run_time_seconds{worker="health-checks"}'), "the first health checks")
    expect(node, "certificate", severity)


@pytest.mark.needs("libfaketime")
def test_a_failing_background_task_is_a_warning_until_it_recovers(cleanup, tmp_path):
    def reload():
        return next(one for one in json.loads(run_cli(node, "cluster", "workers", "--json", via="url").stdout) if one["name"] == "certificate-reload")

    (node,) = started(cleanup, Node(options=write_certificate(tmp_path, 1, 90)))
    (tmp_path / "cert.pem").write_text("not a certificate")
    expect(node, "workers", "warning", "background task certificate-reload has been failing")
    assert metric(node, 'hearth_worker_failing{worker="certificate-reload"}') == 1
    assert reload()["failingSinceDate"] and "cert.pem" in run_cli(node, "cluster", "workers", via="url").stdout
    write_certificate(tmp_path, 1, 90)
    expect(node, "workers", None)
    after = reload()
    assert after["failingSinceDate"] is None and "cert.pem" in after["lastError"] and after["lastRunDate"] > after["lastErrorDate"]


def test_a_follower_reports_the_disabled_webhook_that_the_leader_found(cleanup, tmp_path):
    receiver = Receiver(tmp_path)
    cleanup.callback(receiver.server.shutdown)
    nodes = started(cleanup, *start_cluster(config=allowing(receiver)))
    follower = next(node for node in nodes if node is not leader(nodes))
    receiver.answers = [410]
    made = eventually(lambda: follower.api("POST", "/webhooks", own=True, json={"url": receiver.url}), "a webhook").json()
    create_user(follower, "ann")
    expect(follower, "webhooks", "warning", f"webhook {made['id']} is disabled")
    assert follower.api("DELETE", f"/webhooks/{made['id']}", own=True).ok
    expect(follower, "webhooks", None)


@pytest.mark.smoke
def test_leader_only_tasks_move_with_leadership_and_a_lost_voter_is_critical(cleanup):
    def has_run(node):
        return metric(node, 'hearth_worker_last_run_time_seconds{worker="archive-retention"}') > 0

    nodes = started(cleanup, *start_cluster())
    first = leader(nodes)
    others = [node for node in nodes if node is not first]
    eventually(lambda: has_run(first), "retention on the leader")
    assert not any(map(has_run, others))
    first.halt()
    eventually(lambda: any(map(has_run, others)), "retention on the new leader")
    expect(others[0], "members", "critical", "is unreachable")
    others[1].halt()
    status = run_cli(others[0], "cluster", "status", via="url")
    silent = ", ".join(sorted(one["name"] for one in overview(others[0])["nodes"] if not one["reachable"]))
    assert (status.returncode, status.stdout.splitlines()[0]) == (7, f"Critical: no quorum, this node reaches 1 of 3 voters; {silent} are unreachable from here.")
    # As in `hearth cluster status | head -0`.
    reader, writer = os.pipe()
    os.close(reader)
    environment = {**os.environ, "HEARTH_API_SECRET": SECRET}
    unread = subprocess.run(status.args, env=environment, stdout=writer, check=False, timeout=TIMEOUT)
    os.close(writer)
    assert unread.returncode == 7


def test_a_failing_ldap_sync_is_a_warning(cleanup):
    (node,) = started(cleanup, Node())
    use(node, {"ldap.baseDN": OPEN, "ldap.port": str(free_ports(1)[0]), "ldap.host": "127.0.0.1"})
    expect(node, "ldap_sync", "warning", "LDAP sync failed")
    assert node.api("DELETE", "/system/properties/ldap.host").ok
    expect(node, "ldap_sync", None)
    assert not finding(node, "workers")


@pytest.mark.needs("slapd")
def test_a_held_ldap_sync_is_a_warning(cleanup):
    slapd = directory.start()
    cleanup.callback(slapd.stop)
    slapd.modify(OPEN, "\n".join([company(OPEN), person("mira")]))
    (node,) = started(cleanup, Node(f'[directory]\nca = "{slapd.certificate}"'))
    use(node, dict(reversed(slapd.settings(OPEN).items())))
    assert renew(node)["people"] == 1
    use(node, {"ldap.searchFilter": "(uid=nobody)"})
    expect(node, "ldap_sync", "warning", "LDAP sync is held")


@pytest.mark.needs("slapd")
def test_the_directory_check_finds_a_size_limit_that_would_fail_every_sync(cleanup, monkeypatch):
    monkeypatch.setattr(directory, "DATABASE", directory.DATABASE.replace("overlay", "dbnosync\nsizelimit 1050\noverlay"))
    slapd = directory.start()
    cleanup.callback(slapd.stop)
    slapd.modify(OPEN, "\n".join([company(OPEN), *(person(f"user{number}") for number in range(1100))]))
    (node,) = started(cleanup, Node(f'[directory]\nca = "{slapd.certificate}"'))
    # The root of a database has no limits, so this reads anonymously.
    use(node, {key: value for key, value in reversed(slapd.settings(OPEN).items()) if not key.startswith("ldap.admin")})
    last = node.api("POST", "/directory/check", own=True).json()["steps"][-1]
    assert (last["step"], last["good"]) == ("people", False) and "limits" in last["says"], last


@pytest.mark.needs("chromium")
def test_the_console_says_that_it_is_disconnected_and_reconnects(cleanup):
    def headline_begins(words):
        browser.wait("return document.querySelector('h1').innerText.startsWith(arguments[0])", words, timeout=TIMEOUT)

    node = Node(start=False)
    node.resume()
    cleanup.callback(node.kill)
    browser = WebBrowser()
    cleanup.callback(browser.close)
    log_in(browser, node)
    headline_begins(overview(node)["health"]["summary"])
    browser.run("window.isSamePage = true")

    node.halt()
    headline_begins("Status unknown")
    since = re.search(r"Connection lost\. No updates since (\S+ \S+) UTC", browser.text())[1]
    age = datetime.datetime.now(datetime.UTC) - datetime.datetime.fromisoformat(since + "Z")
    assert datetime.timedelta(0) < age < datetime.timedelta(seconds=TIMEOUT)
    node.resume()
    headline_begins("Healthy")

    # A frozen node closes no connection.
    node.process.send_signal(signal.SIGSTOP)
    headline_begins("Status unknown")
    node.process.send_signal(signal.SIGCONT)
    assert node.api("POST", "/cluster/drain", own=True).ok
    browser.wait("return document.body.innerText.includes('drained; restart it')")
    assert "Connection lost" not in browser.text() and browser.run("return window.isSamePage")
