"""Compares the responses of an earlier release with those of this one, and lists the intended differences."""


import json
import re
from collections.abc import Callable

ROOM_FORM_LABELS = {
    "Name": "Room name",
    "Description": "Room description",
    "The most occupants": "Maximum number of occupants",
    "The room stays when it is empty": "Make room persistent",
    "The room is listed": "Make room publicly searchable",
    "Only members can enter": "Make room members-only",
    "Only those with voice can speak": "Make room moderated",
    "A password is needed": "Make room password-protected",
    "Everybody can change the subject": "Allow occupants to change the subject",
    "Everybody can invite": "Allow occupants to invite others",
    "Messages are archived": "Enable message archiving",
    "Nicknames can be changed": "Allow occupants to change nicknames",
    "Users can register": "Allow users to register with the room",
    "Members have to use their nickname": "Require members to use their registered nickname",
    "Who sees the JIDs of others": "Who may discover real JIDs",
    "Whose presence is told": "Roles for which presence is broadcast",
    "Who can send private messages": "Roles that may send private messages",
    "Admins": "Room admins",
    "Owners": "Room owners",
}
"""The labels of the room configuration form in 0.2.0, and since 0.3.0."""

ROOM_FORM = {
    "muc#roomconfig_roomname": "Title",
    "muc#roomconfig_roomdesc": "Description",
    "muc#roomconfig_roomsecret": "Password",
    "muc#roomconfig_maxusers": "Maximum occupants",
    "muc#roomconfig_persistentroom": "Persistent: kept when the last occupant leaves",
    "muc#roomconfig_publicroom": "Listed in the room directory",
    "x-muc#roomconfig_registration": "Users may register with the room",
    "muc#roomconfig_whois": "Who may discover real JIDs",
    "muc#roomconfig_changesubject": "Occupants may change the subject",
    "muc#roomconfig_allowinvites": "Occupants may invite others",
    "x-muc#roomconfig_canchangenick": "Occupants may change their nicknames",
    "muc#roomconfig_enablearchiving": "Archive messages",
    "x-muc#roomconfig_reservednick": "Members must use their registered nickname",
    "muc#roomconfig_membersonly": "Members-only",
    "muc#roomconfig_moderatedroom": "Moderated: only occupants with voice may send messages",
    "muc#roomconfig_presencebroadcast": "Roles whose presence is broadcast",
    "muc#roomconfig_allowpm": "Who may send private messages",
    "muc#roomconfig_passwordprotectedroom": "Require the password",
}
"""The settings in the room configuration form since 0.7.0, in their order and with their labels."""


def rearranged(settings: re.Match[str]) -> str:
    fields = {var: rest for rest, var in re.findall(r"<field label='[^']*'( [^>]*var='([^']*)'.*?</field>)", settings[0])}
    assert fields.keys() == ROOM_FORM.keys()
    return "".join(f"<field label='{label}'{fields[var]}" for var, label in ROOM_FORM.items())


MEANT: list[tuple[int, str, str, str | Callable[[re.Match[str]], str], str]] = [
    (2, "archive of tea", r" to='[^']*'(?= type='groupchat')", "", "a room's archive has messages as the room got them, for nobody in particular"),
    (2, "finds", r"(?<=</x>)<stanza-id [^>]*></stanza-id>(?=<delay)", "", "an invitation is in no archive, so it has no place there"),
    (2, "configuration", r"(from='tea(\w+)@.*?)(<field label='Admins'.*?)?(?=</x></query></iq>)", r"\1<field label='Admins' type='jid-multi' var='muc#roomconfig_roomadmins'><value>cid\2@example.org</value></field><field label='Owners' type='jid-multi' var='muc#roomconfig_roomowners'><value>ann\2@example.org</value></field>", "the form of a room also has its people"),
    (3, "configuration", "roomconfig_enablelogging", "roomconfig_enablearchiving", "enablelogging means public logging, which Monal turns off; it is still accepted"),
    (3, "enters", "<status code='170'></status>", "", "status 170 announces public logging, and an archive is not public"),
    *((3, "configuration", f"<field label='{old}'", f"<field label='{new}'", "labels follow XEP-0045") for old, new in ROOM_FORM_LABELS.items()),
    (3, "configuration", "<title>Settings of the room<", "<title>Room configuration<", "titles follow XEP-0045"),
    (3, "own nickname", "<title>Registration with the room<", "<title>Room registration<", "titles follow XEP-0045"),
    (5, "enters", "(?<=type='error'>)(?=<error)", "<x xmlns='http://jabber.org/protocol/muc'></x>", "clients recognise a refused join by this element"),
    (7, "configuration", "<field label='[^']+'.*?(?=<field label='Room admins')", rearranged, "the form and the console share one table of settings"),
]
"""Intended differences: the format whose release introduced it, the questions it applies to, the text in the old answer, its
replacement, and the reason. The three in the middle are regular expressions for `re.sub`."""


def expected(question: str, answer: object, store_format: int) -> object:
    """The answer of the release of `store_format`, with the intended differences of all later releases applied."""
    text = json.dumps(answer, ensure_ascii=False)
    for since, asked, old, new, _ in MEANT:
        if since > store_format and re.search(asked, question):
            text = re.sub(old, new, text)
    return json.loads(text)


def holds(old: object, new: object) -> bool:
    """Whether an answer has all that the old one had. Objects may have more fields than they had."""
    if isinstance(old, dict) and isinstance(new, dict):
        return all(name in new and holds(value, new[name]) for name, value in old.items())
    if isinstance(old, list) and isinstance(new, list):
        return len(old) == len(new) and all(map(holds, old, new))
    if isinstance(old, str) and isinstance(new, str) and old.startswith("{") and new.startswith("{"):
        return holds(json.loads(old), json.loads(new))
    return old == new


def differences(old: dict, new: dict) -> dict[str, tuple]:
    """The questions with another answer, with both answers."""
    return {question: (answer, new.get(question)) for question, answer in old.items() if not holds(answer, new.get(question))}
