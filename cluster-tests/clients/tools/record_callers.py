"""Records the requests and commands that `upgrade/test_callers.py` replays. Run it with the binary of a release, at that release's commit.

HEARTH_BIN=<its binary> PYTHONPATH=cluster-tests/clients python -m tools.record_callers [--output FOLDER] [RECORDING...]
"""

import argparse
import pathlib
import sys

from tools.callers import api, commands, openfire, operations
from tools.callers.discovery import discover
from tools.callers.recorder import Recorder
from upgrade.callers import recording
from upgrade.callers.player import Player

TOURS = {
    "api": api.record,
    "openfire": openfire.record,
    "commands": commands.record,
    "node": operations.node,
    "cluster": operations.cluster,
    "directory": operations.directory,
}


def record(names: list[str], folder: pathlib.Path) -> list[str]:
    """Writes the recordings, and returns the commands that have failed."""
    folder.mkdir(parents=True, exist_ok=True)
    surface = discover()
    surface.save(folder)

    failures = []
    for name in names:
        with Player() as player:
            recorder = Recorder(player, surface)
            TOURS[name](recorder)
        steps = recorder.finish()
        recording.save(name, steps, folder)
        failures += recorder.failures
        print(f"{name}: {sum(map(recording.is_call, steps))} calls")
    return failures


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--output", type=pathlib.Path, default=recording.FOLDER)
    parser.add_argument("recordings", nargs="*", default=list(TOURS), help=f"some of {', '.join(TOURS)}; the default is all")
    arguments = parser.parse_args()
    if failures := record(arguments.recordings, arguments.output):
        sys.exit("\n".join(["These commands have failed, and are not recorded:", *failures]))
