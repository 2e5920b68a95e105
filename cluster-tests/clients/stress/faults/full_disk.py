"""Another program fills disks."""

import contextlib

from harness.faults.files import leave_free
from stress.faults import fault


@fault(node_counts=(1, 2, 3), ends_process=True)
async def inject(company, nodes, rng):
    mebibytes = rng.choice([0, 20, 100])
    for node in nodes:
        async with node.may_start:
            with contextlib.suppress(OSError):  # it is that full already
                leave_free(node.data / "ballast", mebibytes)
    yield f"{mebibytes} MiB are left"
    for node in nodes:
        async with node.may_start:
            (node.data / "ballast").unlink(missing_ok=True)
