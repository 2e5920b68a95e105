"""The console in a real browser, on three nodes."""

import asyncio

import pytest
from axe_core_python.base import AXE_SCRIPT

from harness.browser import WebBrowser
from harness.cluster import start_cluster
from harness.console import log_in
from harness.node import DOMAIN
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import logged_in

pytestmark = pytest.mark.needs("chromium")


ROOM = f"room?name=tea@conference.{DOMAIN}"
PAGES = [
    *("", "cluster", "node?id=1", "sessions", "rooms", ROOM, f"{ROOM}&tab=settings", f"{ROOM}&do=destroy", "users", "new-user"),
    *("user?name=ann", "user?name=ann&tab=rights", "user?name=ann&tab=published", "user?name=ann&do=delete", "pubsub", "keys", "new-key"),
    *("groups", "audit", "settings", "setting?key=xmpp.domain", "announce", "about", "find?q=a"),
    *("user?name=ann&tab=devices", "user?name=ann&tab=logins", "files", "user-list", "directory", "jobs", "import", "webhooks", "new-webhook"),
    *("import-report", "quotas", "user?name=ann&tab=contacts", "user?name=ann&tab=history", f"{ROOM}&tab=people"),
    *("messages?user=ann", "federation", "components", "new-component", f"component-secret?name=irc.{DOMAIN}"),
    *("administrators", "certificates", "incidents", "logs", "backup", "rules", "bookmarks", "compliance"),
]
ENTER = "\ue007"
HOSTILE = '"><img src=x onerror=alert(1)>'


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster()
    for name in ("ann", "bob"):
        create_user(nodes[0], name)
    room = {"roomName": "tea", "naturalName": HOSTILE, "description": HOSTILE, "persistent": True}
    assert nodes[0].api("POST", "/chatrooms", json=room).status_code == 201
    assert nodes[0].api("POST", "/components", own=True, json={"name": "irc", "secret": "secret"}).status_code == 201
    assert nodes[0].api("PUT", "/federation/domains/partner.example", own=True, json={"policy": "deny"}).ok
    yield nodes
    for node in nodes:
        node.kill()


@pytest.fixture(scope="module")
def browser():
    browser = WebBrowser()
    yield browser
    browser.close()


def test_every_page_is_accessible_in_both_themes_and_breaks_no_rule(browser, nodes):
    log_in(browser, nodes[0])
    browser.complaints()
    faults = []
    for theme in ("light", "dark"):
        browser.click(f"footer button[value={theme}]")
        browser.wait("return document.documentElement.dataset.theme === arguments[0]", theme)
        for page in PAGES:
            browser.open(f"{nodes[0].url}/console/{page}")
            browser.run(AXE_SCRIPT)
            found = browser.run("return axe.run({resultTypes: ['violations']}).then((found) => found.violations)")
            told = [(fault["id"], [node["html"][:160] for node in fault["nodes"]][:3]) for fault in found]
            faults += [f"{theme} {page}: {fault}" for fault in told]
            faults += [f"{theme} {page}: {complaint}" for complaint in browser.complaints()]
            assert browser.run("return document.images.length") == 0, page
    assert not faults, "\n".join(faults)


def test_every_page_fits_a_phone_with_all_its_columns(browser, nodes):
    log_in(browser, nodes[0])
    measure = """
        const beyond = (element) => element.getBoundingClientRect().right > 375;
        const cells = [...document.querySelectorAll("tbody td:not(:empty)")].filter((cell) => !cell.closest("details:not([open])"));
        return {
            wide: document.documentElement.scrollWidth > 375,
            tallBar: document.querySelector(".bar").offsetHeight > 100,
            lost: cells.filter((cell) => !cell.checkVisibility() || beyond(cell)).map((cell) => cell.outerHTML),
        };"""
    browser.resize(375, 667)
    try:
        for page in PAGES:
            browser.open(f"{nodes[0].url}/console/{page}")
            assert browser.run(measure) == {"wide": False, "tallBar": False, "lost": []}, page
        browser.open(f"{nodes[0].url}/console/users")
        labels = browser.run("return [...document.getElementById('user-ann').cells].map((cell) => cell.dataset.label)")
        assert labels == [None, None, "Full name", "Email", "State", "Last online", "Created"]
    finally:
        browser.resize(1280, 860)


def test_links_differ_from_text(browser, nodes):
    log_in(browser, nodes[0])
    browser.open(f"{nodes[0].url}/console/users")
    link, text = (
        browser.run("const style = getComputedStyle(document.querySelector(arguments[0])); return [style.color, style.textDecorationLine]", css)
        for css in ("td a", "td")
    )
    assert link[0] != text[0] and link[1] == "underline"


def test_keys_and_search_lead_everywhere(browser, nodes):
    log_in(browser, nodes[0])
    browser.type("body", "gs")
    browser.wait("return location.pathname === '/console/sessions'")
    browser.type("body", "/")
    browser.wait("return document.activeElement.id === 'find'")
    browser.type("#find", f"ann@{DOMAIN}{ENTER}")
    browser.wait("return location.pathname === '/console/user' && location.search === '?name=ann'")
    browser.type("body", "?")
    browser.click("#use-keys")
    browser.click("#keys button")
    browser.type("body", "gu/")
    assert browser.run("return location.pathname === '/console/user' && document.activeElement.id !== 'find'")
    browser.run("localStorage.clear()")


def test_an_operator_goes_on_at_another_node_when_one_dies(browser, nodes):
    first, second, _ = nodes
    log_in(browser, first)

    def end_session():
        browser.open(f"{first.url}/console/sessions")
        browser.wait("return document.body.innerText.includes('ann')")
        browser.click("tbody input[type=checkbox]")
        browser.click("button.danger")
        browser.wait("return document.body.innerText.includes('was closed')")

    async def connected():
        async with logged_in(second, "ann") as ann:
            await asyncio.to_thread(end_session)
            await ann.wait("disconnected")

    asyncio.run(connected())
    first.kill()
    browser.open(f"{second.url}/console/")
    browser.wait("return document.body.innerText.includes('is unreachable')")
    browser.open(f"{second.url}/console/user?name=bob")
    browser.click("form[action=user] button")
    browser.wait("return document.body.innerText.includes('bob is locked')")


def test_a_change_is_on_the_screen_within_a_second(browser, nodes):
    node = nodes[2]
    log_in(browser, node)
    browser.open(f"{node.url}/console/users")
    browser.run("window.same = true")
    eventually(lambda: node.api("POST", "/users", json={"username": "zoe", "password": "secret"}).status_code == 201, "a new user")
    browser.wait("return !document.getElementById('news').hidden")
    assert browser.run("return window.same && document.getElementById('news').innerText") == "Show 1 new"
    browser.click("#user-bob input")
    browser.click("#news")
    browser.wait("return !window.same && document.querySelector('tbody :checked')?.value === 'bob'")


@pytest.mark.timing
def test_the_console_of_a_lone_node_opens_and_only_reads(browser, nodes):
    *others, lone = nodes
    eventually(lambda: lone.api("GET", "/users/ann").ok, "the user at that node")
    for node in others:
        node.kill()
    eventually(lambda: lone.api("GET", "/users").status_code == 503, "a node that is cut off")
    log_in(browser, lone)
    browser.wait("return document.body.innerText.includes('has had no contact with a quorum')")
    browser.open(f"{lone.url}/console/user?name=ann")
    browser.wait("return document.getElementById('critical').innerText.startsWith('Critical: no quorum')")
    assert browser.run("return [...document.querySelectorAll('form[action=user] button')].every((button) => button.disabled)")
