"""The only list of what the last release's callers may notice, and of what its recordings lack."""

import dataclasses
import re

from upgrade.callers.replay import Difference


@dataclasses.dataclass(frozen=True)
class Intended:
    # The name of a recording, and regular expressions for the whole of a call and the start of its difference, as the replay reports them.
    recording: str
    call: str
    difference: str
    # A quotation from the line that announces it, in the newest release's section of docs/operations/upgrading.md.
    note: str

    def excuses(self, difference: Difference) -> bool:
        return bool(re.fullmatch(self.call, difference.call) and re.match(self.difference, difference.what))


INTENDED: list[Intended] = [
    Intended("api", "POST /hearth/v1/archive/search", "warnings is empty", "a compliance search has no warning about the retention"),
    Intended("node", r"hearth import plugins\.sql( --check)?( --json)?", "status 1 instead of 0", "An import stops for `plugin.restapi.httpAuth=secret`"),
    Intended("commands", "hearth (contact|user (appoint|rights|dismiss)|session end|key revoke|room destroy)( .*)?", "status 2 instead of 0", "Replace the former names of commands"),
]

# What has no successful call, and why.
NOT_RECORDED = {
    "hearth federation check": "succeeds only with another server and its DNS records; its failing run is recorded",
    "hearth oidc check": "succeeds only with an OpenID Connect provider; its failing run is recorded",
}
