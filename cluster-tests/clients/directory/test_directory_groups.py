"""Groups are bound to directory entries by entryUUID: what refers to a group follows a rename, and a reused name inherits nothing."""

import base64
import hashlib

import pytest

from directory import identity
from directory.groups import ADMIN_GROUP, group, groups, log_in, sync
from directory.identity import delete, dn, is_admin
from harness.directory import change, renew, use
from harness.node import DOMAIN
from harness.servers.slapd import OPEN, entry
from harness.xmpp.stanzas import ask, exchange

pytestmark = pytest.mark.needs("slapd")


slapd, node = identity.slapd, identity.node
JID_LISTS = ("xmpp.muc.create.jid", "xmpp.muc.sysadmin.jid", "xmpp.pubsub.create.jid", "xmpp.pubsub.sysadmin.jid")


def rename(old, new):
    return entry(dn(old)) + f"changetype: modrdn\nnewrdn: cn={new}\ndeleteoldrdn: 1\n"


def group_jid(name):
    return f"{base64.b32hexencode(name.encode()).decode().lower()}@{DOMAIN}/{hashlib.md5(name.encode()).hexdigest()}"


def value(node, key):
    return node.api("GET", f"/system/properties/{key}").json().get("value")


def roster(client):
    items = ask(client, "<query xmlns='jabber:iq:roster'/>").all("item")
    return {item.get("jid").split("@")[0]: [one.text for one in item] for item in items}


def enter(client, room):
    client.send(f"<presence to='{room}@conference.{DOMAIN}/me'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
    return client.expect("presence", sender=f"{room}@conference.{DOMAIN}/me")


def test_sharing_follows_a_rename(slapd, node):
    sync(slapd, node, group("Sales", "ann", "bob"), group("Support", "cid"))
    for name, more in (("Sales", {}), ("Support", {"sharedWithGroups": ["Sales"]})):
        assert node.api("PUT", f"/groups/{name}", own=True, json={"shared": True, **more}).ok
    ann = log_in(node, "ann")
    assert roster(ann) == {"bob": ["Sales"], "cid": ["Support"]}
    position = node.api("GET", "/changes", own=True).json()["next"]

    sync(slapd, node, rename("Sales", "Revenue"), group("Sales", "dee", "eve"))
    assert groups(node) == {"Revenue": ["ann", "bob"], "Sales": ["dee", "eve"], "Support": ["cid"]}
    (pushed,) = ann.expect("iq", type="set").all("item")
    assert (pushed.get("jid"), [one.text for one in pushed]) == (f"bob@{DOMAIN}", ["Revenue"])
    assert roster(ann) == {"bob": ["Revenue"], "cid": ["Support"]}
    assert roster(log_in(node, "dee")) == {}
    events = node.api("GET", "/changes", own=True, params={"after": position, "types": "groups"}).json()["events"]
    assert [(one["subject"], one["to"]) for one in events if "to" in one] == [("groups/Sales", "groups/Revenue")]
    assert [(one["subject"], one["from"]) for one in events if "from" in one] == [("groups/Revenue", "groups/Sales")]


def test_room_affiliations_follow_a_rename_and_occupants_stay(slapd, node):
    sync(slapd, node, group("Sales", "ann", "bob"))
    for name, more in (("deals", {"membersOnly": True, "memberGroups": ["Sales"]}), ("hall", {})):
        assert node.api("POST", "/chatrooms", json={"roomName": name, "persistent": True, **more}).status_code == 201
    ann = log_in(node, "ann")
    for room in ("deals", "hall"):
        assert enter(ann, room).error is None
        ann.expect("message", child="subject")

    sync(slapd, node, rename("Sales", "Revenue"), group("Sales", "dee"))
    assert node.api("GET", "/chatrooms/deals").json()["memberGroups"] == ["Revenue"]
    assert enter(log_in(node, "dee"), "deals").error == "registration-required"
    # In a room that did not refer to the group, the occupant is also known by the new name only.
    assert node.api("POST", "/chatrooms/hall/outcasts/group/Sales").status_code == 201
    assert [stanza for stanza in exchange(ann) if stanza.name == "presence"] == []
    assert node.api("POST", "/chatrooms/hall/admins/group/Revenue").status_code == 201
    assert ann.expect("presence", sender=f"hall@conference.{DOMAIN}/me").all("item")[0].get("affiliation") == "admin"
    sync(slapd, node, change(dn("Revenue"), member=dn("bob")))
    assert ann.expect("presence", sender=f"deals@conference.{DOMAIN}/me").get("type") == "unavailable"


def test_rights_follow_a_rename_and_end_with_the_group(slapd, node):
    sync(slapd, node, group("Chiefs", "ann"), group("Other", "eve"))
    use(node, {ADMIN_GROUP: "Chiefs"} | dict.fromkeys(JID_LISTS, f"eve@{DOMAIN}, {group_jid('Chiefs')}"))

    sync(slapd, node, rename("Chiefs", "Board"), group("Chiefs", "bob"))
    assert is_admin(node, "ann", "pass of ann") and not is_admin(node, "bob", "pass of bob")
    assert value(node, ADMIN_GROUP) == "Board"
    assert {value(node, key) for key in JID_LISTS} == {f"eve@{DOMAIN},{group_jid('Board')}"}

    sync(slapd, node, delete("Board"), group("Board", "cid"))
    assert node.api("DELETE", "/groups/Board").status_code == 200
    renew(node)
    assert groups(node)["Board"] == ["cid"]
    assert not is_admin(node, "ann", "pass of ann") and not is_admin(node, "cid", "pass of cid")
    assert {value(node, key) for key in JID_LISTS} == {f"eve@{DOMAIN}"}


def test_a_group_can_be_renamed_to_the_configured_admin_group(slapd, node):
    # The group leaves the directory before a sync has created it.
    slapd.modify(OPEN, group("Chiefs", "bob"))
    use(node, {ADMIN_GROUP: "Chiefs"})
    sync(slapd, node, delete("Chiefs"), group("Candidates", "ann"))
    assert not is_admin(node, "ann", "pass of ann")
    sync(slapd, node, rename("Candidates", "Chiefs"))
    assert is_admin(node, "ann", "pass of ann")


def test_groups_can_swap_names(slapd, node):
    sync(slapd, node, group("Red", "ann"), group("Blue", "bob"))
    use(node, {ADMIN_GROUP: "Red"})
    assert sync(slapd, node, rename("Red", "Spare"), rename("Blue", "Red"), rename("Spare", "Blue"))["reasons"] == []
    assert groups(node) == {"Blue": ["ann"], "Red": ["bob"]}
    assert is_admin(node, "ann", "pass of ann") and not is_admin(node, "bob", "pass of bob")


def test_a_group_keeps_its_name_while_the_new_one_is_taken(slapd, node):
    assert node.api("POST", "/groups", json={"name": "Local", "members": ["admin"]}).status_code == 201
    sync(slapd, node, group("Sales", "ann"))
    done = sync(slapd, node, rename("Sales", "Local"), change(dn("Local"), member=dn("bob")))
    assert "keeps the old name" in done["reasons"][0], done
    assert groups(node) == {"Local": ["admin"], "Sales": ["bob"]}, "it is still synced"
    assert node.api("DELETE", "/groups/Local").status_code == 200
    renew(node)
    assert groups(node) == {"Local": ["bob"]}


def test_a_second_name_is_no_rename(slapd, node):
    sync(slapd, node, group("Sales", "ann"))
    names = entry(dn("Sales")) + "changetype: modify\nreplace: cn\ncn: Alias\ncn: Sales\n-\n"
    assert sync(slapd, node, names)["reasons"] == []
    assert groups(node) == {"Sales": ["ann"]}


def test_renaming_all_groups_needs_confirmation(slapd, node):
    sync(slapd, node, *(group(name, "ann", description=f"about-{name}") for name in "ABCD"))
    use(node, {"ldap.groupNameField": "description"})
    assert "4 of 4 groups have a new name" in renew(node)["held"][0]
    assert list(groups(node)) == list("ABCD")
    assert renew(node, confirm="true")["renamedGroups"] == 4
    assert list(groups(node)) == [f"about-{name}" for name in "ABCD"]


def test_the_order_of_results_does_not_decide_between_groups_of_one_name(slapd, node):
    use(node, {"ldap.groupNameField": "description", "ldap.idField": ""})
    sync(slapd, node, group("A", "ann"), group("B", "bob"), group("C", "cid"), group("D", "dee", description="Sales"))
    done = sync(slapd, node, change(dn("A"), description="Sales"))
    assert groups(node) == {"Sales": ["dee"]} and "several groups are named Sales" in done["reasons"][0], done
    # Both become visible in one step.
    use(node, {"ldap.groupSearchFilter": "(cn=D)"})
    slapd.modify(OPEN, "\n".join(change(dn(name), description="Chiefs") for name in "BC"))
    use(node, {"ldap.groupSearchFilter": "(member=*)"})
    assert len(renew(node)["reasons"]) == 3 and groups(node) == {"Sales": ["dee"]}
