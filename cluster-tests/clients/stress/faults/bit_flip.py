"""A bit of one file flips while its node is down."""

from harness.faults.files import flip
from stress.faults import FILES, fault, stopped


@fault(max_duration=10, ends_process=True, destroys_data=True)
async def inject(company, nodes, rng):
    (node,) = nodes
    async with stopped(nodes):
        stored = sorted(path for path in node.data.rglob("*") if path.is_file() and path.stat().st_size)
        files = [[path for path in stored if str(path.relative_to(node.data)).startswith(part)] for part in FILES]
        if not any(files):
            yield "the node has no files"
            return
        path = rng.choice(rng.choice([kind for kind in files if kind]))
        flip(path, at := rng.randrange(path.stat().st_size))
        yield f"byte {at} of {path.relative_to(node.data)}"
