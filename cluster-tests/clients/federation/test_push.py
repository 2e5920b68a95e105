"""Push notifications (XEP-0357) on three nodes. The push service is a slixmpp component, of Hearth or of Prosody."""

import asyncio
import contextlib
import threading
import time

import pytest
import slixmpp
from slixmpp.xmlstream.handler import Callback
from slixmpp.xmlstream.matcher import MatchXPath

from harness.chat_api import call, get
from harness.node import DOMAIN
from harness.process import crash
from harness.servers.internet import private_internet
from harness.servers.peers import COMPONENT_SECRET, Hearth, Prosody, tidy
from harness.servers.scripted_peer import chat, scripted_peers
from harness.waiting import TIMEOUT, eventually
from harness.xmpp import component
from harness.xmpp.streams import DISCO_INFO, MUC, PUBSUB, SM, Inbox, form, numbers
from harness.xmpp.xml_stream import Stanza

pytestmark = pytest.mark.needs("dnsmasq", "namespaces")


PUSH = "urn:xmpp:push:0"
OPTIONS = {"secret": "the-token-of-the-device", "pushModule": "apns"}
# The shortest time between two notifications for one registration.
INTERVAL = 5


class PushService(Inbox, contextlib.AbstractContextManager):
    """Accepts every notification, except those for the nodes in `errors`, which has the type of the error for each."""

    def __init__(self, domain, secret, port):
        super().__init__()
        self.domain, self.errors, self.started = domain, {}, threading.Event()
        self.thread = threading.Thread(target=lambda: asyncio.run(self.serve(secret, port)), daemon=True)
        self.thread.start()
        assert self.started.wait(TIMEOUT)

    async def serve(self, secret, port):
        self.loop, self.stopping = asyncio.get_running_loop(), asyncio.Event()
        xmpp = slixmpp.ComponentXMPP(self.domain, secret, "127.0.0.1", port)
        xmpp.add_event_handler("session_start", lambda _: self.started.set())
        xmpp.register_handler(Callback("push", MatchXPath(f"{{{xmpp.default_ns}}}iq/{{{PUBSUB}}}pubsub"), self.notified))
        xmpp.connect()
        await self.stopping.wait()
        await xmpp.disconnect(wait=0)

    def notified(self, request):
        stanza, reply = Stanza(str(request)), request.reply()
        stanza.arrival = time.monotonic()
        if kind := self.errors.get(stanza.all("publish")[0].get("node")):
            condition = "item-not-found" if kind == "cancel" else "internal-server-error"
            reply["type"], reply["error"]["type"], reply["error"]["condition"] = "error", kind, condition
        reply.send()
        self.put(stanza)

    def __exit__(self, *_):
        self.loop.call_soon_threadsafe(self.stopping.set)
        self.thread.join(TIMEOUT)

    def wakes(self, client):
        """Waits for a notification to the client's registration."""
        return self.take("iq", containing=f'node="{node_of(client)}"')

    def has_woken(self, client):
        return bool(self.pending("iq", containing=f'node="{node_of(client)}"'))


@pytest.fixture(scope="module")
def hearth():
    with private_internet() as internet, Hearth(internet, size=3, config=component.LISTENER) as hearth:
        yield hearth


@pytest.fixture(scope="module")
def service(hearth):
    with PushService(component.register(hearth.node), component.SECRET, hearth.nodes[0].ports["components"]) as service:
        yield service


@pytest.fixture(scope="module")
def remote_service(hearth):
    with Prosody(hearth.internet) as prosody, PushService(f"pubsub.{prosody.domain}", COMPONENT_SECRET, prosody.component_port) as service:
        hearth.allow(service.domain, "push")
        yield service


@pytest.fixture(params=["service", pytest.param("remote_service", marks=pytest.mark.needs("prosody"))])
def any_service(request):
    return request.getfixturevalue(request.param)


@pytest.fixture(autouse=True)
def cleanup(hearth):
    with tidy(hearth):
        yield


@pytest.fixture
def sender(hearth):
    return hearth.online()


def node_of(client):
    return f"node-of-{client.name}"


def enable(client, domain, options=OPTIONS):
    content = form(f"{PUBSUB}#publish-options", options)
    return client.ask(f"<enable xmlns='{PUSH}' jid='{domain}' node='{node_of(client)}'>{content}</enable>", kind="set")


def phone(hearth, service, node=None):
    """An available client with a resumable session and a registration."""
    client = hearth.login(resource="phone", node=node)
    client.enabled = client.send(f"<enable xmlns='{SM}' resume='true'/>").take("enabled")
    assert enable(client, service.domain).get("type") == "result"
    return client.available()


def log_out(hearth, client):
    client.logout()
    eventually(lambda: not registrations(hearth, client)[0]["connected"], "the end of the session")
    return client


def logged_out(hearth, service):
    return log_out(hearth, phone(hearth, service))


def detach(hearth, client):
    client.settle().send(f"<a xmlns='{SM}' h='{client.handled}'/>").settle().drop()
    eventually(lambda: not hearth.node.sessions()[client.full]["secure"], "a detached session")
    return client


def registrations(hearth, client):
    return get(hearth.node, f"/users/{client.name}/push")["registrations"]


def fields(element):
    return {field.get("var"): field.findtext("{*}value") for field in element.findall(".//{*}field")}


def wait_for_due_notifications(hearth, service, sender):
    """Notifications for earlier messages have arrived when that for a later one has."""
    other = logged_out(hearth, service)
    sender.say(other.jid, "barrier")
    service.wakes(other)


# Notifications


def test_a_notification_has_the_clients_form_and_neither_sender_nor_text(hearth, any_service, sender):
    ann = logged_out(hearth, any_service)
    sender.say(ann.jid, "confidential")
    request = any_service.wakes(ann)
    assert (request.get("from"), request.get("to"), request.get("type")) == (DOMAIN, any_service.domain, "set")
    assert fields(request.all("publish-options")[0]) == {"FORM_TYPE": f"{PUBSUB}#publish-options", **OPTIONS}
    summary = fields(request.xml.find(f".//{{{PUSH}}}notification"))
    assert (summary["FORM_TYPE"], summary["last-message-body"]) == ("urn:xmpp:push:summary", "New message")
    assert "confidential" not in request and sender.jid not in request
    assert hearth.online(ann.name).take("message").body == "confidential"


def test_properties_add_the_sender_and_the_text(hearth, service, sender):
    ann = logged_out(hearth, service)
    with hearth.setting("xmpp.push.includeSender", "true"), hearth.setting("xmpp.push.includeBody", "true"):
        sender.say(ann.jid, "public")
        summary = fields(service.wakes(ann).all("notification")[0])
    assert (summary["last-message-sender"].partition("/")[0], summary["last-message-body"]) == (sender.jid, "public")


def test_a_detached_session_is_woken_while_another_device_is_online_and_resumes(hearth, any_service, sender):
    ann = detach(hearth, phone(hearth, any_service))
    desk = hearth.online(ann.name, "desk")
    sender.say(ann.jid, "hello")
    desk.take("message", body="hello")
    any_service.wakes(ann)
    again = hearth.connect().authenticate(ann.name)
    again.send(f"<resume xmlns='{SM}' previd='{ann.enabled.get('id')}' h='{ann.handled}'/>").take("resumed")
    assert again.take("message", child="body").body == "hello"


def test_a_connected_client_is_woken_only_if_it_does_not_acknowledge(hearth, service, sender):
    awake, asleep = phone(hearth, service), phone(hearth, service)
    asleep.acknowledges = False
    sent = time.monotonic()
    sender.say(awake.jid, "hello").say(asleep.jid, "hello")
    assert service.wakes(asleep).arrival - sent > 4
    wait_for_due_notifications(hearth, service, sender)
    assert not service.has_woken(awake)


def test_encrypted_messages_calls_and_invitations_wake_and_chat_states_and_receipts_do_not(hearth, service, sender):
    silent = ["<composing xmlns='http://jabber.org/protocol/chatstates'/>", "<received xmlns='urn:xmpp:receipts' id='1'/>"]
    waking = [
        "<encrypted xmlns='eu.siacs.conversations.axolotl'><header sid='1'/><payload>c2VjcmV0</payload></encrypted>",
        "<propose xmlns='urn:xmpp:jingle-message:0' id='call'><description xmlns='urn:xmpp:jingle:apps:rtp:1' media='audio'/></propose>",
        f"<x xmlns='jabber:x:conference' jid='tea@conference.{DOMAIN}'/>",
    ]
    quiet, invited = detach(hearth, phone(hearth, service)), logged_out(hearth, service)
    for content in silent:
        sender.message(quiet.jid, content + "<store xmlns='urn:xmpp:hints'/>").message(quiet.full, content)
    for content in waking:
        ann = logged_out(hearth, service)
        sender.message(ann.jid, content)
        service.wakes(ann)
    sender.message(sender.create_room(), f"<x xmlns='{MUC}#user'><invite to='{invited.jid}'/></x>", kind="normal")
    service.wakes(invited)
    assert not service.has_woken(quiet)


def test_a_blocked_sender_wakes_nobody(hearth, service, sender):
    ann = phone(hearth, service)
    ann.change(f"<block xmlns='urn:xmpp:blocking'><item jid='{sender.jid}'/></block>")
    log_out(hearth, ann)
    sender.say(ann.jid, "unwanted")
    wait_for_due_notifications(hearth, service, sender)
    assert not service.has_woken(ann)


def test_a_room_message_wakes_a_detached_occupant(hearth, service, sender):
    room, ann = sender.create_room(), phone(hearth, service)
    ann.join(room, "ann")
    detach(hearth, ann)
    sender.say(room, "hello", kind="groupchat")
    assert service.wakes(ann).get("from") == DOMAIN


def test_messages_from_a_remote_user_and_a_remote_room_wake(hearth, service):
    with scripted_peers(hearth) as start_peer:
        peer, ann, bob = start_peer(), logged_out(hearth, service), phone(hearth, service)
        room = f"tea@conference.{peer.domain}"
        bob.presence(f"{room}/bob", content=f"<x xmlns='{MUC}'/>")
        detach(hearth, bob)
        peer.send(chat(peer.jid(), ann.jid, "hello"))
        peer.send(f"<message from='{room}/cid' to='{bob.full}' type='groupchat'><body>hello</body></message>")
        assert service.wakes(ann) and service.wakes(bob)


def test_a_burst_is_coalesced(hearth, service, sender):
    ann = logged_out(hearth, service)
    sender.say(ann.jid, *numbers(10))
    first = service.wakes(ann)
    sender.say(ann.jid, *numbers(10, 20))
    assert service.wakes(ann).arrival - first.arrival > INTERVAL - 1
    wait_for_due_notifications(hearth, service, sender)
    assert not service.has_woken(ann)


# Registrations


def test_the_api_lists_and_deletes_registrations_without_their_secrets(hearth, service, sender):
    ann = phone(hearth, service)
    assert PUSH in [one.get("var") for one in ann.query(f"<query xmlns='{DISCO_INFO}'/>", ann.jid).all("feature")]
    (listed,) = registrations(hearth, ann)
    assert (listed["service"], listed["connected"], listed["failures"]) == (service.domain, True, 0)
    assert listed["created"] and node_of(ann) not in str(listed) and OPTIONS["secret"] not in str(listed)
    log_out(hearth, ann)
    path = f"/users/{ann.name}/push/{listed['id']}"
    assert call(hearth.node, "DELETE", path).ok
    assert (call(hearth.node, "DELETE", path).status_code, registrations(hearth, ann)) == (404, [])
    sender.say(ann.jid, "hello")
    wait_for_due_notifications(hearth, service, sender)
    assert not service.has_woken(ann)


def test_enabling_again_replaces_the_registration_and_disabling_ends_it(hearth, service, sender):
    ann = logged_out(hearth, service)
    again = hearth.login(ann.name)
    assert enable(again, service.domain, {"secret": "new"}).get("type") == "result"
    assert len(registrations(hearth, ann)) == 1
    log_out(hearth, again)
    sender.say(ann.jid, "hello")
    assert fields(service.wakes(ann).all("publish-options")[0])["secret"] == "new"
    hearth.login(ann.name).change(f"<disable xmlns='{PUSH}' jid='{service.domain}' node='{node_of(ann)}'/>")
    assert registrations(hearth, ann) == []


def test_a_service_at_a_forbidden_domain_is_refused(hearth, sender):
    assert enable(sender, "push.forbidden.example").get("type") == "error"
    assert registrations(hearth, sender) == []


def test_only_consecutive_cancel_errors_count_as_failures(hearth, any_service, sender):
    gone, busy = logged_out(hearth, any_service), logged_out(hearth, any_service)
    any_service.errors |= {node_of(gone): "cancel", node_of(busy): "wait"}
    for client in (busy, gone):
        sender.say(client.jid, "hello")
        any_service.wakes(client)
    eventually(lambda: registrations(hearth, gone)[0]["failures"] == 1, "a failure")
    assert registrations(hearth, busy)[0]["failures"] == 0
    any_service.errors.clear()
    sender.say(gone.jid, "again")
    eventually(lambda: registrations(hearth, gone)[0]["failures"] == 0, "a success")


def test_sixteen_cancel_errors_end_a_registration_and_wait_errors_do_not(hearth, service, sender):
    gone, busy = logged_out(hearth, service), logged_out(hearth, service)
    service.errors |= {node_of(gone): "cancel", node_of(busy): "wait"}
    for failures in range(16):
        eventually(lambda failures=failures: [one["failures"] for one in registrations(hearth, gone)] == [failures], f"{failures} failures")
        sender.say(gone.jid, "hello").say(busy.jid, "hello")
        service.wakes(gone)
    eventually(lambda: registrations(hearth, gone) == [], "the end of the registration")
    assert service.wakes(busy) and [one["failures"] for one in registrations(hearth, busy)] == [0]
    service.errors.clear()


# Sessions


def test_a_session_with_push_outlasts_the_usual_detach_time(hearth, service):
    with hearth.setting("xmpp.session.detach.timeout", "1000"):
        ann, plain = phone(hearth, service), hearth.online()
        plain.send(f"<enable xmlns='{SM}' resume='true'/>").take("enabled")
        detach(hearth, ann)
        plain.drop()
        eventually(lambda: plain.full not in hearth.node.sessions(), "the end of the session without push")
        assert ann.full in hearth.node.sessions()


def test_the_phones_of_a_dead_node_are_woken_and_stay_registered(hearth, service):
    doomed = hearth.nodes[-1]
    ann = detach(hearth, phone(hearth, service, doomed))
    crash(doomed)
    service.wakes(ann)
    hearth.online().say(ann.jid, "hello")
    service.wakes(ann)
    assert len(registrations(hearth, ann)) == 1
    hearth.start()


@pytest.mark.timing
def test_an_unanswered_notification_is_repeated_as_soon_as_the_links_have_a_new_owner(hearth):
    with scripted_peers(hearth) as start_peer:
        peer = start_peer("push")
        ann = logged_out(hearth, peer)
        hearth.online().say(ann.jid, "hello")
        peer.take("iq", containing=node_of(ann))
        timeout = time.monotonic() + 30  # of the request
        crash(hearth.owner(peer.domain))
        peer.answer(peer.take("iq", containing=node_of(ann)))
        assert time.monotonic() < timeout
    hearth.start()
