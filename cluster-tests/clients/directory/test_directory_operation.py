"""One node and its directory: several bases, administrators, what others hear of it, and a server that is slow or not to be trusted."""

import concurrent.futures
import re
import signal
from datetime import timedelta

import pytest
import requests

from harness.directory import change, company, dn_of, gets_in, person, renew, use, worker
from harness.faults.clock import Clock
from harness.health import confirm_time
from harness.libfaketime import on_day
from harness.node import SECRET, Node
from harness.rest import create_user
from harness.servers import slapd as directory
from harness.servers.slapd import ACTIVE, OPEN, entry
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Raw
from harness.xmpp.device import Device

pytestmark = pytest.mark.needs("slapd")


@pytest.fixture
def slapd():
    server = directory.start()
    server.modify(OPEN, "\n".join([company(OPEN), person("mira")]))
    server.modify(ACTIVE, "\n".join([company(ACTIVE), *(worker(name, uid=name) for name in ("ann", "bob", "cid"))]))
    yield server
    server.process.send_signal(signal.SIGCONT)
    server.stop()


def node_of(slapd, **more):
    node = Node(f'[directory]\nca = "{slapd.certificate}"', **more).serving()
    # The host comes last: it switches the directory on.
    use(node, {"ldap.alternateBaseDN": OPEN, "ldap.leavers.percent": "100"} | dict(reversed(slapd.settings(ACTIVE).items())))
    return node


@pytest.fixture
def node(slapd):
    node = node_of(slapd)
    assert renew(node)["people"] == 4
    yield node
    node.kill()


def test_people_of_both_bases_log_in(node):
    assert gets_in(node, "ann") and gets_in(node, "mira")


def test_a_group_of_the_directory_has_the_administrators(slapd, node):
    def status(user):
        return requests.get(f"{node.url}/plugins/restapi/v1/users", auth=(user, f"pass of {user}"), timeout=TIMEOUT).status_code

    slapd.modify(ACTIVE, entry(f"cn=Chiefs,{ACTIVE}", objectClass="group", cn="Chiefs", member=dn_of("ann")))
    use(node, {"provider.group.groupBasedAdminProvider.groupName": "Chiefs"})
    renew(node)
    assert (status("ann"), status("bob")) == (200, 401)
    slapd.modify(ACTIVE, change(f"cn=Chiefs,{ACTIVE}", member=dn_of("bob")))
    renew(node)
    assert (status("ann"), status("bob")) == (401, 200)


def test_an_administrator_who_is_listed_and_in_the_group_appears_once(slapd, node):
    assert node.api("PUT", "/users/ann/rights", own=True, json={"administrator": True}).ok
    slapd.modify(ACTIVE, entry(f"cn=Chiefs,{ACTIVE}", objectClass="group", cn="Chiefs", member=[dn_of("ann"), dn_of("bob")]))
    use(node, {"provider.group.groupBasedAdminProvider.groupName": "Chiefs"})
    renew(node)
    rights = node.api("GET", "/rights", own=True).json()["rights"]
    assert sorted(user["username"] for user in rights) == ["admin", "ann", "bob"]


def wait_for_background_sync(node):
    """The first one follows the settings within seconds. The next one is minutes away."""

    def is_done():
        page = requests.get(f"{node.url}/metrics", headers={"Authorization": SECRET}, timeout=TIMEOUT).text
        return re.search(r'^hearth_directory_renewals_total\{result="success"\} [1-9]', page, re.MULTILINE)

    eventually(is_done, "the background sync")


def session(node, user, password, resource):
    client = Raw(node, "tls")
    assert "<success" in client.plain(user, password)
    client.bind(resource)
    return client


def test_a_sync_keeps_the_session_and_cached_credentials_of_a_new_password(slapd, node):
    wait_for_background_sync(node)
    old = session(node, "ann", "pass of ann", "old")
    slapd.modify(ACTIVE, change(dn_of("ann"), userPassword="new", pwdLastSet=2))
    new = session(node, "ann", "new", "new")
    assert "not-authorized" in old.rest()
    assert renew(node)["changed"] == 0
    new.send("<iq type='get' id='alive'><query xmlns='jabber:iq:roster'/></iq>")
    new.expect("iq", id="alive")
    slapd.halt()
    assert gets_in(node, "ann", "new") and not gets_in(node, "ann")


def test_a_sync_ends_a_session_opened_with_the_old_password_after_a_change(slapd, node):
    wait_for_background_sync(node)
    assert gets_in(node, "ann")
    # Active Directory accepts the old password for a while.
    slapd.modify(ACTIVE, change(dn_of("ann"), pwdLastSet=2))
    late = session(node, "ann", "pass of ann", "late")
    renew(node)
    assert "not-authorized" in late.rest()


def test_a_login_with_a_new_password_does_not_reopen_the_account_of_a_leaver(slapd, node):
    use(node, {"ldap.searchFilter": "(!(uid=ann))"})
    renew(node, confirm="true")
    slapd.modify(ACTIVE, change(dn_of("ann"), userPassword="new", pwdLastSet=2))
    assert not gets_in(node, "ann", "new") and gets_in(node, "bob")


def test_the_feed_and_the_audit_log_say_who_came_changed_and_left(slapd, node):
    position = node.api("GET", "/changes", own=True).json()["next"]
    before = node.api("GET", "/logs/security").json()["logs"]
    gone = entry(dn_of("bob")) + "changetype: delete\n"
    slapd.modify(ACTIVE, "\n".join([worker("dee", uid="dee"), change(dn_of("ann"), mail="a@mail.example"), gone]))
    renew(node)
    events = node.api("GET", "/changes", own=True, params={"after": position, "types": "users"}).json()["events"]
    assert {one["subject"] for one in events} == {"users/dee", "users/ann", "users/bob"}, events
    noted = str([one for one in node.api("GET", "/logs/security").json()["logs"] if one not in before])
    assert [name in noted for name in ("dee", "ann", "bob", "cid")] == [True, True, True, False], noted


def test_tokens_end_with_a_new_password_a_disabled_account_and_a_lock(slapd, node):
    phones = [Device(user) for user in ("ann", "bob", "cid", "mira")]
    for phone in phones:
        phone.by_password(node, f"pass of {phone.user}")
        assert "<success" in phone.by_token(node).answer
    slapd.modify(ACTIVE, change(dn_of("ann"), userPassword="new", pwdLastSet=2) + "\n" + change(dn_of("bob"), userAccountControl=514))
    assert node.api("POST", "/lockouts/cid").status_code == 201
    renew(node)
    assert ["<success" in phone.by_token(node).answer for phone in phones] == [False, False, False, True]
    assert not gets_in(node, "cid"), "a renewal keeps the lock"


def test_only_its_logins_wait_for_a_slow_directory(slapd, node):
    slapd.process.send_signal(signal.SIGSTOP)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        logins = [threads.submit(gets_in, node, user) for user in ("ann", "bob", "cid")]
        create_user(node, "bot")
        assert gets_in(node, "bot", "secret") and not any(login.done() for login in logins)
        slapd.process.send_signal(signal.SIGCONT)
        assert all(login.result() for login in logins)


@pytest.mark.needs("libfaketime")
def test_a_certificate_that_has_expired_is_refused(slapd):
    node = node_of(slapd, environment=on_day(3))
    try:
        last = node.api("POST", "/directory/check", own=True).json()["steps"][-1]
        assert not last["good"] and "has expired" in last["says"], last
        assert not gets_in(node, "ann")
    finally:
        node.kill()


def test_cached_passwords_last_72_hours_and_the_accounts_of_leavers_30_days(slapd):
    clock = Clock()
    node = Node(faults=[clock]).serving()
    try:
        # The directory's certificate would expire meanwhile.
        use(node, {"ldap.leavers.percent": "100"} | dict(reversed(slapd.settings(ACTIVE, startTlsEnabled="false").items())))
        renew(node)
        slapd.modify(ACTIVE, entry(dn_of("bob")) + "changetype: delete\n")
        renew(node, confirm="true")
        assert gets_in(node, "ann")
        slapd.halt()
        for hours, is_accepted in ((71, True), (2, False)):
            clock.jump(timedelta(hours=hours))
            assert gets_in(node, "ann") == is_accepted
        slapd.start()
        for days, is_confirmed, status in ((26, True, 200), (2, False, 200), (0, True, 404)):
            clock.jump(timedelta(days=days))
            if is_confirmed:
                confirm_time(node)
            renew(node)
            assert node.api("GET", "/users/bob").status_code == status
    finally:
        node.kill()
