"""The values that an input of the API is set to. They are tried in order, until one has an effect."""

from harness.node import DOMAIN, jid
from inputs.api.document import Input, Operation
from inputs.experiment import MissingFixture

PAST, FUTURE, LATER = "2020-01-01T00:00:00Z", "2099-03-01T00:00:00Z", "2099-04-01T00:00:00Z"

# By the input's full name, or else by its last part. For an array of texts, these are items. `$name` is an entry of `World.ids`.
# A required input needs two values. The `samples` of a fixture take precedence.
SAMPLES: dict[str, list] = {
    "?absent": ["lock"],
    "?address": ["192.0.2.1"],
    "?deadline": ["2h"],
    "?encoding": ["windows-1251"],
    "?end": [PAST],
    "?endTime": [1_600_000_000],
    "?from": ["bob", "cid"],
    "?index": [1, 2],
    "?limit": [1],
    "?node": ["no-such-node"],
    "?propertyKey": ["shift"],
    "?propertyValue": ["night"],
    "?range": ["3h"],
    "?room": ["lobby"],
    "?servicename": ["games"],
    "?start": [FUTURE],
    "?to": ["bob", "cid"],
    "?types": ["groups", "users"],
    "?username": ["bob"],
    "?wait": [1],
    "?with": ["cid"],
    "account": ["ann", "bob"],
    "addresses": ["127.0.0.0/8"],
    "admins": [jid("dan")],
    "criteria.end": [PAST],
    "criteria.start": [FUTURE],
    "domain": ["portal.example", "reports.example"],
    "email": ["sample@mail.example"],
    "from": ["bob", "cid"],
    "group": ["Crew", "Desk"],
    "groups": ["Crew"],
    "issuer": ["$receiver/one", "$receiver/two"],
    "members": [jid("cid")],
    "metadata": [{"order": 7}],
    "participants": ["ann", "cid"],
    "position": [1, 2],
    "room": [f"tea@conference.{DOMAIN}"],
    "rooms": ["tea"],
    "scopes": ["groups:read", "rooms:read"],
    "sharedWithGroups": ["Crew"],
    "to": ["ann", "cid"],
    "types": ["groups"],
    "url": ["$receiver/one", "$receiver/two"],
    "username": ["ann", "bob"],
    "users": ["cid"],
    "with": ["bob"],
}

# A key of each map, by the map's name.
MAP_KEYS = {
    "affiliations": jid("dan"),
    "groupAffiliations": "Crew",
    "groups": "Crew",
    "members": "dan",
    "properties": "floor",
    "sharedWithGroups": "Crew",
    "users": "dan",
}

# A value of each path parameter. What the `reset` of a fixture returns takes precedence.
PATH_VALUES = {
    "component": "irc",
    "domain": "portal.example",
    "groupName": "Crew",
    "hash": "$hash",
    "item": "phone",
    "job": "$job",
    "name": "portal",
    "node": "notes",
    "owner": "ann",
    "propertyKey": "xmpp.domain",
    "quota": "messages.bytes",
    "room": "tea",
    "roomName": "tea",
    "username": "ann",
    "webhook": "$webhook",
}


def samples(operation: Operation, one: Input, own: dict[str, list]) -> list:
    if one.name in own:
        return own[one.name]

    # The fields of an object are inputs of their own.
    if one.has_fields:
        return [[{}] if "items" in one.schema else {}]

    key = one.name.rpartition(".")[2]
    if isinstance(entry := one.schema.get("additionalProperties"), dict) and entry.keys() & {"type", "enum"}:
        if key not in MAP_KEYS:
            raise MissingFixture(f"add a key for the map `{key}` of {operation} to MAP_KEYS in inputs/api/samples.py")
        return [{MAP_KEYS[key]: value} for value in _derived(entry)]

    item = one.schema.get("items", one.schema)
    is_free = "enum" not in item and item.get("type") != "boolean"
    values = (is_free and (SAMPLES.get(one.name) or SAMPLES.get(key))) or _derived(item)
    if not values:
        raise MissingFixture(f"add values for `{one.name}` of {operation} to SAMPLES in inputs/api/samples.py")
    return [[value] for value in values] if "items" in one.schema else values


def _derived(schema: dict) -> list:
    if "enum" in schema:
        return [value for value in schema["enum"] if value is not None]
    if schema.get("format") == "date-time":
        return [FUTURE, LATER]

    # The numbers are whole hours, in case they are seconds.
    return {"boolean": [True, False], "integer": [7200, 14400], "string": ["sample", "other"]}.get(schema.get("type"), [])


def path_value(operation: Operation, name: str) -> str:
    value = operation.path_parameters[name].get("enum", [PATH_VALUES.get(name)])[0]
    if value is None:
        raise MissingFixture(f"add `{name}` of {operation} to PATH_VALUES in inputs/api/samples.py, or return it from its fixture's `reset`")
    return value
