"""Programs send, edit and retract messages with attachments through the API, and mark them as read.

The support agent's program has a key for that one account. It follows the feed with updates, and also asks for the messages of others."""

import asyncio
import dataclasses
import hashlib

from harness.node import DOMAIN, jid
from stress import monitor
from stress.api import HEARTH, OPENFIRE, Api
from stress.checkers import updates
from stress.history import Event
from stress.workloads import Base

AGENT, ROOM = "agent", "cases"
ROOM_JID = f"{ROOM}@conference.{DOMAIN}"
# Only so many of a conversation's latest messages are changed and read, so that reads and changes meet.
RECENT = 6
FEED_TIMEOUT = 120


@dataclasses.dataclass
class Conversation:
    """One task writes to it, so its changes have an order. Only the author's messages are changed."""

    author: str
    reader: str
    is_room: bool = False
    # The latest change of each acknowledged message, by id.
    messages: dict[str, Event] = dataclasses.field(default_factory=dict)

    def __str__(self) -> str:
        return f"{self.reader} with {self.contact}"

    @property
    def contact(self) -> str:
        """What the reader calls the conversation."""
        return ROOM_JID if self.is_room else jid(self.author)

    def archive(self, user: str) -> str:
        return f"rooms/{ROOM}" if self.is_room else f"users/{user}"

    def recent(self) -> list[Event]:
        return list(self.messages.values())[-RECENT:]


def content(message: dict) -> dict:
    """The fields that the author has set."""
    if message["retracted"]:
        return {"retracted": True} | {name: message[name] for name in ("body", "attachments", "metadata") if message[name]}
    return {name: message[name] for name in ("body", "attachments", "metadata", "replyTo", "thread") if message[name]}


class Workload(Base):
    signs_of_progress = ("change", "shown", "reported", "marked", "counted", "uploaded", "disclosed", "denied")

    async def prepare(self) -> None:
        self.private = Conversation("customer", "accountant")
        self.conversations = [Conversation("customer", AGENT), Conversation(AGENT, "supplier"), Conversation("supplier", AGENT, is_room=True), self.private]
        for name in (AGENT, "customer", "supplier", "accountant"):
            await self.api.create_mailbox(name)
        await self.api.create_room(ROOM)
        await self.api.call("POST", f"{OPENFIRE}/chatrooms/{ROOM}/members/{AGENT}")
        _, self.key = await self.company.issue_key("archive:read", "chat:write", account=AGENT)
        self.company.spawn(self.follow((await self.api.get(f"{HEARTH}/messages", to=AGENT))["next"]))

    def loops(self):
        return [*(self.repeat(1.5, self.write, one) for one in self.conversations), self.repeat(0.7, self.read), self.repeat(3, self.overreach)]

    def key_of(self, user: str) -> str:
        return self.key if user == AGENT else ""

    async def write(self, conversation: Conversation) -> None:
        standing = [one for one in conversation.recent() if "retracted" not in one.content]
        # Also in the room, whose events are in the same feed.
        async with self.company.archived_chats.passing():
            if standing:
                (action,) = self.rng.choices([self.send, self.edit, self.retract, self.mark_read, self.answer], [8, 6, 2, 2, 1])
                await action(conversation, self.rng.choice(standing))
            else:
                await self.send(conversation, None)

    async def upload(self, owner: str) -> str:
        data, query = self.rng.randbytes(self.rng.randrange(1, 50_000)), {"name": "scan.png", "from": owner}
        response = await self.api.call("POST", f"{HEARTH}/files", key=self.key_of(owner), headers={"Content-Type": "image/png"}, params=query, data=data)
        return self.history.record("uploaded", url=response.json()["url"], digest=hashlib.sha256(data).hexdigest()).url

    async def post(self, conversation: Conversation, sender: str, recipient: str, fields: dict) -> str:
        message = {"from": sender, "to": ROOM_JID if conversation.is_room else recipient, **fields}
        return (await self.api.call("POST", f"{HEARTH}/messages", key=self.key_of(sender), json=message)).json()["id"]

    def begin_change(self, conversation: Conversation, id: str | None, fields: dict) -> Event:
        """The change may take effect from now on. It gets `done` once it is acknowledged, which the end of the run can prevent."""
        is_followed = AGENT in (conversation.author, conversation.reader)
        return self.history.record("change", conversation=str(conversation), id=id, content=fields, is_followed=is_followed, done=None)

    async def send(self, conversation: Conversation, earlier: Event | None) -> None:
        fields: dict = {"body": self.company.unique("text")}
        if earlier and self.rng.random() < 0.5:
            fields |= {"metadata": {"ticket": self.company.unique("ticket")}, "replyTo": earlier.id, "thread": self.company.unique("thread")}
        if earlier and self.rng.random() < 0.4:
            fields["attachments"] = [{"url": await self.upload(conversation.author)}]
        change = self.begin_change(conversation, None, fields)
        change.id = await self.post(conversation, conversation.author, conversation.reader, fields)
        change.done, conversation.messages[change.id] = self.history.now(), change

    async def change(self, conversation: Conversation, id: str, fields: dict, method: str, **more) -> None:
        change, author = self.begin_change(conversation, id, fields), conversation.author
        await self.api.call(method, f"{HEARTH}/{conversation.archive(author)}/messages/{id}", key=self.key_of(author), **more)
        change.done, conversation.messages[id] = self.history.now(), change

    async def edit(self, conversation: Conversation, message: Event) -> None:
        edit = {"body": self.company.unique("edit")}
        await self.change(conversation, message.id, message.content | edit, "PATCH", json=edit)

    async def retract(self, conversation: Conversation, message: Event) -> None:
        await self.change(conversation, message.id, {"retracted": True}, "DELETE")

    async def mark_read(self, conversation: Conversation, message: Event) -> None:
        """Always with `upTo`, because an attempt that has timed out could otherwise mark later messages."""
        mark = self.history.record("marked", conversation=str(conversation), up_to=message.id, done=None)
        path = f"{HEARTH}/users/{conversation.reader}/conversations/{conversation.contact}/read"
        await self.api.call("PUT", path, key=self.key_of(conversation.reader), json={"upTo": message.id})
        mark.done = self.history.now()

    async def answer(self, conversation: Conversation, message: Event) -> None:
        """The reader's own message marks all earlier ones as read."""
        mark = self.history.record("marked", conversation=str(conversation), up_to=conversation.recent()[-1].id, done=None)
        await self.post(conversation, conversation.reader, conversation.author, {"body": self.company.unique("answer"), "replyTo": message.id})
        mark.done = self.history.now()

    def record_shown(self, route: str, since: float, key: str, messages: list[dict]) -> None:
        for message in messages:
            self.history.record("shown", route=route, since=since, id=message["id"], content=content(message))
        if key:
            self.record_disclosed(route, messages)

    def record_disclosed(self, route: str, messages: list[dict]) -> None:
        for message in messages:
            self.history.record("disclosed", route=route, id=message["id"], parties=[message["from"], message["to"]], own=[jid(AGENT), ROOM_JID])

    async def fetch(self, api: Api, path: str, key: str, **query: object) -> tuple[float, dict]:
        """Also returns when the read began."""
        return self.history.now(), (await api.call("GET", f"{HEARTH}/{path}", key=key, params=query)).json()

    async def read(self) -> None:
        conversation = self.rng.choice(self.conversations)
        if not conversation.messages:
            return
        user = self.rng.choice([conversation.author, conversation.reader])
        path, key = f"{conversation.archive(user)}/messages", self.key_of(user)
        since, message = await self.fetch(self.api, f"{path}/{self.rng.choice(conversation.recent()).id}", key)
        self.record_shown(f"a message of {conversation.archive(user)}", since, key, [message])
        since, page = await self.fetch(self.api, path, key, updates="true", order="newest", limit=RECENT)
        self.record_shown(path, since, key, page["messages"])
        await self.count(self.api, conversation)

    async def count(self, api: Api, conversation: Conversation) -> None:
        path, key = f"users/{conversation.reader}/conversations", self.key_of(conversation.reader)
        since, page = await self.fetch(api, path, key)
        counts = {one["with"]: one["unread"] for one in page["conversations"]}
        unread = counts.get(conversation.contact, 0)
        self.history.record("counted", conversation=str(conversation), since=since, unread=unread, total=page["unread"], counts=list(counts.values()))
        self.record_shown(path, since, key, [one["lastMessage"] for one in page["conversations"]])

    async def overreach(self) -> None:
        """Asks with the agent's key for a conversation between two others."""
        if not self.private.messages:
            return
        id, other = self.rng.choice(self.private.recent()).id, f"users/{self.private.reader}"
        paths = [f"{other}/messages", f"{other}/conversations", *(f"{owner}/messages/{id}" for owner in (other, f"users/{AGENT}", f"rooms/{ROOM}"))]
        response = await self.api.call("GET", f"{HEARTH}/{(path := self.rng.choice(paths))}", also=(403, 404), key=self.key)
        self.history.record("denied" if response.status_code in (403, 404) else "admitted", route=path)

    async def follow(self, position: str) -> None:
        """The feed has no filter, so only the key keeps the rest of the company's messages out of it."""
        while True:
            since = self.history.now()
            events, position = await self.company.poll_messages(AGENT, position, self.key, updates="true")
            for event in events:
                self.history.record("reported", type=event["type"], id=event["data"]["id"], content=content(event["data"]))
            # The other type has the message as it was sent.
            self.record_shown("the feed", since, "", [event["data"] for event in events if event["type"] != "messages.created"])
            self.record_disclosed("the feed", [event["data"] for event in events])
            await asyncio.sleep(0.5)

    async def stop(self) -> None:
        await monitor.until(lambda: not any(updates.unreported(self.history)), FEED_TIMEOUT)
        self.history.record("followed")

    async def inspect(self) -> None:
        for node in self.company.nodes:
            await self.read_all(node)

    async def inspect_restored(self, node) -> None:
        await self.read_all(node)

    async def read_all(self, node) -> None:
        for conversation in self.conversations:
            await self.count(self.api.at(node), conversation)
            for owner in {conversation.archive(conversation.author), conversation.archive(conversation.reader)}:
                route, since = f"{owner} at node {node.index}", self.history.now()
                messages = await self.api.at(node).archive(owner, updates="true")
                self.record_shown(route, since, "", messages)
                self.history.record("listed", route=route, conversation=str(conversation), ids=[message["id"] for message in messages])
