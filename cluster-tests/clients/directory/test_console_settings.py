"""Settings by topic, and the guided directory form against OpenLDAP: over HTTP on three nodes, and in Chromium."""

import html
import re
import socket
import time

import pytest
from axe_core_python.base import AXE_SCRIPT

from directory.identity import delete, dn, user
from harness.browser import WebBrowser
from harness.cluster import start_cluster
from harness.console import Fields, Visitor, audit, log_in, stored, text
from harness.directory import company, gets_in, use, worker
from harness.node import DOMAIN, Node
from harness.ports import free_port
from harness.servers import slapd as directory
from harness.servers.slapd import ACTIVE, OPEN, READER, READERS_PASSWORD, entry

pytestmark = pytest.mark.needs("slapd")


FORM = "directory-settings"
BIND_PASSWORD = "ldap.adminPassword"
TEST, SAVE = {"step": "test"}, {"step": "save"}


@pytest.fixture(scope="module")
def slapd():
    server = directory.start()
    crew = entry(dn("Crew"), objectClass="groupOfNames", cn="Crew", member=[dn("ann"), dn("bob")])
    server.modify(OPEN, "\n".join([company(OPEN), *map(user, ("ann", "bob", "cid")), crew]))
    server.modify(ACTIVE, "\n".join([company(ACTIVE), worker("max", displayName="Max Müller")]))
    yield server
    server.stop()


@pytest.fixture(scope="module")
def nodes(slapd):
    nodes = start_cluster(config=f'[directory]\nca = "{slapd.certificate}"')
    yield nodes
    for node in nodes:
        node.kill()


@pytest.fixture
def admin(nodes):
    """Starts without directory settings."""
    use(nodes[0], {"ldap": "parent of all directory settings"})
    assert nodes[0].api("DELETE", "/system/properties/ldap").status_code == 200
    return Visitor(nodes[0])


@pytest.fixture(scope="module")
def browser():
    browser = WebBrowser()
    yield browser
    browser.close()


def connection(slapd, suffix=OPEN):
    return {
        "ldap.host": "localhost",
        "ldap.port": str(slapd.port),
        "ldap.baseDN": suffix,
        "ldap.adminDN": f"{READER},{suffix}",
        BIND_PASSWORD: READERS_PASSWORD,
    }


def filled(admin, slapd, preset="openldap", suffix=OPEN):
    return admin.form(f"{FORM}?preset={preset}") | connection(slapd, suffix) | {"security": "starttls"}


def leaks(page):
    return READERS_PASSWORD in html.unescape(page)


def locks_out(answer):
    return answer.status_code == 422 and "you would lose your access" in text(answer)


def topics(admin):
    return re.findall('href="(topic[?]name=[a-z]+)"', admin.get("settings").text)


def violations(browser):
    browser.run(AXE_SCRIPT)
    found = browser.run("return axe.run({resultTypes: ['violations']}).then((found) => found.violations)")
    return [(fault["id"], fault["nodes"][0]["html"][:160]) for fault in found]


def test_a_test_reports_steps_samples_and_changes_and_stores_nothing(slapd, nodes, admin):
    before = audit(nodes[0])
    answer = admin.post(FORM, filled(admin, slapd) | TEST | {"username": "ann", "password": "pass of ann"}, nodes[1])
    for expected in ("The test succeeded", "over TLS", "ann can log in", "3 users found: 3 new", "1 group found: 1 new", "Crew 2"):
        assert expected in text(answer)
    assert not leaks(answer.text) and "pass of ann" not in answer.text
    assert stored(nodes[0], "ldap.host") is None and nodes[0].api("GET", "/users/ann").status_code == 404
    assert audit(nodes[0]) == before

    # The page has lost the password, and does not save without it.
    again = admin.post(FORM, Fields(answer.text).values | SAVE)
    assert again.status_code == 422 and "enter the bind password again" in text(again)


def test_the_active_directory_preset_maps_its_attributes(slapd, admin):
    fields = filled(admin, slapd, "active-directory", ACTIVE)
    assert "objectCategory=person" in fields["ldap.searchFilter"]
    # OpenLDAP has no objectCategory.
    assert "max Max Müller" in text(admin.post(FORM, fields | TEST | {"ldap.searchFilter": "(objectClass=user)"}))


def test_a_failed_step_says_what_to_change(slapd, admin):
    for wrong, advice in (({BIND_PASSWORD: "wrong"}, "to its password"), ({"ldap.baseDN": f"ou=none,{OPEN}"}, "base entry does not exist")):
        said = text(admin.post(FORM, filled(admin, slapd) | TEST | wrong))
        assert "The test failed" in said and advice in said and "would change" not in said


@pytest.mark.parametrize("wrong", [{"ldap.searchFilter": "(("}, {"ldap.baseDN": ""}, {"ldap.adminDN": ""}, {"security": "x"}])
def test_one_bad_value_saves_nothing(slapd, nodes, admin, wrong):
    answer = admin.post(FORM, filled(admin, slapd) | SAVE | wrong)
    assert answer.status_code == 422 and not leaks(answer.text)
    assert stored(nodes[0], "ldap.host") is None and stored(nodes[0], "ldap.port") is None


def test_saving_is_one_audited_change_and_the_sync_counts_are_right(slapd, nodes, admin):
    before, fields = audit(nodes[0]), filled(admin, slapd) | SAVE
    for node in nodes[1:]:  # the second request is a resubmission
        assert "settings were saved" in text(admin.post(FORM, fields, node))
    [saved] = [str(one) for one in audit(nodes[0]) if one not in before and "ldap." in one["summary"]]
    assert "ldap.host: not set" in saved and "(hidden)" in saved and "s pass" not in saved
    assert gets_in(nodes[2], "ann")

    def sync():
        return text(admin.post("directory", admin.form("directory") | {"do": "renew"}))

    assert "3 users and 1 group are managed" in sync()
    slapd.modify(OPEN, delete("cid"))
    assert "2 users and 1 group are managed in the directory. 1 more account is locked" in sync()


def test_the_stored_password_goes_only_to_its_server(slapd, nodes, admin):
    admin.post(FORM, filled(admin, slapd) | SAVE)
    page = admin.get(FORM).text
    fields = Fields(page).values
    assert Fields(page).inputs[BIND_PASSWORD]["type"] == "password" and not leaks(page)
    assert "The test succeeded" in text(admin.post(FORM, fields | TEST))
    with socket.create_server(("127.0.0.1", free_port())) as other:
        port = str(other.getsockname()[1])
        for moved in ({"ldap.host": "127.0.0.1"}, {"ldap.host": f"localhost localhost:{port}"}, {"ldap.port": port}, {"security": "none"}):
            for step in (TEST, SAVE):
                answer = admin.post(FORM, fields | moved | step)
                assert answer.status_code == 422 and "enter the bind password again" in text(answer), moved
        assert admin.post("setting", admin.form("setting?key=ldap.port") | {"value": port}).status_code == 422
        other.setblocking(False)
        with pytest.raises(BlockingIOError):
            other.accept()
    assert stored(nodes[0], "ldap.port") == str(slapd.port)
    assert "saved" in text(admin.post(FORM, fields | SAVE | {"security": "none", BIND_PASSWORD: READERS_PASSWORD}))
    assert stored(nodes[0], "ldap.startTlsEnabled") == "false"


def test_a_concurrent_edit_is_detected_even_after_a_test(slapd, nodes, admin):
    fields, password = filled(admin, slapd), {BIND_PASSWORD: READERS_PASSWORD}
    use(nodes[1], {"ldap.emailField": "otherMailbox", "ldap.nameField": "sn"})
    tested = admin.post(FORM, fields | TEST | {"ldap.nameField": "uid"})
    conflict = admin.post(FORM, Fields(tested.text).values | password | SAVE)
    assert conflict.status_code == 409 and "Current value: otherMailbox" in text(conflict)
    assert stored(nodes[0], "ldap.host") is None
    assert admin.post(FORM, Fields(conflict.text).values | password | SAVE).status_code == 200
    # The edited field overwrites the other change, and the untouched one keeps it.
    assert (stored(nodes[0], "ldap.nameField"), stored(nodes[0], "ldap.emailField")) == ("uid", "otherMailbox")


def test_a_delegated_administrator_changes_only_unguarded_settings(slapd, nodes, admin):
    assert nodes[0].api("POST", "/users", json={"username": "deputy", "password": "secret"}).status_code == 201
    rights = {"token": admin.form(FORM)["token"], "do": "entrust", "name": "deputy", "scope": "properties:write"}
    assert admin.post("user", rights).status_code == 200
    deputy = Visitor(nodes[0], "deputy", "secret")
    page = Fields(deputy.get("topic?name=registration").text)
    assert "disabled" in page.inputs["register.inband"]
    deputy.post("topic", page.values | {"register.inband": "true", "registration.welcome.message": "Hello"})
    assert (stored(nodes[0], "register.inband"), stored(nodes[0], "registration.welcome.message")) == (None, "Hello")
    assert deputy.get(FORM).status_code == 403
    for step in (TEST, SAVE):
        assert deputy.post(FORM, filled(admin, slapd) | step | {"token": page.values["token"]}).status_code == 403


def test_saving_an_untouched_topic_changes_nothing(admin):
    assert len(topics(admin)) > 10
    for topic in topics(admin):
        assert "No setting was changed" in text(admin.post("topic", admin.form(topic))), topic


def test_a_topic_is_saved_as_a_whole(nodes, admin):
    fields = admin.form("topic?name=files") | {"xmpp.upload.enabled": "false"}
    assert admin.post("topic", fields | {"xmpp.upload.days": "-3"}).status_code == 422
    assert stored(nodes[0], "xmpp.upload.enabled") is None
    assert "2 settings were saved" in text(admin.post("topic", fields | {"xmpp.upload.file.max": "30"}, nodes[1]))
    assert admin.post("topic", fields | {"id": "another tab", "xmpp.upload.file.max": "7"}).status_code == 409
    assert stored(nodes[2], "xmpp.upload.file.max") == "30"
    admin.post("topic", admin.form("topic?name=files") | {"xmpp.upload.file.max": ""})
    assert stored(nodes[2], "xmpp.upload.file.max") is None


def test_the_administrator_group_takes_effect(nodes, admin):
    assert nodes[0].api("POST", "/users", json={"username": "chief", "password": "secret"}).status_code == 201
    assert nodes[0].api("POST", "/groups", json={"name": "Chiefs", "members": [f"chief@{DOMAIN}"]}).status_code == 201
    admin.post("topic", admin.form("topic?name=server") | {"provider.group.groupBasedAdminProvider.groupName": "Chiefs"})
    assert "Directory settings" in text(Visitor(nodes[1], "chief", "secret").get(FORM))


def test_no_form_locks_out_its_author(nodes, admin):
    admins, group = "admin.authorizedJIDs", "provider.group.groupBasedAdminProvider.groupName"
    assert nodes[0].api("POST", "/users", json={"username": "keeper", "password": "secret"}).status_code == 201
    assert nodes[0].api("POST", "/groups", json={"name": "Keepers", "members": [f"keeper@{DOMAIN}"]}).status_code == 201
    assert nodes[0].api("POST", "/groups", json={"name": "Nobody"}).status_code == 201
    use(nodes[0], {admins: f"admin@{DOMAIN}", group: "Keepers"})
    keeper = Visitor(nodes[0], "keeper", "secret")
    for visitor, topic, key, value in (
        (admin, "server", admins, f"keeper@{DOMAIN}"),
        (admin, "api", "plugin.restapi.allowedIPs", "127.0.0.9"),
        (keeper, "server", group, "Nobody"),
    ):
        before = stored(nodes[0], key)
        assert locks_out(visitor.post("topic", visitor.form(f"topic?name={topic}") | {key: value})), key
        assert locks_out(visitor.post("setting", visitor.form(f"setting?key={key}") | {"value": value})), key
        assert stored(nodes[0], key) == before
    for key in (group, "provider.group"):  # a reset includes the properties below the key
        assert locks_out(keeper.post("setting", keeper.form("setting") | {"do": "reset", "key": key})), key
    assert admin.post("setting", admin.form("setting") | {"do": "reset", "key": group}).status_code == 200


def test_an_administrator_from_the_directory_keeps_access(slapd, nodes, admin):
    admin.post(FORM, filled(admin, slapd) | SAVE)
    assert "Last sync:" in text(admin.post("directory", admin.form("directory") | {"do": "renew"}))
    use(nodes[0], {"admin.authorizedJIDs": f"admin@{DOMAIN},ann@{DOMAIN}"})
    ann = Visitor(nodes[0], "ann", "pass of ann")
    for wrong in ({"ldap.searchFilter": "(uid=bob)"}, {BIND_PASSWORD: "wrong"}):
        assert locks_out(ann.post(FORM, ann.form(FORM) | SAVE | wrong)), wrong
    assert locks_out(ann.post("setting", ann.form("setting") | {"do": "reset", "key": "ldap.host"}))
    assert "1 setting was saved" in text(ann.post(FORM, ann.form(FORM) | SAVE | {"ldap.renewal.minutes": "9"}))
    use(nodes[0], {"admin.authorizedJIDs": f"admin@{DOMAIN}"})


def test_every_node_shows_a_failed_sync(slapd, nodes, admin):
    admin.post(FORM, filled(admin, slapd) | {"step": "save-anyway", BIND_PASSWORD: "wrong"})
    for visitor in map(Visitor, nodes):
        deadline = time.monotonic() + 60
        while "The last sync failed" not in text(visitor.get("directory")):
            assert time.monotonic() < deadline
            time.sleep(0.5)


def test_a_test_login_takes_a_plain_name_and_notices_a_local_account(slapd, nodes, admin):
    slapd.modify(OPEN, user("o'brien"))
    fields = filled(admin, slapd) | TEST | {"username": "o'brien", "password": "pass of o'brien"}
    said = text(admin.post(FORM, fields))
    assert "o'brien can log in" in said and "\\27" not in said
    assert nodes[0].api("POST", "/users", json={"username": "o\\27brien", "password": "secret"}).status_code == 201
    said = text(admin.post(FORM, fields))
    assert "The test failed" in said and "o'brien is the name of a local account" in said
    slapd.modify(OPEN, delete("o'brien"))


def test_advice_names_the_encryption_field(slapd, admin):
    for wrong in ({"security": "ldaps"}, {"security": "none", "ldap.host": "ldap.invalid"}):
        step = SAVE if "ldap.host" in wrong else TEST
        assert "set “Encryption” to StartTLS" in text(admin.post(FORM, filled(admin, slapd) | step | wrong))


def test_no_tls_needs_explicit_consent_which_alone_keeps_tls(slapd, nodes, admin):
    consent = {"ldap.allowPlaintext": "true"}
    remote = filled(admin, slapd) | SAVE | {"security": "none", "ldap.host": "ldap.invalid"}
    assert "select “Allow LDAP without TLS”" in text(admin.post(FORM, remote))
    admin.post(FORM, filled(admin, slapd) | consent | {"security": "ldaps", "step": "save-anyway"})
    assert (stored(nodes[0], "ldap.allowPlaintext"), admin.form(FORM)["security"]) == ("true", "ldaps")


def test_numbers_are_explained(admin):
    assert admin.form("topic?name=files")["xmpp.upload.file.max"] == "50 MB"
    sessions = text(admin.get("topic?name=sessions"))
    assert "Default: 6 minutes" in sessions and "Refuse the new session" in sessions


def test_secrets_are_masked_and_properties_without_effect_are_marked(nodes, admin):
    use(nodes[0], {"xmpp.relay.secret": "hunter2"})
    for page in ("topic?name=calls", "settings", "setting?key=xmpp.relay.secret"):
        assert "hunter2" not in admin.get(page).text
    found = text(admin.get("settings?find=dialback"))
    assert "xmpp.server.dialback.enabled" not in found and "without effect in Hearth" in found
    assert "xmpp.server.dialback.enabled no effect" in text(admin.get("settings?find=dialback&all=yes"))
    single = text(admin.get("setting?key=ldap.override.avatar"))
    assert "has no effect in Hearth" in single and "Takes effect" not in single


def test_the_domain_has_no_form_and_the_search_finds_only_settings_with_an_effect(admin):
    assert 'name="value"' not in admin.get("setting?key=xmpp.domain").text
    found = text(admin.get("find?q=admin"))
    assert "admin.authorizedJIDs" in found and "adminConsole.CSP.enabled" not in found


@pytest.mark.needs("chromium")
def test_every_settings_page_is_accessible_and_fits_a_phone(browser, nodes, admin):
    log_in(browser, nodes[0])
    browser.resize(375, 800)
    for page in ("settings", "directory", f"{FORM}?preset=posix", "setting?key=xmpp.relay.secret", *topics(admin)):
        browser.open(f"{nodes[0].url}/console/{page}")
        assert violations(browser) == [], page
        assert browser.run("return document.documentElement.scrollWidth <= innerWidth"), page


@pytest.mark.needs("chromium")
def test_in_a_browser_the_password_is_typed_once(browser, slapd, nodes, admin):
    log_in(browser, nodes[0])
    browser.open(f"{nodes[0].url}/console/{FORM}?preset=openldap")
    browser.complaints()
    for name, value in connection(slapd).items():
        browser.type(f'[name="{name}"]', value)
    browser.click("option[value=starttls]")
    for preset, member in (("posix", "memberUid"), ("openldap", "member")):  # what was typed stays
        browser.click(f'a[href$="preset={preset}"]')
        assert browser.run("return document.getElementById('ldap.groupMemberField').value") == member
    browser.click("button[value=test]")
    browser.wait("return document.getElementById('result').innerText.includes('Sample users')")
    assert browser.run("return document.querySelectorAll('button[value=test]').length") == 4
    assert browser.run("return document.querySelector('.step').nextElementSibling.id") == "result"
    assert violations(browser) == [] and browser.complaints() == []
    browser.type("#username", "nobody")
    browser.click("form > button[value=test]")
    browser.wait("return document.getElementById('username').hasAttribute('aria-invalid')")
    set_base_dn = "document.getElementById('ldap.baseDN').value = arguments[0]"
    browser.run(set_base_dn, f"ou=missing,{OPEN}")
    browser.click("button[value=save]")
    browser.wait("return document.getElementById('result').innerText.includes('Nothing was saved')")
    assert browser.run("return document.querySelector('#save-anyway') && !document.querySelector('form details[open], #retype-hint')")
    browser.run(set_base_dn, OPEN)
    browser.click("button[value=save]")
    browser.wait("return document.body.innerText.includes('settings were saved')")
    assert gets_in(nodes[0], "bob")


@pytest.fixture
def new_node():
    """Its list of administrators has never been set."""
    node = Node().serving()
    yield node
    node.kill()


def test_the_list_of_administrators_is_saved_as_typed_or_refused(new_node):
    admin = Visitor(new_node)
    key, first, second = "admin.authorizedJIDs", f"admin@{DOMAIN}", f"second@{DOMAIN}"
    assert new_node.api("POST", "/users", json={"username": "second", "password": "secret"}).status_code == 201
    before = new_node.api("GET", "/rights", own=True).json()
    for value, reason in (
        (f"admn@{DOMAIN}", f"there is no account for admn@{DOMAIN}"),
        (f"{first},second@other.example", "there is no account for second@other.example"),
        (second, f"{first} is the default administrator"),
    ):
        for answer in (
            admin.post("topic", admin.form("topic?name=server") | {key: value}),
            admin.post("setting", admin.form(f"setting?key={key}") | {"value": value}),
        ):
            assert answer.status_code == 422 and reason in text(answer), value
    assert new_node.api("GET", "/rights", own=True).json() == before

    value = f"{first},{second}"
    assert "1 setting was saved" in text(admin.post("topic", admin.form("topic?name=server") | {key: value}))
    assert stored(new_node, key) == value
