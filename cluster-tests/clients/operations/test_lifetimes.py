"""What the manual promises about hours and days holds until that time has passed, and no longer. All settings are the defaults."""

import re
from datetime import timedelta

import pytest

from harness.chat_api import Audit, account, archived, bearer, call, create_key, hibernate, online
from harness.console import Visitor
from harness.faults.clock import Clock
from harness.login_tokens import issue
from harness.node import Node
from harness.process import let_pass
from harness.waiting import eventually
from harness.xmpp import component
from harness.xmpp.client import HEADER, Raw
from harness.xmpp.device import Device
from harness.xmpp.stanzas import ask, change
from harness.xmpp.user import body, create_room

MINUTE, HOUR, DAY = timedelta(minutes=1), timedelta(hours=1), timedelta(days=1)


@pytest.fixture
def clock():
    return Clock()


@pytest.fixture
def node(clock):
    node = Node(component.LISTENER, faults=[clock]).serving()
    yield node
    node.kill()


def set_property(node, key, value):
    assert node.api("POST", "/system/properties", json={"key": key, "value": value}).ok


@pytest.mark.smoke
def test_a_token_lasts_ten_minutes_and_an_app_password_a_year(node, clock):
    ann = account(node)
    token, app_password = (issue(node, ann, **more)["password"] for more in ({}, {"name": "laptop"}))

    def valid_after(span):
        clock.jump(span)
        return ["<success" in Raw(node, "tls").plain(ann, one) for one in (token, app_password)]

    assert valid_after(9 * MINUTE) == [True, True]
    assert valid_after(2 * MINUTE) == [False, True]
    assert valid_after(364 * DAY) == [False, True]
    assert valid_after(2 * DAY) == [False, False]


def test_a_device_token_expires_after_thirty_days_without_use(node, clock):
    phone = Device(account(node))
    assert "<success" in phone.by_password(node).answer
    for days, outcome in ((29, "<success"), (29, "<success"), (31, "<credentials-expired")):
        clock.jump(days * DAY)
        assert outcome in phone.by_token(node).answer


def test_the_old_secret_of_a_key_works_during_the_overlap(node, clock):
    name, old = create_key(node, "users:read")
    assert call(node, "POST", f"/keys/{name}/rotate", json={"overlap": 86400}).ok
    for span, status in ((23 * HOUR, 200), (2 * HOUR, 401)):
        clock.jump(span)
        eventually(lambda status=status: node.api("GET", "/users", headers=bearer(old)).status_code == status, f"status {status}")


def test_a_console_session_ends_when_it_is_idle_and_after_twelve_hours(node, clock):
    def is_logged_in(visitor):
        return visitor.get("about").url.endswith("/about")

    idle, busy = Visitor(node), Visitor(node)
    for step in range(1, 12 * 3):
        clock.jump(20 * MINUTE)
        assert is_logged_in(busy)
        if step == 2:
            assert not is_logged_in(idle)
    clock.jump(21 * MINUTE)
    assert not is_logged_in(busy)


def test_the_same_read_of_an_archive_is_audited_once_per_hour(node, clock):
    ann, audit = account(node), Audit(node)
    for span, entries in ((0 * MINUTE, 1), (58 * MINUTE, 0), (3 * MINUTE, 1)):
        let_pass(node, clock, span)
        audit.read()
        archived(node, ann)
        assert len(audit.read()) == entries


def test_turn_credentials_expire_after_a_day(node, clock):
    set_property(node, "xmpp.relay.secret", "north")
    set_property(node, "xmpp.relay.servers", "turn:relay.example.org")
    ann = online(node)
    clock.jump(3 * DAY)
    (relay,) = ask(ann, "<services xmlns='urn:xmpp:extdisco:2'/>", "example.org").all("service")
    expiry = int(relay.get("username").partition(":")[0])
    # It is rounded up to a full hour.
    assert -60 < expiry - (clock.now() + DAY).timestamp() <= 3600


def test_a_message_waits_an_hour_for_a_component(node, clock):
    set_property(node, "xmpp.client.idle", "-1")
    domain, ann = component.register(node), online(node)
    ann.message(f"bot@{domain}", body("first"), id="first").settle()
    clock.jump(2 * MINUTE)
    ann.message(f"bot@{domain}", body("second"), id="second").settle()
    clock.jump(58 * MINUTE + timedelta(seconds=1))
    let_pass(node, clock, timedelta(seconds=10))
    returned = ann.expect("message", type="error")
    assert (returned.get("id"), returned.error) == ("first", "remote-server-timeout")
    assert component.connect(node, domain).expect("message").body == "second"


def test_a_phone_with_push_stays_in_its_room_and_resumable_for_72_hours(node, clock):
    service, phones = component.register(node), [online(node), online(node)]
    room, ids = create_room(node, phones[0].jid), []
    for phone in phones:
        change(phone, f"<enable xmlns='urn:xmpp:push:0' jid='{service}' node='device'/>")
        phone.join(room, phone.user)
        ids.append(hibernate(node, phone))

    def occupants():
        return len(node.api("GET", f"/chatrooms/{room.partition('@')[0]}/occupants").json()["occupants"])

    def resume(at):
        phone = Raw(node, "tls")
        phone.plain(phones[at].user)
        phone.send(HEADER).until("</stream:features>")
        phone.send(f"<resume xmlns='urn:xmpp:sm:3' previd='{ids[at]}' h='0'/>")
        return re.search("<(resumed|failed)", phone.until("xmlns='urn:xmpp:sm:3'"))[1]

    for span in (10 * MINUTE, 10 * MINUTE, 71 * HOUR):
        let_pass(node, clock, span)
    assert (occupants(), resume(0)) == (2, "resumed")
    let_pass(node, clock, HOUR)
    eventually(lambda: f"{phones[1].jid}/r" not in node.sessions(), "the end of the other session")
    assert resume(1) == "failed"
