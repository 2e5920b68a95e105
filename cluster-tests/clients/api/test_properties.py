"""System properties are typed, and every entry point validates them."""

import json

import pytest

from harness.cli import run_cli
from harness.node import DOMAIN, Node
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import Raw

PATH = "/system/properties"


@pytest.fixture(scope="module")
def node():
    node = Node().serving()
    yield node
    assert node.stop() == 0, "".join(node.log)


def write(node, key, value, **more):
    return node.api("POST", PATH, json={"key": key, "value": value}, **more)


def stored(node, key):
    return node.api("GET", f"{PATH}/{key}").json().get("value")


@pytest.mark.parametrize(
    ("key", "value", "expected"),
    [
        ("register.inband", "yes", "true or false"),
        ("xmpp.client.idle", "5s", "an integer from -1"),
        ("sasl.token-days", "36500", "an integer from 0 to 3650"),
        ("xmpp.upload.file.max", "-1", "an integer from 0"),
        ("admin.authorizedJIDs", "ann", '"ann" is not the JID of a user'),
        ("plugin.search.excludedFields", "Mail", "Username, Name or Email"),
        ("xmpp.upload.url", "http://files.example.org", "https://"),
        ("ldap.searchFilter", "(objectClass=", "an LDAP filter"),
        ("ldap.port", "70000", "a port"),
        ("ldap.vcard-mapping", "<vCard><FN>{cn}</vCard>", "a vCard in XML"),
        ("xmpp.domain", "example.org, example.com", "read-only"),
        ("xmpp.domain.", "example.com", "read-only"),
    ],
)
def test_an_invalid_value_is_refused_with_the_valid_ones(node, key, value, expected):
    before = node.api("GET", PATH).text
    answer = write(node, key, value)
    assert answer.status_code == 400 and expected in answer.json()["message"], answer.text
    assert key.rstrip(".") in answer.json()["message"]
    assert node.api("GET", PATH).text == before


@pytest.mark.parametrize(
    ("key", "value", "expected"),
    [
        ("plugin.restapi.enabled", "flase", "true or false"),
        ("plugin.restapi.httpAuth", "custom", "basic or secret"),
        ("plugin.restapi.allowedIPs", "127.0.0.1, 10.0.0.300", '"10.0.0.300" is not an IP address'),
    ],
)
def test_an_invalid_setting_of_the_api_is_refused_with_the_valid_ones(node, key, value, expected):
    before = node.api("GET", "/properties", own=True).text
    answer = node.api("PATCH", "/properties", own=True, json={key: value})
    assert answer.status_code == 400 and expected in answer.json()["message"] and key in answer.json()["message"], answer.text
    assert node.api("GET", "/properties", own=True).text == before


@pytest.mark.smoke
def test_every_entry_point_validates(node):
    key, body = "xmpp.client.idle", {"key": "xmpp.client.idle", "value": "soon"}
    message = node.api("PUT", f"{PATH}/{key}", json=body).json()["message"]
    assert message.startswith(f"the value of {key} must be an integer")

    job = node.api("POST", "/jobs", own=True, data=json.dumps({"method": "POST", "path": PATH, "body": body})).json()
    failures = eventually(lambda: node.api("GET", f"/jobs/{job['id']}/failures", own=True).json()["failures"], "the failure")
    assert failures[0]["message"] == message

    lines = [{"begin": {"source": "test", "domain": DOMAIN, "messages": 0, "about": []}}, {"property": body | {"replaces": True}}, {"end": {"about": []}}]
    assert message in node.api("POST", f"/import?id={'0' * 64}", own=True, data="\n".join(map(json.dumps, lines))).text

    command = run_cli(node, "property", "set", key, "soon")
    assert command.returncode != 0 and message in command.stderr
    assert stored(node, key) == "360000"


@pytest.mark.smoke
def test_the_domain_can_be_written_back_but_not_deleted(node):
    assert write(node, "xmpp.domain", DOMAIN).status_code == 201
    assert node.api("DELETE", f"{PATH}/xmpp.domain").status_code == 400
    assert write(node, "xmpp", "a parent").status_code == 201
    assert node.api("DELETE", f"{PATH}/xmpp").status_code == 200
    assert stored(node, "xmpp.domain") == DOMAIN


@pytest.mark.parametrize("true", ["true", "TRUE", "True"])
def test_letter_case_of_a_boolean_does_not_matter(node, true):
    for key, value in [("message", "Welcome aboard"), ("enabled", true)]:
        assert write(node, f"registration.welcome.{key}", value).status_code == 201
    name = f"new{sum(map(str.isupper, true))}"
    create_user(node, name)
    client = Raw(node).start_tls().login(name, "desk")
    client.send("<presence/>")
    client.until("Welcome aboard")

    assert node.api("DELETE", f"/users/{name}?dryRun={true}").status_code == 200
    assert node.api("POST", f"/lockouts/{name}").status_code == 201
    locked = node.api("GET", f"/users?filter=locked={true}", own=True).json()["users"]
    assert name in [user["username"] for user in locked]


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("securityAudit.daystolive", "1"),
        ("sasl.channel-binding", "false"),
        ("sasl.token-days", "3650"),
        ("user.credentials.minLength", "1"),
        ("register.inband", "true"),
        ("xmpp.pubsub.sysadmin.jid", f"ann@{DOMAIN}"),
    ],
)
def test_an_api_key_cannot_change_security_settings(node, key, value):
    name = "".join(filter(str.isalpha, key.lower()))
    secret = node.api("POST", "/keys", own=True, json={"name": name, "scopes": ["properties:write"], "expires": "2099-01-01T00:00:00Z"}).json()["key"]
    headers = {"Authorization": f"Bearer {secret}"}
    assert write(node, key, value, headers=headers).status_code == 403
    assert write(node, "plugin.motd.subject", "News", headers=headers).status_code == 201
