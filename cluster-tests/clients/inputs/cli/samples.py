"""The values that an input of the command line is set to. They are tried in order, until one has an effect."""

import dataclasses
import json

from harness.node import jid
from inputs.cli.commands import Command, Input
from inputs.experiment import MissingFixture


@dataclasses.dataclass(frozen=True)
class File:
    """Stands for the path of a file with this text."""

    text: str


def json_files(*values: object) -> list[File]:
    return [File(json.dumps(value)) for value in values]


USERS, GROUPS, ROOMS = ["ann", "bob"], ["Crew", "Desk"], ["tea", "lobby"]
SECRETS = [File("sample-secret\n"), File("other-secret\n")]

# By the input's name, or else by the name of its value. `$name` is an entry of `World.ids`. An input of the base call needs two values.
# The `samples` of a fixture take precedence. A request that the node refuses still shows that the input was sent.
SAMPLES: dict[str, list] = {
    "--absent": ["lock"],
    "--allow-pm": ["none"],
    "--attach": ["$receiver/file"],
    "--authorization-file": SECRETS,
    "--broadcast-presence-role": ["moderator"],
    "--encoding": ["windows-1251"],
    "--group": GROUPS,
    "--identity": [File("AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX\n")],
    "--jwt-file": [File("e30.e30.\n")],
    "--login-password-file": SECRETS,
    "--on-error": ["continue"],
    "--order": ["newest"],
    "--participant": USERS,
    "--password-file": SECRETS,
    "--property-key": ["shift"],
    "--property-value": ["night"],
    "--recipient": ["age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj"],
    "--room": ROOMS,
    "--search": ["te", "an"],
    "--secret-file": SECRETS,
    "--service": ["games"],
    "--subscription": ["both"],
    "--type": ["all"],
    "ADDR,…": ["127.0.0.1"],
    "ADDR:PORT": ["$address"],
    "ADDRESS,…": ["127.0.0.0/8"],
    "COMPONENT": ["irc", "push"],
    "COUNT": ["1"],
    "DEVICE": ["$device", "other"],
    "DIR": ["sample", "other"],
    "DOMAIN": ["portal.example", "reports.example"],
    "DURATION": ["2h", "4h"],
    "FIELD,…": ["username"],
    "FROM": USERS,
    "GROUP": GROUPS,
    "HOST:PORT": ["$address"],
    "HOST:PORT,…": ["$address"],
    "ID": ["$reply"],
    "INDEX": ["3"],
    "ITEM": ["phone", "desk"],
    "JID": [jid("bob"), jid("cid")],
    "JOB": ["$job", "1"],
    "JSON": ['{"order": 7}'],
    "KEY": ["lamp.color", "lamp.size"],
    "KEY=VALUE": ["floor=2"],
    "LIST": ["members", "admins"],
    "MEMBER": [jid("dan"), jid("sam")],
    "MESSAGE": ["$message", "$reply"],
    "N": ["1", "2"],
    "NAME": ["sample", "other"],
    "NEW-NAME": ["sample", "other"],
    "NICK": ["phone", "desk"],
    "NODE": ["$node", "no-such-node"],
    "OWNER": USERS,
    "POSITION": ["$changes", "$later_changes"],
    "QUOTA": ["rooms", "messages.bytes"],
    "REGISTRATION": ["$registration", "1"],
    "ROLE": ["visitor", "moderator"],
    "ROOM": ROOMS,
    "ROOM,…": ROOMS,
    "RULE": ["$rule", "1"],
    "SCOPE,…": ["groups:read", "rooms:read"],
    "SERVICE": ["sample", "other"],
    "SILENCE": ["$silence", "1"],
    "TEXT": ["sample", "other"],
    "TIME": ["2099-03-01", "2020-01-01"],
    "TO": ["cid", "dan"],
    "TOKEN": ["$login", "1"],
    "TYPE,…": ["groups", "users"],
    "URL": ["$receiver/one", "$receiver/two"],
    "USER": USERS,
    "USER,…": USERS,
    "USER|JID": USERS,
    "VALUE": ["sample", "other"],
    "WEBHOOK": ["$webhook", "$message_webhook"],
    "WITH": ["bob", "cid"],
    "WORDS": ["hello"],
}


def samples(command: Command, one: Input, own: dict[str, list]) -> list:
    """The value of a flag is True."""
    values = own.get(one.name) or ([True] if one.value_name is None else one.choices or SAMPLES.get(one.name) or SAMPLES.get(one.value_name))
    if not values:
        places = f"to SAMPLES in inputs/cli/samples.py, or to the `samples` of `{command}` in inputs/cli/fixtures.py"
        raise MissingFixture(f"add values for `{one.name}` (value name `{one.value_name}`) {places}")
    return values
