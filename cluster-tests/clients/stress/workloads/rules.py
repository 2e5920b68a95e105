"""A communication rule that keeps pupils from writing to each other is added and deleted. They may always write to their teacher."""

from xml.etree.ElementTree import Element

from stress.api import HEARTH
from stress.client import Client
from stress.workloads import Base

RULES = f"{HEARTH}/communication-rules"


class Pupil(Client):
    def on_message(self, message: Element) -> None:
        if "communication rules" in message.findtext("{*}error/{*}text", ""):
            self.history.record("blocked", text=message.get("id"))
        else:
            super().on_message(message)


class Workload(Base):
    signs_of_progress = ("blocked", "read")

    async def prepare(self) -> None:
        self.pupils, self.teacher = [await self.start_client(f"pupil{number}", Pupil) for number in range(2)], await self.start_client("teacher")
        await self.api.call("POST", f"{HEARTH}/groups", json={"name": "Pupils", "members": [one.name for one in self.pupils]})

    def loops(self):
        return [self.repeat(3, self.hold_exam)]

    async def hold_exam(self) -> None:
        """A message follows each change at once, when the sender's node is most likely to lag."""
        sender, other = self.rng.sample(self.pupils, 2)
        rule = (await self.api.call("POST", RULES, json={"action": "deny", "from": "group:Pupils", "to": "group:Pupils"})).json()
        for _ in range(2):
            self.history.record("forbidden", text=await sender.say(other.bare_jid))
            await sender.say_to(self.teacher)
            await self.company.pause(1)
        await self.api.call("DELETE", f"{RULES}/{rule['id']}")
        await sender.say_to(other)
