"""API programs read and write a few properties, users and rooms. The generator in cluster-tests/src checks their history."""

import asyncio
from asyncio.subprocess import PIPE

from stress.api import OPENFIRE
from stress.workloads import Base


class Workload(Base):
    stage = 2
    signs_of_progress = ("overwritten",)

    async def prepare(self) -> None:
        options, addresses = self.company.options, [node.url.removeprefix("http://") for node in self.company.nodes]
        with (self.company.site.folder / "registers.txt").open("w") as history:
            self.process = await asyncio.create_subprocess_exec(options.traffic, str(options.seed), *addresses, stdin=PIPE, stdout=history, stderr=PIPE)

    def loops(self):
        return [self.watch()]

    async def watch(self) -> None:
        """The generator reports only at its end, so its progress is read from one of its properties."""
        last = None
        while True:
            response = await self.api.call("GET", f"{OPENFIRE}/system/properties/register-p0", also=(404,))
            if response.ok and response.text != last:
                last = self.history.record("overwritten", value=response.text).value
            await asyncio.sleep(2)

    async def stop(self) -> None:
        self.process.stdin.write(b"\n")

    async def inspect(self) -> None:
        self.process.stdin.close()
        output = await self.process.stderr.read()
        self.history.record("registers", is_linearizable=await self.process.wait() == 0, output=output.decode()[:3000])
