"""`hearth manifest` exports, compares and applies the configuration."""

import json

import pytest

from harness.cli import cli_output, run_cli
from harness.node import DOMAIN, SECRET, Node
from harness.rest import create_user
from harness.terminal import Terminal, install_hearth

COMPANY = f"""
groups:
  007:
    members: {{ann: admin, bob@{DOMAIN}: member}}
    shared: yes
    sharedWithGroups: {{no: true}}
  no:
    description: 1.10
    members: {{eve: member}}
    sharedWithGroups: {{007: true}}
services:
  teams: {{hidden: true}}
rooms:
  board:
    membersOnly: true
    password: {{env: HEARTH_ROOM_BOARD}}
    affiliations: {{"@spam.example": outcast}}
    groupAffiliations: {{007: owner, no: outcast}}
  Tea@teams.{DOMAIN}:
    subject: |
      Green,
      or black?
bookmarks:
  board: {{groups: {{007: true}}, users: {{ann: true}}}}
federation:
  Partner.example: {{policy: allow}}
rules:
  - {{action: allow, from: "user:Ann", to: anyone}}
  - {{action: deny, from: "group:no", to: "user:board@conference.{DOMAIN}"}}
properties:
  lamp: on
  lamp.color: 007
  lamp.secret: {{env: HEARTH_PROPERTY_LAMP_SECRET}}
"""
SECRETS = {"HEARTH_ROOM_BOARD": "sesame", "HEARTH_PROPERTY_LAMP_SECRET": "genie"}


@pytest.fixture
def empty(cleanup):
    """Starts nodes that have only users."""

    def start():
        node = Node().serving()
        cleanup.callback(node.kill)
        for name in ("ann", "bob", "eve"):
            create_user(node, name)
        return node

    return start


@pytest.fixture
def company(empty):
    node = empty()
    manifest(node, "apply", COMPANY, environment=SECRETS, check=True)
    return node


def manifest(node, action, text, *options, **more):
    return run_cli(node, "manifest", action, "-", *options, stdin=text, **more)


def export(node, *options):
    return cli_output(node, "manifest", "export", *options)


def newest_audit_entry(node):
    return node.api("GET", "/logs/security?limit=1").json()["logs"][0]["logId"]


@pytest.mark.smoke
def test_an_export_restores_the_configuration_and_a_second_run_writes_nothing(company, empty):
    exported = export(company)
    assert not any(secret in exported for secret in SECRETS.values())

    copy = empty()
    assert manifest(copy, "diff", exported, environment=SECRETS).returncode == 8
    applied = manifest(copy, "apply", exported, environment=SECRETS, check=True)
    assert export(copy) == exported
    assert "sesame" not in applied.stdout + applied.stderr
    assert copy.api("GET", "/chatrooms/board").json()["password"] == "sesame"
    assert copy.api("GET", "/groups/no").json()["description"] == "1.10"

    entry = newest_audit_entry(copy)
    for text in (exported, COMPANY):
        for environment in (SECRETS, {}):
            assert manifest(copy, "diff", text, environment=environment).returncode == 0
            manifest(copy, "apply", text, environment=environment, check=True)
    manifest(copy, "apply", exported, "--prune", "--yes", check=True)
    assert newest_audit_entry(copy) == entry


def test_diff_shows_each_field_and_apply_keeps_what_is_omitted(company):
    change = "rooms:\n  board:\n    maxUsers: 9\n    password: new\n    affiliations: {bob: member}\ngroups:\n  no: {members: {eve: null}}\n"
    expected = [
        "~ group no",
        '    - members.eve: "member"',
        "~ room board",
        '    + affiliations.bob: "member"',
        "    ~ maxUsers: 0 -> 9",
        "    + password: (secret)",
    ]
    for action, *options in (["diff"], ["apply", "--dry-run"], ["apply"]):
        assert manifest(company, action, change, *options).stdout.splitlines() == expected

    room = company.api("GET", "/rooms/board", own=True).json()
    assert (room["membersOnly"], room["affiliations"]) == (True, {"@spam.example": "outcast", "bob": "member"})
    assert company.api("GET", "/groups/007").ok


def test_an_omitted_rule_keeps_its_place_unless_it_is_pruned(company):
    def rules():
        return [(rule["from"], rule["action"]) for rule in company.api("GET", "/communication-rules", own=True).json()["rules"]]

    text = 'rules:\n  - {action: deny, from: guests, to: anyone}\n  - {action: deny, from: "user:ann", to: anyone}\n'
    manifest(company, "apply", text, check=True)
    assert rules() == [("guests", "deny"), ("user:ann", "deny"), ("group:no", "deny")]
    assert manifest(company, "diff", text).returncode == 0

    manifest(company, "apply", text, "--prune", "--yes", check=True)
    assert rules() == [("guests", "deny"), ("user:ann", "deny")]


def test_prune_deletes_only_within_the_kinds_of_the_file_and_spares_secrets_and_services(company):
    text = "services: {}\nbookmarks: {}\nrooms:\n  board: {affiliations: {}}\nproperties: {lamp.color: '007'}\n"
    others = export(company, "--only=groups,services,rules,federation")
    assert manifest(company, "apply", text, "--prune").returncode == 2

    deleted = manifest(company, "apply", text, "--prune", "--yes", check=True).stdout.splitlines()
    assert [line for line in deleted if line.startswith("-")] == [f"- room tea@teams.{DOMAIN}", "- bookmark board", "- property lamp"]
    assert export(company, "--only=groups,services,rules,federation") == others
    assert company.api("GET", "/rooms/board", own=True).json()["affiliations"] == {}
    assert company.api("GET", "/system/properties/lamp.color").json()["value"] == "007"
    assert company.api("GET", "/system/properties/lamp.secret").ok


def test_an_error_names_its_line_and_changes_nothing(company):
    before = export(company)
    for text, expected in {
        "rooms:\n  new:\n    memberOnly: true\n": ':5: room new: memberOnly is not a known field; did you mean "membersOnly"?',
        "rooms:\n  new:\n    password: {env: UNSET}\n": ":5: room new: password needs the environment variable UNSET",
        "rooms:\n  new:\n    groupAffiliations:\n      Frist: member\n": ':6: room new: there is no group "Frist"; did you mean "First"?',
        "rooms:\n  new: {}\n  NEW: {}\n": ':4: room new: it is also declared as "NEW"',
        "---\ngroups:\n  First: {}\n": ":5: group First: it is also declared at standard input:2",
        "rooms:\n  new: {password: '${BOARD}'}\n": ":4: room new: password looks like a variable",
        "rooms:\n  new: [\n": ":4: ",
        "room: {}\n": ':3: "room" is not a kind of item; did you mean "rooms"?',
        "services:\n  teams: {hidden: false}\n": ":4: service teams: hidden differs, but a chat service cannot be changed",
        "bookmarks:\n  board: {groups: {First: true}, users: {nobody: true}}\n": ':4: bookmark board: there is no account "nobody"',
        "rooms:\n  board:\n    affiliations:\n#      eve: outcast\n": ':5: "affiliations" has no value',
        'rules:\n  - {action: deny, from: "group:First", to: "user:nobody"}\n': ':4: rule group:First to user:nobody: there is no account "nobody"',
        "bookmarks:\n  bord: {groups: {First: true}}\n": ':4: bookmark bord: there is no room "bord"; did you mean "board"?',
        "rooms:\n  new: {affiliations: {admin: member}, groupAffiliations: {First: member}}\n": ":4: room new: the room would have no owner",
        f'services: {{new: {{}}}}\nrules: [{{action: deny, from: guests, to: "user:typo@new.{DOMAIN}"}}]\n': f":4: rule guests to user:typo@new.{DOMAIN}: there is no room",
        f'rooms: {{new: {{}}}}\nrules: [{{action: deny, from: "user:new@conference.{DOMAIN}", to: anyone}}]\n': ":4: rule user:new@",
        f'services: {{new: {{}}}}\nrules: [{{action: deny, from: "domain:new.{DOMAIN}", to: anyone}}]\n': ":4: rule domain:new.",
        "properties:\n  lamp: off\n  xmpp.domain: other.example\n": ":5: property xmpp.domain: ",
    }.items():
        result = manifest(company, "apply", "groups:\n  First: {}\n" + text)
        assert result.returncode != 0 and f"standard input{expected}" in result.stderr, result.stderr

    pruned = manifest(company, "apply", "groups: {007: {}}\nrooms: {board: {groupAffiliations: {007: owner, no: member}}}\n", "--prune", "--yes")
    assert 'it needs the group "no", which this change deletes' in pruned.stderr
    assert manifest(company, "diff", "# nothing\n").returncode == 1
    assert export(company) == before


def test_a_directory_can_have_files_as_people_save_them(empty, tmp_path):
    node = empty()
    (tmp_path / "teams").mkdir()
    (tmp_path / "teams" / "powershell.yaml").write_bytes("groups:\r\n  Küche: {}\r\n".encode("utf-16"))
    (tmp_path / "notepad.YML").write_bytes("x-team: &team {shared: True}\n---\n".encode("utf-8-sig") + b"groups:\n  Day: &day {shared: True}\n  Night: *day\n")
    (tmp_path / "program.json").write_text(json.dumps({"groups": {"Tea \N{TEACUP WITHOUT HANDLE}": {"shared": True}}}, indent="\t"))
    (tmp_path / ".gitlab-ci.yml").write_text("stages: []\n")
    (tmp_path / "README.md").write_text("# Our chat\n")

    cli_output(node, "manifest", "apply", tmp_path)
    groups = {group["name"]: group["shared"] for group in node.api("GET", "/groups").json()["groups"]}
    assert groups == {"Küche": False, "Day": True, "Night": True, "Tea \N{TEACUP WITHOUT HANDLE}": True}

    (tmp_path / "ansi.yaml").write_bytes("groups:\n  Büro: {}\n".encode("cp1252"))
    assert "ansi.yaml:2: the file is not in UTF-8" in run_cli(node, "manifest", "diff", tmp_path).stderr


def test_a_key_that_only_reads_can_diff_but_not_compare_a_secret(company):
    scopes = "--scope=groups:read,rooms:read,federation:read,properties:read"
    reader = {"HEARTH_API_SECRET": "Bearer " + cli_output(company, "key", "create", "review", scopes, "--expires=1d").strip()}

    assert manifest(company, "diff", COMPANY, environment=reader).returncode == 0
    blind = manifest(company, "diff", COMPANY, environment=reader | SECRETS)
    assert blind.returncode == 8 and "cannot be compared" in blind.stderr


def test_diff_finds_the_mistakes_that_apply_would_refuse(company):
    for text, expected in {
        f"services: {{new: {{}}}}\nrooms: {{r@new.{DOMAIN}: {{groupAffiliations: {{Typo: member}}}}}}\n": 'there is no group "Typo"',
        f"rooms: {{r@taems.{DOMAIN}: {{}}}}\n": 'there is no service "taems"; did you mean "teams"?',
        "properties: {xmpp.muc.create.anyone: maybe}\n": "xmpp.muc.create.anyone",
    }.items():
        result = manifest(company, "diff", text)
        assert result.returncode == 1 and expected in result.stderr, result.stderr


def test_a_manifest_that_was_just_applied_has_nothing_to_prune(company):
    text = "groups:\n  New: {shared: true, sharedWithGroups: {no: true}}\n  no: {}\n  007: {}\nproperties: {xmpp.client.idle: 10m}\n"
    text += f"rooms: {{open: {{affiliations: {{ann: member}}}}, board: {{}}, tea@teams.{DOMAIN}: {{}}}}\n"
    manifest(company, "apply", text, check=True)
    assert company.api("GET", "/system/properties/xmpp.client.idle").json()["value"] == "600000"

    assert company.api("PATCH", "/properties", own=True, json={"ldap.baseDN": "dc=example,dc=org", "plugin.restapi.allowedIPs": "127.0.0.1"}).ok
    pruned = manifest(company, "diff", text, "--prune").stdout.splitlines()
    assert pruned == ["- property lamp", '    - value: "on"', "- property lamp.color", '    - value: "007"']


def test_null_deletes_an_item_with_a_confirmation_and_json_has_the_report(company):
    text = "groups:\n  no: null\n"
    assert manifest(company, "apply", text).returncode == 2
    assert manifest(company, "apply", "groups:\n  no:\n", "--yes").returncode == 1

    planned = manifest(company, "diff", text, "--json").stdout
    assert manifest(company, "apply", text, "--yes", "--json", check=True).stdout == planned
    assert [(one["name"], one["action"]) for one in json.loads(planned)["changes"] if not one["consequence"]] == [("no", "delete")]
    assert manifest(company, "diff", export(company, "--json")).returncode == 0


def test_values_are_read_as_people_write_them_and_an_export_has_no_credentials(empty):
    node = empty()
    text = "groups: {Irish: {members: {o'hara: member}}}\nrooms: {open: {}}\nproperties:\n"
    text += f"  xmpp.auth.anonymous: no\n  admin.authorizedJIDs: [ann@{DOMAIN}, bob@{DOMAIN}]\n  portal.apiKey: {{env: KEY}}\n"
    manifest(node, "apply", text, environment={"KEY": "genie\r\n"}, check=True)

    stored = node.api("GET", "/properties", own=True).json()
    assert [stored[key] for key in ("xmpp.auth.anonymous", "admin.authorizedJIDs", "portal.apiKey")] == ["false", f"ann@{DOMAIN},bob@{DOMAIN}", "***"]
    assert manifest(node, "diff", "properties: {portal.apiKey: {env: KEY}}", environment={"KEY": "genie"}).returncode == 0
    assert node.api("GET", "/groups/Irish").json()["members"] == [f"o\\27hara@{DOMAIN}"]

    exported = export(node)
    assert "genie" not in exported
    assert node.api("PATCH", "/rooms/open", own=True, json={"password": "by hand"}).ok
    assert manifest(node, "diff", exported).stdout == "~ room open\n    - password: (secret)\n"


def test_a_terminal_asks_before_a_lockout_and_a_script_needs_an_option(empty, tmp_path):
    node, text = empty(), "properties: {admin.authorizedJIDs: ''}\n"
    install_hearth(tmp_path)
    (tmp_path / "chat.yaml").write_text(text)

    def at_terminal(command, answer):
        with Terminal(f"hearth {command}", tmp_path, {"HEARTH_URL": node.url, "HEARTH_API_SECRET": SECRET}, answer) as terminal:
            status = terminal.wait()
            assert "leaves no administrator who can log in. Make it anyway? [y/N]" in terminal.screen
            return status

    assert at_terminal("manifest apply chat.yaml", b"\n") == 1
    assert at_terminal("user lock admin", b"n\n") == 1
    assert at_terminal("user lock admin", b"y\n") == 0

    cli_output(node, "user", "unlock", "admin")
    assert "warning: this change leaves no administrator" in manifest(node, "diff", text).stderr
    for refused in (
        manifest(node, "apply", text, "--yes"),
        run_cli(node, "user", "delete", "admin", "--confirm=admin"),
        run_cli(node, "user", "lock", "admin", via="url"),
        run_cli(node, "property", "delete", "admin.authorizedJIDs", "--yes"),
    ):
        assert refused.returncode == 6 and "add --confirm-lockout" in refused.stderr, refused

    cli_output(node, "user", "lock", "admin", "--confirm-lockout")
    cli_output(node, "user", "unlock", "admin")
    manifest(node, "apply", text, "--confirm-lockout", check=True)
    assert manifest(node, "diff", text).returncode == 0


@pytest.mark.slow
def test_a_change_that_exceeds_one_log_entry_is_split(empty):
    node, text = empty(), json.dumps({"groups": {f"team{number}": {} for number in range(25_000)}})

    applied = manifest(node, "apply", text, check=True, timeout=None)
    assert applied.stderr.startswith("25000 created, 0 changed, 0 deleted. The change is not atomic")
    assert manifest(node, "diff", text).returncode == 0


def test_a_placeholder_for_a_property_that_is_no_secret_gets_a_warning_and_is_written_once(empty):
    node, text, environment = empty(), "properties:\n  lamp: {env: LAMP}\n", {"LAMP": "amber"}

    applied = manifest(node, "apply", text, environment=environment, check=True)
    assert "is not a secret" in applied.stderr and "amber" not in applied.stdout
    assert manifest(node, "diff", text, environment=environment).returncode == 0
    assert manifest(node, "diff", text, environment={"LAMP": "green"}).returncode == 8


def test_an_export_omits_a_bookmark_whose_last_group_is_gone(company):
    manifest(company, "apply", "groups: {Gone: {}}\nrooms: {hall: {}}\nbookmarks: {hall: {groups: {Gone: true}}}\n", check=True)
    assert company.api("DELETE", "/groups/Gone").ok
    assert "hall" not in export(company, "--only=bookmarks")
