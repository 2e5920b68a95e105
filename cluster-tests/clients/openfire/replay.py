"""Replays one recorded sequence, and fails at the first step that differs from Openfire in a new way."""

import contextlib

from harness.node import Node
from openfire.comparison import new_differences, shown
from openfire.player import Player
from openfire.recording import Step


def replay(nodes: list[Node], seed: int, steps: list[Step]) -> None:
    # The seed decides which node is first, so a sequence takes the same turns whichever ran before it.
    first = seed % len(nodes)

    with contextlib.closing(Player(nodes[first:] + nodes[:first])) as player:
        for number, step in enumerate(steps):
            try:
                found = new_differences(step, player.play(step))
                if found:
                    raise AssertionError("Hearth differs from Openfire in a new way:\n" + "\n".join(map(str, found)))
            except Exception as error:
                error.add_note(f"Sequence {seed}, step {number}: {shown(step.action)}")
                error.add_note(f"Later steps that were not run: {len(steps) - number - 1}")
                raise
