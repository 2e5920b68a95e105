"""The only list of inputs whose effect the tests cannot show. An input that the product drops does not belong here."""

import dataclasses
import itertools
from collections.abc import Iterator

from inputs.experiment import Result, Verdict


@dataclasses.dataclass(frozen=True)
class Excepted:
    # Operations or commands, and inputs that each of them has, both separated by commas. The input `*` exempts the whole subject.
    subjects: str
    inputs: str
    # The only verdict that is excused.
    verdict: Verdict
    reason: str
    # The only forms in which it is excused, as the report names them; "" is the plain form. The default is every form.
    beside: tuple[str, ...] | None = None

    def pairs(self) -> Iterator[tuple[str, str]]:
        return itertools.product(self.subjects.split(", "), self.inputs.split(", "))

    def covers(self, result: Result) -> bool:
        is_form = self.beside is None or result.beside in self.beside
        return is_form and result.verdict == self.verdict and (result.subject, result.input) in self.pairs()


IGNORED, UNNAMED, NEVER_ACCEPTED, NOT_RUN = Verdict.IGNORED, Verdict.UNNAMED, Verdict.NEVER_ACCEPTED, Verdict.NOT_RUN

EXCEPTIONS = [
    # The effect needs more than the single, healthy node of these tests.
    Excepted("POST /cluster/transfer, DELETE /cluster/nodes/{id}, hearth cluster next", "*", NOT_RUN, "it needs several voters"),
    Excepted("POST /directory/renewal", "*", NOT_RUN, "it needs an LDAP directory"),
    Excepted("POST /directory/check", "username, password", IGNORED, "without an LDAP directory, the check ends before the test login"),
    Excepted("POST /oidc/check", "token", IGNORED, "without an OpenID Connect provider, the check refuses every token alike"),
    Excepted("PUT /oidc/bindings/{username}", "*", NOT_RUN, "it needs an OpenID Connect provider"),
    Excepted("DELETE /oidc/bindings/{username}", "?dryRun", IGNORED, "without an OpenID Connect provider, there is no binding to delete"),
    Excepted("GET /cluster/history, POST /cluster/drain, DELETE /cluster/drain", "?node", NEVER_ACCEPTED, "the only node is the default"),
    Excepted("POST /cluster/drain", "?ifSafe", UNNAMED, "the refusal is its effect, because a single node is never safe to stop"),
    Excepted(
        "POST /cluster/retention/confirmation, POST /cluster/retention/discard",
        "?dryRun",
        IGNORED,
        "retention holds nothing back on a new node, so the real request changes nothing either",
    ),
    Excepted("POST /cluster/time/confirmation", "?dryRun", IGNORED, "without a jump of the clock, there is no hold to end"),
    Excepted(
        "GET /cluster/incidents, GET /cluster/nodes, GET /federation/links, GET /oidc/bindings",
        "?after, ?fields, ?filter, ?limit, ?sort",
        NEVER_ACCEPTED,
        "the list is too short on a single node without peers or an identity provider, so only invalid values are tried",
    ),
    Excepted("GET /cluster/incidents", "?range, ?startTime, ?endTime", NEVER_ACCEPTED, "a healthy node has no incidents to select from"),
    Excepted("POST /import", "?assumeNew", IGNORED, "it matters only after the audit entries of an earlier import have expired"),
    Excepted("POST /import", "?id, ?before", NEVER_ACCEPTED, "they identify the messages of an import in several requests, and the sample has none"),
    Excepted(
        "POST /manifest, POST /jobs, POST /users, POST /users/{username}/erasure, PUT /users/{username}/rights, DELETE /users/{username}/rights, "
        "PUT /groups/{groupName}, PATCH /groups/{groupName}, DELETE /groups/{groupName}, PATCH /properties, DELETE /properties/{propertyKey}, "
        "DELETE /keys/{name}",
        "?confirmLockout",
        IGNORED,
        "these tests must not be locked out; in-process/src/admin_lockout.rs tries it",
    ),
    Excepted(
        "hearth group delete, hearth group edit, hearth group remove, hearth job create, hearth key delete, hearth manifest apply, "
        "hearth property delete, hearth property set, hearth user delete, hearth user erase, hearth user grant, hearth user import, "
        "hearth user leave, hearth user lock, hearth user revoke",
        "--confirm-lockout",
        IGNORED,
        "these tests must not be locked out; operations/test_manifest.py tries it",
    ),
    Excepted("POST /users/{username}/erasure", "?keepKeys", IGNORED, "the user has made no keys; in-process/src/revocations.rs tries it"),
    Excepted("hearth manifest apply", "--yes", IGNORED, "without --prune, the sample deletes nothing", beside=("",)),
    Excepted("POST /jobs", "?onError", IGNORED, "no row of the CSV sample fails", beside=("Content-Type=text/csv ?absent",)),
    Excepted("hearth certificate set", "--allow-plain-http", IGNORED, "it matters only for a node on another machine"),
    Excepted("hearth restore", "--resend-queued", IGNORED, "without federation, the backup has no stanzas for other servers"),
    Excepted("hearth import", "--security-xml", NEVER_ACCEPTED, "the dump has no encrypted passwords, so only an invalid file is tried"),
    Excepted("hearth restore, hearth backup undelete", "--cluster", NEVER_ACCEPTED, "the archive has one cluster, so only an unknown id is tried"),
    Excepted("hearth backup list", "TARGET", NEVER_ACCEPTED, "there is one archive, so only a folder without one is tried beside it"),
    Excepted("hearth restore", "--history", NEVER_ACCEPTED, "the archive has one history, so only an unknown number is tried"),
    Excepted("hearth restore", "--skip-damaged-uploads", IGNORED, "the archive has no damaged upload"),
    Excepted("hearth backup verify", "--replay", IGNORED, "the archive has no second base that could differ from the replay"),
    # The effect is one that these tests do not observe.
    Excepted("GET /changes, GET /messages", "?wait", IGNORED, "it only delays a response without events", beside=("", "?to")),
    Excepted("POST /backup", "?dryRun", IGNORED, "the real request records only the current time, which the comparison takes for noise"),
    Excepted("hearth job create", "--detach", IGNORED, "the proxy makes the job a dry run, which has ended when the response arrives"),
    Excepted("hearth audit follow", "--user, --since, --until", IGNORED, "they select later entries, which operations/test_command_line.py writes"),
    Excepted("hearth backup follow", "*", NOT_RUN, "it runs until it is stopped; operations/test_continuous_backup.py tries its options"),
    Excepted("hearth serve", "*", NOT_RUN, "it runs until it is stopped; `hearth config check` reads the same options"),
    Excepted(
        "hearth config check",
        "--data-dir, --domain, --rest-listen, --xmpp-listen, --xmpps-listen, --files-listen, --trusted-proxies, --require-domain",
        IGNORED,
        "the command only validates the settings, and the samples are valid",
    ),
    Excepted(
        "hearth config check",
        "--cluster-advertise, --cluster-seeds, --cluster-bootstrap-expect",
        UNNAMED,
        "the refusal is their effect, and it names the setting that they need",
    ),
    Excepted(
        "hearth cluster accept-loss, hearth cluster remove, hearth job stop, hearth login-token revoke-all, hearth message retract, "
        "hearth oidc unbind, hearth room message delete",
        "--yes",
        IGNORED,
        "it skips a prompt that appears only on a terminal",
    ),
    Excepted("hearth user delete, hearth room delete", "--confirm", IGNORED, "it skips a prompt that a dry run does not have", beside=("--dry-run",)),
    Excepted(
        "GET /rooms/{roomName}/messages/{message}, PATCH /rooms/{roomName}/messages/{message}, DELETE /rooms/{roomName}/messages/{message}",
        "?servicename",
        UNNAMED,
        "the 404 is its effect, because the room of the other service does not have this message",
    ),
    Excepted(
        "POST /webhooks/{webhook}/takeover", "scopes", UNNAMED, "the refusal is their effect: no scopes cover a webhook of messages", beside=("",)
    ),
    Excepted("hearth audit follow", "--filter", NEVER_ACCEPTED, "it stays in the help of this release, and is refused with an alternative"),
    # The input has only one valid value in its request.
    Excepted("PUT /certificate", "chain, key", NEVER_ACCEPTED, "they must match, so neither can change alone"),
    Excepted("hearth config check", "--xmpp-cert, --xmpp-key", NEVER_ACCEPTED, "each requires the other"),
    Excepted("PUT /backup/followers/{follower}", "cluster", NEVER_ACCEPTED, "it must be the id of this cluster"),
    Excepted("PUT /groups/{groupName}", "name", NEVER_ACCEPTED, "it must repeat the name in the path"),
    Excepted("hearth room edit", "--room-name", NEVER_ACCEPTED, "it must repeat the argument"),
    Excepted("PATCH /keys/{name}", "rate", NEVER_ACCEPTED, "a new limit needs `requests`, with which its fields are tried"),
    Excepted("PUT /keys/{name}", "name, account, jwt", NEVER_ACCEPTED, "they cannot be changed, and are accepted so that a key can be sent back"),
    Excepted("POST /communication-rules", "id", NEVER_ACCEPTED, "the server assigns it; the schema is shared with the `PUT` of all rules"),
    Excepted(
        "PUT /communication-rules",
        "rules.0.id, rules.0.position",
        IGNORED,
        "they are fields of the response, which are accepted, as documented, so that the list can be sent back",
    ),
]
