"""One run: starts the nodes and the workloads, injects the faults of each round, and collects the final state."""

import asyncio
import concurrent.futures
import contextlib
import os
import pathlib
import tempfile

from stress import monitor, schedule
from stress.checkers import messages, progress
from stress.company import Company, Options
from stress.deployment import Deployment
from stress.discovery import modules
from stress.history import AFTERMATH, WORKLOAD, History

# The limits of the phases, in seconds.
SETUP_TIMEOUT, ROUND_TIMEOUT, PROGRESS_TIMEOUT, DELIVERY_TIMEOUT, INSPECTION_TIMEOUT = 600, 300, 600, 120, 900


async def run(options: Options, history: History, folder: pathlib.Path) -> None:
    # Each node's supervisor and each HTTP request in flight has a thread.
    asyncio.get_running_loop().set_default_executor(concurrent.futures.ThreadPoolExecutor(200))
    plan = schedule.draw(options)
    (folder / "schedule.txt").write_text(str(plan))
    with contextlib.ExitStack() as cleanup:
        scratch = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="hearth-stress-")))
        # The process exits without running the finalizers of other temporary folders.
        tempfile.tempdir = os.environ["TMPDIR"] = str(scratch)
        site = Deployment(history, folder, scratch, options.old if plan.upgrades else options.binary, cleanup)
        async with asyncio.TaskGroup() as tasks:
            company = Company(options, site, tasks)
            await conduct(company, plan)
            for task in list(company.background):
                task.cancel()


async def conduct(company: Company, plan: schedule.Schedule) -> None:
    for node in company.nodes:
        company.spawn(node.supervise())
    company.spawn(monitor.record_notifications(company))
    workloads = company.workloads = {name: module.Workload(company) for name, module in modules("workloads").items()}
    company.history.announce(f"setting up {company.options.users} users{' on the last release' if plan.upgrades else ''}")
    async with asyncio.timeout(SETUP_TIMEOUT):
        if not await monitor.recovers(company):
            return
        for name in sorted(workloads, key=lambda name: workloads[name].stage):
            WORKLOAD.set(name)
            await workloads[name].prepare()
        await monitor.compare_views(company)
    working = []
    for name, workload in workloads.items():
        WORKLOAD.set(name)
        working += map(company.spawn, workload.loops())
    WORKLOAD.set("")
    working += monitor.start(company)
    if not await inject(company, plan):
        return
    company.history.announce("waiting for every workload to make progress without faults")
    monitor.change_statuses(company)
    await asyncio.sleep(AFTERMATH)
    for name, workload in workloads.items():
        company.history.record("expected", name=name, kinds=workload.signs_of_progress)
    await monitor.until(lambda: not any(progress.violations(company.history)), PROGRESS_TIMEOUT)
    for task in working:
        task.cancel()
    company.history.announce("reading the final state and restoring the backups")
    async with asyncio.timeout(INSPECTION_TIMEOUT):
        await asyncio.gather(*(workload.stop() for workload in workloads.values()))
        await monitor.until(lambda: not any(messages.undelivered(company.history)), DELIVERY_TIMEOUT)
        await monitor.compare_views(company)
        await monitor.inspect_replicas(company)
        for workload in workloads.values():
            await workload.inspect()
        await monitor.await_all_clear(company)


async def inject(company: Company, plan: schedule.Schedule) -> bool:
    """Returns whether the cluster has recovered from every round."""
    end = company.history.now() + company.options.minutes * 60
    for number, steps in enumerate(plan.rounds):
        if number >= plan.upgrades:
            company.is_upgraded.set()
            if company.history.now() >= end:
                break
        monitor.change_statuses(company)
        earlier = len(company.history.of("fault"))
        async with asyncio.timeout(ROUND_TIMEOUT), asyncio.TaskGroup() as faults:
            for step in steps:
                faults.create_task(step.inject(company))
        if not await monitor.recovers(company):
            return False
        company.history.announce(f"healthy after round {number}")
        # A fault lasts until the cluster has recovered from it.
        for fault in company.history.of("fault")[earlier:]:
            fault.until = company.history.now()
        await monitor.compare_views(company)
    return True
