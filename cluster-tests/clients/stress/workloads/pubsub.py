"""A user publishes to PubSub nodes, to which another subscribes."""

from harness.node import DOMAIN
from harness.xmpp.pubsub import PUBSUB
from harness.xmpp.streams import form
from stress.api import HEARTH
from stress.client import Client
from stress.workloads import Base

SERVICE = f"pubsub.{DOMAIN}"
ITEMS = 30


async def ask(client: Client, kind: str, request: str):
    return await client.ask(kind, f"<pubsub xmlns='{PUBSUB}'>{request}</pubsub>", SERVICE)


class Workload(Base):
    async def prepare(self) -> None:
        self.publisher, self.subscriber, self.topics = await self.start_client("editor"), await self.start_client("subscriber"), []

    def loops(self):
        return [self.repeat(1, self.publish)]

    async def publish(self) -> None:
        topic, settings = self.company.unique("topic"), form(f"{PUBSUB}#node_config", {"pubsub#max_items": ITEMS, "pubsub#persist_items": 1})
        if await ask(self.publisher, "set", f"<create node='{topic}'/><configure>{settings}</configure>") is None:
            return
        self.topics.append(topic)
        is_subscribed = await ask(self.subscriber, "set", f"<subscribe node='{topic}' jid='subscriber@{DOMAIN}'/>") is not None
        for _ in range(ITEMS):
            await self.publisher.online()
            is_listening = is_subscribed and self.subscriber.is_online.is_set() and self.subscriber.announced
            text = self.company.new_message("editor", stores=[topic], listeners=[self.subscriber.jid] if is_listening else [])
            item = f"<item id='{text}'><note xmlns='urn:example:note'>{text}</note></item>"
            if await ask(self.publisher, "set", f"<publish node='{topic}'>{item}</publish>") is not None:
                self.history.record("acknowledged", text=text)
            await self.company.pause(2)

    async def inspect(self) -> None:
        for topic in self.topics:
            items = await ask(self.subscriber, "get", f"<items node='{topic}'/>")
            texts = [] if items is None else [note.text for note in items.iterfind(".//{*}note")]
            self.history.record("stored", store=topic, node=self.subscriber.node.index, texts=texts)

    async def inspect_restored(self, node) -> None:
        """The id of an item is its text."""
        for topic in self.topics:
            items = (await self.api.at(node).get(f"{HEARTH}/pubsub/{SERVICE}/{topic}"))["items"]
            self.history.record("stored", store=topic, node=node.index, texts=[item["id"] for item in items])
