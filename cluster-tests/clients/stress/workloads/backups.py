"""Backups run at any node. The last one is restored at the end."""

import asyncio
import pathlib
import subprocess

from harness.backups import Archive
from harness.cli import run_cli
from stress.restoring import RestoreFailed, restored
from stress.workloads import Base
from stress.workloads.feeds import MAILBOX

# A node that is taking writes gives a backup 4 % of a core, at the lowest priority.
TIMEOUT = 480


class Workload(Base):
    stage = 2
    signs_of_progress = ("backup",)

    async def prepare(self) -> None:
        self.file: pathlib.Path | None = None
        await self.back_up()

    def loops(self):
        return [self.repeat(20, self.back_up)]

    async def back_up(self) -> None:
        file, since = self.company.site.internet.folder / self.company.unique("backup"), self.history.now()
        try:
            done = await asyncio.to_thread(run_cli, self.rng.choice(self.company.nodes), "backup", file, timeout=TIMEOUT)
            done.check_returncode()
        except subprocess.SubprocessError as error:
            self.history.record("failed", since=since, text="a backup", reason=f"{error} {error.stderr}")
            return
        if self.file:
            self.file.unlink()
        self.file, self.since = file, since
        self.history.record("backup")

    async def inspect(self) -> None:
        try:
            async with restored(self.company, Archive(self.file)) as node:
                texts = [message["body"] for message in await self.api.at(node).archive(f"users/{MAILBOX}")]
                self.history.record("restored", since=self.since, error=None, store=f"users/{MAILBOX}", texts=texts)
        except RestoreFailed as error:
            self.history.record("restored", since=self.since, error=str(error))
