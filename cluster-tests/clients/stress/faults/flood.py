"""One party sends as much as it can, from another process."""

import multiprocessing
import os
from types import SimpleNamespace

from harness import floods
from harness.xmpp.crowd import each
from stress.api import HEARTH, OPENFIRE
from stress.faults import fault


@fault(node_counts=(0,), weight=3)
async def inject(company, nodes, rng):
    flood, names = rng.choice([floods.key, floods.user, floods.guest, floods.address]), [floods.FLOODER, *floods.GROUP]
    await company.api.create_users(names)
    await company.api.call("POST", f"{HEARTH}/groups", json={"name": "Absent", "members": names})
    name, secret = await company.issue_key(*floods.SCOPES)
    arguments = [SimpleNamespace(nodes=company.nodes), *[secret] * (flood is floods.key)]
    process = multiprocessing.get_context("spawn").Process(target=flood, args=arguments, daemon=True)
    process.start()
    # The flood should compete for the nodes, not with the other clients for the CPU.
    os.setpriority(os.PRIO_PROCESS, process.pid, 10)
    yield f"one {flood.__name__}"
    if process.exitcode is not None:
        company.history.announce(f"the flood has ended early, with status {process.exitcode}")
    process.kill()
    await company.api.call("DELETE", f"{HEARTH}/keys/{name}")
    await company.api.call("DELETE", f"{OPENFIRE}/groups/Absent")
    await each(lambda name: company.api.call("DELETE", f"{OPENFIRE}/users/{name}"), names)
