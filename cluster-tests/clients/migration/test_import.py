"""A company moves in from Openfire with a dump of its database, and finds everything at every node.

The folder openfire has dumps of a made-up company, and what must be there afterwards."""

import asyncio
import gzip
import json
import os
import re
import subprocess
import time
import xml.etree.ElementTree as xml
from datetime import datetime
from urllib.parse import quote

import pytest
import requests

from harness.cli import cli_environment
from harness.cluster import start_cluster
from harness.contents.run import unpack
from harness.node import DOMAIN, PASSWORD, Node
from harness.openfire import DATA, DUMP, SECURITY, run_import
from harness.waiting import eventually
from harness.xmpp.client import Client, Raw, logged_in
from harness.xmpp.stanzas import ask, finish

EXPECTED = json.loads((DATA / "expected.json").read_text("utf-8"))
AUTH, CHATS, ROOMS = "plugin.restapi.httpAuth", "conversation.messageArchiving", "conversation.roomArchiving"


def warned(found):
    return {what for note in found["notTakenOver"] if note.get("warning") for what in note["what"]}


def undecided(found):
    return {what for note in found["decideFirst"] for what in note["what"]}


def report(path, *arguments):
    status, out, error = run_import("--check", "--json", path, *(arguments or SECURITY))
    assert out, error
    return status, json.loads(out)


@pytest.fixture(scope="module")
def folders(tmp_path_factory):
    path = tmp_path_factory.mktemp("openfire")
    unpack(DATA / "folders.tar.gz", path)
    return path


@pytest.fixture(scope="module")
def moved():
    """A cluster into which the company has moved, through its first node."""
    nodes = start_cluster(2)
    status, out, error = run_import("--yes", DUMP, *SECURITY, url=nodes[0].url)
    assert status == 0 and ROOMS in error, out + error
    yield nodes
    for node in nodes:
        assert node.stop() == 0, "".join(node.log)


def test_all_kinds_of_dumps_say_the_same(folders):
    status, first = report(DUMP)
    assert (status, undecided(first), warned(first)) == (1, {AUTH}, {ROOMS})
    assert first["domain"] == DOMAIN
    counts = first["counts"]
    assert counts["accounts"] == EXPECTED["counts"]["users"]
    assert counts["groups"] == EXPECTED["counts"]["groups"]
    assert counts["contacts"] == EXPECTED["counts"]["contacts"]
    assert counts["rooms"] == EXPECTED["counts"]["rooms"]
    assert counts["messages that wait"] == EXPECTED["counts"]["offlineMessages"]
    published = sum(map(len, EXPECTED["pep"].values())) + len(EXPECTED["pubsub"])
    assert counts["published items"] == published
    assert "yet" not in json.dumps(first["notTakenOver"])
    others = ("pg_dump-inserts", "mysqldump", "mysqldump-complete-insert")
    for path in [*(DATA / f"openfire-{name}.sql.gz" for name in others), folders / "hsqldb"]:
        assert report(path) == (1, first), path
    for name in ("openfire-4.2-pg_dump.sql.gz", "openfire-5.2-pg_dump.sql.gz"):
        status, other = report(DATA / name)
        assert (status, undecided(other), warned(other)) == (1, {AUTH}, {CHATS if "4.2" in name else ROOMS}), name
        assert other["passwords"] == first["passwords"], name
        assert other["counts"]["accounts"] == counts["accounts"]


def test_what_has_to_be_decided_comes_first(folders):
    status, accounts_in_ldap = report(DATA / "openfire-ldap-pg_dump.sql.gz")
    assert status == 1 and "ldap.adminPassword" in json.dumps(accounts_in_ldap["decideFirst"])
    status, fresh = report(folders / "new-installation", "--security-xml", folders / "new-installation/conf/security.xml")
    assert (status, undecided(fresh), warned(fresh)) == (1, {AUTH}, {CHATS}) and fresh["passwords"]["readable"] == 1
    assert warned(report(folders / "hsqldb-copied-while-running")[1]) == {CHATS}


def test_a_file_that_cannot_be_read_names_its_cause(tmp_path):
    dump = gzip.decompress(DUMP.read_bytes())
    for name, content, cause in [
        ("empty.sql", b"", "empty"),
        ("cut.sql", dump[: len(dump) // 2], "cut off"),
        ("cut.sql.gz", DUMP.read_bytes()[:9000], "cut off"),
        ("notes.txt", b"Dear all, the server moves on Friday.\n", "not a database dump"),
        ("openfire.dump", b"PGDMP\x01\x0e\x00", "pg_restore"),
        ("openfire.tar", b"toc.dat\x00", "pg_restore"),
        ("openfire.sql.zst", b"\x28\xb5\x2f\xfd", "zstd -d"),
        ("tables.sql", b"CREATE TABLE ofuser (username text);\n", "--schema-only"),
        ("shop.sql", b"CREATE TABLE goods (id int);\nINSERT INTO goods VALUES (1);\n", "Openfire"),
        ("users.xml", gzip.decompress((DATA / "userimportexport-openfire-hashed.xml.gz").read_bytes()), "plugin"),
    ]:
        (tmp_path / name).write_bytes(content)
        status, out, error = run_import("--check", tmp_path / name)
        assert (status, out) == (1, "") and cause in error, (name, error)
        assert len(error.splitlines()) == 1, error
    assert run_import("--check", tmp_path / "missing.sql")[0] == 1


def test_a_dump_may_have_been_saved_on_windows(tmp_path):
    text = gzip.decompress(DUMP.read_bytes()).decode().replace("\n", "\r\n")
    for encoding in ("utf-8-sig", "utf-16"):
        (tmp_path / "openfire.sql").write_bytes(text.encode(encoding))
        assert report(tmp_path / "openfire.sql") == report(DUMP)
    # PowerShell takes the letters of a program for those of an old code page.
    (tmp_path / "openfire.sql").write_bytes(text.encode().decode("cp850").encode("utf-16"))
    status, changed = report(tmp_path / "openfire.sql")
    assert status == 1 and "--file" in json.dumps(changed["decideFirst"])


@pytest.mark.smoke
def test_accounts_groups_and_rooms_are_at_every_node(moved):
    node = moved[1]

    users = {user["username"]: user for user in node.api("GET", "/users").json()["users"]}
    assert sorted(users) == sorted(user["username"] for user in EXPECTED["users"])
    for user in EXPECTED["users"]:
        found = users[user["username"]]
        assert (found["name"], found.get("email")) == (user["name"], user["email"] or None)
        own = sorted((one["key"], one["value"]) for one in found.get("properties") or [])
        assert own == sorted((one["key"], one["value"]) for one in user["properties"])
    for group in EXPECTED["groups"]:
        found = node.api("GET", f"/groups/{group['name'].replace('/', '%2F')}").json()
        for key in ("description", "shared", "admins", "members"):
            assert found[key] == group[key], group["name"]
    for room in EXPECTED["chatRooms"]:
        found = node.api("GET", f"/chatrooms/{room['roomName']}", params={"servicename": room["serviceName"]}).json()
        for key, value in room.items():
            if key.endswith("Date"):
                value = round(datetime.fromisoformat(value).timestamp() * 1000)
            if key not in ("serviceName", "reservedNicknames", "history"):
                assert (found.get(key) or None) == (value or None), (room["roomName"], key)
    settings = {one["key"]: one.get("value") for one in node.api("GET", "/system/properties").json()["property"]}
    # Nobody can read a password.
    properties = {**EXPECTED["properties"], "mail.smtp.password": "***"}
    assert {key: settings.get(key) for key in properties} == properties


def test_contacts_are_as_they_were(moved):
    names = {f"{user['username']}@{DOMAIN}": user["name"] for user in EXPECTED["users"]}
    for user, contacts in EXPECTED["rosters"].items():
        found = moved[1].api("GET", f"/users/{user}/roster").json()["rosterItem"]
        found = {item["jid"]: item for item in found}
        for contact in contacts:
            if "jid" in contact:
                item = found[contact["jid"]]
                # Who is also in a shared group is seen by more than one way.
                assert item["subscriptionType"] & contact["subscriptionType"] == contact["subscriptionType"]
                # A shared group shows people by their names, unless the contact has another one.
                assert item["nickname"] in ([contact["nickname"]] if contact["nickname"] else [None, names.get(contact["jid"])])
                assert set(contact["groups"]) <= set(item["groups"] or [])


@pytest.mark.smoke
def test_everybody_logs_in_with_the_old_password(moved):
    def answer(user):
        return Raw(moved[1], "tls").plain(user["username"], user["password"] or "")

    for user in EXPECTED["users"]:
        may = user["loginAfterImport"]["PLAIN"] is True
        if may or user["password"] is None or user["isLocked"]:
            assert ("<success" in answer(user)) == may, user["username"]

    async def scram():
        for user in EXPECTED["users"][:6]:
            async with logged_in(moved[0], user["username"], password=user["password"], mechanism="SCRAM-SHA-1"):
                pass

    asyncio.run(scram())


def test_messages_and_what_belongs_to_users_come_along(moved):
    passwords = {user["username"]: user["password"] for user in EXPECTED["users"]}

    async def waiting():
        async with logged_in(moved[1], "grace", password=passwords["grace"]) as grace:
            grace.send_presence()
            return [(await grace.wait("message"))["body"] for _ in EXPECTED["offline"]["grace"]]

    assert asyncio.run(waiting()) == [message["body"] for message in EXPECTED["offline"]["grace"]]

    async def own():
        client = Client("bob", passwords["bob"])
        client.register_plugin("xep_0313")
        await client.login(moved[1])
        past = [message["mam_result"]["forwarded"] async for message in client.plugin["xep_0313"].iterate(with_jid=f"carol@{DOMAIN}")]
        ask = client.make_iq_get()
        ask.append(xml.fromstring("<query xmlns='jabber:iq:private'><storage xmlns='storage:rosternotes'/></query>"))
        notes = await ask.send()
        card = await client.plugin["xep_0054"].get_vcard(f"bob@{DOMAIN}", local=False, cached=False)
        await client.disconnect()
        return [message["stanza"]["body"] for message in past], str(notes), str(card)

    past, notes, card = asyncio.run(own())
    assert past[:2] == ["Hi Carol", "Hi Bob"]
    assert "Geburtstag" in notes and "<FN>Bob</FN>" in card


def test_privacy_lists_and_blocklists_come_along(moved):
    def default_list(name):
        # A login would change when the user was last online.
        exported = xml.fromstring(moved[1].api("GET", f"/users/{name}/export", own=True, accept="application/xml").content)
        query = exported.find(".//{jabber:iq:privacy}query")
        (found,) = query.findall("{*}list")
        assert query.find("{*}default").get("name") == found.get("name")
        return found.get("name"), [(item.get("type"), item.get("value"), item.get("action"), [kind.tag for kind in item]) for item in found]

    assert default_list("zoë") == ("blocklist", [("jid", jid, "deny", []) for jid in EXPECTED["blocks"]["zoë"]])
    work = [("group", "Old", "deny", ["{jabber:iq:privacy}presence-out"]), ("jid", "boss@other.example", "deny", []), (None, None, "allow", [])]
    assert default_list("carol") == ("work", work)


def test_contacts_learn_when_somebody_was_last_online(moved):
    carol = Raw(moved[1]).start_tls()
    assert "<success" in carol.plain("carol", next(user["password"] for user in EXPECTED["users"] if user["username"] == "carol"))
    carol.bind("last")
    last = "<query xmlns='jabber:iq:last'/>"
    found = int(re.search(r"seconds='(\d+)'", ask(carol, last, f"zoë@{DOMAIN}"))[1])
    assert abs(max(0, time.time() - 1797867386) - found) < 600
    assert "seconds='0'" in ask(carol, last)
    assert "<forbidden" in ask(carol, last, f"nobody@{DOMAIN}") and "<forbidden" in ask(carol, last, f"nobody@{DOMAIN}/phone")
    finish(carol)


def test_what_was_published_is_there_with_its_time(moved):
    def ask(*path):
        path = "/".join(quote(part, safe="") for part in path)
        answer = moved[1].api("GET", f"/pubsub/{path}", own=True)
        assert answer.status_code == 200, (path, answer.text)
        return answer.json()

    published = [(user, item) for user, items in EXPECTED["pep"].items() for item in items]
    published += [(f"pubsub.{DOMAIN}", item) for item in EXPECTED["pubsub"]]
    for owner, item in published:
        found = ask(owner, item["node"], item["id"])
        assert xml.canonicalize(found["payload"]) == xml.canonicalize(item["payload"])
    assert found["publicationDate"] == 1797867379302 and found["publisher"] == f"admin@{DOMAIN}"
    (news,) = ask(f"pubsub.{DOMAIN}")["nodes"]
    assert (news["subscribers"], news["owners"]) == (1, [f"admin@{DOMAIN}"])
    # Private storage and vCards have what newer clients look for in nodes.
    assert [item["id"] for item in ask("zoë", "urn:xmpp:bookmarks:1")["items"]] == [f"dev@conference.{DOMAIN}"]
    assert len(ask("zoë", "urn:xmpp:avatar:data")["items"]) == 1


@pytest.mark.smoke
def test_a_second_import_changes_nothing(moved):
    status, out, error = run_import("--check", "--against-cluster", DUMP, *SECURITY, url=moved[1].url)
    assert status == 0, out + error
    before = moved[0].api("GET", "/users/carol").json()
    status, out, error = run_import("--yes", "--json", DUMP, *SECURITY, url=moved[1].url)
    assert status == 0 and warned(json.loads(out)) == {ROOMS}, error
    for kind, done in json.loads(out)["kinds"].items():
        assert done["new"] == done["replaced"] == done["refused"] == done["removed"] == 0, (kind, done)
    assert moved[0].api("GET", "/users/carol").json() == before


def test_an_import_that_was_killed_goes_on(tmp_path):
    """The audit log says of each run that it began, and of the whole one that it ended."""
    count, dump = 5_000, tmp_path / "dump.sql"
    keys = "QJzyrLtvAyNRq8pI/IMN9OO/jgIc/HVX\t4096\tB6ArbpNO+kDwgyZ8onWFOOo2CQ4=\t60t4LvXDVfFvBVCauRdt95R+Khg="
    tables = {
        "ofversion (name, version)": ["openfire\t38"],
        "ofproperty (name, propvalue)": [f"xmpp.domain\t{DOMAIN}"],
        "ofuser (username, salt, iterations, storedkey, serverkey)": [f"p{n:04}\t{keys}" for n in range(count)],
    }
    rows = ("\n".join([f"COPY public.{table} FROM stdin;", *rows, "\\.", ""]) for table, rows in tables.items())
    dump.write_text("\n".join([*rows, "-- PostgreSQL database dump complete\n"]))
    node = Node().serving()

    def is_there(n):
        return node.api("GET", f"/users/p{n:04}").status_code == 200

    environment = cli_environment(node)
    first = subprocess.Popen([os.environ["HEARTH_BIN"], "import", "--yes", dump], env=environment, stdin=subprocess.DEVNULL)
    eventually(lambda: is_there(0), "the first account")
    first.kill()
    assert first.wait() != 0 and not is_there(count - 1)
    status, out, error = run_import("--yes", "--json", dump, url=node.url)
    assert status == 0, error
    users = json.loads(out)["kinds"]["users"]
    assert 0 < users["new"] < count and users["refused"] == 0
    assert all(map(is_there, range(0, count, 499))) and is_there(count - 1)
    told = [entry["summary"] for entry in node.api("GET", "/logs/security?limit=100").json()["logs"]]
    assert [sum(text in summary for summary in told) for text in ("began to import", "ended an import")] == [2, 1], told
    assert node.stop() == 0


def test_another_dump_of_another_company_is_refused(moved, tmp_path):
    dump = gzip.decompress(DUMP.read_bytes()).replace(DOMAIN.encode(), b"other.example")
    (tmp_path / "other.sql").write_bytes(dump)
    status, _, error = run_import("--yes", tmp_path / "other.sql", url=moved[0].url)
    assert status == 1 and "other.example" in error


def test_the_console_reads_an_upload_and_imports_it(tmp_path):
    node = Node().serving()
    page, of_this_site = requests.Session(), {"Origin": node.url}

    def words(answer):
        return " ".join(re.sub("<[^>]+>", " ", answer.text).split())

    def form(text):
        return dict(re.findall(r'<input type="hidden" name="(\w+)" value="([^"]*)">', text))

    try:
        login = {"name": "admin", "password": PASSWORD}
        assert page.post(f"{node.url}/console/login", data=login, headers=of_this_site).status_code == 200
        fields = form(page.get(f"{node.url}/console/import").text)
        files = {"security": (DATA / "security.xml").open("rb"), "dump": DUMP.open("rb")}
        foreign = page.post(f"{node.url}/console/import", data={**fields, "token": "x"}, files=files, headers=of_this_site)
        assert foreign.status_code == 403
        files = {"security": (DATA / "security.xml").open("rb"), "dump": DUMP.open("rb")}
        seen = page.post(f"{node.url}/console/import", data=fields, files=files, headers=of_this_site)
        assert seen.status_code == 200 and "39 accounts" in words(seen), seen.text
        begun = page.post(f"{node.url}/console/import", data={**form(seen.text), "do": "import"}, headers=of_this_site)
        assert begun.status_code == 200, begun.text
        eventually(lambda: node.api("GET", "/users/bob").status_code == 200, "an account")
        # The administrator has the password of the other server now.
        login["password"] = EXPECTED["users"][0]["password"]
        eventually(lambda: "/console/login" not in page.post(f"{node.url}/console/login", data=login, headers=of_this_site).url, "the login")
        eventually(lambda: "accounts 38 0 1 0 0" in words(page.get(f"{node.url}/console/import")), "the result")
        again = re.search('href="([^"]*)">Import again', page.get(f"{node.url}/console/import").text)[1]
        assert 'name="dump"' in page.get(f"{node.url}/console/{again}").text
    finally:
        node.stop()
