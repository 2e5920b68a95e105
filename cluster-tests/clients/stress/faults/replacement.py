"""A node is lost with its disk, and an empty one takes its address."""

import shutil

from stress.faults import fault, stopped


@fault(ends_process=True, destroys_data=True)
async def inject(company, nodes, rng):
    async with stopped(nodes):
        for path in nodes[0].data.iterdir():
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        yield "its data is deleted"
