"""Reads, writes or syncs of one kind of file fail, while the node runs or while it starts."""

from harness.faults import Operation
from stress.faults import FILES, fault, stopped


@fault(weight=2, max_duration=15, ends_process=True)
async def inject(company, nodes, rng):
    operation, path, times = rng.choice([Operation.READ, Operation.WRITE, Operation.SYNC]), rng.choice(FILES), rng.choice([1, 3, None])
    with nodes[0].disk.fail(operation, path=path, skip=rng.randrange(3), times=times) as failure:
        # A running node rarely reads.
        if restarts := operation == Operation.READ or rng.random() < 0.3:
            async with stopped(nodes):
                pass
        yield f"{operation.name} of {path}, {times or 'all'} times{', at a start' * restarts}"
    company.history.announce(f"calls that io_error has hit: {failure.hits}")
