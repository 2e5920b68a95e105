"""The wall clock of one node steps forwards or backwards, and is later corrected."""

import datetime

from stress.faults import fault

MIN_SECONDS, MAX_SECONDS = 3, 10 * 365 * 24 * 3600


# It needs peers, because the clock of a single node is the majority.
@fault(needs_peers=True, is_harmless=True)
async def inject(company, nodes, rng):
    # Each order of magnitude is equally likely.
    size = datetime.timedelta(seconds=round(MIN_SECONDS * (MAX_SECONDS / MIN_SECONDS) ** rng.random()))
    sign = rng.choice([1, -1])

    nodes[0].clock.jump(sign * size)
    yield f"{size} {'ahead' if sign > 0 else 'behind'}"
    nodes[0].clock.jump(-sign * size)
