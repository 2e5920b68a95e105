"""Federation rules are imported from Openfire, exported, and managed with the command line, as are push registrations.

No node is a gateway, so nothing here connects to another server.
"""

import json
import re
from xml.etree import ElementTree

import pytest

from harness.cli import run_cli
from harness.console import Visitor
from harness.imports import NULL, decisions, notes
from harness.node import DOMAIN, Node
from harness.openfire import ADMIN, run, run_import, write_dump
from harness.rest import create_user
from harness.xmpp.client import Raw

PERMISSION = "xmpp.server.permission"


@pytest.fixture
def node():
    node = Node().serving()
    yield node
    node.kill()


def row(domain, permission="allowed", port=0):
    return {"xmppdomain": domain, "remoteport": port, "permission": permission}


def dump_of(folder, properties, *rows):
    return write_dump(folder, properties, ofuser=[ADMIN], ofremoteserverconf=list(rows))


def rules(node):
    return {one["domain"]: (one["policy"], one["dialback"]) for one in node.api("GET", "/federation/domains", own=True).json()["domains"]}


def permission(node):
    return node.api("GET", f"/system/properties/{PERMISSION}").json().get("value")


def counts(kinds):
    return {outcome: count for outcome, count in kinds["federation rules"].items() if count}


@pytest.mark.parametrize("mode", ["whitelist", "blacklist"])
def test_allowed_and_blocked_servers_become_rules(node, tmp_path, mode):
    rows = [row("Partner.example", port=5269), row("odd.example", port=15269), row("spam.example", "blocked", NULL), row("*.example")]
    dump = dump_of(tmp_path, {PERMISSION: mode}, *rows)
    status, out, error = run_import("--check", dump)
    assert status == 0 and re.search(r"\b3 federation rules", out), out + error
    found = notes(dump)
    assert "SRV record" in found["odd.example"] and "not a domain" in found["*.example"]
    assert "[federation] listen" in found["the server-to-server port"] and "--dialback" in found["dialback"]
    assert not {PERMISSION, "Partner.example", "spam.example"} & found.keys()

    assert counts(run(node, dump)) == {"new": 3}
    assert rules(node) == {"odd.example": ("allow", False), "partner.example": ("allow", False), "spam.example": ("deny", False)}
    assert permission(node) == mode


def test_without_the_property_hearth_stays_closed_and_the_report_says_so(node, tmp_path):
    dump = dump_of(tmp_path, {}, row("spam.example", "blocked"))
    assert "Openfire allowed every server" in notes(dump)[PERMISSION] and not decisions(dump)
    run(node, dump)
    assert permission(node) is None and rules(node) == {"spam.example": ("deny", False)}


def test_a_repeated_import_replaces_a_rule_only_on_request(node, tmp_path):
    dump = dump_of(tmp_path, {}, row("partner.example"))
    assert "federation rules" not in run(node, dump, "--exclude", "settings")
    assert re.search("federation rules +1 new", run_import("--check", "--against-cluster", dump, url=node.url)[1])
    assert rules(node) == {}
    assert [counts(run(node, dump)) for _ in range(2)] == [{"new": 1}, {"same": 1}]
    assert node.api("PUT", "/federation/domains/partner.example", own=True, json={"policy": "deny"}).ok
    assert counts(run(node, dump)) == {"different": 1, "differing": ["partner.example"]}
    assert rules(node) == {"partner.example": ("deny", False)}
    assert counts(run(node, dump, "--replace")) == {"replaced": 1}
    assert rules(node) == {"partner.example": ("allow", False)}


def test_a_rule_for_one_of_our_services_is_refused(node, tmp_path):
    dump = dump_of(tmp_path, {}, row(f"conference.{DOMAIN}"))
    ((name, reason),) = json.loads(run_import("--json", dump, url=node.url)[1])["kinds"]["federation rules"]["reasons"]
    assert name == f"conference.{DOMAIN}" and "already belongs" in reason and rules(node) == {}


def test_the_report_names_the_servers_of_contacts_and_the_push_registrations(tmp_path):
    contact = {"rosterid": 1, "username": "admin", "jid": "eve@partner.example", "sub": 3, "ask": -1, "recv": -1}
    registration = {"username": "admin", "service": "push.example", "node": "token"}
    found = notes(write_dump(tmp_path, {}, ofuser=[ADMIN], ofroster=[contact], ofpushnotiservice=[registration] * 2))
    assert "once federation is on" in found["partner.example"] and "registers again" in found["2 push registrations"]


def test_an_export_carries_the_rules(node, tmp_path):
    assert node.api("PUT", "/federation/domains/push.example", own=True, json={"policy": "push", "dialback": True}).ok
    assert run_cli(node, "export", tmp_path / "all.xml").returncode == 0
    assert node.api("DELETE", "/federation/domains/push.example", own=True).ok
    assert re.search(r"\b1 federation rules", run_import("--check", tmp_path / "all.xml")[1])
    assert counts(run(node, tmp_path / "all.xml")) == {"new": 1}
    assert rules(node) == {"push.example": ("push", True)}


def test_the_command_line_manages_rules(node):
    def domain(*arguments):
        return run_cli(node, "federation", "domain", *arguments)

    assert [domain("set", "a.example", *options).returncode for options in ([], ["--policy", "block"])] == [2, 2]
    assert domain("set", "a.example", "--policy", "allow", "--dry-run").returncode == 0 and rules(node) == {}
    assert domain("set", "a.example", "--policy", "allow", "--dialback").returncode == 0
    assert domain("set", "b.example", "--policy", "push").returncode == 0
    assert domain("list").stdout == "DOMAIN\tPOLICY\tDIALBACK\na.example\tallow\tyes\nb.example\tpush\tno\n"
    assert json.loads(domain("show", "b.example", "--json").stdout) == {"domain": "b.example", "policy": "push", "dialback": False}
    assert domain("show", "c.example").returncode == 3
    assert domain("delete", "a.example").returncode == 2
    assert domain("delete", "a.example", "b.example", "--yes").returncode == 0 and rules(node) == {}
    assert run_cli(node, "federation", "links").stdout == "DOMAIN\tFROM\tSTATE\tSINCE\tQUEUED\tSTEP\tERROR\n"


def test_a_failed_check_prints_its_steps_and_exits_with_1(node):
    text, as_json = (run_cli(node, "federation", "check", "partner.example", *options) for options in ([], ["--json"]))
    assert (text.returncode, as_json.returncode) == (1, 1)
    assert re.fullmatch(r"FAIL configuration +federation.listen is not set on .*\n", text.stdout), text
    assert [(step["step"], step["ok"]) for step in json.loads(as_json.stdout)["steps"]] == [("configuration", False)]


def test_push_registrations_are_listed_exported_and_deleted_without_their_secrets(node):
    service, secrets = f"push.{DOMAIN}", ("first-device-token", "second-device-token", "the-shared-secret")
    assert node.api("POST", "/components", own=True, json={"name": "push", "secret": "secret"}).ok
    create_user(node, "ann")
    ann = Raw(node).start_tls().login("ann", "phone")
    form = f"<x xmlns='jabber:x:data' type='submit'><field var='secret'><value>{secrets[2]}</value></field></x>"
    for token in secrets[:2]:
        ann.send(f"<iq type='set' id='e'><enable xmlns='urn:xmpp:push:0' jid='{service}' node='{token}'>{form}</enable></iq>")
        assert ann.expect("iq", id="e").get("type") == "result"

    listed = run_cli(node, "user", "push", "list", "ann").stdout
    first, second = (line.split("\t") for line in listed.splitlines()[1:])
    assert (first[1], first[3:]) == (service, ["yes", "0"])
    exported = node.api("GET", "/users/ann/export", own=True).text
    assert [one.get("service") for one in ElementTree.fromstring(exported).iter("{urn:hearth:person:0}push")] == [service] * 2
    admin = Visitor(node)
    page = admin.get("user?name=ann&tab=devices").text
    assert page.count(service) == 2
    assert not [secret for secret in secrets if secret in listed + exported + page]
    token = re.search(r'name="token" value="([^"]*)"', page)[1]
    fields = {"token": token, "do": "delete-push", "name": "ann", "registration": second[0]}
    assert "The push registration was deleted." in admin.post("user", fields).text
    assert run_cli(node, "user", "push", "list", "ann", "--quiet").stdout.split() == [first[0]]
    assert [run_cli(node, "user", "push", "delete", "ann", first[0]).returncode for _ in range(2)] == [0, 3]
