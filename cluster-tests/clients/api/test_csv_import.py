"""CSV user import: identity matching, encodings, the password file, and the detection of job files."""

import csv
import json
import re

import pytest

from harness.browser import WebBrowser
from harness.cli import run_cli
from harness.console import console_session
from harness.node import PASSWORD, Node
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import Raw


@pytest.fixture
def node():
    node = Node().serving()
    for name in ("ann", "bob", "cy"):
        create_user(node, name)
    yield node
    assert node.stop() == 0, "".join(node.log)


@pytest.fixture
def cli(node, tmp_path):
    def run(command, content, *options):
        for old in tmp_path.glob("passwords-*"):
            old.unlink()
        content = content.encode() if isinstance(content, str) else content
        done = run_cli(node, *command.split(), "-", *options, stdin=content, binary=True, cwd=tmp_path)
        return done.returncode, (done.stdout + done.stderr).decode()

    return run


def post(node, table, query="", content_type="text/csv"):
    body = table.encode() if isinstance(table, str) else table
    return node.api("POST", f"/users?{query}", own=True, data=body, headers={"Content-Type": content_type})


def imported(node, table, query=""):
    answer = post(node, table, query)
    assert answer.status_code == 200, answer.text
    return answer.json()


def user(node, name):
    answer = node.api("GET", f"/users/{name}", own=True)
    return answer.json() if answer.status_code == 200 else None


def groups(node, name):
    return sorted(node.api("GET", f"/users/{name}/groups").json()["groupnames"])


def test_a_derived_username_only_matches_the_account_with_that_address(node, cli):
    node.api("PUT", "/users/ann", json={"name": "Ann Albers", "email": "ann@a.example"})
    node.api("PUT", "/users/bob", json={"email": "robert@a.example"})
    table = "email,name\nann@b.example,Ann Brandt\nadmin@supplier.example,Supplier\nrobert@a.example,Rob\ncy@example.org,Cy\n"
    before = [user(node, name) for name in ("ann", "admin", "bob", "robert")]
    result = imported(node, table, "absent=delete")
    assert ([one["line"] for one in result["refused"]], result["left"]) == ([2, 3, 4], [])
    assert cli("user import --yes", table, "--absent", "delete")[0] == 1
    assert [user(node, name) for name in ("ann", "admin", "bob", "robert")] == before
    assert user(node, "cy")["name"] == "Cy"
    imported(node, "email,name\nann@b.example,Ann Brandt\nANN@a.example,Ann Adler\n")
    assert user(node, "ann")["name"] == "Ann Adler"


def test_a_principal_name_identifies_its_account_in_later_imports(node, cli):
    for name in ("Kim Vogt", "Kim Weber"):
        assert cli("user import --yes", f"User principal name,Display name\nkim@corp.example,{name}\n")[0] == 0
    assert cli("user import --yes", "User principal name,Display name\nkim@other.example,Kim Other\n")[0] == 1
    assert user(node, "kim")["name"] == "Kim Weber"


def test_a_damaged_list_deletes_nobody(node):
    for table, reason in [
        ('username,name\nann,"Ann\nbob,Bob\ncy,"Cy\n', "line 2: a quote"),
        ('username,name\nann,"Ann\nbob,Bob\ncy,Cy"\n', "line 2: a quote"),
        ('username,notes\nann,"tall\nbob\ncy,"short"\n', "line 2: a quote"),
        ('username,groups\nann,"Day\nbob,Day\ncy,Day"\n', "line 2: a quote"),
        ("username,name\n", "no users"),
        ("username,name\nann,Ann\nname,login,email\nBob,bob,\n", "line 1 is another header"),
        ("username,name\nann,Ann\n#N/A,Bob\n", "line 3: the username is missing"),
        ("username,enabled\nann,perhaps\n", "true or false"),
        (b"PK\x03\x04\x14\x00", "workbook"),
    ]:
        answer = post(node, table, "absent=delete&most=9")
        assert answer.status_code == 400 and reason in answer.text, (table, answer.text)
    assert all(user(node, name) for name in ("ann", "bob", "cy"))
    assert imported(node, 'username,notes,groups\nann,"Main St 1,\nSpringfield","Day\nNight"\n')["newGroups"] == ["Day", "Night"]


def test_inactive_users_are_locked_and_locked_users_are_reported(node, cli):
    table = "username,status,Enabled\nann,Deactivated,\nbob,Member,False\ncy,Member,True\nleo,Deactivated,\nadmin,Disabled,\n"
    assert post(node, table, "most=1").status_code == 400
    status, said = cli("user import --yes", table)
    assert status == 1 and "treated as active: Member" in said and "inactive, so not created" in said, said
    assert [user(node, name)["locked"] for name in ("ann", "bob", "cy", "admin")] == [True, True, False, False]
    assert user(node, "leo") is None
    result = imported(node, "username\nann\ncy\n")
    assert (result["locked"], result["same"]) == (["ann"], 1)


def test_the_header_and_the_username_column_are_found(node, cli):
    status, said = cli("user import --yes", "Report,Staff\nUser,hr.office\nDate,2026-01-01\n\nUser ID,Login,Name\n1001,elee,Eva Lee\n")
    assert status == 0 and "header in line 5" in said and "Login (username)" in said and "Ignored columns: User ID" in said, said
    assert "username = elee, name = Eva Lee" in said
    assert [bool(user(node, name)) for name in ("elee", "1001", "date")] == [True, False, False]


def test_group_names_are_neither_split_nor_duplicated(node, cli):
    assert cli("user import --yes", 'username,department\nann,"Research, Development"\nbob,A;B\n')[0] == 0
    assert (groups(node, "ann"), groups(node, "bob")) == (["Research, Development"], ["A;B"])
    assert cli("user import --yes", 'username,groups\ncy,"Sales, North;"\ndan,Café\ndan,Night\neve,CAFE\u0301;night\n')[0] == 0
    assert groups(node, "cy") == ["Sales, North"]
    assert groups(node, "dan") == groups(node, "eve") == ["Café", "Night"]
    assert imported(node, "username,groups\nann,NIGHT;Day\n")["newGroups"] == ["Day"]


def test_an_export_from_google_workspace_is_read_without_its_masked_passwords(node, cli):
    header = "First Name [Required],Last Name [Required],Email Address [Required],Password [Required],Org Unit Path [Required],Status [READ ONLY]"
    table = f"{header}\nGil,Ek,gil@corp.example,****,/,Active\nHal,Ek,hal@corp.example,****,/,Suspended\n"
    result = imported(node, table)
    assert any("masked passwords" in warning and "rows: 2, first in line 2" in warning for warning in result["warnings"])
    assert [one["why"] for one in result["refused"]] == ["no password for gil"]
    # The CLI generates the password that the file lacks.
    status, output = cli("user import --yes", table)
    assert status == 0, output
    assert (user(node, "gil")["name"], user(node, "gil")["email"]) == ("Gil Ek", "gil@corp.example")
    assert user(node, "hal") is None
    assert "<failure" in Raw(node, "tls").plain("gil", "****")


@pytest.mark.parametrize(("username", "reason"), [("1.23457E+11", "rounded"), ("1,23457E+11", "rounded"), ("CORP\\k13", "Windows domain")])
def test_a_suspicious_username_gets_a_warning(node, username, reason):
    table = f"Login;Name\n123457;A\nd\\27artagnan;B\n{username};C\n"
    (warning,) = imported(node, table, "dryRun=true")["warnings"]
    assert reason in warning and "rows: 1, first in line 4" in warning


def test_conflicting_rows_summary_rows_and_error_values_change_nothing(node):
    table = "username,name,email,groups,password\nann,Ann A,,,\nann,Ann B,,,\nbob,,#N/A,#N/A,\nTotal,3,,,secret\n"
    result = imported(node, table)
    assert [one["line"] for one in result["refused"]] == [2, 3, 5]
    assert (result["created"], result["changed"], result["same"]) == ([], [], 1)
    assert "#N/A" in result["warnings"][0]


@pytest.mark.parametrize(("encoding", "name"), [("windows-1251", "Иван Петров"), ("shift_jis", "佐藤 太郎"), ("gbk", "王芳")])
def test_a_legacy_encoding_can_be_named(node, cli, encoding, name):
    table = f"username,name\r\nann,{name}\r\n".encode(encoding)
    status, said = cli("user import --dry-run", table)
    assert status == 0 and "is a guess" in said and "--encoding" in said, said
    assert cli("user import --yes", table, "--encoding", encoding)[0] == 0
    assert user(node, "ann")["name"] == name
    assert post(node, table.replace(b"ann", b"bob"), content_type=f'text/csv; Charset="{encoding}"').status_code == 200
    assert user(node, "bob")["name"] == name


def test_a_guessed_encoding_is_reported_with_the_rows_that_depend_on_it(node, cli):
    table = "username,name,password\na,,s3cret\nb,,s3cret\nc,,s3cret\njörg,Jörg Weiß,s3cret\n"
    status, said = cli("user import --dry-run", table.encode("cp1252"))
    assert status == 0 and "windows-1252 is a guess" in said and "Jörg Weiß" in said and "s3cret" not in said, said
    preview = imported(node, table.encode("cp1252"), "dryRun=true")
    assert preview["sample"][-1]["name"] == "Jörg Weiß" and "guess" in preview["warnings"][0]
    assert imported(node, table.encode("cp1252"), "dryRun=true&encoding=windows-1252")["warnings"] == []
    assert post(node, table, "encoding=windows-1252").status_code == 400
    assert post(node, table.encode("cp1252"), "encoding=utf-8").status_code == 400


@pytest.mark.parametrize("encoding", ["windows-1252", "utf-16le"])
def test_the_password_file_is_safe_to_open_and_complete(node, cli, tmp_path, encoding):
    table = 'username\n=1+1\n007\n"lee,ann"\na;=b\nmar-1\njörg\n'
    assert cli("user import --yes", table.encode(encoding), "--encoding", encoding)[0] == 0
    written = next(tmp_path.glob("passwords-*")).read_bytes()
    assert written.startswith(b"\xef\xbb\xbf") and b'"a;=b"' in written
    rows = dict(csv.reader(written.decode("utf-8-sig").splitlines()))
    assert list(rows) == ["username", "'=1+1", "'007", "lee,ann", "a;=b", "'mar-1", "jörg"]
    assert all(password[0].isalpha() for password in rows.values())
    assert imported(node, written)["same"] == 6


def test_job_files_are_recognized_in_any_unicode_encoding(node, cli):
    def line(name):
        return json.dumps({"method": "PUT", "path": "users/ann", "body": {"name": name}}, ensure_ascii=False) + "\r\n"

    for encoding in ("utf-8-sig", "utf-16", "utf-16-be"):
        status, said = cli("job create", line(f"Änn {encoding}").encode(encoding))
        assert status == 0 and user(node, "ann")["name"] == f"Änn {encoding}", said
    for content, reason in [(f"[\n{line('x')}]", "JSON array"), (f"# users\n{line('x')}", "comments"), (line("Ä").encode("cp1252"), "--encoding")]:
        status, said = cli("job create", content)
        assert status == 1 and reason in said, said
    assert cli("job create", "username,name\nann,Änn\n".encode("utf-16"))[0] == 0
    assert user(node, "ann")["name"] == "Änn"


@pytest.mark.needs("chromium")
def test_the_console_offers_encodings_and_shows_sample_rows(node, tmp_path):
    file = tmp_path / "people.csv"
    file.write_bytes("username,name,team\nivan,Иван Петров,Ops\n".encode("cp1251"))
    browser = WebBrowser()
    try:
        browser.open(f"{node.url}/")
        browser.type("#name", "admin")
        browser.type("#password", PASSWORD)
        browser.click("button")
        browser.wait("return location.pathname === '/console/'")
        browser.open(f"{node.url}/console/user-list")
        browser.run("document.querySelector('#encoding').value = 'windows-1251'")
        browser.type("#list", str(file))
        browser.click("form[enctype] button")
        browser.wait("return document.body.innerText.includes('name = Иван Петров')")
        assert "1 new groups: Ops" in browser.text()
    finally:
        browser.close()


def test_the_console_imports_only_the_file_that_was_previewed(node):
    console = console_session(node)
    console.headers["Origin"] = node.url

    def hidden(page, action=None):
        forms = (dict(re.findall(r'type="hidden" name="(\w+)" value="([^"]*)"', form)) for form in page.text.split("<form")[1:])
        return next(fields for fields in forms if fields.get("do") == action)

    def preview(username):
        return console.post(url, data={**send, "absent": "stay"}, files={"list": ("users.csv", f"username\n{username}\n")})

    url = f"{node.url}/console/user-list"
    send = hidden(console.get(url), "send")
    first, second = preview("dora"), preview("emil")
    assert "does not have that upload" in console.get(first.url).text
    assert "does not have that upload" in console.post(url, data=hidden(first, "import")).text
    assert [node.api("GET", f"/users/{name}").status_code for name in ("dora", "emil")] == [404, 404]
    console.post(url, data=hidden(second, "import"))
    eventually(lambda: node.api("GET", "/users/emil").status_code == 200, "the previewed user")
