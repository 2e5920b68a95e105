"""An import gives nothing to a name without a holder, or to somebody who has taken a name since the first import."""

import pytest

from harness.directory import change
from harness.imports import EXTERNAL_USERS, LDAP, ROOM, SERVICE, archive, compare, counts, group_jid, message
from harness.node import DOMAIN, Node
from harness.openfire import run, write_dump
from harness.rest import create_user
from harness.servers import slapd as directory
from harness.servers.slapd import OPEN, entry

ADMINS = "admin.authorizedJIDs"
RIGHTS = (ADMINS, "xmpp.muc.sysadmin.jid", "xmpp.muc.create.jid", "xmpp.pubsub.sysadmin.jid", "xmpp.pubsub.create.jid")
TEA = {"ofmucservice": SERVICE, "ofmucroom": [{"serviceid": 1, "roomid": 1, "name": "tea", "creationdate": 1_700_000_000_000}]}


@pytest.fixture
def empty():
    node = Node().serving()
    yield node
    node.kill()


def jids(*names):
    return [f"{name}@{DOMAIN}" for name in names]


def listed(node, key):
    return sorted(node.api("GET", f"/system/properties/{key}").json()["value"].split(","))


def affiliations(node):
    room = node.api("GET", "/chatrooms/tea").json()
    return {key: sorted(room[key]) for key in ("owners", "admins", "adminGroups", "members") if room.get(key)}


def contacts(node, name):
    return [item["jid"] for item in node.api("GET", f"/users/{name}/roster").json().get("rosterItem") or []]


def data_of(name):
    return {
        "ofroster": [{"rosterid": 1, "username": name, "jid": "friend@elsewhere.example", "sub": 3}],
        "ofvcard": [{"username": name, "vcard": '<vCard xmlns="vcard-temp"><FN>Old</FN></vCard>'}],
        "ofprivate": [{"username": name, "privatedata": '<notes xmlns="urn:example:notes">old</notes>'}],
    }


def test_a_missing_account_gets_no_rights_until_the_next_import(empty, tmp_path):
    (judy,) = jids("judy")
    dump = write_dump(
        tmp_path,
        {**EXTERNAL_USERS, **dict.fromkeys(RIGHTS, ",".join(jids("admin", "ann", "judy")))},
        **TEA,
        **data_of("judy"),
        ofmucaffiliation=[{"roomid": 1, "jid": judy, "affiliation": 10}],
        ofmucmember=[{"roomid": 1, "jid": jid} for jid in jids("ann")],
        ofgroup=[{"groupname": "Sales"}],
        ofgroupuser=[{"groupname": "Sales", "username": name, "administrator": 0} for name in ("ann", "judy")],
    )
    create_user(empty, "ann")
    kinds = run(empty, dump, "--yes")
    assert {name for name, _ in kinds["rights"]["reasons"]} == {f"{judy} in {key}" for key in RIGHTS}
    assert [name for name, _ in kinds["room affiliations"]["reasons"]] == [f"{judy} as owner of {ROOM}"]
    for kind in ("rosters", "vcards", "private", "group members"):
        assert counts(kinds[kind]) == {"skipped": 1}, kind
    assert compare(empty, dump)[0] == 0

    create_user(empty, "judy")
    assert [listed(empty, key) for key in RIGHTS] == [jids("admin", "ann")] * len(RIGHTS)
    assert affiliations(empty) == {"owners": jids("admin"), "members": jids("ann")}
    assert empty.api("GET", "/groups/Sales").json()["members"] == jids("ann")
    assert compare(empty, dump)[0] == 1

    # What was revoked in the meantime stays revoked.
    assert empty.api("DELETE", f"/chatrooms/tea/members/ann@{DOMAIN}").status_code == 200
    run(empty, dump, "--yes")
    assert [listed(empty, key) for key in RIGHTS] == [jids("admin", "ann", "judy")] * len(RIGHTS)
    assert affiliations(empty) == {"owners": [judy]}
    assert empty.api("GET", "/groups/Sales").json()["members"] == jids("ann", "judy")
    assert contacts(empty, "judy") == ["friend@elsewhere.example"]


def test_the_administrator_stays_if_none_of_the_dump_has_an_account(empty, tmp_path):
    kinds = run(empty, write_dump(tmp_path, {**EXTERNAL_USERS, ADMINS: f"judy@{DOMAIN}"}), "--yes", "--replace")
    assert counts(kinds["rights"]) == {"skipped": 1}
    assert empty.api("GET", f"/system/properties/{ADMINS}").json().get("value") in (None, "", f"admin@{DOMAIN}")


def test_skipped_messages_do_not_reach_the_second_holder_of_a_name(empty, tmp_path):
    dump = write_dump(tmp_path, EXTERNAL_USERS, ofmessagearchive=[message("ann", "bob", "for the first Bob")])
    create_user(empty, "ann")
    run(empty, dump, "--yes")
    create_user(empty, "bob")
    assert empty.api("DELETE", "/users/bob").status_code == 200
    create_user(empty, "bob")
    assert counts(run(empty, dump, "--yes")["messages"]) == {"skipped": 1}
    assert (archive(empty, "ann"), archive(empty, "bob")) == (["for the first Bob"], [])


def test_a_deleted_account_is_left_out_with_its_data(empty, tmp_path):
    dump = write_dump(tmp_path, {}, ofuser=[{"username": "bob", "plainpassword": "secret"}], **data_of("bob"))
    run(empty, dump, "--yes")
    assert empty.api("DELETE", "/users/bob").status_code == 200
    kinds = run(empty, dump, "--replace")
    assert [counts(kinds[kind]) for kind in ("users", "rosters", "vcards", "private")] == [{"removed": 1}] * 4
    assert empty.api("GET", "/users/bob").status_code == 404
    assert compare(empty, dump)[0] == 0


@pytest.mark.needs("slapd")
def test_names_that_changed_hands_in_the_directory_inherit_nothing(tmp_path):
    def person(cn):
        return entry(f"cn={cn},{OPEN}", objectClass="inetOrgPerson", uid="bob", cn=cn, sn=cn, userPassword="secret")

    def board(member):
        return entry(f"cn=Board,{OPEN}", objectClass="groupOfNames", cn="Board", member=f"cn={member},{OPEN}")

    def sync(*changes):
        slapd.modify(OPEN, "\n".join(changes))
        assert node.api("POST", "/directory/renewal", own=True).status_code == 200

    slapd = directory.start()
    node = Node(f'[directory]\nca = "{slapd.certificate}"').serving()
    try:
        company = entry(OPEN, objectClass=["organization", "dcObject"], o="open", dc="open")
        slapd.modify(OPEN, "\n".join([company, person("First"), board("First")]))
        dump = write_dump(
            tmp_path,
            {**LDAP, **slapd.settings(OPEN), ADMINS: ",".join(jids("admin", "bob"))},
            **TEA,
            **data_of("bob"),
            ofmucaffiliation=[{"roomid": 1, "jid": jid, "affiliation": rank} for jid, rank in ((f"bob@{DOMAIN}", 10), (group_jid("Board"), 20))],
        )
        run(node, dump, "--yes")
        rename = entry(f"cn=Board,{OPEN}") + "changetype: modrdn\nnewrdn: cn=Directors\ndeleteoldrdn: 1\n"
        sync(change(f"cn=First,{OPEN}", uid="robert"), rename)
        sync(person("Second"), board("Second"))
        assert node.api("GET", "/groups/Board").json()["members"] == jids("bob")

        kinds = run(node, dump, "--yes")
        for kind in ("rosters", "vcards", "private", "rights"):
            ((_, why),) = kinds[kind]["reasons"]
            assert counts(kinds[kind]) == {"skipped": 1} and "changed hands" in why, kind
        assert counts(kinds["room affiliations"]) == {"skipped": 2}
        assert affiliations(node) == {"owners": jids("robert"), "adminGroups": ["Directors"]}
        assert listed(node, ADMINS) == jids("admin", "robert")

        run(node, dump, "--yes", "--replace")
        assert (contacts(node, "bob"), contacts(node, "robert")) == ([], ["friend@elsewhere.example"])
        assert affiliations(node) == {"owners": jids("robert")}
        assert f"bob@{DOMAIN}" not in listed(node, ADMINS)
    finally:
        node.kill()
        slapd.stop()
