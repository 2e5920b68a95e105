"""Runs the stress test with the options in the environment, which `make stress` sets. Needs root."""

import asyncio
import itertools
import logging
import math
import os
import pathlib
import random
import shlex
import shutil
import signal
import subprocess
import sys
import traceback

from harness.needs import require
from stress.company import GROUP_SIZE, Options
from stress.discovery import modules
from stress.history import History
from stress.report import figures
from stress.run import run

# When the first process of these namespaces ends, so do all others, and the mounts with them.
ISOLATION = ["setpriv", "--pdeathsig", "KILL", "unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "--setuid", "0"]
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM)
SHOWN_VIOLATIONS = 5


def read_options() -> Options:
    given = {name: value for name, value in os.environ.items() if value}
    try:
        options = Options(
            minutes=float(given.get("MINUTES", 10)),
            seed=int(given.get("SEED", random.randrange(2**32))),
            nodes=int(given.get("NODES", 3)),
            users=int(given.get("USERS", 3000)),
            binary=given["HEARTH_BIN"],
            old=given.get("OLD", ""),
            traffic=given["TRAFFIC_BIN"],
        )
    except ValueError as error:
        sys.exit(f"MINUTES, SEED, NODES and USERS must be numbers: {error}")
    if options.nodes not in (1, 3) or options.users < GROUP_SIZE or not 0 < options.minutes < math.inf:
        sys.exit(f"NODES must be 1 or 3, USERS at least {GROUP_SIZE}, and MINUTES more than 0")
    for program in filter(None, (options.binary, options.old, options.traffic)):
        if not shutil.which(program):
            sys.exit(f"{program} is not a program")
    return options


def run_isolated() -> int:
    """Runs this program again in new namespaces. Signals go to the whole process group, because `unshare` does not forward them."""
    require("namespaces", "loop", "dnsmasq")
    child = subprocess.Popen([*ISOLATION, sys.executable, "-B", "-m", "stress"], process_group=0)
    for number in STOP_SIGNALS:
        signal.signal(number, lambda number, _: os.killpg(child.pid, number))
    # SIGHUP itself would end `unshare`, and with it the run before it has saved its history. `nohup` ignores the signal.
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda *_: os.killpg(child.pid, signal.SIGTERM))
    return child.wait()


def create_folder(parent: pathlib.Path, seed: int) -> pathlib.Path:
    """Keeps the folders of earlier runs with this seed, because their failure may not recur."""
    folder, numbers = parent / str(seed), itertools.count(2)
    while folder.exists():
        folder = parent / f"{seed}-{next(numbers)}"
    folder.mkdir(parents=True)
    return folder


def main() -> int:
    if os.getpid() != 1:
        return run_isolated()
    options = read_options()
    repetition = f"make stress SEED={options.seed} NODES={options.nodes} MINUTES={options.minutes:g} USERS={options.users}"
    repetition += f" HEARTH_BIN={shlex.quote(options.binary)}"
    print(repetition, flush=True)
    folder = create_folder(pathlib.Path(os.environ["STRESS_OUTPUT"]), options.seed)
    history, report = History(options.nodes), []
    logging.getLogger("asyncio").setLevel(logging.ERROR)  # it warns of each write to a closed connection
    # Not `asyncio.run`, which would wait for the threads of unanswered requests.
    loop = asyncio.new_event_loop()
    running = loop.create_task(run(options, history, folder))
    for number in STOP_SIGNALS:
        loop.add_signal_handler(number, running.cancel)
    try:
        loop.run_until_complete(running)
    except (Exception, asyncio.CancelledError):  # noqa: BLE001
        report.append(f"the run has ended early:\n{traceback.format_exc()}")
    history.save(folder / "history.jsonl")
    for name, checker in modules("checkers").items():
        try:
            found = list(checker.violations(history))
        except Exception:  # noqa: BLE001
            found = [f"the checker has failed:\n{traceback.format_exc()}"]
        report += [f"{name}: {text}" for text in found[:SHOWN_VIOLATIONS]]
        report += [f"{name}: and {len(found) - SHOWN_VIOLATIONS} more"] * (len(found) > SHOWN_VIOLATIONS)
    (folder / "violations.txt").write_text("\n".join(report) + "\n")  # before printing, which fails if the terminal is gone
    print(*figures(history), sep="\n")
    if not report:
        shutil.rmtree(folder)
        print(f"Passed: {repetition}")
        return 0
    print(*report, f"FAILED: {repetition}", f"The schedule, the history and the logs are in {folder}", sep="\n")
    return 1


if __name__ == "__main__":
    status = main()
    sys.stdout.flush()
    os._exit(status)
