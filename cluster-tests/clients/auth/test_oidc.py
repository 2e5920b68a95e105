"""Single sign-on and API keys that are bound to JWTs, against oidc-provider."""

import asyncio
import contextlib
import datetime
import html
import re
import shlex
import time
import urllib.parse

import pytest
import requests

from harness import npm
from harness.browser import WebBrowser
from harness.certificates import Authority
from harness.chat_api import bearer
from harness.cli import run_cli
from harness.cluster import start_cluster
from harness.console import Fields, Visitor, audit, console_admits, stored, text
from harness.directory import company, renew, use
from harness.faults.clock import Clock
from harness.health import expect
from harness.node import PASSWORD, Node, jid
from harness.process import let_pass
from harness.rest import create_user
from harness.servers import slapd as directory
from harness.servers.identity_provider import AUDIENCE, CLIENT_SECRET, Provider
from harness.servers.slapd import OPEN, entry
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Client, logged_in

pytestmark = pytest.mark.needs("npm")


CLOCK_SKEW = 30


@pytest.fixture(scope="module")
def modules(tmp_path_factory):
    return npm.install("oidc", tmp_path_factory.mktemp("oidc"))


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("authority"))


def set_property(node, key, value):
    response = node.api("POST", "/system/properties", json={"key": key, "value": value})
    assert response.status_code == 201, response.text


def create_key(node, provider, name="portal", subject="portal", **more):
    jwt = {"issuer": provider.issuer, "subject": subject, "audience": AUDIENCE}
    return node.api("POST", "/keys", own=True, json={"name": name, "scopes": ["users:write"], "expires": None, "jwt": jwt}, **more)


@contextlib.contextmanager
def connected(node, modules, authority):
    """A provider that redirects to this node, and the settings for it."""
    provider = Provider(modules, authority, f"{node.url}/console/oidc-callback")
    try:
        settings = {"issuer": provider.issuer, "clientId": "hearth", "clientSecret": CLIENT_SECRET, "consoleUrl": f"{node.url}/console"}
        for key, value in settings.items():
            set_property(node, f"oidc.{key}", value)
        assert create_key(node, provider).status_code == 201
        yield provider
    finally:
        provider.stop()


@pytest.fixture(scope="module")
def nodes(modules, authority):
    nodes = start_cluster(config=f'[oidc]\nca = "{authority.root.cert}"\n[throttle]\nper_address = 0\n')
    yield nodes
    for node in nodes:
        assert node.stop() == 0, "".join(node.log)


@pytest.fixture(scope="module")
def provider(nodes, modules, authority):
    with connected(nodes[1], modules, authority) as provider:
        yield provider


@pytest.fixture
def standalone(modules, authority):
    """A node and a provider of their own, for tests that change either."""
    node = Node(f'[oidc]\nca = "{authority.root.cert}"\n[throttle]\nper_address = 5\n').serving()
    with contextlib.ExitStack() as stack:
        stack.callback(node.kill)
        yield node, stack.enter_context(connected(node, modules, authority))


def with_parameter(url, **changes):
    parts = urllib.parse.urlsplit(url)
    return parts._replace(query=urllib.parse.urlencode(dict(urllib.parse.parse_qsl(parts.query)) | changes)).geturl()


class Browser(Visitor):
    """Logs in by single sign-on. Its cookies are the same for all nodes, as behind a load balancer."""

    def __init__(self, node, provider):
        self.node, self.provider, self.session = node, provider, requests.Session()

    def begin(self, to=""):
        response = self.session.get(f"{self.node.url}/console/oidc-login", params={"to": to}, allow_redirects=False, timeout=TIMEOUT)
        assert response.status_code == 303, response.text
        return response.headers["Location"]

    def finish(self, callback):
        """The page that the login ends on."""
        response = self.session.get(callback, timeout=TIMEOUT)
        found = re.search('http-equiv="refresh" content="0;url=([^"]*)"', response.text)
        return self.get(html.unescape(found[1])) if found else response

    def log_in(self, subject, to=""):
        return self.finish(self.provider.authorize(self.begin(to), subject))

    def confirm(self, password="secret", **changes):
        """Submits the form that asks for the password of an account with a role."""
        return self.post("oidc-confirm", Fields(self.get("oidc-confirm").text).values | {"password": password} | changes)

    def is_logged_in(self, page="about"):
        return urllib.parse.urlsplit(self.get(page).url).path == f"/console/{page}"

    def submit(self, action, **fields):
        """Submits a form of the app password page."""
        return self.post("app-passwords", self.form("app-passwords") | {"do": action} | fields)


def employee(node, provider, name, scopes=None):
    """An account, and a user of the same name at the provider. Returns the subject."""
    create_user(node, name)
    if scopes:
        assert node.api("PUT", f"/users/{name}/rights", own=True, json={"scopes": scopes, "expires": None}).ok
    provider.control("account", subject=f"id-{name}", claims={"preferred_username": name})
    return f"id-{name}"


def appoint(node, name):
    assert run_cli(node, "user", "grant", name, "--administrator", via="data-dir").returncode == 0


def bind(node, name, subject):
    assert node.api("PUT", f"/oidc/bindings/{name}", own=True, json={"subject": subject}).status_code == 200
    return subject


def administrator(node, provider, name):
    """An administrator whose binding is confirmed. Returns the subject."""
    subject = employee(node, provider, name)
    appoint(node, name)
    return bind(node, name, subject)


def bindings(node):
    return {one["username"]: one["subject"] for one in node.api("GET", "/oidc/bindings", own=True).json()["bindings"]}


def status(node, token, path="/users"):
    return node.api("GET", path, headers=bearer(token)).status_code


def assert_refused(response, reason, code=401):
    assert (response.status_code, reason in text(response)) == (code, True), text(response)
    assert not {"hearth", "hearth-self"} & set(response.cookies.keys())


def assert_unconfirmed(browser, response):
    assert "Confirm your account" in text(response), text(response)
    assert not {"hearth", "hearth-self"} & set(browser.session.cookies.keys())


def test_the_password_confirms_an_administrators_binding_at_any_node(nodes, provider):
    subject = employee(nodes[0], provider, "tobias")
    appoint(nodes[0], "tobias")
    provider.control("account", subject="contractor", claims={"preferred_username": "Tobias"})

    impostor = Browser(nodes[0], provider)
    for page in ("users", "app-passwords"):
        assert_unconfirmed(impostor, impostor.log_in("contractor", page))
    assert_refused(impostor.confirm("guess"), "the password is wrong")
    assert "tobias" not in bindings(nodes[0])

    browser = Browser(nodes[0], provider)
    assert_unconfirmed(browser, browser.log_in(subject, "users"))
    cookie = browser.session.cookies["hearth-confirm"]
    form = Fields(browser.get("oidc-confirm").text).values | {"password": "secret"}
    assert impostor.post("oidc-confirm", form).status_code == 403
    assert_refused(Browser(nodes[0], provider).post("oidc-confirm", form), "started in another browser", 400)
    assert browser.session.post(f"{nodes[0].url}/console/oidc-confirm", form, headers={"Origin": "https://elsewhere.example"}, timeout=TIMEOUT).status_code == 403

    browser.node = nodes[2]
    page = browser.confirm()
    assert page.url == f"{nodes[2].url}/console/users" and "Logged in as tobias" in text(page)
    assert bindings(nodes[0])["tobias"] == subject
    details = " ".join(entry.get("details") or "" for entry in audit(nodes[0]) if entry["username"] == "tobias")
    assert "is not confirmed" in details and "password has confirmed the binding" in details

    assert "Logged in as tobias" in text(Browser(nodes[0], provider).log_in(subject))
    assert_refused(impostor.log_in("contractor"), "is not bound to this identity")
    replay = Browser(nodes[0], provider)
    replay.session.cookies.set("hearth-confirm", cookie)
    assert_refused(replay.post("oidc-confirm", form), "has expired", 400)


def test_a_later_role_needs_a_confirmation_which_the_page_explains(nodes, provider):
    node, subject = nodes[0], employee(nodes[0], provider, "uma")
    before = Browser(node, provider)
    before.log_in(subject)
    app_password = re.search('id="secret">([^<]+)<', before.submit("issue", name="Phone").text)[1]
    set_property(node, "xmpp.muc.sysadmin.jid", jid("uma"))
    assert not before.is_logged_in("app-passwords")

    browser = Browser(node, provider)
    page = browser.log_in(subject)
    assert_unconfirmed(browser, page)
    assert_refused(browser.confirm(app_password), "the password is wrong")
    later = node.api("POST", "/users/uma/logins", own=True, json={"name": "Tablet"}).json()["password"]
    assert_refused(browser.confirm(later), "cannot confirm a binding")

    program, *arguments = shlex.split(html.unescape(re.search('id="command">([^<]+)<', page.text)[1]))
    assert program == "hearth" and run_cli(node, *arguments, via="data-dir").returncode == 0
    assert "Logged in as uma" in text(browser.log_in(subject))


@pytest.mark.needs("slapd")
def test_the_directorys_password_confirms_a_binding_in_the_previous_format_too(modules, authority, cleanup):
    slapd = directory.start()
    cleanup.callback(slapd.stop)
    ann = entry(f"cn=ann,{OPEN}", objectClass="inetOrgPerson", cn="ann", sn="X", uid="ann", userPassword="pass of ann")
    slapd.modify(OPEN, "\n".join([company(OPEN), ann]))

    node = Node(f'[oidc]\nca = "{authority.root.cert}"\n[directory]\nca = "{slapd.certificate}"\n[cluster]\nformat = 7\n').serving()
    cleanup.callback(node.kill)
    use(node, dict(reversed(slapd.settings(OPEN).items())))
    renew(node)
    appoint(node, "ann")

    with connected(node, modules, authority) as provider:
        provider.control("account", subject="id-ann", claims={"preferred_username": "ann"})
        browser = Browser(node, provider)
        assert_unconfirmed(browser, browser.log_in("id-ann"))
        assert node.api("PUT", "/oidc/bindings/ann", own=True, json={"subject": "id-ann"}).status_code == 503
        assert_refused(browser.confirm("pass of bob"), "the password is wrong")
        assert "Logged in as ann" in text(browser.confirm("pass of ann"))


def test_guesses_at_the_confirmation_are_throttled(standalone):
    node, provider = standalone
    browser = Browser(node, provider)
    browser.log_in(employee(node, provider, "ann", ["users:read"]))
    assert [browser.confirm(f"guess-{number}").status_code for number in range(5)] == [401] * 5
    assert browser.confirm().status_code == 429


def test_a_login_begins_at_one_node_ends_at_another_and_is_valid_at_a_third(nodes, provider):
    subject = administrator(nodes[0], provider, "mira")
    browser = Browser(nodes[0], provider)
    callback = provider.authorize(browser.begin("users?q=mi"), subject)
    assert callback.startswith(nodes[1].url)
    browser.node = nodes[2]
    page = browser.finish(callback)
    assert page.url == f"{nodes[2].url}/console/users?q=mi" and "Logged in as mira" in text(page)
    assert "hearth-oidc" not in browser.session.cookies
    assert bindings(nodes[2])["mira"] == subject
    assert any((entry["username"], entry["summary"]) == ("mira", "logged in to the admin console") for entry in audit(nodes[0]))
    assert subject in text(browser.get("user?name=mira"))
    assert CLIENT_SECRET not in html.unescape(browser.get("topic?name=sso").text) and stored(nodes[0], "oidc.clientSecret") == "***"
    assert "You have no app passwords" in text(browser.log_in(subject, to="app-passwords"))


def test_a_delegated_administrator_has_only_their_scopes_and_stays_in_the_console(nodes, provider):
    browser = Browser(nodes[0], provider)
    assert_unconfirmed(browser, browser.log_in(employee(nodes[0], provider, "dora", ["users:read"]), to="//elsewhere.example"))
    assert browser.confirm().url == f"{nodes[0].url}/console/"
    assert [browser.get(page).status_code for page in ("users", "settings")] == [200, 403]


def test_a_user_gets_only_app_passwords_which_log_in_to_xmpp(nodes, provider):
    browser = Browser(nodes[0], provider)
    assert "You have no app passwords" in text(browser.log_in(employee(nodes[0], provider, "ann"), to="users"))
    assert not any(browser.is_logged_in(page) for page in ("", "users", "about", "jobs"))
    assert browser.submit("issue", name="Fairphone", token="wrong").status_code == 403
    password = re.search('id="secret">([^<]+)<', browser.submit("issue", name="Fairphone").text)[1]
    listed = browser.get("app-passwords").text
    assert "Fairphone" in listed and password not in listed
    assert "Fairphone" in text(Visitor(nodes[1]).get("user?name=ann&tab=logins"))
    token = re.search(r'name="login" value="(\d+)"', listed)[1]

    other = Browser(nodes[0], provider)
    other.log_in(employee(nodes[0], provider, "bob"))
    assert "Fairphone" not in other.submit("revoke", login=token).text
    assert "Fairphone" in browser.get("app-passwords").text

    async def run():
        async with logged_in(nodes[2], "ann", password=password):
            pass
        assert "You have no app passwords" in text(browser.submit("revoke", login=token))
        client = Client("ann", password)
        client.begin(nodes[2])
        await client.wait("failed_auth")
        await client.disconnect()

    asyncio.run(run())
    cookie = browser.session.cookies["hearth-self"]
    browser.submit("logout")
    browser.session.cookies.set("hearth-self", cookie)
    assert not browser.is_logged_in("app-passwords")


def test_an_administrator_revokes_a_users_app_password(nodes, provider):
    browser, console = Browser(nodes[0], provider), Visitor(nodes[1])
    browser.log_in(employee(nodes[0], provider, "carl"))
    browser.submit("issue", name="Tablet")
    token = re.search(r'name="login" value="(\d+)"', console.get("user?name=carl&tab=logins").text)[1]
    assert "was revoked" in text(console.post("user", console.form("user?name=carl") | {"do": "revoke-login", "login": token}))
    assert "Tablet" not in browser.get("app-passwords").text


def test_a_reused_or_changed_name_at_the_provider_inherits_nothing(nodes, provider):
    node, browser = nodes[0], Browser(nodes[0], provider)
    owner, other = employee(node, provider, "eve", ["users:read"]), employee(node, provider, "finn")
    browser.log_in(owner)
    assert "Logged in as eve" in text(browser.confirm())
    Browser(node, provider).log_in(other)
    for subject in ("newcomer", other):
        provider.control("account", subject=subject, claims={"preferred_username": "eve"})
    assert_refused(Browser(node, provider).log_in("newcomer"), "is not bound to this identity")
    assert "Logged in as finn" in text(Browser(node, provider).log_in(other))

    assert owner in run_cli(node, "oidc", "bindings", via="data-dir").stdout
    assert node.api("POST", "/users/eve/logins", own=True, json={"name": "phone"}).status_code == 201
    assert run_cli(node, "oidc", "unbind", "eve", via="data-dir").returncode == 0
    assert not browser.is_logged_in()
    assert "phone" not in node.api("GET", "/users/eve/logins", own=True).text
    newcomer = Browser(node, provider)
    assert_unconfirmed(newcomer, newcomer.log_in("newcomer"))
    assert "Logged in as eve" in text(newcomer.confirm())


def test_a_binding_follows_a_rename_and_ends_with_the_account(nodes, provider):
    node, subject = nodes[0], employee(nodes[0], provider, "gus")
    Browser(node, provider).log_in(subject)
    assert node.api("PUT", "/users/gus", json={"username": "gustav"}).ok
    assert "Logged in as gustav" in text(Browser(node, provider).log_in(subject))
    assert node.api("DELETE", "/users/gustav").ok
    assert subject not in bindings(node).values()
    assert_refused(Browser(node, provider).log_in(subject), "no such user: gus")


def test_a_locked_account_and_the_emergency_administrator_are_refused(nodes, provider):
    node, browser, subject = nodes[0], Browser(nodes[0], provider), employee(nodes[0], provider, "hal")
    browser.log_in(subject)
    assert node.api("POST", "/lockouts/hal").ok
    assert not browser.is_logged_in("app-passwords")
    assert_refused(browser.log_in(subject), "locked out")
    (entry,) = [entry for entry in audit(node) if (entry["username"], entry["summary"]) == ("hal", "Failed single sign-on login attempt")]
    assert "locked out" in entry["details"]
    provider.control("account", subject="impostor", claims={"preferred_username": "Admin"})
    assert_refused(browser.log_in("impostor"), "only with its password")


def test_a_renamed_account_stays_excluded(standalone):
    node, provider = standalone
    administrator(node, provider, "spare")
    set_property(node, "oidc.excludedUsers", "admin, spare")
    assert run_cli(node, "user", "rename", "spare", "root", via="data-dir").returncode == 0
    provider.control("account", subject="id-root", claims={"preferred_username": "root"})
    assert_refused(Browser(node, provider).log_in("id-root"), "only with its password")


def test_the_check_fails_without_an_emergency_administrator(standalone):
    node, _ = standalone
    set_property(node, "oidc.excludedUsers", "admn")
    check = run_cli(node, "oidc", "check", via="data-dir")
    assert check.returncode != 0 and "names no administrator" in check.stdout


def test_logging_out_of_the_console_also_leaves_the_app_password_page(nodes, provider):
    browser, subject = Browser(nodes[1], provider), administrator(nodes[0], provider, "twice")
    browser.log_in(subject)
    assert "session has ended" not in text(browser.get("app-passwords"))
    browser.log_in(subject, "app-passwords")
    assert browser.is_logged_in("app-passwords")
    logout = re.search('action="logout">.*?</form>', browser.get("about").text)[0]
    browser.post("logout", dict(re.findall(r'name="(\w+)" value="([^"]*)"', logout)))
    assert not browser.is_logged_in() and not browser.is_logged_in("app-passwords")


def test_only_a_verified_email_address_of_the_domain_binds(standalone):
    node, provider = standalone
    create_user(node, "ann")
    set_property(node, "oidc.usernameClaim", "email")
    set_property(node, "oidc.usernameSuffix", "@corp.example")

    def log_in(email, verified):
        provider.control("account", subject="1", claims={"email": email, "email_verified": verified})
        return Browser(node, provider).log_in("1")

    assert_refused(log_in("ann@corp.example", False), "has not verified")
    assert_refused(log_in("ann@elsewhere.example", True), "does not end with oidc.usernameSuffix")
    assert "Logged in as ann" in text(log_in("ann@corp.example", True))


def test_a_callback_must_belong_to_the_login_of_this_browser(nodes, provider):
    subject, browser = employee(nodes[0], provider, "ida"), Browser(nodes[0], provider)
    url = browser.begin()
    callback = provider.authorize(url, subject)
    assert_refused(Browser(nodes[0], provider).finish(callback), "started in another browser", 400)
    assert_refused(browser.finish(with_parameter(callback, state="wrong")), "belongs to another login")
    assert_refused(browser.finish(with_parameter(callback, iss="https://elsewhere.example")), "another issuer")
    assert_refused(browser.finish(re.sub("&iss=[^&]*", "", callback)), "does not name its issuer")
    assert_refused(browser.finish(provider.authorize(with_parameter(url, nonce="wrong"), subject)), "claim nonce")
    assert_refused(browser.finish(provider.authorize(with_parameter(url, code_challenge="A" * 43), subject)), "invalid_grant")
    assert_refused(browser.finish(provider.authorize(url, "")), "access_denied")
    assert "ida" not in bindings(nodes[0])
    assert "Logged in as ida" in text(browser.finish(callback))


def test_two_tabs_can_log_in_at_once_and_each_callback_counts_once(nodes, provider):
    subject, browser = administrator(nodes[0], provider, "jon"), Browser(nodes[0], provider)
    callbacks = {page: provider.authorize(browser.begin(page), subject) for page in ("about", "users")}
    for page, callback in callbacks.items():
        assert urllib.parse.urlsplit(browser.finish(callback).url).path == f"/console/{page}"
    assert "hearth-oidc" not in browser.session.cookies
    token = browser.session.cookies["hearth"]
    again = browser.finish(callbacks["about"])
    assert (again.status_code, urllib.parse.urlsplit(again.url).path) == (200, "/console/")
    assert browser.session.cookies["hearth"] == token


INVALID_TOKENS = {
    "issuer": ({}, {"iss": "https://elsewhere.example"}),
    "audience": ({}, {"aud": "account"}),
    "none": ({"alg": "none"}, {}),
    "HS256": ({"alg": "HS256"}, {}),
    "expired": ({}, {"exp": 1_700_000_000}),
    "no expiry": ({}, {"exp": None}),
    "not yet valid": ({}, {"nbf": 4_000_000_000}),
    "unknown key": ({"kid": "unknown"}, {}),
}


@pytest.mark.parametrize("fault", INVALID_TOKENS)
def test_an_invalid_token_opens_neither_the_console_nor_the_api(nodes, provider, fault):
    header, claims = INVALID_TOKENS[fault]
    subject = employee(nodes[0], provider, "jan")
    provider.control("tamper", header=header, claims=claims)
    assert_refused(Browser(nodes[0], provider).log_in(subject), "ID token was refused")
    token = provider.sign(header, **claims)
    assert status(nodes[0], token) == 401
    checked = run_cli(nodes[0], "oidc", "check", "--jwt-file", "-", via="data-dir", stdin=token)
    assert checked.returncode == 7 and "the API refuses the token" in checked.stdout, checked.stdout + checked.stderr


def test_a_jwt_acts_as_its_key_on_every_node(nodes, provider):
    token = provider.access_token()
    assert [status(node, token) for node in nodes] == [200] * 3
    assert [status(nodes[0], provider.sign({"alg": alg})) for alg in ("RS256", "PS256", "ES256", "EdDSA")] == [200] * 4
    assert status(nodes[0], token, "/groups") == 403
    assert status(nodes[0], provider.sign(sub="other")) == 401
    assert nodes[0].api("POST", "/users", headers=bearer(token), json={"username": "kim", "password": "secret"}).status_code == 201
    assert any(entry["username"] == "API key portal" for entry in audit(nodes[0]))
    assert nodes[0].api("GET", "/keys/self", own=True, headers=bearer(token)).json()["jwt"]["subject"] == "portal"
    assert "as the key portal" in run_cli(nodes[0], "oidc", "check", "--jwt-file", "-", via="data-dir", stdin=token).stdout


def test_a_key_for_jwts_is_managed_like_others_but_has_no_secret(nodes, provider):
    node, token = nodes[0], provider.sign(sub="reports")
    binding = ["--issuer", provider.issuer, "--subject", "reports", "--audience", AUDIENCE]
    created = run_cli(node, "key", "create", "reports", "--scope", "groups:read", "--expires", "never", *binding, via="data-dir")
    assert (created.returncode, created.stdout) == (0, ""), created.stderr
    assert run_cli(node, "key", "edit", "reports", "--scope", "users:read", via="data-dir").returncode == 0
    assert status(node, token) == 200
    assert node.api("POST", "/keys/reports/rotate", own=True, json={"overlap": 0}).status_code == 400
    assert create_key(node, provider, "twin", "reports").status_code == 409
    assert node.api("DELETE", "/keys/reports", own=True).ok
    assert status(node, token) == 401

    console = Visitor(node)
    form = Fields(console.get("new-key").text).values | {"name": "reports", "scope": "users:read", "subject": "reports", "audience": AUDIENCE}
    assert console.post("new-key", form | {"issuer": provider.issuer.replace("https", "http")}).status_code == 422
    assert "was created" in text(console.post("new-key", form | {"issuer": provider.issuer}))
    assert status(node, token) == 200


def test_only_administrators_choose_an_issuer(nodes, provider):
    node, scopes = nodes[0], ["keys:write", "properties:write", "users:write"]
    key = bearer(node.api("POST", "/keys", own=True, json={"name": "strong", "scopes": scopes, "expires": None}).json()["key"])
    assert create_key(node, provider, "own", "own", headers=key).status_code == 403
    assert node.api("POST", "/system/properties", headers=key, json={"key": "oidc.issuer", "value": provider.issuer}).status_code == 403
    assert node.api("POST", "/oidc/check", own=True, headers=key).status_code == 403
    assert node.api("DELETE", "/oidc/bindings/admin", own=True, headers=key).status_code == 403


def test_a_token_cannot_make_a_node_contact_its_issuer(nodes, provider, modules, authority):
    other = Provider(modules, authority, f"{nodes[0].url}/console/oidc-callback")
    try:
        assert status(nodes[0], other.access_token()) == 401
        assert status(nodes[0], other.sign({"jku": f"{other.issuer}/jwks"}, iss=provider.issuer)) == 401
        assert run_cli(nodes[0], "oidc", "check", "--jwt-file", "-", via="data-dir", stdin=other.access_token()).returncode == 7
        assert other.control("key-fetches") == 0
    finally:
        other.stop()


def test_an_event_stream_ends_with_its_token(nodes, provider):
    headers = bearer(provider.sign(exp=int(time.time()) - CLOCK_SKEW + 10)) | {"Accept": "text/event-stream"}
    deadline = time.monotonic() + TIMEOUT
    with requests.get(f"{nodes[0].url}/hearth/v1/changes?types=users", headers=headers, stream=True, timeout=TIMEOUT) as stream:
        assert stream.status_code == 200
        for _ in stream.iter_content(None):
            assert time.monotonic() < deadline


def test_rotated_keys_are_fetched_at_most_once_a_minute(standalone):
    node, provider = standalone
    old = provider.access_token()
    assert [status(node, old), status(node, old), provider.control("key-fetches")] == [200, 200, 1]
    provider.control("rotate")
    assert [status(node, provider.access_token()), status(node, old), provider.control("key-fetches")] == [200, 401, 2]
    assert "Logged in as ann" in text(Browser(node, provider).log_in(employee(node, provider, "ann")))
    provider.control("rotate")
    assert [status(node, provider.access_token()), provider.control("key-fetches")] == [401, 2]
    assert run_cli(node, "oidc", "check", via="data-dir").returncode == 0
    assert status(node, provider.access_token()) == 200


def test_a_withdrawn_key_stops_working_after_ten_minutes_without_any_request(modules, authority):
    clock = Clock()
    node = Node(f'[oidc]\nca = "{authority.root.cert}"\n', faults=[clock]).serving()
    with contextlib.ExitStack() as stack:
        stack.callback(node.kill)
        provider = stack.enter_context(connected(node, modules, authority))
        token = provider.sign(exp=int(time.time()) + 3600)
        assert status(node, token) == 200
        provider.control("rotate")
        let_pass(node, clock, datetime.timedelta(minutes=10))
        assert status(node, token) == 401


def test_the_keys_of_an_unreachable_provider_are_used_for_24_hours(modules, authority):
    clock = Clock()
    node = Node(f'[oidc]\nca = "{authority.root.cert}"\n', faults=[clock]).serving()
    try:
        with connected(node, modules, authority) as provider:
            token = provider.sign(exp=int(time.time()) + 48 * 3600)
            assert status(node, token) == 200
        for hours, expected in ((23, 200), (2, 503)):
            let_pass(node, clock, datetime.timedelta(hours=hours))
            assert status(node, token) == expected
    finally:
        node.kill()


def test_a_login_needs_the_required_claims(standalone):
    node, provider = standalone
    subject = employee(node, provider, "ann")
    set_property(node, "oidc.requiredClaims", "hd=corp.example")
    for claims in ({}, {"hd": "elsewhere.example"}):
        provider.control("tamper", claims=claims)
        assert_refused(Browser(node, provider).log_in(subject), "lacks the claim hd")
    provider.control("tamper", claims={"hd": "corp.example"})
    assert "Logged in as ann" in text(Browser(node, provider).log_in(subject))

    # As with Okta, the ID token has the address, and only UserInfo has its verification and the groups.
    create_user(node, "bob")
    for key, value in {"requiredClaims": "groups=chat", "usernameClaim": "email", "usernameSuffix": "@corp.example"}.items():
        set_property(node, f"oidc.{key}", value)

    def log_in_with_userinfo(**changes):
        claims = {"email": "bob@corp.example", "email_verified": True, "groups": ["chat"]}
        provider.control("account", subject="id-bob", claims=claims | changes)
        provider.control("tamper", claims={"email": "bob@corp.example"})
        return Browser(node, provider).log_in("id-bob")

    assert_refused(log_in_with_userinfo(groups=["sales"]), "lacks the claim groups")
    assert_refused(log_in_with_userinfo(email="eve@corp.example"), "has not verified")
    assert "Logged in as bob" in text(log_in_with_userinfo())


def test_administrators_can_be_restricted_to_single_sign_on(standalone):
    node, provider = standalone
    subject = employee(node, provider, "ann")
    appoint(node, "ann")
    set_property(node, "oidc.requiredForAdmins", "true")
    for name, password, is_admitted in (("ann", "secret", False), ("admin", PASSWORD, True)):
        assert requests.get(f"{node.url}/hearth/v1/cluster", auth=(name, password), timeout=TIMEOUT).ok == is_admitted
        assert console_admits(node, name, password) == is_admitted
    browser = Browser(node, provider)
    browser.log_in(subject)
    browser.confirm()
    assert browser.is_logged_in()


def test_an_erasure_leaves_nothing_of_the_identity(standalone):
    node, provider = standalone
    create_user(node, "ann")
    provider.control("account", subject="ZQXJKVWPHB", claims={"preferred_username": "ann"})
    Browser(node, provider).log_in("ZQXJKVWPHB")
    assert "ZQXJKVWPHB" in node.api("GET", "/users/ann/export", own=True).text
    assert node.api("POST", "/users/ann/erasure", own=True).ok
    assert b"ZQXJKVWPHB" not in node.api("GET", "/backup", own=True).content + node.api("GET", "/logs/security").content


def test_the_password_login_works_while_the_provider_is_down(standalone):
    node, provider = standalone
    token = provider.access_token()
    assert status(node, token) == 200
    provider.stop()
    assert status(node, token) == 200, "the keys are cached"
    node.restart()
    assert status(node, token) == 503
    failed = Browser(node, provider).get("oidc-login")
    assert_refused(failed, "cannot be reached", 502)
    assert 'name="password"' in failed.text
    assert "Logged in as admin" in text(Visitor(node).get("about"))
    assert re.search(r"^FAIL discovery", run_cli(node, "oidc", "check", via="data-dir").stdout, re.MULTILINE)
    expect(node, "identity_provider", "warning", "cannot fetch the keys")


def test_refused_logins_are_throttled(standalone):
    browser = Browser(*standalone)
    assert [browser.log_in("stranger").status_code for _ in range(6)] == [401] * 5 + [429]


def test_the_check_names_the_setting_that_is_wrong(standalone):
    node, provider = standalone

    def steps():
        return {step["step"]: step for step in node.api("POST", "/oidc/check", own=True).json()["steps"]}

    assert list(steps()) == ["settings", "discovery", "issuer", "keys", "algorithms", "pkce", "client", "redirect"]
    assert steps()["redirect"]["says"] == f"{node.url}/console/oidc-callback is a registered redirect URI"
    assert node.api("DELETE", "/keys/portal", own=True).ok
    for key, value, step in [
        ("consoleUrl", "https://elsewhere.example/console", "redirect"),
        ("clientSecret", "wrong", "client"),
        ("issuer", provider.issuer + "/", "issuer"),
        ("issuer", provider.issuer + "/other", "discovery"),
    ]:
        set_property(node, f"oidc.{key}", value)
        assert [name for name, found in steps().items() if not found["good"]] == [step]
    assert node.api("DELETE", "/system/properties/oidc.clientId").ok
    assert steps()["settings"]["says"] == "oidc.clientId is not set"


def test_the_check_advises_on_an_untrusted_certificate(modules, authority, tmp_path):
    other = Authority(tmp_path, name="Other CA")
    node = Node(f'[oidc]\nca = "{other.root.cert}"').serving()
    with contextlib.ExitStack() as stack:
        stack.callback(node.kill)
        stack.enter_context(connected(node, modules, authority))
        assert "Set oidc.ca" in run_cli(node, "oidc", "check", via="data-dir").stdout


@pytest.mark.needs("chromium")
def test_chromium_follows_the_login_across_sites(nodes, provider):
    """The provider is on HTTPS and the console on HTTP, so they are different sites for SameSite cookies."""
    subject = employee(nodes[0], provider, "lea")
    appoint(nodes[0], "lea")
    with contextlib.closing(WebBrowser(accepts_any_certificate=True)) as browser:

        def wait_for(words):
            eventually(lambda: words in " ".join((browser.run("return document.body?.innerText") or "").split()), words)

        browser.open(f"{nodes[0].url}/console/about")
        browser.click("#sso")
        browser.wait("return document.querySelector('[name=subject]') !== null")
        browser.type("[name=subject]", subject)
        browser.click("button")
        wait_for("Confirm your account")
        browser.type("#password", "secret")
        browser.click("button.main")
        wait_for("Logged in as lea")
        assert browser.run("return location.pathname") == "/console/about"
        # As after the Back button: the provider answers the completed login again.
        browser.open(f"{provider.issuer}/.well-known/openid-configuration")
        browser.run(f"location.href = '{nodes[0].url}/console/oidc-callback?state=old&error=temporarily_unavailable'")
        eventually(lambda: browser.run("return location.pathname") == "/console/", "the console")
        browser.click("footer a[href='app-passwords']")
        wait_for("Log in with single sign-on")
        browser.click("#sso")
        wait_for("You have no app passwords")
        browser.type("#name", "Laptop")
        browser.click("button.main")
        wait_for("Copy it now")
        assert [one for one in browser.complaints() if not one.startswith(f"{provider.issuer}/favicon.ico")] == []
