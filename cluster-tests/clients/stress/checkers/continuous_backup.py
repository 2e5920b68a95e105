"""The archive of the backup follower is intact, and its replay ends in the cluster's final state.

The checkers of messages, files and replicas judge what the node that was restored from it serves.
"""

from collections.abc import Iterator

from stress.history import History


def violations(history: History) -> Iterator[str]:
    for report in history.of("replayed"):
        yield from report.problems

        # The final backup is a base, so it would be a period of its own if the log did not lead to it.
        if not any(period["firstIndex"] < report.index < period["lastIndex"] for period in report.periods):
            yield f"no log in the archive spans the final state at index {report.index}: {report.periods}"

    for event in history.of("archive restored"):
        if event.error is not None:
            yield f"the archive does not restore: {event.error}"
        elif not event.is_audit_intact:
            yield "the restored audit log does not verify"
