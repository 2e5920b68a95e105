"""Communication rules and shared bookmarks on the command line and in the health checks."""

import json

import pytest

from harness import health
from harness.chat_api import create_group, online
from harness.cli import cli_output, run_cli
from harness.node import DOMAIN, Node
from harness.rest import create_user

RULES, TEA = "/communication-rules", "/bookmarks/tea"


@pytest.fixture(scope="module")
def school():
    node = Node().serving()
    for name in ("ann", "bob", "tom"):
        create_user(node, name)
    assert node.api("POST", "/groups", json={"name": "Pupils", "members": ["ann", "bob"]}).ok
    assert node.api("POST", "/chatrooms", json={"roomName": "tea", "persistent": True, "membersOnly": True}).ok
    yield node
    node.kill()


@pytest.fixture
def node(school):
    assert call(school, "PUT", RULES, {"rules": []}).ok
    call(school, "DELETE", TEA)
    return school


def call(node, method, path, body=None):
    return node.api(method, path, json=body, own=True)


def rules(node):
    return call(node, "GET", RULES).json()["rules"]


def test_a_key_can_read_rules_and_set_bookmarks_but_not_change_rules(node):
    key = call(node, "POST", "/keys", {"name": "portal", "scopes": ["groups:write", "rooms:write"], "expires": None}).json()["key"]
    with_key = {"HEARTH_API_SECRET": key}
    run_cli(node, "rule", "list", environment=with_key, check=True)
    run_cli(node, "bookmark", "set", "tea", "--everyone", environment=with_key, check=True)
    assert "administrator" in run_cli(node, "rule", "add", "deny", "anyone", "anyone", environment=with_key).stderr
    assert rules(node) == []


def test_a_rule_follows_membership_and_reports_the_loss_of_its_group(node):
    ann, bob = online(node), online(node)
    pupils = create_group(node, ann.user, bob.user)
    for action, to in (("allow", "user:tom"), ("deny", "anyone")):
        assert call(node, "POST", RULES, {"action": action, "from": f"group:{pupils}", "to": to}).ok
    assert node.api("DELETE", f"/users/{ann.user}/groups/{pupils}").ok
    assert not any(one.error for one in ann.message(bob.jid, "<body>left school</body>").settle())
    assert [one.body for one in bob.settle() if one.body] == ["left school"]
    assert node.api("DELETE", f"/groups/{pupils}").ok
    health.expect(node, "communication_rules", "warning", pupils)


def test_the_command_line_manages_rules(node):
    def verdict():
        answer = json.loads(cli_output(node, "rule", "check", "ann", "bob", "--json"))
        return answer["allowed"], answer["rule"]

    cli_output(node, "rule", "add", "deny", "anyone", "anyone", "--dry-run")
    assert verdict() == (True, None)
    deny = int(cli_output(node, "rule", "add", "deny", "group:Pupils", "group:Pupils", "--quiet"))
    allow = int(cli_output(node, "rule", "add", "allow", "user:ann", "anyone", "--position", 1, "--description", "Prefect", "--quiet"))
    assert verdict() == (True, allow)
    cli_output(node, "rule", "update", allow, "--position", 9, "--to", "user:bob", "--enabled=false")
    assert verdict() == (False, deny)
    assert cli_output(node, "rule", "list").splitlines()[-1].split() == [str(allow), "2", "allow", "user:ann", "user:bob", "no", "Prefect"]
    saved = cli_output(node, "rule", "list", "--json")
    cli_output(node, "rule", "delete", deny, allow, "--yes")
    assert rules(node) == []
    run_cli(node, "rule", "replace", "-", stdin=saved, check=True)
    assert [one | {"id": 0} for one in rules(node)] == [one | {"id": 0} for one in json.loads(saved)["rules"]]


def test_the_command_line_manages_bookmarks(node):
    room = f"tea@conference.{DOMAIN}"
    assert "members-only" in run_cli(node, "bookmark", "set", "tea", "--group", "Pupils", "--user", "tom", check=True).stderr
    shown = json.loads(cli_output(node, "bookmark", "get", room, "--json"))
    assert "members-only" in shown.pop("warning")
    assert shown == {"room": room, "name": None, "autojoin": True, "everyone": False, "groups": ["Pupils"], "users": ["tom"]}
    cli_output(node, "bookmark", "set", "tea", "--everyone", "--autojoin=false", "--name", "Tea")
    assert f"{room}\tTea\tno\tyes\t\t\t" in cli_output(node, "bookmark", "list")
    cli_output(node, "bookmark", "delete", "tea", "--yes")
    assert cli_output(node, "bookmark", "list", "--quiet") == ""
