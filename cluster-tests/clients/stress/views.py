"""Compares what clients see with the presence, the occupants and the rosters that they should come to see."""

from collections import defaultdict
from collections.abc import Iterable
from collections.abc import Set as AbstractSet

from stress.client import Client
from stress.company import TRAINEE, Company

# The occupants of a failed node stay in their rooms for a minute.
LINGERING = 150


def describe(expected: AbstractSet, seen: AbstractSet) -> str:
    return f"lacks {sorted(expected - seen)[:3]}, sees {sorted(seen - expected)[:3]}"


def differences(company: Company, viewers: Iterable[Client]) -> dict[str, str]:
    """What each viewer sees wrongly. A change that is still on its way also counts, so callers wait for a difference to end."""
    now, uncertain = company.history.now(), set()
    statuses: dict[str, dict[str, str]] = defaultdict(dict)
    occupants: dict[str, dict[str, str]] = defaultdict(dict)
    for address, client in company.clients.items():
        if client.is_steady:
            statuses[client.group][address] = client.status
            for room in client.rooms:
                occupants[room][client.occupant(room)] = ""
        elif now < client.left_at + LINGERING:
            uncertain |= {address, *map(client.occupant, client.rooms)}
    found = {}
    for client in viewers:
        expected = dict(statuses[client.group]) if client.group else {client.jid: client.status}
        for room in client.rooms:
            expected |= occupants[room]
        seen = {address: status for address, status in client.view.items() if address not in uncertain}
        if not client.is_online.is_set():
            found[client.jid] = "is not online"
        elif seen != expected:
            found[client.jid] = describe(expected.items(), seen.items())
        elif client.group:
            colleagues = set(company.groups[client.group]) - {client.name}
            if (listed := {name for name in client.roster or () if not name.startswith(TRAINEE)}) != colleagues:
                found[client.jid] = f"has a wrong roster: {describe(colleagues, listed)}"
    return found
