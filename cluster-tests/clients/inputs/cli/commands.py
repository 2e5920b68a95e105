"""Reads the commands and their inputs from the manual pages, which one process writes for the whole tree."""

import dataclasses
import pathlib
import re

from harness.cli import run_cli

# The sections of the options that all commands share.
SHARED_SECTIONS = ("CLUSTER", "OUTPUT")


@dataclasses.dataclass(frozen=True)
class Input:
    # An option such as `--max-users`, or a positional argument such as `ROOM`.
    name: str
    # Such as `N` or `FILE`; None for a flag.
    value_name: str | None
    choices: list[str]
    is_required: bool
    is_shared: bool

    @property
    def is_option(self) -> bool:
        return self.name.startswith("--")


@dataclasses.dataclass(frozen=True)
class Command:
    words: list[str]
    inputs: dict[str, Input]

    def __str__(self) -> str:
        return " ".join(["hearth", *self.words])


def commands(folder: pathlib.Path) -> list[Command]:
    run_cli(None, "man", folder, check=True)
    pages = (re.sub(r"\\f[BIR]", "", path.read_text()).replace("\\-", "-") for path in sorted(folder.glob("*.1")))
    return [command for page in pages if (command := _command(page))]


def _command(page: str) -> Command | None:
    sections = dict(re.findall(r"^\.SH (.*)\n((?:(?!\.SH ).*\n)*)", page, re.MULTILINE))
    synopsis = sections["SYNOPSIS"]
    if "<subcommands>" in synopsis:
        return None

    inputs = []
    for title, text in sections.items():
        for entry in text.split(".TP\n")[1:] if title != "SUBCOMMANDS" else ():
            inputs.append(_input(entry, synopsis, title in SHARED_SECTIONS))

    words = re.match(r"[\w -]+", synopsis)[0].split()[1:]
    return Command(words, {one.name: one for one in inputs if one.name != "--help"})


def _input(entry: str, synopsis: str, is_shared: bool) -> Input:
    heading, _, description = entry.partition("\n")
    choices = re.findall(r"^\.IP \\\(bu 2\n([\w-]+)", description, re.MULTILINE)

    if option := re.search(r"--[\w-]+", heading):
        value_name = re.search(r"<(.*?)>", heading)
        is_required = bool(re.search(rf"<(-\w\|)?{option[0]}>", synopsis))
        return Input(option[0], value_name and value_name[1], choices, is_required, is_shared)

    name = heading.strip("<>[].")
    return Input(name, name, choices, heading.startswith("<"), is_shared)
