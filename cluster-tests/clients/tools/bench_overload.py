"""Measures three nodes with 1 GiB each and default settings under bursts, and fails if they lose a session.

The arguments select among `wave` and `restart`. `SCALE=0.1` tries them with a tenth of the users.
"""

import asyncio
import os
import resource
import sys

from harness.faults.memory import GIB, MemoryCap
from harness.servers.internet import private_internet
from harness.servers.peers import Hearth
from harness.xmpp.bosh import WEB
from tools.large_groups import login_wave, restart_in_turn

SCALE = float(os.environ.get("SCALE", "1"))
# Each scenario with its number of users.
BENCHMARKS = {"wave": (login_wave, 2_000), "restart": (restart_in_turn, 1_500)}

if __name__ == "__main__":
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    sys.stdout.reconfigure(line_buffering=True)
    with private_internet() as internet:
        for selected in sys.argv[1:] or BENCHMARKS:
            scenario, users = BENCHMARKS[selected]
            with Hearth(internet, size=3, config=WEB, faults=[MemoryCap(GIB)]) as hearth:
                asyncio.run(scenario(hearth, [f"user{number}" for number in range(round(users * SCALE))]))
