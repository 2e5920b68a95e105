"""What an operation needs beyond its schema. Most reads need nothing."""

import dataclasses
from collections.abc import Callable

from harness.node import DOMAIN
from inputs import seed
from inputs.api import states
from inputs.api.document import Operation
from inputs.experiment import OMITTED, SAMPLE, Call, beside
from inputs.world import EVENTS, LINES, World


@dataclasses.dataclass(frozen=True)
class Fixture:
    # Runs before each request, and may return values for the path.
    reset: Callable[[World], dict | None] = lambda world: None
    # Reads the state after each write: a path, or a function. The default is the nearest `GET` at or above the operation's path.
    read: str | Callable[[World], object] | None = None
    # What each request has in addition to the required inputs. Besides inputs, a call can set the headers in
    # `client.HEADERS`, a path parameter such as `{webhook}`, and `BODY`, a body in bytes.
    base: Call = dataclasses.field(default_factory=dict)
    # The alternative forms of the request, as changes to the base. Each nested object is a form without being listed.
    forms: tuple[Call, ...] = ()
    samples: dict[str, list] = dataclasses.field(default_factory=dict)
    # Fields that change in the background, at no steady rate. They are left out of the comparison.
    volatile: tuple[str, ...] = ()


CSV = {
    "Content-Type": "text/csv",
    "BODY": "username,name\nscratch,Ève\nann,Ann\nbob,Bob\ncid,Cid\ndan,Dan\nsam,Sam\nadmin,Administrator\n".encode("cp1252"),
}
JOB = seed.lines({"method": "DELETE", "path": "users/nobody"}, {"method": "DELETE", "path": "users/scratch"}).encode()
STREAM = {"Accept": EVENTS}
DELIVERY = ("lastError", "nextTry", "behindSeconds", "state")
RULE = {"from": ["user:dan", "user:cid"], "to": ["user:sam", "user:bob"]}

ARCHIVE = Fixture(samples={"?text": ["served", "morning"]})
SEARCH = Fixture(states.search_cursor, forms=beside("criteria.participants", "criteria.rooms"), samples={"limit": [1], "after": ["$cursor"]})
GROUP = Fixture(states.group, forms=({"shared": True}, {"shared": True, "sharedWithEverybody": True}))
MANIFEST = Fixture(
    states.manifest_items,
    "/manifest/federation",
    base={"federation": {"scratch.example": {"policy": "deny"}}},
    samples={
        "domain": ["scratch.example"],
        "groups": [{"sample": {}}],
        "services": [{"conference": {"hidden": True}}, {"applied": {}}],
        "rooms": [{"sample": {}}],
        "bookmarks": [{"lobby@rooms.partner.example": {"everyone": True}}],
        "federation": [{"sample.example": {"policy": "deny"}}],
        "rules": [[{"action": "deny", "from": "guests", "to": "user:sam"}]],
        "properties": [{"lamp.color": "green"}],
    },
)
KEY_FORMS = ({"account": SAMPLE, "scopes": ["chat:write"]},)
RATE_FORM = {"scopes": ["users:read"], "rate": {}, "rate.requests": SAMPLE}
WEBHOOK = Fixture(states.webhook, states.new_webhooks, forms=beside("types"), samples={"after": ["$changes", "$messages"]}, volatile=DELIVERY)

# By operation, or by path for all the writes to it that have no entry of their own.
FIXTURES: dict[str, Fixture] = {
    "POST /archive/export": SEARCH,
    "POST /archive/search": SEARCH,
    "GET /backup/followers": Fixture(volatile=("lagSeconds",)),
    "/backup/followers/{follower}": Fixture(
        states.backup_follower, samples={"cluster": ["$cluster", "other"], "archivedIndex": [1]}, volatile=("lagSeconds", "reportedDate")
    ),
    "GET /backup/log": Fixture(base={"?after": "$cluster:$applied"}, samples={"?after": ["$cluster:1"]}),
    "/bookmarks/{room}": Fixture(states.bookmark, base={"users": SAMPLE}, forms=({"everyone": True, "users": OMITTED},)),
    "DELETE /certificate": Fixture(states.certificate),
    "PUT /certificate": Fixture(states.certificate, base={"?force": True, "chain": "$chain", "key": "$private_key"}),
    "GET /changes": Fixture(base={"?after": "$changes"}, forms=(STREAM,), samples={"?after": ["$later_changes"]}),
    "/cluster/drain": Fixture(states.undrained, "/cluster/nodes?fields=maintenance,draining"),
    # The status of the cluster has measurements, which can change and change back between two calls.
    "/cluster/time/confirmation": Fixture(read="/cluster/retention"),
    "/cluster/compact": Fixture(base={"?index": 1}),
    "/cluster/scrub": Fixture(base={"?index": 1}),
    "GET /cluster/history": Fixture(
        base={"?series": SAMPLE},
        forms=beside("?range", "?startTime"),
        samples={"?series": ["memory", "errors"], "?step": ["30m"], "?startTime": ["$two_hours_ago"], "?endTime": ["$hour_ago"]},
    ),
    "GET /cluster/incidents": Fixture(samples={"?range": ["soon"], "?startTime": ["soon"], "?endTime": ["soon"]}),
    "POST /cluster/silences": Fixture(
        states.no_new_silences, base={"check": SAMPLE}, samples={"check": ["clock", "damage"], "node": ["$node"], "period": ["3h"]}
    ),
    "/cluster/silences/{silence}": Fixture(states.silence),
    "POST /communication-rules": Fixture(states.rule, samples=RULE),
    "PUT /communication-rules": Fixture(states.rule, samples={f"rules.0.{name}": values for name, values in RULE.items()}),
    "/communication-rules/{rule}": Fixture(states.rule, base={"description": SAMPLE}, samples=RULE),
    "GET /communication-rules/check": Fixture(base={"?from": "dan", "?to": "hal"}),
    "POST /components": Fixture(states.without("/components"), states.components_and_secret),
    "/components/{component}": Fixture(states.component, states.components_and_secret, base={"upload": True}),
    "/federation/domains/{domain}": Fixture(states.federation_rule, forms=({"policy": "deny"}, {"policy": "push"})),
    "GET /files": Fixture(forms=({"?largest": True},)),
    "POST /files": Fixture(read="/files?limit=1", base={"?name": SAMPLE, "BODY": b"text"}),
    "/files/{file}": Fixture(states.file, "/files?username=dan"),
    "POST /groups": dataclasses.replace(GROUP, reset=states.no_new_groups, read="/groups/sample", base={"name": SAMPLE}),
    "/groups/{groupName}": dataclasses.replace(GROUP, reset=states.group_without_namesakes, base={"description": SAMPLE}),
    "PUT /groups/{groupName}": dataclasses.replace(GROUP, base={"name": states.SCRATCH, "description": SAMPLE}),
    "POST /import": Fixture(
        states.imported_user,
        "/users/ivy",
        base={"?id": "ab" * 32, "?replace": True, "BODY": seed.imported("ivy", "Ivy").encode()},
        samples={"?id": ["no digest"], "?before": [-1]},
    ),
    "POST /jobs": Fixture(
        states.csv_users,
        states.users_after_jobs,
        base={"Content-Type": LINES, "BODY": JOB},
        forms=(CSV | {"?absent": SAMPLE},),
        samples={"?most": [0]},
        volatile=("state", "done", "failed"),
    ),
    "/jobs/{job}": Fixture(states.job),
    "POST /keys": Fixture(
        states.without("/keys"), "/keys/sample", base={"name": SAMPLE}, forms=KEY_FORMS, samples={"scopes": [["chat:read"], ["chat:write"]]}
    ),
    "/keys/{name}": Fixture(states.key, "/keys", base={"addresses": SAMPLE}, volatile=("used",)),
    "PATCH /keys/{name}": Fixture(states.key, "/keys", base={"addresses": SAMPLE}, forms=(RATE_FORM,), volatile=("used",)),
    "/keys/{name}/rotate": Fixture(states.key),
    "/keys/{name}/takeover": Fixture(lambda world: states.key(world) | {"name": "issued"}),
    "GET /keys/self": Fixture(base={"Authorization": "Bearer $key"}),
    "POST /manifest": MANIFEST,
    # The service that `POST /manifest` creates cannot be deleted.
    "POST /manifest/diff": dataclasses.replace(MANIFEST, samples=MANIFEST.samples | {"services": [{"planned": {}}]}),
    "GET /messages": Fixture(
        base={"?after": "$messages"}, forms=(STREAM, *beside("?to")), samples={"?after": ["$later_messages"], "?to": ["bob", "ann"]}
    ),
    "POST /messages": Fixture(
        states.message_feed,
        states.sent_messages,
        base={"to": SAMPLE, "from": SAMPLE, "body": SAMPLE},
        forms=({"to": OMITTED, "group": SAMPLE}, {"to": f"tea@conference.{DOMAIN}"}, {"from": OMITTED}),
        samples={"replyTo": ["$reply", "$post"]},
    ),
    "PATCH /properties": Fixture(
        states.no_new_properties, "/plugins/restapi/v1/system/properties/lamp.color", base={"BODY": b'{"lamp.color": "amber"}'}
    ),
    "/properties/{propertyKey}": Fixture(states.lamp, "/properties"),
    "/pubsub/{owner}/{node}": Fixture(states.pubsub_item),
    "/pubsub/{owner}/{node}/{item}": Fixture(states.pubsub_item),
    "GET /quotas/{quota}": Fixture(samples={"?top": [1]}),
    "/rooms/{roomName}": Fixture(states.room, base={"description": SAMPLE}),
    "GET /rooms/{roomName}/messages": ARCHIVE,
    "DELETE /rooms/{roomName}/messages": Fixture(states.posts),
    "GET /rooms/{roomName}/messages/{message}": Fixture(lambda world: {"message": "$post"}),
    "/rooms/{roomName}/messages/{message}": Fixture(states.occupant_and_post),
    "DELETE /rooms/{roomName}/messages/{message}": Fixture(states.occupant_and_post, states.seen_by_occupant),
    "/rooms/{roomName}/occupants/{nick}": Fixture(states.occupant, states.seen_by_occupant, samples={"role": ["visitor", "moderator"]}),
    "/sessions/{jid}": Fixture(states.session),
    "POST /undelete": Fixture(base={"BODY": bytes(4)}),
    "GET /users": Fixture(forms=beside("?propertyKey")),
    "POST /users": Fixture(states.csv_users, base=CSV, forms=beside("?absent"), samples={"?most": [0]}),
    "/users/{username}": Fixture(
        states.user_without_namesakes, states.user_and_password, base={"email": SAMPLE}, samples={"username": list(states.NEW_NAMES)}
    ),
    "/users/{username}/avatar": Fixture(states.avatar, "/plugins/restapi/v1/users/sam/vcard"),
    "/users/{username}/conversations/{with}/read": Fixture(states.unread_messages, samples={"upTo": ["$unread"]}),
    "/users/{username}/devices": Fixture(states.device),
    "/users/{username}/devices/{id}": Fixture(states.device),
    "/users/{username}/erasure": Fixture(states.user_with_message, "/users/scratch"),
    "POST /users/{username}/logins": Fixture(states.no_logins, forms=beside("name")),
    "/users/{username}/logins": Fixture(states.login),
    "/users/{username}/logins/{login}": Fixture(states.login),
    "GET /users/{username}/messages": ARCHIVE,
    "GET /users/{username}/messages/{message}": Fixture(lambda world: {"message": "$message"}),
    "/users/{username}/messages/{message}": Fixture(states.direct_message),
    "/users/{username}/push/{registration}": Fixture(states.push_registration),
    "/users/{username}/sign-out": Fixture(states.device, "/users/dan/devices"),
    "/users/{username}/rights": Fixture(states.rights, "/rights", base={"scopes": SAMPLE}, forms=({"administrator": True, "scopes": OMITTED},)),
    "POST /webhooks": dataclasses.replace(WEBHOOK, reset=states.no_new_webhooks),
    "/webhooks/{webhook}": dataclasses.replace(WEBHOOK, base={"url": SAMPLE}),
    "/webhooks/{webhook}/rotate": Fixture(states.signed_webhook, states.signatures, samples={"overlap": [7200, 0]}),
    "/webhooks/{webhook}/takeover": Fixture(
        states.webhook_of_key,
        states.new_webhooks,
        forms=(*beside("account", "unlimited"), {"{webhook}": "$change_webhook", "scopes": SAMPLE}),
        samples={"scopes": [["groups:read"], ["groups:read", "users:read"]]},
        volatile=DELIVERY,
    ),
}


def fixture_of(operation: Operation) -> Fixture:
    """The entry of a path serves several methods, so each gets only the inputs and forms that it has."""
    if str(operation) in FIXTURES or operation.method == "GET":
        return FIXTURES.get(str(operation), Fixture())

    shared = FIXTURES.get(operation.path, Fixture())
    base = {name: value for name, value in shared.base.items() if name in operation.inputs}
    return dataclasses.replace(shared, base=base, forms=tuple(form for form in shared.forms if form.keys() <= operation.inputs.keys()))
