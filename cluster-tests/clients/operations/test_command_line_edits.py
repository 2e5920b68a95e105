"""Commands change the object and the node that you mean, and do not overwrite a concurrent change."""

import contextlib
import http.server
import json
import threading

import pytest
import requests

from harness.cli import cli_output, run_cli
from harness.node import OLD, Node, jid
from harness.rest import create_user
from harness.xmpp.client import Raw


@contextlib.contextmanager
def proxy(node, intercept):
    """The URL of a proxy for the node, which calls `intercept` with the method before it forwards a request."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def forward(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            intercept(self.command)
            response = requests.request(self.command, node.url + self.path, headers=dict(self.headers), data=body, timeout=30)
            self.send_response(response.status_code)
            self.send_header("Connection", "close")
            self.send_header("ETag", response.headers.get("ETag", ""))
            self.end_headers()
            self.wfile.write(response.content)

        do_GET = do_PUT = do_PATCH = do_POST = do_DELETE = forward

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def race(node, command):
    """Runs the command, and again with another value before its first write. Returns its result and the number of its writes."""
    writes = []

    def intercept(method):
        if method in ("PUT", "PATCH"):
            writes.append(method)
            if len(writes) == 1:
                cli_output(node, *f"{command}1".split())

    with proxy(node, intercept) as url:
        return run_cli(None, *f"{command}99".split(), environment={"HEARTH_URL": url}), len(writes)


def test_an_edit_is_applied_again_after_a_concurrent_one():
    node = Node("[webhooks]\nallow = ['127.0.0.1']").serving()
    create_user(node, "ann")
    for command in (
        "group create crew",
        "room create tea",
        "roster add ann bob@example.org",
        "key create portal --scope=users:read --expires=never",
        "bookmark set tea --everyone",
    ):
        cli_output(node, *command.split())
    receiver = node.url.replace("http:", "https:")
    webhook = json.loads(cli_output(node, "webhook", "create", receiver, "--types=users", "--json"))["id"]
    for expected, command in (
        # A patch needs no read, unless it replaces a list.
        (1, "user edit ann --name="),
        (1, "key edit portal --requests="),
        (1, f"webhook edit {webhook} --receiver={receiver}/"),
        (2, "group edit crew --member=user"),
        (2, "room edit tea --member=user"),
        (2, "roster edit ann bob@example.org --nickname="),
        (2, "bookmark edit tea --user=ann --name="),
    ):
        result, writes = race(node, command)
        assert (result.returncode, writes) == (0, expected), (command, result.stderr)
    assert node.api("GET", "/keys/portal", own=True).json()["rate"] == {"requests": 99, "seconds": 60}
    assert node.api("GET", "/bookmarks/tea", own=True).json()["everyone"]
    assert node.stop() == 0


def test_each_option_of_a_webhook_edit_changes_only_what_it_names():
    node = Node("[webhooks]\nallow = ['127.0.0.1']").serving()
    for name in ("ann", "desk"):
        create_user(node, name)
    cli_output(node, "room", "create", "tea", "--log-enabled")
    receiver = node.url.replace("http:", "https:")
    webhook = str(json.loads(cli_output(node, "webhook", "create", receiver, "--messages", "--to=desk", "--json"))["id"])

    def settings():
        stored = node.api("GET", f"/webhooks/{webhook}", own=True).json()
        messages = stored.get("messages", {})
        rooms = [room.partition("@")[0] for room in messages.get("room", [])]
        flags = {name: messages.get(name, False) for name in ("offline", "updates")}
        return {"url": stored["url"], "types": stored["types"], "messages": bool(messages), "to": messages.get("to", []), "room": rooms} | flags

    for options, status, change in (
        ("--updates", 0, {"updates": True}),
        ("--messages", 0, {}),
        ("--messages --offline", 0, {"offline": True}),
        ("--room=tea", 0, {"room": ["tea"]}),
        ("--to=ann", 0, {"to": ["ann"]}),
        (f"--receiver={receiver}/other", 0, {"url": f"{receiver}/other"}),
        ("--no-authorization", 0, {}),
        ("--updates=false", 0, {"updates": False}),
        ("--offline=false", 0, {"offline": False}),
        ("--to=", 3, {}),
        ("--no-to", 0, {"to": []}),
        ("--no-room --to=desk", 0, {"room": [], "to": ["desk"]}),
        ("--types=users --updates", 2, {}),
        ("--types=users", 0, {"types": ["users"], "messages": False, "to": []}),
        ("--updates", 2, {}),
        ("--no-to", 2, {}),
        ("--messages --to=ann", 0, {"types": [], "messages": True, "to": ["ann"]}),
    ):
        before = settings()
        result = run_cli(node, "webhook", "edit", webhook, *options.split())
        assert (result.returncode, settings()) == (status, before | change), (options, result.stderr)
    assert node.stop() == 0


def test_an_edit_with_a_secret_does_not_conflict(node, tmp_path):
    create_user(node, "ann")
    (tmp_path / "1").write_text("concurrent")
    (tmp_path / "99").write_text("secret")

    result, writes = race(node, f"user password ann --password-file={tmp_path}/")
    assert (result.returncode, writes) == (0, 1)
    client = Raw(node, "tls")
    client.login("ann")
    client.socket.close()


def test_a_name_with_a_dot_is_the_account_if_there_is_one(node):
    for name in ("ann.lee", "bob"):
        create_user(node, name)

    def run(command):
        return run_cli(node, *command.split(), check=True).stderr

    def affiliations():
        return node.api("GET", "/rooms/tea", own=True).json()["affiliations"]

    assert "read as an account" in run("room create tea --owner Ann.Lee")
    assert affiliations() == {"ann.lee": "owner"}

    assert "spam.example is stored as a domain" in run("room edit tea --outcast spam.example --member ann.lee.")
    assert affiliations() == {"ann.lee": "owner", "@spam.example": "outcast", "@ann.lee": "member"}

    # The members have only the domain of that name.
    run("room affiliation remove tea members ann.lee")
    assert affiliations() == {"ann.lee": "owner", "@spam.example": "outcast"}
    assert "no account for ann.leee" in run("room affiliation add tea outcasts ann.leee")

    for command, contacts in (("add bob ann.lee", [jid("ann.lee")]), ("remove bob ann.lee --yes", [])):
        run(f"roster {command}")
        assert [item["jid"] for item in node.api("GET", "/users/bob/roster").json()["rosterItem"]] == contacts

    run("room affiliation add tea outcasts bob")
    assert "Room: denied. The user is banned." in cli_output(node, "user", "explain", "bob", "--room=tea")


def test_an_edit_of_a_component_needs_an_option(node):
    refused = run_cli(node, "component", "edit", "irc")
    assert refused.returncode == 2 and "--upload" in refused.stderr


def test_affiliations_are_set_in_the_named_service(node):
    cli_output(node, "service", "create", "annex")
    services = ["--service=conference", "--service=annex"]
    for service in services:
        cli_output(node, "room", "create", "hall", service)
    cli_output(node, "room", "affiliation", "set", "hall", "outcasts", "bob@example.org", "--service=annex")
    assert [cli_output(node, "room", "affiliation", "list", "hall", "outcasts", "-q", one) for one in services] == ["", "bob@example.org\n"]


def test_a_drain_without_a_name_goes_to_the_first_url_without_a_probe(node):
    first, second = [], []
    with proxy(node, first.append) as one, proxy(node, second.append) as other:
        for verb in ("drain", "undrain"):
            run_cli(None, "cluster", verb, "--url", f"{one},{other}")
    assert (first, second) == (["GET", "POST", "DELETE"], [])


def test_an_edit_of_a_suspended_key_names_the_takeover_that_resumes_it(node):
    create_user(node, "holder")
    assert node.api("PUT", "/users/holder/rights", own=True, json={"scopes": ["users:read", "keys:write"]}).ok
    new = {"name": "held", "scopes": ["users:read"], "expires": None}
    secret = node.api("POST", "/keys", own=True, json=new, auth=("holder", "secret")).json()["key"]
    assert node.api("POST", "/lockouts/holder").ok

    def works():
        return node.api("GET", "/users", headers={"Authorization": secret}).ok

    edited = run_cli(node, "key", "edit", "held", "--scope", "users:read")
    assert edited.returncode == 0 and "hearth key takeover held" in edited.stderr, edited.stderr
    assert not works()

    cli_output(node, "key", "takeover", "held")
    assert works()


def edit_everything(node):
    """Edits an item of each kind with the command line, and checks the result."""
    for name in ("ann", "bob", "eve"):
        create_user(node, name)
    for command in (
        "group create Crew --admin=ann --member=bob --description=all",
        "group create Contractors --member=eve",
        "room create board --members-only --owner=ann --member=bob --outcast=spam.example",
        "bookmark set board --user=bob --name=Board",
        "key create portal --scope=users:read --expires=30d",
        "user edit ann --property=desk=7 --property=shift=day",
        "user edit ann --property=desk --name=Ann",
        "group edit Crew --member=eve --member=ann --shared-with-group=Contractors",
        "room edit board --member= --member-group=Crew --outcast-group=Contractors --allow-pm=NONE",
        "room edit board --broadcast-presence-role=Moderator --max-users=-1",
        "bookmark edit board --user=ann",
        "key edit portal --requests=5 --expires=never",
    ):
        cli_output(node, *command.split())
    run_cli(node, "room", "edit", "board", "--file=-", "--max-users=9", stdin="<chatRoom><subject>May</subject></chatRoom>", check=True)

    for mistake in ("room edit board --outcast-group=Contracters", "room create lobby --outcast-group=Contracters"):
        assert run_cli(node, *mistake.split()).returncode == 3

    for path, expected in {
        "/users/ann": {"name": "Ann", "properties": [{"key": "shift", "value": "day"}]},
        "/groups/Crew": {"description": "all", "admins": [jid("ann")], "members": [jid("eve")], "sharedWithGroups": ["Contractors"]},
        "/bookmarks/board": {"name": "Board", "users": ["ann"]},
        "/keys/portal": {"scopes": ["users:read"], "expires": None, "rate": {"requests": 5, "seconds": 60}},
    }.items():
        assert expected.items() <= node.api("GET", path, own=True).json().items()
    lists = {"owners": [jid("ann")], "members": [], "memberGroups": ["Crew"], "outcasts": ["spam.example"], "outcastGroups": ["Contractors"]}
    settings = {"membersOnly": True, "subject": "May", "maxUsers": 9, "allowPM": "none", "broadcastPresenceRoles": ["moderator"]}
    assert (lists | settings).items() <= node.api("GET", "/chatrooms/board").json().items()


@pytest.mark.parametrize("binary", [pytest.param("", id="this release"), pytest.param(OLD, id="the last release", marks=[pytest.mark.upgrade, pytest.mark.needs("release")])])
def test_an_edit_has_the_same_result_with_a_patch_and_with_the_local_merge(binary):
    node = Node(binary=binary).serving()
    edit_everything(node)
    assert node.stop() == 0


def test_a_ban_replaces_the_other_affiliation_of_a_user(node):
    cli_output(node, "room", "create", "club", "--member=bob", "--member=eve")
    cli_output(node, "room", "edit", "club", "--outcast=eve")

    assert node.api("GET", "/rooms/club", own=True).json()["affiliations"] == {"admin": "owner", "bob": "member", "eve": "outcast"}


def test_an_edit_demotes_a_group_and_an_empty_value_allows_private_messages(node):
    cli_output(node, "group", "create", "Dealers")
    cli_output(node, "room", "create", "deals", "--owner=admin", "--owner-group=Dealers", "--allow-pm=none")
    cli_output(node, "room", "edit", "deals", "--member-group=Dealers", "--allow-pm", "")

    room = node.api("GET", "/chatrooms/deals").json()
    assert (room["ownerGroups"], room["memberGroups"], room["allowPM"]) == ([], ["Dealers"], "anyone")


def test_a_name_that_another_list_keeps_gets_a_warning(node):
    cli_output(node, "group", "create", "Banned")
    cli_output(node, "room", "create", "foyer", "--admin=cem", "--outcast-group=Banned")

    for options, warning in {
        "--member-group=Banned": "Banned is not added to memberGroups, because it is in outcastGroups",
        "--member=cem": "cem is not added to members, because it is in admins",
        "--member=dan --outcast=dan": "dan is not added to members, because it is in outcasts",
    }.items():
        assert f"hearth: warning: {warning}" in run_cli(node, "room", "edit", "foyer", *options.split(), check=True).stderr

    room = node.api("GET", "/rooms/foyer", own=True).json()
    assert (room["affiliations"], room["groupAffiliations"]) == ({"admin": "owner", "cem": "admin", "dan": "outcast"}, {"Banned": "outcast"})


def test_create_many_warns_of_unknown_users_in_a_bounded_number_of_headers(node):
    rooms = [{"roomName": f"team{number}", "outcasts": [f"typo{number // 2}"]} for number in range(20)]
    warnings = run_cli(node, "room", "create-many", "--file=-", stdin=json.dumps({"chatRooms": rooms}), check=True).stderr.splitlines()

    assert warnings == [
        *(f"hearth: warning: there is no account for typo{number}" for number in range(5)),
        "hearth: warning: further warnings are omitted",
    ]


def test_create_applies_its_options_to_the_file_and_never_replaces(node):
    template = json.dumps({"roomName": "template", "description": "Team room", "persistent": True, "colour": "red"})
    created = run_cli(node, "room", "create", "salaries", "--file=-", "--members-only", stdin=template, check=True)
    assert "the unknown field colour is ignored" in created.stderr

    assert run_cli(node, "room", "create", "--file=-", stdin=json.dumps({"roomName": "Salaries"})).returncode == 6
    room = node.api("GET", "/rooms/salaries", own=True).json()
    assert (room["description"], room["membersOnly"]) == ("Team room", True)

    users = json.dumps({"users": [{"username": "one", "password": "secret"}]})
    assert run_cli(node, "user", "create", "other", "--file=-", stdin=users).returncode == 2


def test_create_many_gives_only_new_rooms_the_defaults_and_fails_for_a_refused_one(node):
    node.api("POST", "/chatrooms", json={"roomName": "dusk", "persistent": True})
    rooms = "".join(f"<chatRoom><roomName>{name}</roomName></chatRoom>" for name in ("day", "Dusk", "night shift"))
    result = run_cli(node, "room", "create-many", "--file=-", stdin=f"<chatRooms>{rooms}</chatRooms>")

    assert (result.returncode, "1 of 3 rooms were refused" in result.stderr) == (1, True)
    for name, is_on in {"day": True, "dusk": False}.items():
        room = node.api("GET", f"/chatrooms/{name}").json()
        assert (room["persistent"], room["logEnabled"], room["canAnyoneDiscoverJID"]) == (True, is_on, is_on)


def test_the_leniency_of_openfires_routes_gets_a_warning(node):
    cli_output(node, "group", "create", "Sales")
    for command, warning in {
        "group add Slaes admin": 'this creates the group Slaes; did you mean "Sales"?',
        "group edit Sales --member nobody": "there is no account for nobody",
        "room create tea --service=confrence": "this creates the chat service confrence",
    }.items():
        assert f"hearth: warning: {warning}" in run_cli(node, *command.split(), check=True).stderr


def test_an_empty_address_does_not_grant_access_from_everywhere(node):
    create_user(node, "unlimited")
    result = run_cli(node, "user", "grant", "unlimited", "--administrator", "--address", "")

    assert result.returncode != 0 and "address" in result.stderr
    assert jid("unlimited") not in node.api("GET", "/properties/admin.authorizedJIDs", own=True).json()["value"]
