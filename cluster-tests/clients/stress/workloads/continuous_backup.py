"""`hearth backup follow` runs throughout, and is killed now and then. Its archive is restored and replayed at the end."""

import asyncio
import json
import signal

from harness.backups import Archive, BackupFollower
from harness.cli import run_cli
from stress import monitor
from stress.api import HEARTH, OPENFIRE
from stress.restoring import RestoreFailed, restored
from stress.workloads import Base
from stress.workloads.backups import TIMEOUT

MEAN_LIFETIME = 30


class Workload(Base):
    # As early as possible, so that the log has the setup of the others.
    stage = 0
    signs_of_progress = ("archived",)

    async def prepare(self) -> None:
        site = self.company.site
        _, key = await self.company.issue_key("backup:read")
        self.archive = Archive(site.internet.folder / "archive", site.internet.folder / "archive-key")
        self.follower = BackupFollower(self.archive, self.company.nodes, key, faults=[site.clock], log_file=site.folder / "follower.log")

        self.follower.start()
        site.cleanup.callback(self.follower.kill)

    def loops(self):
        return [self.watch(), self.repeat(MEAN_LIFETIME, self.kill)]

    async def watch(self) -> None:
        last = 0
        while True:
            if (index := await asyncio.to_thread(self.archive.last_index)) != last:
                last = self.history.record("archived", index=index).index
            await asyncio.sleep(2)

    async def kill(self) -> None:
        """A base can take longer than a process lives, so the kills pause after two without progress in between."""
        kills, progress = self.history.of("follower killed"), self.history.of("archived")
        if len(kills) < 2 or progress and progress[-1].at > kills[-2].at:
            self.end_process()
            self.history.record("follower killed")
            self.follower.start()

    def end_process(self) -> None:
        self.follower.kill()
        if (status := self.follower.process.returncode) != -signal.SIGKILL:
            self.history.record("unexpected", text=f"the backup follower had exited with {status}: {self.follower.log()[-300:]}")

    async def inspect(self) -> None:
        """The restored node is read like another replica. The replay is also compared with a backup of the final state."""
        file = self.archive.target.with_name("final-backup")
        done = await asyncio.to_thread(run_cli, self.company.nodes[0], "backup", file, "--json", check=True, timeout=TIMEOUT)
        summary = json.loads(done.stdout)

        # Entries that are no writes can wait for minutes, unless a write follows them.
        await self.api.call("POST", f"{OPENFIRE}/system/properties", json={"key": "stress.archived", "value": "true"})
        await monitor.until(lambda: self.archive.last_index() > summary["index"], TIMEOUT)
        self.end_process()

        # The restore comes first, because with the final base it would replay nothing.
        await self.inspect_restored_node()
        self.archive.add_base(file, summary)

        report = await asyncio.to_thread(self.archive.verify, "--replay", timeout=None)
        self.history.record("replayed", index=summary["index"], **report)

    async def inspect_restored_node(self) -> None:
        try:
            async with restored(self.company, self.archive) as node:
                audit = await self.api.at(node).get(f"{HEARTH}/audit/verification")
                self.history.record("archive restored", error=None, is_audit_intact=audit["intact"])

                await monitor.read_archives(self.company, node)
                for workload in self.company.workloads.values():
                    await workload.inspect_restored(node)
        except RestoreFailed as error:
            self.history.record("archive restored", error=str(error))
