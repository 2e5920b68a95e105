"""The store formats between which an upgrade switches."""

from harness.paths import RELEASED

# The newest store formats of the last release and of the binary under test.
RELEASED_FORMAT = max(int(store.parent.name) for store in RELEASED.glob("*/store.tar.xz"))
NEWEST_FORMAT = RELEASED_FORMAT + 1
