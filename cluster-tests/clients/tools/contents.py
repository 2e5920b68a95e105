"""Writes the store and the responses that `cluster-tests/released` keeps of a release. FOLDER is named after the store format.

HEARTH_BIN=<its binary> PYTHONPATH=cluster-tests/clients python -m tools.contents FOLDER
"""

import json
import pathlib
import sys

from harness.contents.queries import everything
from harness.contents.run import KEEPING, Contents, pack
from harness.node import Node
from harness.waiting import eventually


def write(folder):
    """Writes a store with a snapshot and a log behind it, and what its server answers."""
    folder.mkdir(parents=True, exist_ok=True)
    node = Node(KEEPING + "[store]\nsnapshot_log_entries = 100\n").serving()
    runs = [Contents(mark, store_format=int(folder.name)) for mark in "12"]
    data = pathlib.Path(node.folder.name) / "data"
    runs[0].fill([node])
    eventually(lambda: list((data / "snapshots").glob("*.snapshot")), "a snapshot")
    (data.parent / "hearth.toml").write_text(KEEPING)
    node.restart()
    runs[1].fill([node])
    node.halt()
    pack(data, folder / "store.tar.xz")
    node.resume()
    found = everything(runs, node)
    kept = {"secrets": {run.mark: run.secrets for run in runs}, "answers": found}
    (folder / "answers.json").write_text(json.dumps(kept, ensure_ascii=False, indent=1) + "\n")
    assert node.stop() == 0


if __name__ == "__main__":
    write(pathlib.Path(sys.argv[1]))
