"""An import follows Openfire's providers, needs a working directory, and reports the settings that Hearth ignores."""

import base64
import hashlib
import hmac
import re

import pytest
import requests

from harness.console import console_session
from harness.imports import LDAP, decisions, message, warnings
from harness.node import DOMAIN, PASSWORD, Node
from harness.openfire import ADMIN, DUMP, SECURITY, run, run_import, write_dump
from harness.rest import create_user
from harness.servers import slapd as directory
from harness.servers.slapd import OPEN, entry
from harness.xmpp.client import Raw
from harness.xmpp.stanzas import ask


def set_property(node, key, value):
    assert node.api("POST", "/system/properties", json={"key": key, "value": value}).status_code == 201


def can_log_in(node, name, password):
    return "<success" in Raw(node, "tls").plain(name, password)


def archive(node, name, password):
    client = Raw(node).start_tls()
    assert "<success" in client.plain(name, password)
    client.bind("archive")
    client.send("<iq type='set' id='mam'><query xmlns='urn:xmpp:mam:2'/></iq>")
    return re.findall("<body>(.*?)</body>", client.until("<fin"))


@pytest.fixture(scope="module")
def slapd():
    server = directory.start()
    entries = [entry(OPEN, objectClass=["organization", "dcObject"], o="open", dc="open")]
    for name in ("ann", "bob", "cem"):
        entries.append(entry(f"uid={name},{OPEN}", objectClass="inetOrgPerson", uid=name, cn=name, sn=name, userPassword="secret"))
    entries.append(entry(f"cn=Sales,{OPEN}", objectClass="groupOfNames", cn="Sales", member=f"uid=ann,{OPEN}"))
    server.modify(OPEN, "\n".join(entries))
    yield server
    server.stop()


@pytest.fixture
def empty():
    node = Node().serving()
    yield node
    node.kill()


@pytest.fixture
def trusting(slapd):
    node = Node(f'[directory]\nca = "{slapd.certificate}"').serving()
    yield node
    node.kill()


@pytest.mark.needs("slapd")
def test_rows_that_the_providers_ignored_are_ignored(slapd, trusting, tmp_path):
    properties = {
        **LDAP,
        **slapd.settings(OPEN, **{"vcard-mapping": "<vCard xmlns='vcard-temp'><FN>{cn}</FN></vCard>"}),
        "provider.admin.className": "org.jivesoftware.openfire.admin.GroupBasedAdminProvider",
        "provider.group.groupBasedAdminProvider.groupName": "Sales",
        "admin.authorizedJIDs": f"bob@{DOMAIN}",
    }
    users = [{"username": name, "plainpassword": name} for name in ("admin", "former")]
    run(trusting, write_dump(tmp_path, properties, ofuser=users, ofgroup=[{"groupname": "Former"}]))

    def status(name, password):
        return requests.get(f"{trusting.url}/plugins/restapi/v1/users", auth=(name, password), timeout=30).status_code

    assert (status("admin", "admin"), status("admin", PASSWORD), status("ann", "secret")) == (401, 200, 200)
    assert status("bob", "secret") in (401, 403)
    assert [trusting.api("GET", path).status_code for path in ("/users/former", "/groups/Former")] == [404, 404]
    assert not trusting.api("GET", "/system/properties/ldap.vcard-mapping").json().get("value")


@pytest.mark.needs("slapd")
def test_groups_of_the_database_are_not_replaced_by_those_of_the_directory(slapd, trusting, tmp_path):
    properties = {**LDAP, **slapd.settings(OPEN), "provider.group.className": "org.jivesoftware.openfire.group.DefaultGroupProvider"}
    members = [{"groupname": "Sales", "username": "bob", "administrator": 0}]
    run(trusting, write_dump(tmp_path, properties, ofgroup=[{"groupname": "Sales"}], ofgroupuser=members))
    assert trusting.api("GET", "/groups/Sales").json()["members"] == [f"bob@{DOMAIN}"]


def test_passwords_that_openfire_never_checked_are_not_imported(empty, tmp_path):
    properties = {"provider.auth.className": "org.jivesoftware.openfire.auth.JDBCAuthProvider"}
    run(empty, write_dump(tmp_path, properties, ofuser=[{"username": "ann", "plainpassword": "unused"}]), "--yes")
    assert empty.api("GET", "/users/ann").status_code == 200 and not can_log_in(empty, "ann", "unused")


@pytest.mark.parametrize("is_hashed", [False, True])
def test_the_default_password_is_never_imported(empty, tmp_path, is_hashed):
    salt = bytes(range(24))
    salted = hashlib.pbkdf2_hmac("sha1", b"admin", salt, 4096)
    client, server = (hmac.digest(salted, name, "sha1") for name in (b"Client Key", b"Server Key"))
    keys = {"salt": salt, "storedkey": hashlib.sha1(client).digest(), "serverkey": server}
    hashed = {"iterations": 4096, **{name: base64.b64encode(value).decode() for name, value in keys.items()}}
    dump = write_dump(tmp_path, {}, ofuser=[{"username": "admin", **(hashed if is_hashed else {"plainpassword": "admin"})}])
    assert warnings(dump) == {"admin"}
    run(empty, dump, "--replace")
    assert can_log_in(empty, "admin", PASSWORD) and not can_log_in(empty, "admin", "admin")


@pytest.mark.needs("slapd")
@pytest.mark.parametrize(
    ("key", "wrong", "right"),
    [("adminPassword", "wrong", directory.READERS_PASSWORD), ("searchFilter", "(sn=nobody)", "(sn=*)"), ("searchFilter", "((sn=*", "(sn=*)")],
)
def test_an_import_stops_without_the_directory_and_the_next_one_completes(slapd, trusting, tmp_path, key, wrong, right):
    properties = {**LDAP, **slapd.settings(OPEN, **{key: wrong}), "example.custom": "x"}
    dump = write_dump(tmp_path, properties, ofmessagearchive=[message("ann", "bob", "old times")])
    status, out, error = run_import("--yes", dump, url=trusting.url)
    assert (status, out) == (1, "") and "stopped before any data was written" in error, error
    assert [trusting.api("GET", path).status_code for path in ("/users/ann", "/system/properties/example.custom")] == [404, 404]
    set_property(trusting, f"ldap.{key}", right)
    assert run(trusting, dump, "--yes")["messages"]["new"] == 1
    assert archive(trusting, "bob", "secret") == ["old times"]


@pytest.mark.needs("slapd")
def test_a_bind_password_that_is_set_in_hearth_needs_no_decision(slapd, trusting, tmp_path):
    properties = {**LDAP, **slapd.settings(OPEN)}
    password = properties.pop("ldap.adminPassword")
    dump = write_dump(tmp_path, properties)
    status, out, error = run_import(dump, url=trusting.url)
    assert status == 1 and "ldap.adminPassword" in out and "add --yes" in error, out + error
    set_property(trusting, "ldap.adminPassword", password)
    (tmp_path / "other").mkdir()
    other = write_dump(tmp_path / "other", {**properties, "clients.allowed": "spark"})
    status, out, error = run_import(other, url=trusting.url)
    assert status == 1 and "clients.allowed" in out and "ldap.adminPassword" not in out, out + error
    run(trusting, dump)
    assert can_log_in(trusting, "ann", "secret")


def test_only_stored_messages_are_counted_and_a_run_that_stored_none_is_repeated(empty, tmp_path):
    properties = {"provider.user.className": "org.jivesoftware.openfire.user.JDBCUserProvider"}
    past = [message("ann", "bob", f"number {n}") for n in range(300)] + [message("gone", "left", "for nobody")]
    dump = write_dump(tmp_path, properties, ofmessagearchive=past)
    first = run(empty, dump, "--yes")["messages"]
    assert (first["new"], first["skipped"]) == (0, 301)
    create_user(empty, "bob")
    assert run_import("--check", "--against-cluster", dump, url=empty.url)[0] == 1
    second = run(empty, dump, "--yes")["messages"]
    assert (second["new"], second["skipped"]) == (300, 1)
    assert archive(empty, "bob", "secret")
    third = run(empty, dump, "--yes")["messages"]
    assert (third["new"], third["same"], third["skipped"]) == (0, 300, 1)


@pytest.mark.needs("slapd")
def test_rows_about_users_and_groups_of_the_directory_are_applied(slapd, trusting, tmp_path):
    shared = {"showInRoster": "everybody", "displayName": "Sales Team"}
    group = base64.b32hexencode(b"Sales").decode().lower()
    marker = hashlib.md5(b"Sales").hexdigest()
    dump = write_dump(
        tmp_path,
        {**LDAP, **slapd.settings(OPEN)},
        ofgroupprop=[{"groupname": "Sales", "name": f"sharedRoster.{name}", "propvalue": value} for name, value in shared.items()],
        ofuserflag=[{"username": "cem", "name": "lockout"}],
        ofuserprop=[{"username": "bob", "name": "floor", "propvalue": "3"}],
        ofmucservice=[{"serviceid": 1, "subdomain": "conference"}],
        ofmucroom=[{"serviceid": 1, "roomid": 1, "name": "deals"}],
        ofmucaffiliation=[{"roomid": 1, "jid": f"{group}@{DOMAIN}/{marker}", "affiliation": 10}],
    )
    run(trusting, dump)
    assert trusting.api("POST", "/directory/renewal", own=True).status_code == 200
    (contact,) = trusting.api("GET", "/users/bob/roster").json()["rosterItem"]
    assert contact["jid"] == f"ann@{DOMAIN}"
    client = Raw(trusting).start_tls()
    assert "<success" in client.plain("bob", "secret")
    client.bind("roster")
    assert "<group>Sales Team</group>" in ask(client, "<query xmlns='jabber:iq:roster'/>")
    assert not can_log_in(trusting, "cem", "secret")
    assert trusting.api("GET", "/users/bob").json()["properties"] == [{"key": "floor", "value": "3"}]
    assert trusting.api("GET", "/chatrooms/deals").json()["ownerGroups"] == ["Sales"]
    status, out, error = run_import("--check", "--against-cluster", dump, url=trusting.url)
    assert status == 0, out + error


@pytest.mark.parametrize(
    ("key", "value", "harmless", "stops"),
    [
        ("sasl.mechs", "GSSAPI", "", True),
        ("httpbind.enabled", "true", "false", False),
        ("xmpp.component.socket.active", "true", "false", False),
        ("xmpp.server.socket.active", "true", "false", False),
        ("xmpp.server.permission", "open", "whitelist", False),
        ("xmpp.server.permission-apply-recursive", "false", "true", False),
        ("xmpp.server.certificate.accept-selfsigned", "true", "false", False),
        ("xmpp.client.login.allowed", "10.0.0.*", "", True),
        ("xmpp.client.cert.policy", "needed", "disabled", True),
        ("xmpp.client.cert.policy", "wanted", "disabled", False),
        ("plugin.restapi.allowedIPs", "192.0.2.1", "", True),
        ("plugin.restapi.httpAuth", "secret", "basic", True),
        ("plugin.restapi.enabled", "false", "true", True),
        ("plugin.userservice.allowedIPs", "192.0.2.1", "", True),
        ("plugin.search.groupOnly", "true", "false", True),
        ("xmpp.socket.plain.port", "15222", "5222", False),
        ("xmpp.offline.type", "bounce", "store", False),
        ("xmpp.client.idle", "soon", "1000000", False),
        ("ldap.findUsersFromGroupsEnabled", "true", "false", True),
        ("ldap.override.avatar", "true", "false", False),
        ("ldap.sslEnabled", "false", "true", True),
    ],
)
def test_settings_that_hearth_does_not_honour_stop_the_import_only_if_they_restrict_accounts(tmp_path, key, value, harmless, stops):
    base = {**LDAP, "ldap.host": "dc1.corp.example", "ldap.adminPassword": "secret"}
    dump = write_dump(tmp_path, {**base, key: value})
    assert (decisions(dump), warnings(dump)) == (({key}, set()) if stops else (set(), {key}))
    dump = write_dump(tmp_path, {**base, key: harmless})
    assert not decisions(dump) and not warnings(dump)


def test_an_import_applies_a_restriction_or_leaves_it_out(empty, tmp_path):
    dump = write_dump(tmp_path, {"plugin.userservice.enabled": "false", "xmpp.client.login.allowed": "192.0.2.1"}, ofuser=[ADMIN])
    assert run(empty, dump, "--yes")["properties"]["refused"] == 0

    stored = empty.api("GET", "/properties", own=True).json()
    assert stored["plugin.userservice.enabled"] == "false" and "xmpp.client.login.allowed" not in stored


def test_room_creation_rules_of_further_services_are_decisions(tmp_path):
    services = [{"serviceid": 1, "subdomain": "conference"}, {"serviceid": 2, "subdomain": "board"}]
    rules = [{"serviceid": service, "name": "create.anyone", "propvalue": "true"} for service in (1, 2)]
    assert decisions(write_dump(tmp_path, {}, ofuser=[ADMIN], ofmucservice=services, ofmucserviceprop=rules)) == {"create.anyone of board"}


@pytest.mark.parametrize(("stored", "expected"), [({}, "true"), ({"register.password": "false"}, "false")])
def test_password_changes_stay_as_in_openfire_and_registration_stays_closed(empty, tmp_path, stored, expected):
    dump = write_dump(tmp_path, stored, ofuser=[ADMIN])
    assert "register.inband: on by default in Openfire" in run_import("--check", dump)[1]
    run(empty, dump)
    values = [empty.api("GET", f"/system/properties/register.{name}").json().get("value") for name in ("password", "inband")]
    assert values == [expected, None]


def test_imported_rooms_have_their_own_rows_in_the_console(empty):
    run(empty, DUMP, *SECURITY, "--only", "rooms")
    page = console_session(empty)
    ids = re.findall('<t[rd] id="(.*?)"', page.get(f"{empty.url}/console/rooms").text)
    assert len(ids) > 5 and len(set(ids)) == len(ids), ids
