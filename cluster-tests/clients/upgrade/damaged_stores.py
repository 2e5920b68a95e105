"""The damaged stores in released/2/damaged, which `tools/damaged_stores.py` writes."""

from harness.paths import RELEASED

FOLDER = RELEASED / "2" / "damaged"
DOMAINS = {"invalid-domain": "example.org, example.com", "other-domain": "example.com", "deleted-domain": None}
"""The value of `xmpp.domain` in each store."""
INVALID = {"xmpp.client.idle": "nonsense", "xmpp.upload.days": "-1", "sasl.token-days": "36500", "xmpp.pubsub.create.anyone": "no"}
"""Other invalid values in every store."""
