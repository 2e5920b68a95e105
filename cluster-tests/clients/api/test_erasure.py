"""After any history, an export has everything that a user wrote, and after an erasure none of it is left anywhere."""

import random
import re

import pytest

from api.jobs import failures, submit
from harness import uploads
from harness.chat_api import archive_path, call, get, ready, send
from harness.cluster import start_cluster
from harness.login_tokens import issue
from harness.node import DOMAIN, Node, jid
from harness.paths import ROOT
from harness.rest import create_user
from harness.seeds import SEED
from harness.xmpp import component
from harness.xmpp.client import wait_for_pubsub
from harness.xmpp.device import BIND, Device
from harness.xmpp.muc import MUC, form
from harness.xmpp.pubsub import PUBSUB
from harness.xmpp.stanzas import change
from harness.xmpp.user import User, body, create_room

pytestmark = pytest.mark.smoke


class Author:
    """A user who stores texts in every way. `friend` is online, and `absent` is not."""

    def __init__(self, node, name):
        self.node, self.name, self.profile = node, name, {}
        self.client, self.friend = User(node, name), User(node)
        self.friend.send("<presence/>").settle()
        self.absent = f"{name}-absent"
        create_user(node, self.absent)

    def rename(self):
        old, self.name = self.name, f"{self.name}x"
        assert self.node.api("PUT", f"/users/{old}", json={"username": self.name, **self.profile}).ok
        self.client = User(self.node, self.name)

    def edit(self, **fields):
        self.profile |= fields
        assert self.node.api("PUT", f"/users/{self.name}", json=self.profile).ok

    def room(self, **settings):
        room = create_room(self.node, self.friend.jid, canOccupantsInvite=True, registrationEnabled=True, **settings)
        for user, nick in ((self.friend, "Friend"), (self.client, "Author")):
            # `join` could take the subject of an earlier room for its answer.
            user.send(f"<presence to='{room}/{nick}'><x xmlns='{MUC}'/></presence>")
            user.expect("presence", sender=f"{room}/{nick}", code=110)
        return room

    def full_name(self, text):
        self.edit(name=text)

    def user_property(self, text):
        self.edit(properties=[{"key": "note", "value": text}])

    def replaced_email(self, text):
        self.edit(email=f"{text}@mail.example")
        self.edit(email="later@mail.example")

    def email_from_a_job(self, text):
        line = {"method": "PUT", "path": f"/users/{self.name}", "body": self.profile | {"email": f"{text}@mail.example"}}
        assert failures(self.node, submit(self.node, [line])) == {}

    def contact_name(self, text):
        contact = {"jid": jid(self.absent), "nickname": text, "subscriptionType": 0}
        assert self.node.api("POST", f"/users/{self.name}/roster", json=contact).ok

    def subscription_request(self, text):
        self.client.send(f"<presence type='subscribe' to='{self.friend.jid}'><status>{text}</status></presence>")

    def vcard(self, text):
        change(self.client, f"<vCard xmlns='vcard-temp'><DESC>{text}</DESC></vCard>")

    def room_message(self, text):
        self.client.say(self.room(), body(text))

    def unlogged_room_message(self, text):
        self.client.message(self.room(logEnabled=False), body(text))

    def subject(self, text):
        self.client.message(self.room(), f"<subject>{text}</subject>")

    def reserved_nickname(self, text):
        change(self.client, f"<query xmlns='jabber:iq:register'>{form('register', muc__register_roomnick=text)}</query>", self.room())

    def invitation(self, text):
        invite = f"<invite to='{jid(self.absent)}'><reason>{text}</reason></invite>"
        self.client.message(self.room(), f"<x xmlns='{MUC}#user'>{invite}</x>", kind="normal")

    def message_in_a_destroyed_room(self, text):
        room = self.room()
        self.client.say(room, body(text))
        assert self.node.api("DELETE", f"/chatrooms/{room.partition('@')[0]}").ok

    def private_room_message(self, text):
        self.client.message(f"{self.room()}/Friend", body(text))

    def chat(self, text):
        self.client.message(self.friend.jid, body(text))

    def offline_message(self, text):
        self.client.message(jid(self.absent), body(text))

    def message_without_a_body(self, text):
        self.client.message(jid(self.absent), f"<note xmlns='urn:example:notes'>{text}</note>", kind="normal")

    def message_to_a_component(self, text):
        gateway = component.connect(self.node, component.register(self.node))
        self.client.message(f"bot@{gateway.domain}", body(text))
        gateway.expect("message")

    def status(self, text):
        self.client.send(f"<presence><status>{text}</status></presence>")

    def private_xml(self, text):
        change(self.client, f"<query xmlns='jabber:iq:private'><notes xmlns='urn:example:notes'>{text}</notes></query>")

    def privacy_list(self, text):
        change(self.client, f"<query xmlns='jabber:iq:privacy'><list name='{text}'><item action='allow' order='1'/></list></query>")

    def publish(self, text, to=""):
        item = f"<item><note xmlns='urn:example:notes'>{text}</note></item>"
        change(self.client, f"<pubsub xmlns='{PUBSUB}'><publish node='{self.friend.user}'>{item}</publish></pubsub>", to)

    def post_in_a_shared_node(self, text):
        service, is_open = f"pubsub.{DOMAIN}", "<field var='pubsub#publish_model'><value>open</value></field>"
        create = f"<create node='{self.friend.user}'/><configure><x xmlns='jabber:x:data' type='submit'>{is_open}</x></configure>"
        change(self.friend, f"<pubsub xmlns='{PUBSUB}'>{create}</pubsub>", service)
        self.publish(text, service)

    def device_name(self, text):
        assert "<success" in Device(self.name, text).by_password(self.node, more=BIND).answer

    def file(self, text):
        uploads.put(self.node, uploads.People(), self.name, f"{text}.txt", text.encode())

    def app_password(self, text):
        issue(self.node, self.name, name=text)

    def post(self, to, text="Hello", **fields):
        """Sends a message through the API and returns its id."""
        return send(self.node, to, text, self.name, **fields)["id"]

    def patch(self, owner, id, text):
        assert call(self.node, "PATCH", f"{archive_path(owner)}/{id}", json={"body": text}).ok

    def metadata(self, text):
        self.post(self.friend.jid, metadata={"note": text})

    def payload(self, text):
        self.post(self.absent, None, metadata={"note": text})

    def attachment(self, text):
        self.post(self.friend.jid, attachments=[{"url": f"https://files.example/{text}"}])

    def attachment_description(self, text):
        self.post(self.room(), attachments=[{"url": "https://files.example/photo", "description": text}])

    def thread(self, text):
        self.post(self.friend.jid, thread=text)

    def reply(self, text):
        self.post(self.friend.jid, text, replyTo=send(self.node, self.name, "A question", self.friend.user)["id"])

    def edited_message(self, text):
        self.patch(self.name, self.post(self.friend.jid), text)

    def edited_room_message(self, text):
        room = self.room()
        self.patch(room, self.post(room), text)

    def reaction(self, text):
        self.friend.message(jid(self.name), body("Good news"), "news").settle()
        self.client.message(self.friend.jid, reactions("news", text))

    def room_reaction(self, text):
        room = self.room()
        self.client.message(room, reactions(self.friend.say(room, body("Good news"), room), text))

    def file_through_the_api(self, text):
        answer = call(self.node, "POST", "/files", params={"name": f"{text}.txt", "from": self.name}, data=text)
        assert answer.status_code == 201, answer.text
        return answer.json()["url"]


def reactions(id, text):
    return f"<reactions xmlns='urn:xmpp:reactions:0' id='{id}'><reaction>{text}</reaction></reactions><store xmlns='urn:xmpp:hints'/>"


# What the chat API stores or shows besides the text of a message.
CHAT_WRITERS = [
    Author.metadata,
    Author.payload,
    Author.attachment,
    Author.attachment_description,
    Author.thread,
    Author.reply,
    Author.edited_message,
    Author.edited_room_message,
    Author.reaction,
    Author.room_reaction,
]

# The ways in which each collection of the state gets a user's text. A new collection fails the test until it is listed here.
WRITERS = {
    "users": [Author.full_name, Author.user_property],
    "rosters": [Author.contact_name, Author.subscription_request],
    "vcards": [Author.vcard],
    "rooms": [Author.room_message, Author.unlogged_room_message, Author.subject, Author.reserved_nickname],
    "sessions": [Author.status],
    "messages": [
        Author.chat,
        Author.offline_message,
        Author.message_without_a_body,
        Author.private_room_message,
        Author.invitation,
        Author.message_in_a_destroyed_room,
        *CHAT_WRITERS,
    ],
    "audit": [Author.replaced_email],
    "private": [Author.private_xml],
    "blocks": [Author.privacy_list],
    "pubsub": [Author.publish, Author.post_in_a_shared_node],
    "devices": [Author.device_name],
    "jobs": [Author.email_from_a_job],
    "files": [Author.file, Author.file_through_the_api],
    "login_tokens": [Author.app_password],
    "components": [Author.message_to_a_component],
}
# These hold only names, which the state crate's `name_reuse` test covers, and what administrators have written.
WITHOUT_USER_TEXT = {"lockouts", "groups", "services", "properties", "nodes", "logins", "keys", "changes", "webhooks", "cleanups", "certificates"}
WITHOUT_USER_TEXT |= {"communication_rules", "shared_bookmarks", "undeletions", "known_networks", "atomic"}
# These need another server: see `test_oidc.py` and `test_federation_rights.py`.
TESTED_ELSEWHERE = {"identities", "federation"}


def test_every_collection_is_covered():
    collections = re.findall(r"(\w+): \w+ = \d+,", (ROOT / "src/state/lib.rs").read_text())
    assert sorted(collections) == sorted([*WRITERS, *WITHOUT_USER_TEXT, *TESTED_ELSEWHERE])


def readable(node, starts):
    """A backup, which has the state and the tables, and what the feeds and the audit log return."""
    feeds = [call(node, "GET", path, params={"after": start, "limit": 1000}) for path, start in starts.items()]
    feeds.append(call(node, "GET", "/messages", params={"after": starts["/messages"], "limit": 1000, "updates": "true"}))
    answers = [*feeds, call(node, "GET", "/backup"), node.api("GET", "/logs/security?limit=5000")]
    assert all(answer.ok for answer in answers)
    return b"".join(answer.content for answer in answers)


@pytest.mark.parametrize("seed", [SEED, SEED + 1])
def test_an_export_has_every_text_and_an_erasure_leaves_none(seed):
    choice = random.Random(seed)
    node = Node(uploads.LISTENER + component.LISTENER).serving()
    try:
        wait_for_pubsub(node, User(node).user)
        starts = {path: get(node, path)["next"] for path in ("/changes", "/messages")}
        erased, bystander = Author(node, "erased"), Author(node, "bystander")
        steps = [(author, writer) for author in (erased, bystander) for writers in WRITERS.values() for writer in writers]
        steps += [(erased, Author.rename)] * (seed % 2 * 2)
        choice.shuffle(steps)
        # A rename would end the session that has the status.
        steps.sort(key=lambda step: step[1] is Author.status)
        texts = {erased: {}, bystander: {}}
        for author, step in steps:
            if step is Author.rename:
                author.rename()
                continue
            texts[author][step.__name__] = text = "".join(choice.choices("BCDFGHJKLMNPQRSTVWXZ", k=20))
            step(author, text)
            author.client.settle()

        def found(author, data):
            # Compression can replace a few letters of a random text with a reference to another.
            return {name for name, text in texts[author].items() if any(text[start : start + 8].encode() in data for start in range(13))}

        assert found(erased, call(node, "GET", f"/users/{erased.name}/export").content) == set(texts[erased])
        before = readable(node, starts)
        assert found(erased, before) == set(texts[erased])
        assert call(node, "POST", f"/users/{erased.name}/erasure?messages=true").ok
        after = readable(node, starts)
        assert found(erased, after) == set()
        assert found(bystander, after) == set(texts[bystander])
        assert get(node, "/audit/verification")["intact"]
    finally:
        node.kill()


@pytest.fixture(scope="module")
def nodes():
    nodes = ready(start_cluster(config=uploads.LISTENER))
    yield nodes
    for node in nodes:
        node.kill()


def chat_routes(node, user, start, paths):
    """What each route of the chat API shows to a user's applications. `paths` are those of single messages."""
    conversations = get(node, f"/users/{user}/conversations")
    rooms = [one["with"] for one in conversations["conversations"] if "@conference." in one["with"]]
    lists = {archive_path(owner): get(node, archive_path(owner), updates="true")["messages"] for owner in (user, *rooms)}
    paths |= {f"{path}/{message['id']}" for path, messages in lists.items() for message in messages}
    singles = [call(node, "GET", path) for path in paths]
    assert {answer.status_code for answer in singles} <= {200, 404}
    feed = get(node, "/messages", after=start, updates="true", limit=1000)
    return {"conversations": str(conversations), "lists": str(lists), "singles": "".join(answer.text for answer in singles), "feed": str(feed)}


def test_no_node_shows_what_an_erased_user_did_through_the_chat_api(nodes):
    author, paths = Author(nodes[0], "chatty"), set()
    friend, start = author.friend.user, get(nodes[0], "/messages")["next"]
    # The payload goes to the friend too, so that one user's routes show everything.
    author.absent = friend
    for writer in CHAT_WRITERS:
        writer(author, f"secret-{writer.__name__}.")
        author.client.settle()
    author.post(friend, "secret-last.")
    texts = {writer.__name__ for writer in CHAT_WRITERS} | {"last"}

    def found(node):
        return {route: set(re.findall(r"secret-(\w+)\.", text)) for route, text in chat_routes(node, friend, start, paths).items()}

    # This also fills each node's cache of conversations.
    for node in nodes:
        last = {"last", "attachment_description", "edited_room_message", "room_reaction"}
        assert found(node) == {"conversations": last, "lists": texts, "singles": texts, "feed": texts}
        assert get(node, f"/users/{friend}/conversations")["unread"] > 0
    assert call(nodes[1], "POST", f"/users/{author.name}/erasure?messages=true").ok
    for node in nodes:
        assert found(node) == {"conversations": set(), "lists": set(), "singles": set(), "feed": set()}
        page = get(node, f"/users/{friend}/conversations")
        assert page["unread"] == 0
        assert [(one["lastMessage"]["body"], one["lastMessage"]["reactions"]) for one in page["conversations"]] == [("Good news", [])] * 2


@pytest.mark.parametrize("messages", ["true", "false"])
def test_an_erasure_takes_the_uploads_read_markers_and_keys_of_the_account(nodes, messages):
    first = nodes[0]
    author = Author(first, f"reader-{messages}")
    name, room, url = author.name, author.room(), author.file_through_the_api("photo")
    key = call(first, "POST", "/keys", json={"name": name, "account": name, "scopes": ["archive:read", "chat:write"], "expires": None}).json()["key"]
    for to, contact in ((name, author.friend.user), (room, room)):
        send(first, to, "Read me", author.friend.user)
        assert call(first, "PUT", f"/users/{name}/conversations/{contact}/read", key).ok

    def unread(node, key=None):
        return {one["with"]: one["unread"] for one in get(node, f"/users/{name}/conversations", key)["conversations"]}

    def has_markers():
        return "urn:xmpp:mds:displayed" in call(first, "GET", f"/users/{name}/export").text

    assert has_markers()
    for node in nodes:
        assert unread(node, key) == {author.friend.jid: 0, room: 0}
        assert uploads.https(node, "GET", url).data == b"photo"
    assert call(nodes[1], "POST", f"/users/{name}/erasure?messages={messages}").ok

    # Nor does the next holder of the name inherit them.
    create_user(first, name)
    assert first.api("POST", f"/chatrooms/{room.partition('@')[0]}/members/{name}").ok
    assert not has_markers()
    for node in nodes:
        assert unread(node) == {room: 1}
        assert call(node, "GET", f"/users/{name}/messages", key).status_code == 401
        assert call(node, "GET", f"/keys/{name}").status_code == 404
        assert uploads.https(node, "GET", url).status == 404


def test_an_export_has_no_audit_entries_of_an_earlier_holder_of_the_name(node):
    def create(name, full_name):
        assert node.api("POST", "/users", json={"username": name, "password": "secret", "name": full_name}).ok

    create("mira", "Mira Holt")
    create("taken", "First Holder")
    assert node.api("DELETE", "/users/taken").ok
    create("taken", "Second Holder")
    assert "First Holder" not in call(node, "GET", "/users/taken/export").text
    assert node.api("DELETE", "/users/taken").ok
    assert node.api("PUT", "/users/mira", json={"username": "taken"}).ok
    export = call(node, "GET", "/users/taken/export").text
    assert "created new user mira" in export and "Holder" not in export
