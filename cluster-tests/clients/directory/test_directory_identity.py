"""Accounts are bound to directory entries by entryUUID. Also covers failover and password changes on plain OpenLDAP."""

import select
import socket
import socketserver
import threading

import pytest

from directory import identity
from directory.identity import USERS, add_contact, appoint, contacts, delete, dn, is_admin, salted, user
from harness.cli import run_cli
from harness.directory import change, gets_in, renew, use
from harness.servers.slapd import OPEN, entry
from harness.xmpp.client import Raw
from harness.xmpp.device import Device

pytestmark = pytest.mark.needs("slapd")

slapd, node = identity.slapd, identity.node


def has_token(node, device):
    return "<success" in device.by_token(node).answer


def test_a_reused_username_inherits_nothing(slapd, node):
    appoint(node, "ann")
    add_contact(node, "ann", "friend@elsewhere.example")
    phone = Device("ann")
    phone.by_password(node, "pass of ann")
    # The same DN and password: only the id differs.
    slapd.modify(OPEN, delete("ann") + "\n" + user("ann"))
    assert not gets_in(node, "ann"), "even before a sync"
    assert "different person" in renew(node)["reasons"][0]
    assert not gets_in(node, "ann") and not is_admin(node, "ann", "pass of ann") and not has_token(node, phone)
    assert node.api("DELETE", "/users/ann").status_code == 200
    renew(node)
    assert gets_in(node, "ann") and contacts(node, "ann") == []
    assert not is_admin(node, "ann", "pass of ann") and not has_token(node, phone)


def test_a_rename_keeps_the_account_and_frees_the_name(slapd, node):
    appoint(node, "ann")
    add_contact(node, "ann", "friend@elsewhere.example")
    slapd.modify(OPEN, "\n".join([change(dn("ann"), uid="bob"), change(dn("bob"), uid="rob"), user("new", "ann")]))
    done = renew(node)
    assert (done["people"], done["left"], done["reasons"]) == (6, 0, []), done
    assert is_admin(node, "bob", "pass of ann") and contacts(node, "bob") == ["friend@elsewhere.example"]
    assert gets_in(node, "rob", "pass of bob") and gets_in(node, "ann", "pass of new")
    assert not is_admin(node, "ann", "pass of new") and contacts(node, "ann") == []


def test_a_login_finds_a_renamed_or_moved_entry(slapd, node):
    add_contact(node, "ann", "friend@elsewhere.example")
    move = entry(dn("bob")) + "changetype: modrdn\nnewrdn: cn=Robert\ndeleteoldrdn: 1\n"
    slapd.modify(OPEN, change(dn("ann"), uid="anna") + "\n" + move)
    assert gets_in(node, "bob") and gets_in(node, "anna", "pass of ann")
    assert contacts(node, "anna") == ["friend@elsewhere.example"] and node.api("GET", "/users/ann").status_code == 404


def test_a_second_username_or_a_taken_one_changes_nothing(slapd, node):
    aliases = entry(dn("ann")) + "changetype: modify\nreplace: uid\nuid: a.berg\nuid: ann\n-\n"
    slapd.modify(OPEN, aliases + "\n" + change(dn("bob"), uid="admin"))
    done = renew(node)
    assert (done["renamed"], done["left"]) == (0, 0) and "keeps the old username" in done["reasons"][0], done
    assert gets_in(node, "ann") and gets_in(node, "bob") and not gets_in(node, "admin", "pass of bob")


def test_renaming_everybody_needs_confirmation(slapd, node):
    slapd.modify(OPEN, "\n".join(change(dn(name), uid=f"{name}@Corp.Example") for name in USERS))
    assert "5 of 5 users have a new username" in renew(node)["held"][0]
    assert gets_in(node, "ann")
    assert renew(node, confirm="true")["renamed"] == 5
    use(node, {"ldap.usernameSuffix": "@corp.example"})
    assert renew(node, confirm="true")["renamed"] == 5
    assert gets_in(node, "ann"), "the suffix is case-insensitive"


def test_entries_without_an_id_go_by_name_and_are_bound_later(slapd, node):
    use(node, {"ldap.idField": "objectGUID"})
    assert "5 entries have no objectGUID" in renew(node)["warnings"][0]
    slapd.modify(OPEN, delete("ann") + "\n" + user("ann"))
    assert gets_in(node, "ann")
    use(node, {"ldap.idField": ""})
    assert renew(node)["warnings"] == []
    phone = Device("ann")
    phone.by_password(node, "pass of ann")
    assert node.api("DELETE", "/system/properties/ldap.idField").status_code == 200
    renew(node)
    assert has_token(node, phone), "binding revokes nothing"
    slapd.modify(OPEN, delete("ann") + "\n" + user("ann"))
    assert not gets_in(node, "ann")


def test_a_reused_group_name_inherits_no_rights(slapd, node):
    def chiefs(member):
        return entry(dn("Chiefs"), objectClass="groupOfNames", cn="Chiefs", member=dn(member))

    slapd.modify(OPEN, chiefs("ann"))
    use(node, {"provider.group.groupBasedAdminProvider.groupName": "Chiefs"})
    renew(node)
    assert is_admin(node, "ann", "pass of ann")
    slapd.modify(OPEN, delete("Chiefs") + "\n" + chiefs("bob"))
    assert "different group" in renew(node, confirm="true")["reasons"][0]
    assert not is_admin(node, "ann", "pass of ann") and not is_admin(node, "bob", "pass of bob")


def test_a_login_with_a_new_password_revokes_sessions_and_tokens(slapd, node):
    phone, desk = Device("ann"), Raw(node, "tls")
    phone.by_password(node, "pass of ann")
    desk.plain("ann", "pass of ann")
    desk.bind()
    assert has_token(node, phone)
    slapd.modify(OPEN, change(dn("ann"), userPassword="new"))
    assert gets_in(node, "ann", "new")
    assert "not-authorized" in desk.rest() and not has_token(node, phone)


def test_a_sync_notices_a_new_password_hash(slapd, node):
    slapd.modify(OPEN, change(dn("ann"), userPassword=salted("old")))
    renew(node)
    phone = Device("ann")
    phone.by_password(node, "old")
    slapd.modify(OPEN, change(dn("ann"), mail="ann@mail.example"))
    renew(node)
    assert has_token(node, phone)
    slapd.modify(OPEN, change(dn("ann"), userPassword=salted("new")))
    renew(node)
    assert not has_token(node, phone)


def test_a_sync_keeps_what_a_login_with_the_new_password_hash_opened(slapd, node):
    slapd.modify(OPEN, change(dn("ann"), userPassword=salted("old")))
    renew(node)
    before, after = Device("ann"), Device("ann")
    before.by_password(node, "old")
    slapd.modify(OPEN, change(dn("ann"), userPassword=salted("new")))
    after.by_password(node, "new")
    assert renew(node)["changed"] == 0
    assert has_token(node, after) and not has_token(node, before)


def test_the_check_counts_users_whose_password_changes_a_sync_cannot_detect(slapd, node):
    def hash_passwords_and_check(names):
        slapd.modify(OPEN, "\n".join(change(dn(name), userPassword=salted("secret")) for name in names))
        steps = node.api("POST", "/directory/check", own=True).json()["steps"]
        return next(step["says"] for step in steps if step["step"] == "people")

    assert "1 of 5 entries, such as ann, have no pwdChangedTime" in hash_passwords_and_check(USERS[1:])
    assert "pwdChangedTime" not in hash_passwords_and_check(["ann"])


@pytest.mark.parametrize("code", [51, 52, None], ids=["busy", "unavailable", "silent"])
@pytest.mark.parametrize("operation", ["login", "sync"])
def test_a_failing_server_is_skipped(slapd, node, code, operation):
    connections = []

    class Failing(socketserver.BaseRequestHandler):
        def handle(self):
            connections.append(self.client_address)
            while self.request.recv(4096):
                if code:  # a BindResponse to message 1
                    self.request.sendall(bytes([0x30, 12, 2, 1, 1, 0x61, 7, 10, 1, code, 4, 0, 4, 0]))

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Failing) as failing:
        failing.daemon_threads = True
        threading.Thread(target=failing.serve_forever, daemon=True).start()
        hosts = f"127.0.0.1:{failing.server_address[1]}, 127.0.0.1:{slapd.port}"
        use(node, {"ldap.startTlsEnabled": "false", "ldap.readTimeout": "2000", "ldap.host": hosts})
        assert gets_in(node, "ann") if operation == "login" else renew(node)["people"] == 5
        tried = len(connections)
        assert gets_in(node, "bob") and len(connections) == tried > 0, "the working server is remembered"
        failing.shutdown()


def test_an_error_about_one_entry_is_no_outage(slapd, node):
    class Relay(socketserver.BaseRequestHandler):
        """Passes everything on to slapd, but answers the bind of one user with `other` (80)."""

        def handle(self):
            with socket.create_connection(("127.0.0.1", slapd.port)) as server:
                while data := (source := select.select([self.request, server], [], [])[0][0]).recv(65536):
                    if source is server:
                        self.request.sendall(data)
                    elif b"pass of ann" in data:
                        self.request.sendall(bytes([0x30, 12, 2, 1, data[4], 0x61, 7, 10, 1, 80, 4, 0, 4, 0]))
                    else:
                        server.sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as relay:
        relay.daemon_threads = True
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        use(node, {"ldap.startTlsEnabled": "false", "ldap.host": f"127.0.0.1:{relay.server_address[1]}"})
        assert "temporary-auth-failure" in Raw(node, "tls").plain("ann", "pass of ann")
        assert gets_in(node, "bob")
        relay.shutdown()


def test_the_check_runs_without_a_login(node):
    done = run_cli(node, "directory", "check")
    assert done.returncode == 0 and "enable the ppolicy overlay" in done.stdout, done


def test_channel_binding_is_announced_only_with_a_mechanism_that_uses_it(node):
    assert "sasl-channel-binding" not in Device("ann").open(node).features
    assert "sasl-channel-binding" in Device("admin").open(node).features
