"""What the harness adds to a node's configuration file: ports, and the failure timers of the running test."""

import contextlib
import re
from collections.abc import Iterator, Mapping

from harness.ports import free_address

# A busy machine neither fences a node nor has it declared down. Both still happen within the timeout of a wait, so a test that
# waits for them without the `timing` marker is only slow. `src/cluster.rs` has the same values.
LONG_TIMERS = {"fence_after_ms": 35_000, "down_after_ms": 40_000, "transfer_after_ms": 3_600_000}

# Empty outside of pytest, so the stress test and the benchmarks have the product's defaults.
_timers: Mapping[str, int] = {}


@contextlib.contextmanager
def failure_timers(timers: Mapping[str, int]) -> Iterator[None]:
    """Sets the timers of the cluster members that are created meanwhile."""
    global _timers
    outer, _timers = _timers, timers
    try:
        yield
    finally:
        _timers = outer


def _with_default(config: str, section: str, key: str, value: object) -> str:
    """Edits the text without parsing it, because some tests pass an invalid file."""
    before, _, after = f"\n{config}\n".partition(f"\n[{section}]\n")
    if re.search(rf"^{key} *=", f"\n{after}".partition("\n[")[0], re.MULTILINE):
        return config
    return f"{before}\n[{section}]\n{key} = {value}\n{after}".removeprefix("\n")


def completed(config: str, is_member: bool) -> str:
    """Adds the file listener and a cluster member's timers unless `config` sets them, and replaces port 0 with an owned port."""
    config = _with_default(config, "files", "listen", '"127.0.0.1:0"')
    if is_member:
        for key, value in _timers.items():
            config = _with_default(config, "cluster", key, value)
    return re.sub(r'(?<=listen = ")127\.0\.0\.1:0(?=")', lambda _: free_address(), config)
