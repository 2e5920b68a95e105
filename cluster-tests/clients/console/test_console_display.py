"""The console shows local times and unescaped usernames, and every node has the report of an import."""

import base64
import datetime
import html
import json
import re

import pytest

from harness.browser import WebBrowser
from harness.cluster import start_cluster
from harness.console import Console
from harness.node import DOMAIN, PASSWORD, Node
from harness.openfire import ADMIN, DATA, run, write_dump
from harness.rest import create_user
from harness.waiting import eventually

STORED, SHOWN = r"d\27artagnan", "d'artagnan"
# It has no daylight saving time, and is never a whole number of hours from UTC.
ZONE, OFFSET = "Pacific/Marquesas", datetime.timezone(-datetime.timedelta(hours=9, minutes=30))


def text(answer):
    return html.unescape(" ".join(re.sub("<[^>]*>", " ", answer.text).split()))


def create_escaped(node, name):
    assert node.api("POST", "/users", json={"username": name, "password": PASSWORD}).status_code == 201


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster()
    create_user(nodes[0], "ann")
    create_escaped(nodes[0], STORED)
    yield nodes
    for node in nodes:
        node.kill()


@pytest.fixture(scope="module")
def browser(nodes):
    browser = WebBrowser()
    try:
        browser.call("POST", "goog/cdp/execute", cmd="Emulation.setTimezoneOverride", params={"timezoneId": ZONE})
        browser.open(nodes[0].url)
        browser.type("#name", "admin")
        browser.type("#password", PASSWORD)
        browser.click("button")
        browser.wait("return location.pathname === '/console/'")
        yield browser
    finally:
        browser.close()


@pytest.mark.needs("chromium")
def test_times_are_local_also_after_a_live_update(browser, nodes):
    def assert_local():
        script = "const time = document.querySelector('#done time'); return [time.dateTime, time.title, time.textContent]"
        stamp, tooltip, shown = browser.run(script)
        at = datetime.datetime.fromisoformat(stamp)
        assert tooltip == f"{at:%Y-%m-%d %H:%M:%S} UTC" and shown.endswith(f"{at.astimezone(OFFSET):%H:%M}")

    browser.open(f"{nodes[0].url}/console/")
    assert f"Time zone: {ZONE}" in browser.text()
    assert_local()
    create_user(nodes[0], "latecomer")
    browser.wait("return document.getElementById('done').innerText.includes('latecomer')")
    assert_local()


@pytest.mark.smoke
def test_times_are_in_utc_without_the_script(nodes):
    page = Console(nodes[0]).get("users")
    stamp, shown = re.search('<time datetime="([^"]*)"[^>]*>([^<]*)<', page.text).groups()
    assert shown.endswith(stamp[11:16]) and "Time zone: UTC" in text(page)


@pytest.mark.needs("chromium")
def test_permissions_expire_at_the_end_of_the_local_day(browser, nodes):
    browser.open(f"{nodes[0].url}/console/user?name=ann&tab=rights")
    browser.run("document.getElementById('scope-Users').selectedIndex = 1; document.getElementById('ends').value = '2099-02-28'")
    browser.click("button.main")
    browser.wait("return document.body.innerText.includes('until 28 February 2099.')")
    assert browser.run("return document.querySelector('main time').dateTime") == "2099-03-01T09:29:59.999Z"
    assert browser.run("return document.getElementById('ends').value") == "2099-02-28"


@pytest.mark.smoke
def test_usernames_are_unescaped_and_found_in_both_forms(nodes):
    console = Console(nodes[1])
    for typed in (SHOWN, "D'Art", STORED):
        for page in (console.get("users", find=typed), console.get("find", q=typed)):
            assert f">{SHOWN}<" in html.unescape(page.text) and 'href="user?name=d%5C27artagnan"' in page.text, typed
    assert f"user {SHOWN}" in text(console.get("audit", about=SHOWN))
    assert nodes[1].api("POST", "/groups", json={"name": "Guards"}).status_code == 201
    pages = [
        console.post("group", "add", name="Guards", user=SHOWN),
        console.post("user", "add-contact", name="ann", jid=f"{SHOWN}@{DOMAIN}"),
        *(console.get("user", name=STORED, tab=tab) for tab in ("sessions", "devices", "contacts", "rooms", "vcard", "rights")),
    ]
    for page in pages:
        assert page.status_code == 200 and f" {SHOWN}" in text(page), page.url
    assert nodes[1].api("GET", "/groups/Guards").json()["members"] == [f"{STORED}@{DOMAIN}"]
    assert f'name="name" value="{STORED}"' in console.get("user", name=STORED).text


def test_a_deletion_is_confirmed_with_the_name_that_is_shown(nodes):
    create_escaped(nodes[0], r"o\27hara")
    assert "The user o'hara was deleted" in text(Console(nodes[0]).post("user", "delete", name=r"o\27hara", typed="o'hara"))


def test_a_user_is_created_renamed_and_logged_in_with_the_name_that_is_shown(nodes):
    console = Console(nodes[0])
    assert "The user o'neil was created" in text(console.post("new-user", "create", username="O'Neil", password=PASSWORD))
    assert console.post("new-user", "create", username=f"neil@{DOMAIN}", password=PASSWORD).status_code >= 400
    assert "o'neil was renamed to o'neill" in text(console.post("user", "rename", name=r"o\27neil", to="o'neill"))
    assert console.post("user", "appoint", name=r"o\27neill").status_code == 200
    for typed in ("o'neill", r"o\27neill"):
        assert "Logged in as o'neill" in text(Console(nodes[0], name=typed).get("about"))


def test_the_audit_log_shows_the_interface_of_a_change(nodes):
    console = Console(nodes[0])
    create_user(nodes[0], "audited")
    assert console.post("user", "lock", name="audited").status_code == 200
    assert "via admin console from 127." in text(console.get("audit", about="audited"))


def test_the_history_calls_nodes_by_their_names(nodes):
    console = Console(nodes[0])
    eventually(lambda: nodes[0].api("POST", "/cluster/transfer", own=True).ok, "a transfer of leadership")
    eventually(lambda: "became the leader" in text(console.get("history")), "an election")
    assert not re.search(r"Node \d+ became", text(console.get("history")))


def test_the_preview_and_the_result_of_an_import_agree():
    node = Node("[xmpp]\narchive_days = 365\n").serving()
    try:
        console = Console(node)
        dump = (DATA / "openfire-5.2-pg_dump.sql.gz").read_bytes()
        preview = text(console.post("import", "upload", files={"dump": ("openfire.sql.gz", dump)}))
        assert "To be imported" in preview and "20 archived messages 5 offline messages" in preview
        console.post("import", "import")
        eventually(lambda: "The import has finished" in text(console.get("import")), "the outcome")
        result = text(console.get("import"))
        for label in ("accounts", "chat services", "last-seen times", "private XML storage elements", "properties", "PubSub nodes", "rosters"):
            counts = re.search(rf" {label}((?: \d+){{8}})", result)[1]
            assert f" {sum(map(int, counts.split()))} {label}" in preview, label
        counts = [int(count) for count in re.search(r"offline messages((?: \d+){8})", result)[1].split()]
        assert sum(counts) == 25 and counts[-1] >= 2, "the messages of 2019 have expired"
    finally:
        node.kill()


def test_the_own_account_cannot_be_locked_or_deleted_from_its_page(nodes):
    page = Console(nodes[0]).get("user", name="admin").text
    assert re.search("<button disabled[^>]*>Lock<", page) and "do=delete" not in page


def test_a_lost_upload_is_reported_once(nodes):
    console = Console(nodes[0])
    assert text(console.post("user-list", "import", upload="lost")).count("does not have that upload") == 1
    assert text(console.get("user-list", upload="lost")).count("does not have that upload") == 1


# This test is last, since it replaces the administrator's password.
@pytest.mark.smoke
def test_every_node_has_the_report_of_an_import_even_after_a_restart(nodes, tmp_path):
    first, second, third = nodes
    users = [ADMIN, *({"username": name, "plainpassword": "another secret"} for name in ("ann", "newcomer"))]
    dump = write_dump(tmp_path, {}, ofuser=users)
    starter = Console(first)
    assert "records no import" in text(starter.get("import-report"))
    starter.post("import", "upload", files={"dump": ("openfire.sql", dump.read_bytes())}, now="on")
    eventually(lambda: "The import has finished" in text(starter.get("import")), "the outcome")

    first.restart()
    for node in (first, second):
        console = Console(node, ADMIN["plainpassword"])
        page = console.get("import-report")
        assert re.search(r"import-report\?id=\d+$", page.url)
        for expected in ("openfire.sql", "The import has finished", "accounts 1 0", "Needs attention", "accounts: ann", "register.inband"):
            assert expected in text(page)
    report = json.loads(base64.b64decode(re.search('href="data:application/json;base64,([^"]*)" download', page.text)[1]))
    assert report["kinds"]["users"]["new"] == 1 and {note["kind"] for note in report["notes"]} == {"attention", "skipped"}
    assert console.session.get(console.url + "import-report?id=0").status_code == 404

    run(third, dump)
    assert len(set(re.findall(r"import-report\?id=\d+", console.get("import").text))) == 2
    assert "hearth import prints them" in text(console.get("import-report"))
