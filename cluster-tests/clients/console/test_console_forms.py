"""The console's forms for rules, shared bookmarks, vCards, bulk actions and settings with units, over HTTP."""

import re

import pytest

from harness.console import Console, Fields, Visitor, stored, text
from harness.node import DOMAIN, Node
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import Raw
from harness.xmpp.device import Device

ROOM = f"staff@conference.{DOMAIN}"
MAX_AGE = "conversation.maxAge"


@pytest.fixture(scope="module")
def node():
    node = Node().serving()
    for name in ("ann", "bob", "cid", "deputy"):
        create_user(node, name)
    for name, members in (("Pupils", ["ann", "bob"]), ("Art, Music", ["cid"]), ("Old", []), ("Club", [])):
        assert node.api("POST", "/groups", json={"name": name, "members": members}).status_code == 201
    room = {"roomName": "staff", "naturalName": "Staff", "description": "Staff", "persistent": True, "membersOnly": True}
    assert node.api("POST", "/chatrooms", json=room).status_code == 201
    eventually(lambda: node.api("PUT", "/communication-rules", own=True, json={"rules": []}).ok, "the newest store format")
    yield node
    node.kill()


@pytest.fixture(scope="module")
def admin(node):
    return Visitor(node)


@pytest.fixture(scope="module")
def console(node):
    return Console(node)


def submit(admin, path, changes):
    return admin.post(path.split("?")[0], admin.form(path) | changes)


def confirm(admin, page, question):
    """Presses the button of a confirmation page."""
    return admin.post(page, Fields(question.text.replace('<form class="tools"', '<form class="form"')).values)


def test_rules_are_edited_ordered_and_explained(node, admin, console):
    def answer():
        return text(admin.get("rules?from=ann&to=bob"))

    pupils = {"from-name": "Pupils", "to-name": "Pupils"}
    for wrong in ({"to-name": "Pupil"}, {"to-kind": "anyone"}, {"position": "2"}):
        refused = submit(admin, "rules?do=add", pupils | wrong)
        assert refused.status_code == 422 and Fields(refused.text).values["from-name"] == "Pupils", wrong
    fields = admin.form("rules?do=add") | pupils
    for _ in range(2):  # the second request is a resubmission
        assert "1. Do not allow members of Pupils to contact each other" in text(admin.post("rules", fields))
    submit(admin, "rules?do=add", {"action": "allow", "from-kind": "user", "from-name": "ann", "to-kind": "anyone"})
    first, second = (rule["id"] for rule in node.api("GET", "/communication-rules", own=True).json()["rules"])
    assert "ann may not reach bob. Rule 1 decides" in answer()

    outdated = admin.form(f"rules?do=edit&rule={first}")
    console.post("rules", "change", rule=second, step="up")
    assert "ann may reach bob. Rule 1 decides" in answer() and "bob may not reach ann. Rule 2 decides" in answer()
    assert admin.post("rules", outdated).status_code == 409
    console.post("rules", "change", rule=second, step="disable")
    assert "ann may not reach bob. Rule 2 decides" in answer()
    assert "There is no account “nobody”" in text(admin.get("rules?from=ann&to=nobody"))

    submit(admin, f"rules?do=edit&rule={first}", {"to-name": "Old"})
    assert "1 communication rule for this group" in text(admin.get("group?name=Old&do=delete"))
    node.api("DELETE", "/groups/Old")
    assert "the group Old is missing" in answer() and "No rule applies" in answer()
    for rule in (first, second):
        confirm(admin, "rules", submit(admin, "rules?do=add", {"do": "change", "rule": rule, "step": "delete"}))
    assert "There are no rules" in answer()


def test_a_room_is_shared_with_a_group_that_appears_by_name(node, admin, console):
    people, edit = f"room?name={ROOM}&tab=people", f"bookmarks?do=edit&room={ROOM}"
    assert "Share this room" in text(admin.get(people)) and '<option value="member" selected' in admin.get(people).text
    assert "members-only" in text(submit(admin, "bookmarks?do=add&group=Art, Music", {"room": "staff"}))
    assert submit(admin, "bookmarks?do=add", {"room": "staff", "group": "Pupils"}).status_code == 409
    granted = console.post("room", "grant", name=ROOM, tab="people", who="Art, Music", affiliation="member")
    assert "Art, Music group member" in text(granted) and "members-only" not in text(admin.get("bookmarks"))
    assert "joined automatically member" in text(admin.get("group?name=Art, Music"))
    [group_jid] = set(re.findall('name="who" value="([^"]*/[^"]*)"', granted.text))
    assert "of the group Art, Music in staff was removed" in text(console.post("room", "revoke", name=ROOM, who=group_jid, affiliation="member"))

    outdated = admin.form(edit)
    assert submit(admin, edit, {"users": "nobody"}).status_code == 422
    submit(admin, edit, {"groups": "Pupils\r\n", "users": "deputy"})
    assert admin.post("bookmarks", outdated).status_code == 409
    saved = node.api("GET", f"/bookmarks/{ROOM}", own=True).json()
    assert (saved["groups"], saved["users"], saved["autojoin"]) == (["Art, Music", "Pupils"], ["deputy"], True)
    assert "No room is shared" in text(confirm(admin, "bookmarks", submit(admin, edit, {"do": "delete"})))


def test_editing_a_vcard_keeps_everything_else_and_notices_a_conflict(node, admin):
    page = "user?name=ann&tab=vcard"

    def vcard():
        return node.api("GET", "/users/ann/vcard", accept="application/xml").text

    content = (
        "<FN><![CDATA[Ann & Co]]></FN><X-SHOE>38</X-SHOE><PHOTO><TYPE>image/png</TYPE><BINVAL>iVBORw0KGgo=</BINVAL></PHOTO>"
        "<TEL><WORK/><FAX/><NUMBER>111</NUMBER></TEL><TEL><WORK/><NUMBER/></TEL><TEL><WORK/><VOICE/><NUMBER>222</NUMBER></TEL>"
    )
    body = f"<vCard xmlns='vcard-temp'>{content}</vCard>"
    assert node.api("PUT", "/users/ann/vcard", data=body, headers={"Content-Type": "application/xml"}).ok
    before, outdated = vcard(), admin.form(page)
    assert (outdated["full-name"], outdated["work-phone"], outdated["fax"]) == ("Ann & Co", "222", "111")
    submit(admin, page, {"work-phone": "333", "title": "<b>"})
    assert "iVBORw0KGgo=" in before and vcard() == before.replace("222", "333").replace("</vCard>", "<TITLE>&lt;b&gt;</TITLE></vCard>")

    conflict = admin.post("user", outdated | {"fax": ""})
    assert conflict.status_code == 409 and "Work phone: “333”" in text(conflict)
    saved = Fields(admin.post("user", Fields(conflict.text).values).text).values
    assert (saved["work-phone"], saved["fax"]) == ("333", "")
    assert submit(admin, page, {"title": "a\x01b"}).status_code == 422


def test_every_field_of_a_new_vcard_is_read_back(admin):
    page = "user?name=bob&tab=vcard"
    values = {name.removeprefix("seen:"): f"my {name}" for name in admin.form(page) if name.startswith("seen:")}
    assert submit(admin, page, values).status_code == 200
    assert len(values) > 20 and values.items() <= admin.form(page).items()


def test_a_bulk_action_reports_the_outcome_for_each_user(node, console):
    users = ["eve", "fay"]
    for name in users:
        create_user(node, name)
    report = text(console.post("users", "lock", user=[*users, "admin", "nobody"]))
    for expected in ("Done for 2 of 4", "admin Failed. You cannot lock your own", "eve Locked", "nobody Failed"):
        assert expected in report
    assert "fay" in text(console.get("users", find="locked=true"))
    console.post("users", "unlock", user=users)
    client = Raw(node, "tls").login("eve")
    console.post("users", "sign-out", user=users)
    assert "stream:error" in client.rest()

    assert console.post("users", "join", user=users, group="Clbu").status_code == 422
    console.post("users", "join", user=users, group="Club")
    console.post("users", "leave", user="eve", group="Club")
    assert node.api("GET", "/groups/Club").json()["members"] == [f"fay@{DOMAIN}"]
    assert console.post("users", "lock", user=[f"u{n}" for n in range(101)]).status_code == 422
    assert "Delete 2 users?" in text(console.post("users", "delete", user=users)) and node.api("GET", "/users/eve").ok
    assert "Done for 2 of 2" in text(console.post("users", "delete", user=users, sure="yes"))
    assert node.api("GET", "/users/eve").status_code == 404


def test_a_delegated_administrator_gets_only_the_actions_of_their_scopes(node, console):
    for scopes, offered in ((["users:read", "groups:write"], {"join", "leave"}), (["users:write"], {"lock", "unlock", "delete"})):
        assert console.post("user", "entrust", name="deputy", scope=scopes).ok
        deputy = Console(node, "secret", "deputy")
        assert set(re.findall('<button[^>]* name="do" value="([^"]*)"', deputy.get("users").text)) == offered
        for action in {"join", "leave", "lock", "unlock", "sign-out", "delete"} - offered:
            assert deputy.post("users", action, user="cid", group="Club").status_code == 403, action
        assert deputy.post("rules", "add").status_code == deputy.post("bookmarks", "add").status_code == 403
    assert "admin Failed" in text(deputy.post("users", "lock", user="admin"))


def test_sessions_name_their_client_and_users_are_sorted_by_last_online(node, admin):
    clients = [Device("cid").by_password(node)]
    smack = "https://igniterealtime.org/projects/smack"
    for resource, caps in (("Spark", smack), ("pc", smack), ("desk", "https://gajim.org"), ("bot", "https://gajim.org.example/")):
        presence = f"<presence><c xmlns='http://jabber.org/protocol/caps' node='{caps}' ver='1'/></presence>"
        clients.append(Raw(node, "tls").login("cid", resource).send(presence))
    expected = {"Tea", "Spark", "Spark or another Smack client", "Gajim", "gajim.org.example"}
    eventually(lambda: set(re.findall(r'<td id="c\d+">([^<]*)', admin.get("sessions").text)) == expected, "the names of the clients")
    seen = re.findall('<td id="seen-([a-z]+)">(.*?)</td>', admin.get("users?sort=-lastOnline").text)
    assert seen[0] == ("cid", "now") and "no record" in seen[-1][1]


def test_sizes_and_durations_are_typed_in_ordinary_units(node, admin):
    page, size, days = "topic?name=files", "xmpp.upload.file.max", "xmpp.upload.days"
    for key, typed, value, shown in ((size, "1.5gb", 3 << 29, "1536 MB"), (size, "1000", 1000, "1000 bytes"), (days, "2 weeks", 14, "14 days")):
        answer = submit(admin, page, {key: typed})
        if key == days:
            confirm(admin, "topic", answer)
        assert (stored(node, key), admin.form(page)[key]) == (str(value), shown)
    for key, typed, reason in (
        (size, "1,000 MB", "is ambiguous"),
        (size, "1.000 MB", "is ambiguous"),
        (size, "5 days", "is not a number with a known unit"),
        (days, "6 months", "is ambiguous"),
        (days, "36 h", "is not a whole number of days"),
        (days, "9999 weeks", "is above the maximum of 36500 days"),
    ):
        for answer in (submit(admin, page, {key: typed}), submit(admin, f"setting?key={key}", {"value": typed})):
            assert answer.status_code == 422 and f"“{typed}” {reason}" in text(answer)


def test_settings_list_groups_by_name(node, admin):
    page, key, typed = "topic?name=rooms", "xmpp.muc.create.jid", f"group:Art, Music\nann@{DOMAIN}"
    assert submit(admin, page, {key: "group:Nobody"}).status_code == 422
    submit(admin, page, {key: typed})
    assert re.fullmatch(f"[0-9a-v=]+@{DOMAIN}/[0-9a-f]+,ann@{DOMAIN}", stored(node, key))
    assert admin.form(page)[key] == admin.form(f"setting?key={key}")["value"] == typed


def test_every_way_to_shorten_the_retention_asks_first(node, admin):
    topic, single = "topic?name=messages", f"setting?key={MAX_AGE}"
    untouched = text(submit(admin, topic, {}))
    assert "Not set. Messages are kept" in untouched and "No setting was changed" in untouched
    assert "1 setting was saved" in text(submit(admin, topic, {MAX_AGE: "0"}))
    for path, change in ((topic, {MAX_AGE: "9"}), (single, {"value": "9"}), ("setting?key=securityAudit.daystolive", {"value": "9"})):
        assert "for 9 days instead of forever" in text(submit(admin, path, change)) and stored(node, MAX_AGE) == "0"
    question = submit(admin, topic, {MAX_AGE: "30 days", "conversation.messageArchiving": "false"})
    assert "2 settings were saved" in text(confirm(admin, "topic", question)) and stored(node, MAX_AGE) == "30"
    confirm(admin, "setting", submit(admin, single, {"value": "1 week"}))
    assert stored(node, MAX_AGE) == "7" and node.api("GET", "/cluster/retention", own=True).json()["held"] is None
