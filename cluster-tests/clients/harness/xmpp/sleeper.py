"""A phone that sleeps through changes of its roster and of its contacts' presence."""

import asyncio
import secrets

from harness.node import DOMAIN, Node
from harness.rest import create_user
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Raw
from harness.xmpp.conversation import CLIENT, SM, Stream


class Sleeper:
    """`office` is the node that its colleague and its administrator use."""

    def __init__(self, office: Node) -> None:
        self.office, self.name, self.handled = office, f"sleeper{secrets.token_hex(4)}", 0
        self.jid, self.colleague = f"{self.name}@{DOMAIN}/phone", f"with{self.name}"
        self.roster: set[str] = set()
        self.online: set[str] = set()
        self.desk: Raw | None = None
        for name in (self.name, self.colleague):
            create_user(office, name)
        assert office.api("POST", "/groups", json={"name": self.name}).ok
        self.change(partners=1)

    def change(self, partners: int) -> None:
        """Replaces the other members of its shared group, and the colleague's session."""
        tag = secrets.token_hex(4)
        self.members = {f"{self.colleague}@{DOMAIN}", *(f"{tag}{n}@partner.example" for n in range(partners))}
        group = {"name": self.name, "shared": True, "members": [self.name, *self.members]}
        assert self.office.api("PUT", f"/groups/{self.name}", own=True, json=group).ok
        if self.desk:
            self.desk.send("</stream:stream>").until("</stream:stream>")
        self.desk, self.desk_jid = Raw(self.office).start_tls().login(self.colleague, tag), f"{self.colleague}@{DOMAIN}/{tag}"
        self.desk.send("<presence/>").until("<presence")

    async def connect(self, node: Node) -> None:
        self.stream = await Stream.connect(node)
        await self.stream.log_in(self.name)

    async def log_in(self, node: Node) -> None:
        await self.connect(node)
        self.stream.send("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>phone</resource></bind></iq>")
        await self.stream.until("iq")
        self.stream.send("<enable xmlns='urn:xmpp:sm:3' resume='true'/>")
        self.previd = (await self.stream.until("enabled")).get("id")
        self.stream.send("<iq type='get' id='r'><query xmlns='jabber:iq:roster'/></iq><presence/>")
        await self.catch_up_and_sleep()

    async def resume(self, node: Node) -> bool:
        await self.connect(node)
        self.stream.send(f"<resume xmlns='urn:xmpp:sm:3' previd='{self.previd}' h='{self.handled}'/>")
        return (await self.stream.until("resumed", "failed")).tag == f"{SM}resumed"

    async def catch_up_and_sleep(self) -> None:
        async with asyncio.timeout(TIMEOUT):
            while (self.roster, self.online) != (self.members, {self.jid, self.desk_jid}):
                one = await self.stream.next()
                self.handled += one.tag.startswith(CLIENT)
                if one.tag == f"{SM}r":
                    self.stream.send(f"<a xmlns='urn:xmpp:sm:3' h='{self.handled}'/>")
                if one.tag == f"{CLIENT}presence":
                    (self.online.discard if one.get("type") else self.online.add)(one.get("from"))
                for item in one.iter("{jabber:iq:roster}item"):
                    (self.roster.discard if item.get("subscription") == "remove" else self.roster.add)(item.get("jid"))
        self.stream.close()
        await asyncio.to_thread(eventually, lambda: "hostAddress" not in self.office.sessions()[self.jid], "a detached session")
