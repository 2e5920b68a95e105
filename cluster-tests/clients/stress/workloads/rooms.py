"""A room with many occupants, of whom some talk."""

from stress.workloads import Base

TALKERS = 4


class Workload(Base):
    async def prepare(self) -> None:
        await self.api.create_room("all-hands")
        count = max(TALKERS, self.company.options.users // 40)
        self.occupants = [await self.start_client(f"occupant{number}", rooms=["all-hands"]) for number in range(count)]

    def loops(self):
        return [self.repeat(4, one.say_in, "all-hands", self.occupants) for one in self.occupants[:TALKERS]]
