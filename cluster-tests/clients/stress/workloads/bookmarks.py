"""A user joins and leaves a group whose shared bookmarks change, and reads the bookmarks in both formats after each change."""

from harness.node import DOMAIN
from harness.xmpp.pubsub import PUBSUB
from stress.api import HEARTH, OPENFIRE
from stress.workloads import Base

GROUP, ROOMS = "Sales", ("leads", "canteen")
# Names by room. One of these rooms is also shared at times.
OWN = {"canteen": "Lunch", "lobby": "Lobby"}


def legacy_list(content: str = "") -> str:
    return f"<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'>{content}</storage></query>"


class Workload(Base):
    signs_of_progress = ("bookmarks",)

    async def prepare(self) -> None:
        self.client, self.is_member, self.shared = await self.start_client("seller"), False, {}
        await self.api.call("POST", f"{HEARTH}/groups", json={"name": GROUP})
        for room in ROOMS:
            await self.api.create_room(room)
        own = "".join(f"<conference jid='{room}@conference.{DOMAIN}' name='{name}'/>" for room, name in OWN.items())
        await self.client.ask("set", legacy_list(own))

    def loops(self):
        return [self.repeat(2, self.change_and_read)]

    async def change_and_read(self) -> None:
        await self.rng.choice([self.change_membership, self.change_bookmark])()
        if (result := await self.client.ask("get", legacy_list())) is not None:
            self.record("XEP-0048", [(one.get("jid"), one.get("name")) for one in result.iterfind(".//{*}conference")])
        if (result := await self.client.ask("get", f"<pubsub xmlns='{PUBSUB}'><items node='urn:xmpp:bookmarks:1'/></pubsub>")) is not None:
            self.record("XEP-0402", [(one.get("id"), one.find("{*}conference").get("name")) for one in result.iterfind(".//{*}item")])

    async def change_membership(self) -> None:
        await self.api.call("DELETE" if self.is_member else "POST", f"{OPENFIRE}/users/{self.client.name}/groups/{GROUP}")
        self.is_member = not self.is_member

    async def change_bookmark(self) -> None:
        room, name = self.rng.choice(ROOMS), self.company.unique("name")
        if room in self.shared and self.rng.random() < 0.3:
            await self.api.call("DELETE", f"{HEARTH}/bookmarks/{room}")
            del self.shared[room]
        else:
            await self.api.call("PUT", f"{HEARTH}/bookmarks/{room}", json={"name": name, "groups": [GROUP]})
            self.shared[room] = name

    def record(self, protocol: str, bookmarks: list[tuple[str, str]]) -> None:
        seen = [(jid.partition("@")[0], name) for jid, name in bookmarks]
        self.history.record("bookmarks", protocol=protocol, seen=seen, own=OWN, shared=dict(self.shared), is_member=self.is_member)
