"""Hearth against a real Active Directory: a Samba domain controller that serves only LDAP, on the loopback interface."""

import os
import pathlib
import signal
import subprocess
import tempfile

import pytest

from directory.identity import add_contact, appoint, contacts, is_admin
from harness.console import Visitor
from harness.directory import change, gets_in, renew, use
from harness.needs import find_program, require
from harness.node import Node, is_listening
from harness.servers.slapd import entry
from harness.waiting import eventually
from harness.xmpp.client import Raw

pytestmark = pytest.mark.needs("ldap-port", "root", "samba")


BASE = "DC=corp,DC=example"
ADMIN, PASSWORD = f"CN=Administrator,CN=Users,{BASE}", "Samba-test-42"
# Samba's LDAP ports are fixed.
HOST, PORT = "127.0.0.1", 389


def dn(cn):
    return f"CN={cn},CN=Users,{BASE}"


def user(cn, **more):
    own = {"objectClass": "user", "sAMAccountName": cn, "userAccountControl": 512, "unicodePwd": f'"{PASSWORD}"'.encode("utf-16-le")}
    return entry(dn(cn), **(own | more))


def modify(ldif):
    # Passwords can only be set over TLS. The certificate is the one that Samba generates.
    command = ["ldapmodify", "-a", "-x", "-H", f"ldaps://{HOST}", "-D", ADMIN, "-w", PASSWORD]
    done = subprocess.run(command, input=ldif, text=True, capture_output=True, check=False, env={**os.environ, "LDAPTLS_REQCERT": "never"})
    assert done.returncode == 0, done.stderr


@pytest.fixture(scope="module")
def samba():
    tools = [find_program(tool) for tool in ("samba", "samba-tool", "ldapmodify")]
    require("samba", "root", "ldap-port")
    with tempfile.TemporaryDirectory(prefix="hearth-samba-") as home:
        config = pathlib.Path(home, "etc/smb.conf")
        config.parent.mkdir()
        config.touch()
        options = [
            f"interfaces={HOST}",
            "bind interfaces only=yes",
            "vfs objects=dfs_samba4 acl_xattr xattr_tdb",
            f"xattr_tdb:file={home}/xattr.tdb",
            f"log file={home}/log",
            f"pid directory={home}",
            f"ncalrpc dir={home}/ncalrpc",
        ]
        domain = ["--realm=CORP.EXAMPLE", "--domain=CORP", "--host-name=dc1", f"--host-ip={HOST}", "--dns-backend=NONE"]
        provision = [tools[1], "domain", "provision", "-s", config, f"--targetdir={home}", f"--adminpass={PASSWORD}", *domain]
        done = subprocess.run([*provision, *(f"--option={option}" for option in options)], capture_output=True, check=False, text=True)
        assert done.returncode == 0, done.stderr
        options += ["server services=ldap", "ldap server require strong auth=no"]
        serve = [tools[0], "--foreground", "--no-process-group", "--model=single", "-s", config]
        process = subprocess.Popen([*serve, *(f"--option={one}" for one in options)], stdin=subprocess.DEVNULL, start_new_session=True)
        try:
            eventually(lambda: is_listening(HOST, PORT), "Samba")
            yield
        finally:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()


@pytest.fixture(scope="module")
def node(samba):
    node = Node().serving()
    settings = {
        "baseDN": BASE,
        "adminDN": ADMIN,
        "adminPassword": PASSWORD,
        "usernameField": "sAMAccountName",
        "searchFilter": "(&(objectCategory=person)(objectClass=user))",
        "groupSearchFilter": "(objectClass=group)",
        "sslEnabled": "false",
        "host": HOST,
    }
    use(node, {f"ldap.{key}": value for key, value in settings.items()})
    yield node
    node.kill()


def test_accounts_follow_the_object_guid(node):
    modify(user("sam"))
    assert renew(node)["warnings"] == []
    appoint(node, "sam")
    add_contact(node, "sam", "friend@elsewhere.example")
    modify(change(dn("sam"), sAMAccountName="samuel"))
    renew(node)
    assert is_admin(node, "samuel", PASSWORD) and contacts(node, "samuel") == ["friend@elsewhere.example"]
    modify(entry(dn("sam")) + "changetype: delete\n\n" + user("sam", sAMAccountName="samuel"))
    assert "different person" in str(renew(node)["reasons"])
    assert not gets_in(node, "samuel", PASSWORD) and not is_admin(node, "samuel", PASSWORD)


def test_groups_follow_the_object_guid(node):
    modify(user("gus") + "\n" + entry(dn("Chiefs"), objectClass="group", member=dn("gus")))
    use(node, {"provider.group.groupBasedAdminProvider.groupName": "Chiefs"})
    renew(node)
    modify(entry(dn("Chiefs")) + "changetype: modrdn\nnewrdn: CN=Board\ndeleteoldrdn: 1\n")
    modify(user("hal") + "\n" + entry(dn("Chiefs"), objectClass="group", member=dn("hal")))
    renew(node)
    members = [node.api("GET", f"/groups/{name}").json()["members"] for name in ("Board", "Chiefs")]
    assert members == [["gus@example.org"], ["hal@example.org"]]
    assert is_admin(node, "gus", PASSWORD) and not is_admin(node, "hal", PASSWORD)


def test_a_primary_group_has_its_members(node):
    modify(user("pia"))
    renew(node)
    assert "pia@example.org" in node.api("GET", "/groups/Domain Users").json()["members"]
    assert "pia@example.org" not in node.api("GET", "/groups/Domain Guests").json()["members"]


@pytest.mark.parametrize(
    ("name", "attributes", "condition", "reason"),
    [
        ("off", {"userAccountControl": 514}, "account-disabled", "the account is disabled"),
        ("old", {"accountExpires": 132 * 10**15}, "account-disabled", "the account has expired"),
        ("new", {"pwdLastSet": 0}, "credentials-expired", "the password must be changed"),
    ],
)
def test_a_refused_login_has_the_reason_of_the_directory(node, name, attributes, condition, reason):
    modify(user(name, **attributes))
    assert condition in Raw(node, "tls").plain(name, PASSWORD)
    assert "not-authorized" in Raw(node, "tls").plain(name, "wrong")
    steps = node.api("POST", "/directory/check", own=True, json={"username": name, "password": PASSWORD}).json()["steps"]
    assert reason in steps[-1]["says"], steps


def test_the_console_preset_syncs_people_and_leaves_out_system_objects(samba):
    modify(user("preset") + "\n" + entry(dn("Presets"), objectClass="group", sAMAccountName="Presets", member=[dn("preset")]))
    node = Node().serving()
    try:
        admin = Visitor(node)
        connection = {"ldap.host": HOST, "ldap.baseDN": BASE, "ldap.adminDN": ADMIN, "ldap.adminPassword": PASSWORD, "security": "none"}
        saved = admin.post("directory-settings", admin.form("directory-settings?preset=active-directory") | connection | {"step": "save"})
        assert saved.status_code == 200, saved.text
        renew(node)
        users = {one["username"] for one in node.api("GET", "/users").json()["users"]}
        groups = {one["name"] for one in node.api("GET", "/groups").json()["groups"]}
        assert "preset" in users and not users & {"krbtgt", "guest", "administrator"}
        assert {"Presets", "Domain Users", "Domain Admins"} <= groups and not groups & {"Guests", "Schema Admins", "DnsAdmins"}
    finally:
        node.kill()


def test_a_deny_rule_outlasts_a_first_login_a_held_sync_and_the_loss_of_its_group(node):
    def is_denied(name):
        sent = node.api("POST", "/messages", own=True, json={"from": name, "to": "admin", "body": "psst"})
        assert sent.ok or "communication rules" in sent.text, sent.text
        return not sent.ok

    def enrol(name):
        modify(user(name) + "\n" + entry(dn("Pupils")) + f"changetype: modify\nadd: member\nmember: {dn(name)}\n")

    modify(user("ann") + "\n" + entry(dn("Pupils"), objectClass="group", member=dn("ann")))
    renew(node)
    assert node.api("POST", "/communication-rules", own=True, json={"action": "deny", "from": "group:Pupils", "to": "anyone"}).ok
    enrol("early")
    assert gets_in(node, "early", PASSWORD) and is_denied("early")
    modify(user("tom"))
    assert gets_in(node, "tom", PASSWORD)
    eventually(lambda: not is_denied("tom"), "the sync after a first login")

    use(node, {"ldap.searchFilter": "(sAMAccountName=fresh)"})
    enrol("fresh")
    assert renew(node)["held"]
    assert gets_in(node, "fresh", PASSWORD) and is_denied("fresh")
    assert renew(node)["held"] and is_denied("fresh")
    use(node, {"ldap.searchFilter": "(&(objectCategory=person)(objectClass=user))"})

    modify(entry(dn("Pupils")) + "changetype: delete\n")
    assert "Pupils" in str(renew(node)["warnings"])
    assert [is_denied(name) for name in ("ann", "early", "fresh", "tom")] == [True, True, True, False]
    eventually(lambda: "Pupils of a communication rule" in node.api("GET", "/cluster", own=True).text, "the finding")
