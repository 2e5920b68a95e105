"""Login tokens and app passwords: logins with them, what they do not allow, and their revocation."""

import asyncio
import base64
import contextlib
import datetime
import hashlib
import hmac
import json
import os
import re
import time

import pytest
from slixmpp.util.sasl import client as sasl

from auth.scram import PLUS, EndPoint, account, binding, weak
from harness.cli import cli_output, run_cli
from harness.cluster import start_cluster
from harness.console import audit, console_admits
from harness.directory import change, company, person, renew, use
from harness.login_tokens import issue, listed, request_token, revoke, session
from harness.node import DOMAIN, PASSWORD, Node
from harness.offline import stored_bytes
from harness.rest import create_user
from harness.servers import slapd as directory
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import HEADER, Client, Raw, logged_in
from harness.xmpp.device import BIND, SASL2, SM, Device, coded, jid

DAY = 86_400
LIMIT = 32
SCRAM = ["SCRAM-SHA-256", "SCRAM-SHA-1"]
AS_ADMINISTRATOR = {"auth": ("admin", PASSWORD), "headers": {"Authorization": None}}


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster(config="[throttle]\nper_address = 0\n")
    create_user(nodes[0], "ann")
    use(nodes[0], {"register.inband": "true", "register.password": "true"})
    yield nodes
    for node in nodes:
        node.kill()


@pytest.fixture(scope="module")
def node(nodes):
    return nodes[0]


@pytest.fixture
def user(node, request):
    """A new account with the password `secret`."""
    name = "user-" + hashlib.sha256(request.node.name.encode()).hexdigest()[:8]
    create_user(node, name)
    return name


def plain(node, user, password):
    """`success`, or the condition with which a PLAIN login fails."""
    client = Raw(node, "tls")
    with client.socket:
        return re.search("<(success)|<failure[^>]*><([a-z-]+)", client.plain(user, password)).expand(r"\1\2")


def slixmpp(node, user, password, mechanism):
    """The same for a login of slixmpp with this mechanism."""

    async def run():
        client, outcome = Client(user, password, mechanism), asyncio.Queue()
        client.add_event_handler("session_start", lambda _: outcome.put_nowait("success"))
        client.add_event_handler("failed_auth", lambda failure: outcome.put_nowait(failure["condition"]))
        client.begin(node)
        try:
            return await asyncio.wait_for(outcome.get(), TIMEOUT)
        finally:
            await client.disconnect()

    return asyncio.run(run())


def ask(client, payload, kind="set", to=DOMAIN):
    """Every request has its own id, because a resumed session gets earlier replies again."""
    name = os.urandom(4).hex()
    return client.send(f"<iq type='{kind}' id='{name}' to='{to}'>{payload}</iq>").expect("iq", id=name)


def is_open(client):
    return ask(client, "<ping xmlns='urn:xmpp:ping'/>", "get").get("type") == "result"


def assert_closed(*clients):
    for client in clients:
        assert "<stream:error><not-authorized " in client.rest()


def key(node, name, *scopes):
    """The arguments for a request with a new API key."""
    secret = node.api("POST", "/keys", own=True, json={"name": name, "scopes": scopes, "expires": None}).json()["key"]
    return {"headers": {"Authorization": f"Bearer {secret}"}}


def timestamp(text):
    return datetime.datetime.fromisoformat(text).timestamp()


@pytest.mark.parametrize("mechanism", [*SCRAM, pytest.param("PLAIN", marks=pytest.mark.smoke)])
def test_slixmpp_logs_in_at_every_node_and_the_password_still_works(nodes, user, mechanism):
    older, token = issue(nodes[0], user), issue(nodes[1], user)
    assert token["jid"] == f"{user}@{DOMAIN}" and re.fullmatch("hearthlogin_[0-9a-f]{40}", token["password"])

    async def run():
        for node in nodes:
            async with logged_in(node, token["jid"], password=token["password"], mechanism=mechanism) as client:
                assert client.plugin["feature_mechanisms"].mech.name == mechanism
                sessions = {one["id"]: one["sessions"] for one in listed(nodes[0], user)}
                assert sessions[older["id"]] == [] and client.boundjid.full in sessions[token["id"]]

    asyncio.run(run())
    assert [slixmpp(nodes[2], user, password, mechanism) for password in (older["password"], "secret")] == ["success"] * 2
    assert slixmpp(nodes[2], "ann", token["password"], mechanism) == "not-authorized", "a token opens one account"


@pytest.mark.parametrize("mechanism", PLUS)
def test_a_token_works_with_channel_binding(nodes, monkeypatch, mechanism):
    monkeypatch.setitem(sasl.MECHANISMS, mechanism, EndPoint)

    async def run():
        client = binding(mechanism)
        client.password = issue(nodes[0], "ann")["password"]
        full_jid = await client.login(nodes[1])
        assert client.plugin["feature_mechanisms"].mech.name == mechanism
        assert listed(nodes[0], "ann")[-1]["sessions"] == [full_jid]
        await client.disconnect()

    asyncio.run(run())


@pytest.mark.parametrize(
    ("body", "seconds"),
    [(None, 600), ({"seconds": DAY}, DAY), ({"name": "phone"}, 365 * DAY), ({"name": "phone", "seconds": 3650 * DAY}, 3650 * DAY)],
)
def test_a_token_has_the_requested_or_the_default_lifetime(node, user, body, seconds):
    before = time.time()
    token = request_token(node, user, body).json()
    (entry,) = listed(node, user)
    assert (entry.pop("issuedBy"), entry.pop("suspended")) == ("REST API", False)
    assert entry == {"id": token["id"], "name": (body or {}).get("name"), "created": entry["created"], "expires": token["expires"], "sessions": []}
    assert before - 1 <= timestamp(entry["created"]) <= time.time() + 1
    assert timestamp(entry["expires"]) - timestamp(entry["created"]) == pytest.approx(seconds, abs=0.001)


def test_invalid_requests_issue_and_revoke_nothing(node, user):
    lifetimes = [{"seconds": seconds} for seconds in (0, -1, DAY + 1, "600")] + [{"name": "phone", "seconds": 3650 * DAY + 1}]
    for body in [*lifetimes, *({"name": name} for name in ("", " ", "two\nlines", "x" * 65)), {"lifetime": 600}]:
        assert request_token(node, user, body).status_code == 400, body
    for name in ("nobody", f"{user}@elsewhere.example"):
        assert [node.api(method, f"/users/{name}/logins", own=True).status_code for method in ("POST", "GET", "DELETE")] == [404] * 3
    assert listed(node, user) == []
    token = issue(node, "ann")
    refused = revoke(node, user, token)
    assert (refused.status_code, refused.json()["exception"]) == (404, "LoginTokenNotFoundException")
    assert revoke(node, user, {"id": "phone"}).status_code == 400
    assert plain(node, "ann", token["password"]) == "success"


def test_a_retry_at_another_node_returns_the_same_token_and_a_dry_run_issues_none(nodes, user):
    first, second = (request_token(node, user, {}, headers={"Idempotency-Key": user}).json() for node in nodes[:2])
    assert first == second and plain(nodes[2], user, second["password"]) == "success"
    dry_run = request_token(nodes[0], user, {}, params={"dryRun": "true"})
    assert dry_run.status_code == 201 and plain(nodes[0], user, dry_run.json()["password"]) == "not-authorized"
    assert [one["id"] for one in listed(nodes[2], user)] == [first["id"]]


def test_a_session_outlives_its_token_and_can_still_be_revoked(nodes, user):
    token = issue(nodes[0], user, seconds=4)
    client = session(nodes[0], user, token["password"], "web")
    eventually(lambda: listed(nodes[1], user) == [], "the expiry of the token")
    assert time.time() >= timestamp(token["expires"])
    assert [slixmpp(nodes[1], user, token["password"], mechanism) for mechanism in (*SCRAM, "PLAIN")] == ["not-authorized"] * 3
    # A new token removes the expired one from the state.
    issue(nodes[0], user)
    assert is_open(client)
    assert revoke(nodes[2], user, token).status_code == 200
    assert_closed(client)


@pytest.mark.parametrize("body", [pytest.param({}, marks=pytest.mark.smoke), {"name": "laptop"}], ids=["token", "app password"])
def test_an_administrators_token_opens_neither_the_api_nor_the_console(node, body):
    response = request_token(node, "admin", body, **AS_ADMINISTRATOR)
    assert response.status_code == 201, response.text
    token = response.json()["password"]
    assert plain(node, "admin", token) == "success"
    for password, status, is_admitted in [(token, 401, False), (PASSWORD, 200, True)]:
        assert node.api("GET", "/users", auth=("admin", password), headers={"Authorization": None}).status_code == status
        assert console_admits(node, "admin", password) == is_admitted
    for header in (token, f"Bearer {token}"):
        assert node.api("GET", "/users", headers={"Authorization": header}).status_code == 401


def test_a_token_session_cannot_change_the_password_or_delete_the_account(node, user):
    change_password = f"<query xmlns='jabber:iq:register'><username>{user}</username><password>other</password></query>"
    client = session(node, user, issue(node, user)["password"], "web")
    assert ask(client, change_password).error == "not-allowed"
    assert ask(client, "<query xmlns='jabber:iq:register'><remove/></query>").error == "not-allowed"
    assert plain(node, user, "other") == "not-authorized"
    assert ask(session(node, user, "secret", "desk"), change_password).get("type") == "result"
    assert_closed(client)


def test_a_token_session_cannot_run_administrative_commands(node):
    command = "<command xmlns='http://jabber.org/protocol/commands' node='http://jabber.org/protocol/admin#add-user' action='execute'/>"
    token = request_token(node, "admin", {}, **AS_ADMINISTRATOR).json()["password"]
    limited, full = session(node, "admin", token, "web"), session(node, "admin", PASSWORD, "desk")
    for to in (DOMAIN, f"admin@{DOMAIN}"):
        assert ask(limited, command, to=to).error == "forbidden"
        assert ask(full, command, to=to).get("type") == "result"


def test_a_token_cannot_be_traded_for_a_device_token(node, user):
    token, phone = issue(node, user), Device(user)
    client = phone.by_password(node, token["password"])
    assert "<bound " in client.answer and phone.token == ""
    assert listed(node, user)[0]["sessions"] == [jid(client)]
    assert "<failure" in phone.by_token(node, token=token["password"]).answer
    # Without an inline bind, the server answers before a session exists.
    assert "<success" in phone.by_password(node, token["password"], more="").answer and phone.token == ""
    phone.by_password(node)
    assert "<success" in phone.by_token(node).answer


def test_a_token_resumes_only_the_sessions_that_it_has_opened(nodes, user):
    token, other = issue(nodes[0], user), issue(nodes[0], user)

    def resumable(password, resource):
        client = session(nodes[0], user, password, resource)
        return client, client.send(f"<enable xmlns='{SM}' resume='true'/>").expect("enabled").get("id")

    def resume(password, previd):
        client = Raw(nodes[1], "tls")
        assert "<success" in client.plain(user, password)
        client.send(HEADER).until("</stream:features>")
        return client, client.send(f"<resume xmlns='{SM}' previd='{previd}' h='0'/>").next_stanza().name

    desk, desk_id = resumable("secret", "desk")
    web, web_id = resumable(token["password"], "web")
    assert resume(token["password"], desk_id)[1] == "failed"
    assert resume(other["password"], web_id)[1] == "failed"
    inline = Device(user).by_password(nodes[1], token["password"], f"<resume xmlns='{SM}' previd='{desk_id}' h='0'/>{BIND}")
    assert "<failed " in inline.answer and "<resumed " not in inline.answer
    assert is_open(desk) and is_open(web), "a refused resumption leaves the session alone"

    resumed, outcome = resume(token["password"], web_id)
    assert outcome == "resumed"
    assert ask(resumed, "<query xmlns='jabber:iq:register'><remove/></query>").error == "not-allowed"
    assert revoke(nodes[2], user, token).status_code == 200
    assert_closed(resumed)


@pytest.mark.smoke
def test_revoking_one_token_closes_only_its_sessions(nodes, user):
    token, other = issue(nodes[0], user), issue(nodes[0], user, name="phone")
    revoked = [session(node, user, token["password"], f"web{at}") for at, node in enumerate(nodes[:2])]
    kept = [session(nodes[1], user, other["password"], "phone"), session(nodes[1], user, "secret", "desk")]
    assert revoke(nodes[2], user, token).status_code == 200
    assert_closed(*revoked)
    assert all(map(is_open, kept))
    assert [plain(nodes[1], user, one["password"]) for one in (token, other)] == ["not-authorized", "success"]
    assert revoke(nodes[2], user, token).status_code == 404


def test_a_token_that_is_revoked_between_authentication_and_binding_opens_no_session(node, user):
    token, client = issue(node, user), Raw(node, "tls")
    assert "<success" in client.plain(user, token["password"])
    assert revoke(node, user, token).status_code == 200
    client.send(HEADER).until("</stream:features>")
    answer = client.send("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>").next_stanza()
    assert answer.all("not-authorized"), answer
    assert not any(name.startswith(user) for name in node.sessions())


@pytest.mark.parametrize("cause", ["request", "lockout", "password change", "rename", "deletion", "promotion"])
def test_all_tokens_are_revoked_and_their_sessions_closed_by_a(nodes, user, cause):
    passwords = [issue(nodes[0], user)["password"], issue(nodes[0], user, name="phone")["password"]]
    clients = [session(node, user, password, "web" + password[-4:]) for node, password in zip(nodes, passwords, strict=False)]
    node, names, own_password = nodes[2], [user], "secret"
    match cause:
        case "request":
            desk = session(node, user, "secret", "desk")
            assert revoke(node, user).status_code == 200
            assert is_open(desk)
        case "lockout":
            assert node.api("POST", f"/lockouts/{user}").status_code == 201
            assert request_token(node, user).status_code == 409
            assert node.api("DELETE", f"/lockouts/{user}").status_code == 200
        case "password change":
            own_password = "other"
            assert node.api("PUT", f"/users/{user}", json={"username": user, "password": own_password}).status_code == 200
        case "rename":
            names.append(f"{user}-renamed")
            assert node.api("PUT", f"/users/{user}", json={"username": names[1]}).status_code == 200
            create_user(node, user)
        case "promotion":
            cli_output(node, "user", "grant", user, "--administrator")
        case "deletion":
            assert node.api("DELETE", f"/users/{user}").status_code == 200
            create_user(node, user)
    assert_closed(*clients)
    for name in names:
        assert listed(nodes[0], name) == []
        assert [plain(nodes[1], name, password) for password in (*passwords, own_password)] == ["not-authorized", "not-authorized", "success"]


def test_other_changes_to_an_account_keep_its_tokens(node, user):
    token = issue(node, user)
    client = session(node, user, token["password"], "web")
    assert node.api("PUT", f"/users/{user}", json={"username": user, "name": "New Name"}).status_code == 200
    assert is_open(client) and slixmpp(node, user, token["password"], SCRAM[0]) == "success"


def test_a_33rd_token_replaces_the_oldest_and_a_33rd_app_password_is_refused(node, user):
    apps = [issue(node, user, name=f"app {number}") for number in range(LIMIT)]
    tokens = [issue(node, user) for _ in range(LIMIT + 1)]
    refused = request_token(node, user, {"name": "one more"})
    assert (refused.status_code, refused.json()["exception"]) == (409, "NotAllowedException")
    assert [one["id"] for one in listed(node, user)] == [one["id"] for one in apps + tokens[1:]]
    outcomes = [slixmpp(node, user, one["password"], SCRAM[0]) for one in (tokens[0], tokens[1], tokens[-1], apps[0])]
    assert outcomes == ["not-authorized", "success", "success", "success"]
    assert revoke(node, user, apps[0]).status_code == 200
    issue(node, user, name="one more")


def test_tokens_need_their_own_scopes(node, user):
    for name, scopes, statuses in [
        ("others", ["users:write", "sessions:write", "chat:write", "archive:read"], [403, 403, 403, 403]),
        ("reader", ["logins:read"], [200, 403, 403, 403]),
        ("writer", ["logins:write"], [200, 201, 200, 200]),
    ]:
        caller, token = key(node, name, *scopes), issue(node, user)
        responses = [node.api("GET", f"/users/{user}/logins", own=True, **caller), request_token(node, user, **caller)]
        responses += [revoke(node, user, token, **caller), revoke(node, user, **caller)]
        assert [response.status_code for response in responses] == statuses, name


def test_a_key_cannot_issue_or_revoke_the_tokens_of_an_administrator(node):
    caller, token = key(node, "portal", "logins:write"), request_token(node, "admin", **AS_ADMINISTRATOR).json()
    before = [one["id"] for one in listed(node, "admin")]
    responses = [request_token(node, name, **caller) for name in ("admin", "Admin", f"admin@{DOMAIN}")]
    responses += [revoke(node, "admin", token, **caller), revoke(node, "admin", **caller)]
    assert [response.status_code for response in responses] == [403] * 5
    assert [one["id"] for one in listed(node, "admin")] == before


def test_the_command_line_issues_lists_and_revokes(node, user):
    def login_token(*arguments):
        return run_cli(node, "login-token", *arguments, via="data-dir", check=True).stdout

    token = json.loads(login_token("create", user, "--seconds", "90", "--json"))
    app_password = re.search("hearthlogin_[0-9a-f]+", login_token("create", user, "--name", "phone"))[0]
    entries = listed(node, user)
    assert [(one["name"], round(timestamp(one["expires"]) - timestamp(one["created"]))) for one in entries] == [(None, 90), ("phone", 365 * DAY)]
    header, *rows = (line.split() for line in login_token("list", user).splitlines())
    assert header == ["ID", "NAME", "CREATED", "EXPIRES", "SESSIONS", "ISSUED", "BY", "SUSPENDED"]
    assert [row[0] for row in rows] == [str(one["id"]) for one in entries] and rows[1][1] == "phone"
    login_token("revoke", user, str(token["id"]))
    assert [plain(node, user, password) for password in (token["password"], app_password)] == ["not-authorized", "success"]
    login_token("revoke-all", user)
    assert plain(node, user, app_password) == "not-authorized"


@contextlib.contextmanager
def standalone(config=""):
    node = Node(config).serving()
    try:
        yield node
    finally:
        node.kill()


def test_tokens_survive_a_restart_and_appear_in_no_log_or_file():
    with standalone('[log]\nfilter = "debug,openraft=error"\n') as node:
        create_user(node, "ann")
        token = request_token(node, "ann", {"seconds": 300}, headers={"Idempotency-Key": "first"}).json()
        app = issue(node, "ann", name="Fairphone")
        node.restart()
        assert [slixmpp(node, "ann", token["password"], mechanism) for mechanism in (SCRAM[0], "PLAIN")] == ["success"] * 2
        assert revoke(node, "ann", token).ok and revoke(node, "ann").ok
        assert plain(node, "ann", app["password"]) == "not-authorized"
        entries = audit(node)
        via = "via REST API from 127.0.0.1"
        assert {(one["summary"], one["details"]) for one in entries if re.search("login token|app password", one["summary"])} == {
            ("issued a login token for ann", f"seconds = 300\n{via}"),
            ("issued the app password Fairphone for ann", f"seconds = {365 * DAY}\n{via}"),
            (f"revoked login token {token['id']} of ann", via),
            ("revoked all login tokens of ann", via),
        }
        node.halt()
        assert len(node.log) < 1000, "the harness has kept the whole log"
        files = stored_bytes(node.data)
        assert b"Fairphone" in files
        for secret in (one["password"].removeprefix("hearthlogin_") for one in (token, app)):
            assert secret not in "".join(node.log) and secret not in json.dumps(entries)
            assert secret.encode() not in files and bytes.fromhex(secret) not in files


@pytest.fixture(scope="module")
def imported():
    """A node whose accounts have only SCRAM-SHA-1 credentials."""
    with standalone() as node:
        begin = {"begin": {"source": "test", "domain": DOMAIN, "messages": 0, "about": []}}
        lines = [begin, *(account(name, "secret") for name in ("plain", "task", "token")), {"end": {"about": []}}]
        create_user(node, "new")
        assert node.api("POST", f"/import?id={'0' * 64}", own=True, data="\n".join(map(json.dumps, lines))).status_code == 200
        use(node, {"sasl.scram-sha-256": "always"})
        yield node


def log_in_with_upgrade_task(node, user, password):
    """Logs in by SCRAM-SHA-1 and offers a hash upgrade (XEP-0480). Returns whether the server has asked for it."""
    client, task, first = Device(user).open(node), "UPGR-SCRAM-SHA-256", f"n={user},r=nonce".encode()

    def step(name, content, attributes=""):
        return client.send(f"<{name} xmlns='{SASL2}'{attributes}>{content}</{name}>").next_stanza()

    request = f"<initial-response>{coded(b'n,,' + first)}</initial-response><upgrade xmlns='urn:xmpp:sasl:upgrade:0'>{task}</upgrade>"
    challenge = base64.b64decode(step("authenticate", request, " mechanism='SCRAM-SHA-1'").xml.text)
    nonce, salt, iterations = re.fullmatch(b"r=(.*),s=(.*),i=(.*)", challenge).groups()
    client_key = hmac.digest(hashlib.pbkdf2_hmac("sha1", password.encode(), base64.b64decode(salt), int(iterations)), b"Client Key", "sha1")
    last = b"c=biws,r=" + nonce
    signature = hmac.digest(hashlib.sha1(client_key).digest(), b",".join((first, challenge, last)), "sha1")
    proof = bytes(a ^ b for a, b in zip(client_key, signature, strict=True))
    answer = step("response", coded(last + b",p=" + coded(proof).encode()))
    if is_asked := answer.name == "continue":
        (salt,) = step("next", "", f" task='{task}'").all("salt")
        salted = hashlib.pbkdf2_hmac("sha256", password.encode(), base64.b64decode(salt.text), int(salt.get("iterations")))
        answer = step("task-data", f"<hash xmlns='urn:xmpp:scram-upgrade:0'>{coded(salted)}</hash>")
    assert answer.name == "success", answer
    return is_asked


@pytest.mark.parametrize("user", ["plain", "task"])
def test_a_token_survives_a_hash_upgrade(imported, user):
    token = issue(imported, user)["password"]
    client = session(imported, user, token, "web")
    assert slixmpp(imported, user, token, "SCRAM-SHA-1") == "success"
    if user == "task":
        assert log_in_with_upgrade_task(imported, user, "secret")
    else:
        assert plain(imported, user, "secret") == "success"
    assert user not in weak(imported) and is_open(client)
    for password in (token, "secret"):
        assert [slixmpp(imported, user, password, mechanism) for mechanism in SCRAM] == ["success"] * 2


def test_a_hash_upgrade_does_not_make_a_token_the_password(imported):
    token = issue(imported, "token")["password"]
    assert not log_in_with_upgrade_task(imported, "token", token)
    assert plain(imported, "token", token) == "success"
    assert "token" in weak(imported)


@pytest.mark.needs("slapd")
def test_a_token_works_for_an_ldap_user_and_is_not_sent_to_the_directory():
    with contextlib.ExitStack() as stack:
        slapd = directory.start()
        stack.callback(slapd.stop)
        slapd.modify(directory.OPEN, company(directory.OPEN) + "\n" + person("mira"))
        node = stack.enter_context(standalone(f'[directory]\nca = "{slapd.certificate}"'))
        create_user(node, "local")
        use(node, slapd.settings(directory.OPEN))
        renew(node)
        token = issue(node, "mira")
        client = session(node, "mira", token["password"], "web")
        assert plain(node, "mira", "pass of mira") == "success"
        renew(node)
        assert is_open(client) and slixmpp(node, "mira", token["password"], None) == "success"

        assert revoke(node, "mira", token).status_code == 200
        assert_closed(client)
        # The directory would now accept the revoked token, if it were asked.
        slapd.modify(directory.OPEN, change(f"cn=mira \\<X\\>,{directory.OPEN}", userPassword=token["password"]))
        assert plain(node, "mira", token["password"]) == "not-authorized"

        slapd.halt()
        assert plain(node, "mira", issue(node, "mira")["password"]) == "success"
