"""Reads the shell examples of the manual, and compares what they print with what a page shows."""

import contextlib
import re
import textwrap
from collections.abc import Callable, Iterator
from typing import NamedTuple

from harness.paths import ROOT

PAGES = {str(page.relative_to(ROOT)): page.read_text("utf-8") for page in [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))]}
BLOCK = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
# The pages that operations/test_procedures.py follows step by step.
PROCEDURES = {
    "first-start": "docs/getting-started/first-start.md",
    **{name: f"docs/operations/{name}.md" for name in ("cluster", "backup", "undelete", "quorum-loss")},
    **{name: f"docs/operations/{name}.md" for name in ("continuous-backup", "point-in-time-restore", "disaster-recovery")},
}


class Example(NamedTuple):
    command: str
    output: str

    def shows(self, printed: str) -> bool:
        """Whether the page has the same lines and words, apart from spacing and values. `…` stands for omitted text or lines."""
        lines = (r"(.*\n)*" if line == "…" else re.escape(line).replace("…", ".*") + "\n" for line in _shape(self.output))
        return bool(re.fullmatch("".join(lines), "".join(f"{line}\n" for line in _shape(printed))))


def _shape(output: str) -> list[str]:
    """The lines with `#` for each value that can differ between runs: a generated secret, a node's role, or a word with a digit."""
    output = re.sub(r"(?<=`admin`: )\S+|(?<=API secret: )\S+|(?<=  )(leader|voter)(?=  )|[^\s…]*\d[^\s…]*", "#", output)
    return [" ".join(line.split()) for line in output.splitlines() if line.strip()]


def examples_in(language: str, block: str) -> list[Example]:
    """The commands of a code block, without prompts and comments, each with the lines below it."""
    # In a block of any other kind, a line that starts like an example is one.
    prompt = {"console": "[$#] ", "sh": "", "bash": ""}.get(language, r"(?:\$ )?(?=hearth |curl )")
    _, *parts = re.split(rf"^ *{prompt}(\S.*)", block.replace("\\\n", ""), flags=re.MULTILINE)
    return [Example(re.sub(r"\s+# .*", "", command), textwrap.dedent(output)) for command, output in zip(parts[::2], parts[1::2], strict=True)]


@contextlib.contextmanager
def following(procedure: str) -> Iterator[Callable[[str], list[Example]]]:
    """Yields a function that returns the page's next block of commands, given how it starts. No block may be left at the end."""
    page = PROCEDURES[procedure]
    blocks = [examples for block in BLOCK.findall(PAGES[page]) if (examples := examples_in(*block))]

    def step(start: str) -> list[Example]:
        assert blocks and blocks[0][0].command.startswith(start), f"{page} does not continue with `{start}`"
        return blocks.pop(0)

    yield step
    assert not blocks, f"{page} has commands that were not run"
