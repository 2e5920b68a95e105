"""The parts of responses that depend on timing or on the machine, and of which a recording therefore requires only the presence."""

import re

from upgrade.callers.fields import Fields
from upgrade.callers.recording import Step, label

# A regular expression for the calls, and the names of their fields at any depth.
VOLATILE = {
    r"/cluster\b|^hearth cluster": {"findings", "incidents", "lastRunDate", "roundTripSeconds", "warnings"},
    r"/cluster$|^hearth cluster (status|next)": {"checksum"},
    r"/cluster/history|^hearth cluster history": {"max", "mean"},
    r"/cluster/diagnostics": {"system"},
    r"/keys\b|^hearth key": {"used"},
}


def stable_fields(step: Step) -> Fields:
    volatile = {name for calls, names in VOLATILE.items() if re.search(calls, label(step)) for name in names}

    # A replay waits for the findings that a caller has polled for.
    return _without(step["fields"], volatile - {"findings"} if "poll" in step else volatile)


def _without(fields: Fields, volatile: set[str]) -> Fields:
    if isinstance(fields, dict):
        return {name: "null" if name in volatile else _without(inner, volatile) for name, inner in fields.items()}
    return [_without(inner, volatile) for inner in fields] if isinstance(fields, list) else fields
