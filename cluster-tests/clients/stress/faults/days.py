"""Hours or days pass on the clocks of all nodes."""

import asyncio
import datetime

from stress.faults import fault

STEPS = 3


@fault(node_counts=(3,), max_duration=5)
async def inject(company, nodes, rng):
    # Several steps, because one timer may set the next. Their sum is within the retention of the change feed.
    span = datetime.timedelta(hours=rng.choice([0.2, 2, 12]))
    for _ in range(STEPS):
        company.site.let_pass(span)
        await asyncio.sleep(3)
    yield f"{STEPS} times {span}"
