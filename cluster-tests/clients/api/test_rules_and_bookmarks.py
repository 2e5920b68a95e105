"""Communication rules and shared bookmarks are managed with the API and the command line."""

import json

import pytest

from harness.cli import cli_output, run_cli
from harness.node import DOMAIN, Node
from harness.rest import create_user

RULES, TEA = "/communication-rules", "/bookmarks/tea"
DENY = {"action": "deny", "from": "group:Pupils", "to": "group:Pupils"}


@pytest.fixture(scope="module")
def school():
    node = Node().serving()
    for name in ("ann", "bob", "tom"):
        create_user(node, name)
    assert node.api("POST", "/groups", json={"name": "Pupils", "members": ["ann", "bob"]}).ok
    assert node.api("POST", "/groups", json={"name": "Class", "members": ["ann", "bob", "tom"]}).ok
    assert node.api("POST", "/chatrooms", json={"roomName": "tea", "persistent": True, "membersOnly": True}).ok
    assert node.api("POST", "/chatrooms", json={"roomName": "brief", "persistent": False}).ok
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


@pytest.mark.parametrize(
    ("method", "path", "body", "status", "exception"),
    [
        ("POST", RULES, DENY | {"enable": False}, 400, "IllegalArgument"),
        ("POST", RULES, DENY | {"id": 1}, 400, "IllegalArgument"),
        ("POST", RULES, DENY | {"position": 0}, 400, "IllegalArgument"),
        ("POST", RULES, DENY | {"action": "drop"}, 400, "IllegalArgument"),
        ("POST", RULES, DENY | {"from": "Pupils"}, 400, "IllegalArgument"),
        ("POST", RULES, DENY | {"from": f"domain:conference.{DOMAIN}"}, 400, "IllegalArgument"),
        ("POST", RULES, DENY | {"description": "x" * 256}, 400, "IllegalArgument"),
        ("POST", RULES, DENY | {"to": "user:nobody"}, 404, "UserNotFound"),
        ("PUT", RULES, {"rules": [DENY, DENY | {"to": "group:pupils"}]}, 404, "GroupNotFound"),
        ("PUT", RULES, {"rules": [DENY] * 1001}, 409, "TooMany"),
        ("PUT", RULES, {}, 400, "IllegalArgument"),
        ("PATCH", f"{RULES}/9999", {}, 400, "IllegalArgument"),
        ("PATCH", f"{RULES}/9999", {"enabled": False}, 404, "CommunicationRuleNotFound"),
        ("DELETE", f"{RULES}/first", None, 404, "CommunicationRuleNotFound"),
        ("GET", f"{RULES}/check?from=ann", None, 400, "IllegalArgument"),
        ("GET", f"{RULES}/check?from=ann&to=bob&type=chat", None, 400, "IllegalArgument"),
        ("GET", f"{RULES}/check?from=ann&to=nobody", None, 404, "UserNotFound"),
        ("PUT", TEA, {}, 400, "IllegalArgument"),
        ("PUT", TEA, {"everyone": True, "autoJoin": False}, 400, "IllegalArgument"),
        ("PUT", TEA, {"groups": ["Nobody"]}, 404, "GroupNotFound"),
        ("PUT", TEA, {"users": ["nobody"]}, 404, "UserNotFound"),
        ("PUT", TEA, {"users": ["ann@partner.example"]}, 404, "UserNotFound"),
        ("PUT", "/bookmarks/no room", {"everyone": True}, 400, "IllegalArgument"),
        ("PUT", "/bookmarks/coffee", {"everyone": True}, 404, "RoomNotFound"),
        ("PUT", "/bookmarks/brief", {"everyone": True}, 409, "RoomNotPersistent"),
        ("GET", TEA, None, 404, "SharedBookmarkNotFound"),
        ("DELETE", TEA, None, 404, "SharedBookmarkNotFound"),
    ],
)
def test_a_bad_request_gets_its_error_and_changes_nothing(node, method, path, body, status, exception):
    answer = call(node, method, path, body)
    assert (answer.status_code, answer.json()["exception"]) == (status, f"{exception}Exception"), answer.text
    assert rules(node) == call(node, "GET", "/bookmarks").json()["bookmarks"] == []


def test_a_key_can_read_rules_and_set_bookmarks_but_not_change_rules(node):
    key = call(node, "POST", "/keys", {"name": "portal", "scopes": ["groups:write", "rooms:write"], "expires": None}).json()["key"]
    with_key = {"HEARTH_API_SECRET": key}
    run_cli(node, "rule", "list", environment=with_key, check=True)
    run_cli(node, "bookmark", "set", "tea", "--everyone", environment=with_key, check=True)
    assert "administrator" in run_cli(node, "rule", "add", "deny", "anyone", "anyone", environment=with_key).stderr
    assert rules(node) == []


def test_the_chat_api_refuses_what_a_rule_denies(node):
    message = {"from": "ann", "body": "Hello"}
    earlier = "/users/ann/messages/" + call(node, "POST", "/messages", message | {"to": "bob"}).json()["id"]
    assert call(node, "POST", RULES, DENY).status_code == 201
    for answer in (call(node, "POST", "/messages", message | {"to": "bob"}), call(node, "PATCH", earlier, {"body": "Psst"})):
        assert answer.status_code == 409 and answer.json()["exception"] == "NotAllowedException" and "communication rules" in answer.text
    sent = call(node, "POST", "/messages", message | {"group": "Class"}).json()
    (rejection,) = sent["rejections"]
    assert (sent["accepted"], rejection["username"]) == (1, "bob") and "communication rules" in rejection["reason"]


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
