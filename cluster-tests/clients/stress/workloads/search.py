"""An auditor runs compliance searches for the messages of `archiving`, `rules` and `guests`. Each step goes to any node."""

import datetime

from stress.api import HEARTH
from stress.workloads import Base

USERS = ("notary", "pupil0", "pupil1", "teacher")
# Criteria, with the stores whose messages meet them.
SEARCHES = [
    ({"participants": USERS}, [f"users/{name}" for name in USERS]),
    ({"text": "lawyer"}, ["users/notary"]),
    ({"rooms": ["lobby"]}, ["rooms/lobby"]),
]
CURSOR_LIFETIME = datetime.timedelta(days=1)


class Workload(Base):
    signs_of_progress = ("searched",)

    def loops(self):
        return [self.repeat(8, lambda: self.search(*self.rng.choice(SEARCHES)))]

    async def search(self, criteria: dict, stores: list[str]) -> None:
        clock = self.company.site.clock
        since, expiry, texts, after = self.history.now(), clock.now() + CURSOR_LIFETIME, [], None
        while True:
            step = {"criteria": criteria, "after": after, "limit": self.rng.choice([3, 100])}
            response = await self.api.call("POST", f"{HEARTH}/archive/search", also=(400,), json=step)
            if not response.ok:
                if clock.now() < expiry:
                    self.history.record("unexpected", text=f"a search for {criteria}: {response.text}")
                return
            texts += [message["body"] for message in response.json()["messages"]]
            if not (after := response.json()["next"]):
                break
        self.history.record("searched", since=since, criteria=criteria, stores=stores, texts=texts)

    async def inspect(self) -> None:
        for criteria, stores in SEARCHES:
            await self.search(criteria, stores)
