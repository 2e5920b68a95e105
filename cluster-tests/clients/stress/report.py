"""The figures of a run, which are printed whether or not it passes."""

from collections.abc import Iterator

from stress.checkers.memory import UNEXPLAINED
from stress.history import Event, History

COUNTED = ("fault", "acknowledged", "refused", "read", "change", "uploaded", "revoked", "regrouped", "resumption")


def memory(name: str, samples: list[Event]) -> Iterator[str]:
    peak, mapped = max(samples, key=lambda one: one.peak_mib), max(one.mapped_mib for one in samples)
    yield f"Peak memory of {name}: {peak.peak_mib} MiB resident (by {peak.at:.0f} s), {mapped} MiB mapped"
    if itemised := [one for one in samples if UNEXPLAINED in one.parts]:
        highest, rest = max(itemised, key=lambda one: one.mib), [one.parts[UNEXPLAINED] for one in itemised]
        parts = ", ".join(f"{part} {mib:.0f}" for part, mib in sorted(highest.parts.items(), key=lambda item: -item[1]))
        yield f"  Parts of the highest sample ({highest.mib} MiB at {highest.at:.0f} s): {parts}"
        yield f"  Unexplained: {rest[0]:.0f} MiB at first, {max(rest):.0f} at most, {rest[-1]:.0f} at the end"


def figures(history: History) -> Iterator[str]:
    yield ", ".join(f"{len(history.of(kind))} {kind}" for kind in COUNTED)
    resumed = sum(event.is_resumed for event in history.of("resumption"))
    yield f"Sleeping phones: {resumed} resumed, {len(history.of('resumption')) - resumed} had lost their session"
    for report in history.of("replayed"):
        bases = sum(period["bases"] for period in report.periods) - 1
        yield f"Continuous backup: {report.index} entries, {bases} bases, {len(report.gaps)} gaps, {len(history.of('follower killed'))} kills"
    for is_old in (True, False):
        for node in range(history.nodes):
            if samples := [one for one in history.of("memory") if (one.node, one.is_old) == (node, is_old)]:
                yield from memory(f"node {node}{' on the last release' * is_old}", samples)
