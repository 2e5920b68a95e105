"""API programs read and write a few properties, users and rooms. The generator in cluster-tests/src checks their history."""

import asyncio
from asyncio.subprocess import PIPE

from stress.workloads import Base


class Workload(Base):
    stage = 2
    signs_of_progress = ()

    async def prepare(self) -> None:
        options, addresses = self.company.options, [node.url.removeprefix("http://") for node in self.company.nodes]
        with (self.company.site.folder / "registers.txt").open("w") as history:
            self.process = await asyncio.create_subprocess_exec(options.traffic, str(options.seed), *addresses, stdin=PIPE, stdout=history, stderr=PIPE)

    async def stop(self) -> None:
        self.process.stdin.write(b"\n")

    async def inspect(self) -> None:
        self.process.stdin.close()
        output = await self.process.stderr.read()
        self.history.record("registers", is_linearizable=await self.process.wait() == 0, output=output.decode()[:3000])
