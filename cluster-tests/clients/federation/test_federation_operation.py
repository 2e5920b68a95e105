"""What operators see of federation: the check of a domain, the rules, the links and the metrics."""

import re

import pytest
import requests

from harness.chat_api import call, create_key, get, ready
from harness.cli import run_cli
from harness.node import DOMAIN, SECRET, Node
from harness.servers.internet import STARTTLS_PORT, private_internet
from harness.servers.peers import Hearth, tidy
from harness.servers.scripted_peer import chat, scripted_peers
from harness.waiting import TIMEOUT, eventually

pytestmark = pytest.mark.needs("dnsmasq", "namespaces")


STEPS = ["configuration", "policy", "dns", "tcp", "tls", "certificate", "authentication", "return"]


@pytest.fixture(scope="module")
def hearth():
    with private_internet() as internet, Hearth(internet) as hearth:
        yield hearth


@pytest.fixture
def start_peer(hearth):
    with tidy(hearth), scripted_peers(hearth) as start:
        yield start


def federation(node, *arguments):
    return run_cli(node, "federation", *arguments)


def check(node, domain):
    """The steps of a check with their outcomes."""
    answer = call(node, "POST", "/federation/checks", json={"domain": domain})
    assert answer.status_code == 200, answer.text
    report = answer.json()
    assert (report["domain"], report["ok"]) == (domain, all(step["ok"] for step in report["steps"]))
    assert all(step["message"] for step in report["steps"])
    return [(step["step"], step["ok"]) for step in report["steps"]]


def failing_at(last):
    return [(step, step != last) for step in STEPS[: STEPS.index(last) + 1]]


def metrics(node):
    page = requests.get(f"{node.url}/metrics", headers={"Authorization": SECRET}, timeout=TIMEOUT).text
    return {name: float(value) for name, value in re.findall(r"^hearth_federation_(\S+) (\S+)$", page, re.MULTILINE)}


def test_a_working_peer_passes_every_step(hearth, start_peer):
    peer = start_peer()
    assert check(hearth.node, peer.domain) == [(step, True) for step in STEPS]
    done = federation(hearth.node, "check", peer.domain)
    assert (done.returncode, [step for step in STEPS if step not in done.stdout.lower()]) == (0, []), done


@pytest.mark.parametrize(
    ("step", "options"),
    [
        ("policy", {"policy": None}),
        ("dns", {}),
        ("tcp", {"listens": False}),
        ("tls", {"offers_tls": False}),
        ("certificate", {}),
        ("authentication", {"accepts": False}),
        ("return", {"confirms": False}),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_check_stops_at_the_step_that_fails(hearth, start_peer, step, options):
    peer = start_peer(**options)
    if step == "dns":
        hearth.internet.publish(peer.domain, [])
    if step == "certificate":
        peer.certificate = hearth.internet.authority.certify("other.example")
    assert check(hearth.node, peer.domain) == failing_at(step)


def test_the_command_names_the_failing_step_and_exits_with_1(hearth, start_peer):
    peer = start_peer(listens=False)
    done = federation(hearth.node, "check", peer.domain)
    assert done.returncode == 1, done
    assert "tcp" in done.stdout.lower() and f"{peer.address}:{STARTTLS_PORT}" in done.stdout and "authentication" not in done.stdout, done


def test_a_check_of_the_own_domain_does_not_advise_a_rule(hearth):
    done = federation(hearth.node, "check", hearth.domain)
    assert (done.returncode, "is served here" in done.stdout, "--policy" in done.stdout) == (1, True, False)


def test_a_link_with_a_queue_is_connecting_until_its_first_attempt_ends(hearth, start_peer):
    peer = start_peer(offers_acks=False, confirms=False)
    hearth.online().say(peer.jid(), "waiting")
    hearth.link(peer.domain, state="connecting", queued=1)


def test_without_a_listener_the_check_fails_at_the_configuration(hearth, start_peer):
    peer, node = start_peer(), Node(start=False)
    node.command = hearth.internet.command(*node.command)
    node.resume()
    try:
        ready([node])
        eventually(lambda: call(node, "PUT", f"/federation/domains/{peer.domain}", json={"policy": "allow"}).ok, "the rule")
        assert (check(node, peer.domain), peer.incoming) == (failing_at("configuration"), [])
    finally:
        node.kill()


def test_a_link_shows_its_queue_its_error_and_its_recovery(hearth, start_peer):
    peer, ann = start_peer(listens=False), hearth.online()
    ann.say(peer.jid(), "first", "second")
    failed = hearth.link(peer.domain, state="failed", queued=2)
    assert failed["error"]["step"] == "tcp" and peer.address in failed["error"]["message"]
    assert failed["oldest"] and failed["since"]
    assert re.search(rf"{peer.domain}.*failed", federation(hearth.node, "links").stdout)

    peer.listen()
    link = hearth.link(peer.domain, state="connected", queued=0)
    assert (link["address"], link["authentication"]) == (f"{peer.address}:{STARTTLS_PORT}", "certificate")
    assert (link["node"], link.get("oldest")) == (get(hearth.node, "/cluster")["nodes"][0]["uuid"], None)

    peer.join(ann.create_room())
    hearth.link(peer.domain, f"conference.{DOMAIN}", state="connected")


def test_the_metrics_count_links_queues_and_stanzas(hearth, start_peer):
    peer, ann = start_peer(listens=False, limit=10_000), hearth.online()
    before = metrics(hearth.node)

    def wait_for(expected):
        eventually(lambda: all(metrics(hearth.node)[name] == value for name, value in expected.items()), f"the metrics {expected}")

    def has_counted_the_links():
        states, counted = [link["state"] for link in hearth.links()], metrics(hearth.node)
        return all(counted[f'links{{state="{state}"}}'] == states.count(state) for state in ("connected", "connecting", "failed", "idle"))

    ann.say(peer.jid(), "first", "second")
    hearth.link(peer.domain, state="failed")
    eventually(has_counted_the_links, "the failed link in the metrics")
    wait_for({"queued_stanzas": 2, 'links{state="connected"}': 0})
    eventually(lambda: metrics(hearth.node)["oldest_queued_seconds"] >= 1, "the age of the queue")
    peer.listen()
    peer.send(chat(peer.jid(), ann.jid, "hello"))
    ann.message(peer.jid(), f"<body>{'x' * 10_000}</body>")
    wait_for({"queued_stanzas": 0, "oldest_queued_seconds": 0, 'links{state="connected"}': 1})
    counts = {f'stanzas_total{{result="{result}"}}': count for result, count in {"sent": 2, "received": 1, "returned": 1}.items()}
    wait_for({name: before[name] + count for name, count in counts.items()})


def test_rules_and_links_need_the_federation_scopes(hearth):
    node, path = hearth.node, "/federation/domains/partner.example"
    requests = [
        ("PUT", path, {"policy": "push"}),
        ("GET", path, None),
        ("GET", "/federation/domains", None),
        ("GET", "/federation/links", None),
        ("DELETE", path, None),
    ]
    hearth.allow("partner.example")

    def permitted(scope):
        _, key = create_key(node, scope)
        statuses = [(method, call(node, method, path, key, json=body).status_code) for method, path, body in requests]
        assert all(status == 403 or status < 300 for _, status in statuses), statuses
        return [method for method, status in statuses if status != 403]

    assert permitted("users:write") == []
    assert permitted("federation:read") == ["GET"] * 3
    assert permitted("federation:write") == [method for method, _, _ in requests]
    assert call(node, "GET", path).status_code == 404
