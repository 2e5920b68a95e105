"""Random manifests are applied to the states that earlier ones have left, while users sit in the rooms.

The diff equals the change of the whole state, a second diff is empty, a refused run changes nothing, and in an atomic change
whoever may be in a room before and after stays in it.
"""

import collections
import json
import random
import re

import pytest

from harness.cli import run_cli
from harness.node import Node
from harness.seeds import SEED
from harness.xmpp.muc import MUC, SERVICE
from harness.xmpp.user import User

USERS, GROUPS, ROOMS = ("ann", "bob", "eve"), ("Dev", "Ops", "Sales"), ("board", "tech")
NOUNS = {"groups": "group", "rooms": "room", "bookmarks": "bookmark", "federation": "federation rule", "rules": "rule", "properties": "property"}
ADMIN_GROUP = "provider.group.groupBasedAdminProvider.groupName"


class Generator(random.Random):
    def some(self, names, values, chance=0.5):
        return {name: values() if callable(values) else self.choice(values) for name in names if self.random() < chance}

    def fields(self, **choices):
        return {name: value for name, value in choices.items() if self.random() < 0.6}

    def group(self):
        return self.fields(members=self.some(USERS, ["member", "admin", None], 0.7), shared=self.choice([True, False]), sharedWithGroups=self.some(GROUPS, [True, None], 0.1))

    def room(self):
        return self.fields(
            membersOnly=self.random() < 0.8,
            password=self.choice([None] * 6 + ["one", "two"]),
            subject=self.choice([None, "May", "June"]),
            affiliations=self.some(USERS, ["owner", "member", "outcast", None, None], 0.2),
            groupAffiliations=self.some(GROUPS, ["owner", "member", "member", "member", "outcast", None], 0.6),
        )

    def rule(self):
        return {"action": self.choice(["allow", "deny"]), "from": f"group:{self.choice(GROUPS)}", "to": self.choice(["guests", "user:bob"])}

    def move(self, state):
        """Moves every member to the next group, which no single request can do without a gap."""
        members = [state.get(("group", name), {}).get("members", {}) for name in GROUPS]
        return {"groups": {name: {"members": dict.fromkeys(members[at]) | members[at - 1]} for at, name in enumerate(GROUPS)}}

    def manifest(self, state):
        if self.random() < 0.25:
            return self.move(state)

        sections = {
            "groups": self.some(GROUPS, self.group, 0.8),
            "rooms": self.some(ROOMS, self.room, 0.9),
            "bookmarks": self.some(ROOMS, lambda: {"everyone": True, "groups": self.some(GROUPS, [True, None], 0.3)}, 0.3),
            "federation": self.some(["partner.example"], [{"policy": "allow"}, {"policy": "deny"}]),
            "rules": [self.rule() for _ in range(self.randrange(3))],
            "properties": self.some(["lamp"], ["amber", "green", None]) | self.some([ADMIN_GROUP], [*GROUPS, None], 0.3),
        }
        return {kind: items for kind, items in sections.items() if self.random() < 0.6} or {"groups": {}}


def read_state(node):
    """The settings of every item, by noun and name. Those of all rules with the same parties are one list."""
    state = {}
    for kind, noun in NOUNS.items():
        for item in node.api("GET", f"/manifest/{kind}", own=True).json()["items"]:
            settings = item["settings"]
            if kind == "rules":
                state.setdefault((noun, f"{settings['from'].removeprefix('missing-')} to {settings['to']}"), []).append(settings)
            else:
                state[noun, item["name"]] = settings | {"password": item["secretDigest"]}
    return state


def flatten(settings, prefix=""):
    flat = {}
    for name, value in settings.items():
        flat |= flatten(value, f"{prefix}{name}.") if isinstance(value, dict) else {prefix + name: value}
    return flat


def actual_changes(before, after):
    """The sign of each changed item, with the paths of the changed fields if it was there before and after."""
    changes = {}
    for item in before.keys() | after.keys():
        old, new = before.get(item), after.get(item)
        if old == new:
            continue
        if item[0] == "rule":
            changes[item] = None
        elif old is None or new is None:
            changes[item] = "+" if old is None else "-"
        else:
            old, new = flatten(old), flatten(new)
            changes[item] = {path for path in old.keys() | new.keys() if old.get(path) != new.get(path)}
    return changes


def printed_changes(diff):
    """The same from the output. A rule that only moves is left out."""
    changes = {}
    for sign, noun, name, fields in re.findall(rf"^([-+~]) ({'|'.join(NOUNS.values())}) (.*?)(?: \(as a consequence\))?\n((?:    .*\n)*)", diff, re.MULTILINE):
        paths = set(re.findall(r"^    [-+~] (.*?): ", fields, re.MULTILINE))
        if noun != "rule":
            changes[noun, name] = paths if sign == "~" else sign
        elif (sign, paths) != ("~", {"position"}):
            changes[noun, name.removeprefix("missing-")] = None
    return changes


def occupants(node, state):
    rooms = [name for noun, name in state if noun == "room"]
    return {(room, one["jid"].rpartition("/")[2]) for room in rooms for one in node.api("GET", f"/chatrooms/{room}/occupants").json()["occupants"]}


def enter_all(clients, state):
    for name, client in clients.items():
        for room in (room for room in ROOMS if ("room", room) in state):
            client.send(f"<presence to='{room}@{SERVICE}/{name}'><x xmlns='{MUC}'/></presence>")
        client.settle()


@pytest.mark.parametrize("rounds", [pytest.param(20, marks=pytest.mark.smoke), pytest.param(400, marks=pytest.mark.slow)], ids=["short", "long"])
def test_the_diff_is_what_a_run_changes(cleanup, rounds):
    node = Node().serving()
    cleanup.callback(node.kill)
    clients = {name: User(node, name) for name in USERS}

    start = {
        "groups": {name: {"members": {user: "member"}} for name, user in zip(GROUPS, USERS, strict=True)},
        "rooms": {"tech": {"membersOnly": True, "groupAffiliations": dict.fromkeys(GROUPS, "member")}},
    }
    run_cli(node, "manifest", "apply", "-", stdin=json.dumps(start), check=True)
    generator, outcomes, after = Generator(SEED), collections.Counter(), read_state(node)
    enter_all(clients, after)

    for _ in range(rounds):
        before, inside = after, occupants(node, after)
        text, prune = json.dumps(generator.manifest(before)), ["--prune"] * (generator.random() < 0.3)

        diff = run_cli(node, "manifest", "diff", "-", *prune, stdin=text)
        run = run_cli(node, "manifest", "apply", "-", *prune, *["--yes"] * len(prune), stdin=text)
        after = read_state(node)
        case = f"{text} {prune}\n{diff.stdout}{diff.stderr}{run.stderr}"

        assert (diff.returncode in (0, 8)) == (run.returncode == 0), case
        outcomes[run.returncode == 0] += 1
        if run.returncode:
            assert after == before, case
            continue

        assert printed_changes(diff.stdout) == actual_changes(before, after), case
        assert run.stdout == diff.stdout, case
        assert run_cli(node, "manifest", "diff", "-", *prune, stdin=text).returncode == 0, case

        remaining = occupants(node, after)
        enter_all(clients, after)
        assert inside & occupants(node, after) <= remaining, case

    assert outcomes[True] >= rounds / 4, "too many manifests are refused"
