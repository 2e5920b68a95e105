"""An administrator's ten most common tasks in Chromium, by clicks alone, on a desktop and on a phone."""

import asyncio
import contextlib

import pytest
from axe_core_python.base import AXE_SCRIPT

from harness.browser import ELEMENT, WebBrowser
from harness.certificates import Authority, presented
from harness.console import log_in, stored
from harness.node import DOMAIN, Node
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import Client, logged_in

pytestmark = pytest.mark.needs("chromium")

ENTER = "\ue007"


class Administrator:
    """Uses only what is visible, and checks each page that it reaches with axe-core and for overflow."""

    def __init__(self, browser, node, width):
        self.browser, self.node, self.width = browser, node, width

    def element(self, xpath):
        return "element/" + self.browser.call("POST", "element", using="xpath", value=xpath)[ELEMENT]

    def click(self, xpath):
        self.browser.click_element(self.element(xpath).removeprefix("element/"))

    @contextlib.contextmanager
    def next_page(self):
        self.browser.run("window.isOld = true")
        yield
        self.browser.wait("return !window.isOld && document.readyState === 'complete'")
        self.check()

    def check(self):
        self.browser.run(AXE_SCRIPT)
        found = self.browser.run("return axe.run({resultTypes: ['violations']}).then((found) => found.violations)")
        assert [(fault["id"], fault["nodes"][0]["html"]) for fault in found] == []
        assert self.browser.run("return document.documentElement.scrollWidth") <= self.width
        assert self.browser.complaints() == []

    def reveal(self, title):
        entry = f"//nav[@id='menu']//a[.='{title}']"
        for hidden, opener in (("//nav[@id='menu']", "//button[@aria-label='Menu']"), (entry, f"{entry}/ancestor::details/summary")):
            if not self.browser.call("GET", f"{self.element(hidden)}/displayed"):
                self.click(opener)
        return entry

    def go(self, title):
        with self.next_page():
            self.click(self.reveal(title))
        assert self.browser.run("return document.querySelector('#menu [aria-current]').textContent") == title

    def press(self, label, **fields):
        for name, value in fields.items():
            field = self.element(f"//main//input[@name='{name}' and not(@type='hidden')]")
            self.browser.call("POST", f"{field}/clear")
            self.browser.call("POST", f"{field}/value", text=str(value))
        with self.next_page():
            self.click(f"//main//*[self::a or self::button][.='{label}']")

    def sees(self, words):
        return words in self.browser.run("return document.querySelector('main').innerText")


@pytest.fixture(scope="module", params=[1366, 390], ids=["desktop", "phone"])
def admin(request):
    with contextlib.ExitStack() as stack:
        node = Node().serving()
        stack.callback(node.kill)
        for name in ("ann", "bob", "cleo"):
            create_user(node, name)
        browser = stack.enter_context(contextlib.closing(WebBrowser()))
        browser.resize(request.param, 768)
        log_in(browser, node)
        yield Administrator(browser, node, request.param)


def test_a_user_is_created(admin):
    admin.go("Users")
    admin.press("New user")
    admin.press("Create the user", username="mira", password="a long secret", name="Mira Holt")
    assert admin.node.api("GET", "/users/mira").json()["name"] == "Mira Holt"


def test_a_password_is_reset(admin):
    admin.go("Users")
    admin.press("bob")
    admin.press("Set the password", password="another secret")

    async def log_in_again():
        client = Client(f"bob@{DOMAIN}", "another secret")
        await client.login(admin.node)
        await client.disconnect()

    asyncio.run(log_in_again())


def test_a_connected_user_is_locked_out(admin):
    def lock():
        admin.go("Sessions")
        with admin.next_page():
            admin.browser.click("tbody a[href*='name=cleo']")
        admin.press("Lock")

    async def connected():
        async with logged_in(admin.node, "cleo") as cleo:
            await asyncio.to_thread(lock)
            await cleo.wait("disconnected")

    asyncio.run(connected())
    assert admin.sees("cleo is locked")


def test_a_group_is_created_and_gets_a_member(admin):
    admin.go("Groups")
    admin.press("New group")
    admin.press("Create the group", name="Sales")
    admin.press("Add", user="ann")
    assert admin.node.api("GET", "/groups/Sales").json()["members"] == [f"ann@{DOMAIN}"]


def test_a_room_is_created(admin):
    admin.go("Rooms")
    admin.press("New room")
    admin.press("Create the room", name="tea", title="Tea kitchen")
    assert admin.node.api("GET", "/chatrooms/tea").json()["naturalName"] == "Tea kitchen"


def test_an_administrator_is_appointed(admin):
    admin.go("Administrators")
    admin.press("Choose permissions…", user="ann")
    admin.press("Make administrator")
    assert f"ann@{DOMAIN}" in stored(admin.node, "admin.authorizedJIDs")


def test_the_retention_is_found_and_changed(admin):
    with admin.next_page():
        admin.browser.type("#find", f"retention{ENTER}")
    admin.press("Archiving")
    admin.press("Save", **{"conversation.maxAge": "90 days"})
    with admin.next_page():
        admin.browser.click("button.danger")
    assert stored(admin.node, "conversation.maxAge") == "90"


def test_a_certificate_is_installed(admin, tmp_path):
    issued = Authority(tmp_path).issue()
    admin.go("Certificates")
    assert admin.sees("Self-signed")
    admin.press("Install the certificate", chain=issued.cert, key=issued.key)
    assert not admin.sees("Self-signed") and presented(admin.node.ports["tls"]) == issued.der()


def test_a_backup_and_an_export_are_downloaded(admin, tmp_path):
    admin.browser.call("POST", "goog/cdp/execute", cmd="Browser.setDownloadBehavior", params={"behavior": "allow", "downloadPath": str(tmp_path)})
    admin.go("Backup and export")
    admin.click("//button[.='Download a backup']")
    eventually(lambda: any(file.read_bytes().startswith(b"HRTHBKUP") for file in tmp_path.glob("*.backup")), "the backup")
    admin.click("//button[.='Download an export']")
    eventually(lambda: any("</server-data>" in file.read_text() for file in tmp_path.glob("*.xml")), "the export")


def test_an_incident_is_traced_to_the_log(admin):
    assert admin.node.api("POST", "/cluster/drain", own=True).ok
    eventually(lambda: "[drained]" in "".join(admin.node.log), "the finding")
    admin.go("Incidents")
    admin.browser.wait("return document.getElementById('current').innerText.includes('drained')")
    admin.go("Logs")
    admin.press("Show", find="drained restart")
    assert admin.sees("[drained]")


def test_the_navigation_and_the_logout_work_without_javascript(admin):
    admin.reveal("Webhooks")
    admin.check()
    admin.browser.call("POST", "goog/cdp/execute", cmd="Emulation.setScriptExecutionDisabled", params={"value": True})
    admin.browser.open(admin.node.url)
    assert admin.browser.run("return document.getElementById('pause').hidden")
    admin.click(admin.reveal("Webhooks"))
    admin.browser.wait("return location.pathname === '/console/webhooks'")
    admin.click("//header//button[.='Log out']")
    admin.browser.wait("return location.pathname === '/console/login'")
