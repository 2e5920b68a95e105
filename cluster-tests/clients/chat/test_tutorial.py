"""Runs the example of docs/getting-started/tutorial.md: the portal, its page in Chromium, and the bot."""

import contextlib
import json
import os
import re
import subprocess
import sys
import textwrap

import pytest
import requests

from harness import npm, uploads
from harness.browser import WebBrowser
from harness.chat_api import account, call, get, post, received
from harness.login_tokens import issue, listed, revoke, session
from harness.node import DOMAIN, PASSWORD, Node
from harness.paths import ROOT, SUITE
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.muc import MUC
from harness.xmpp.user import User, body, create_room

DOCS = ROOT / "docs"
EXAMPLE = DOCS / "tutorial"
TUTORIAL = (DOCS / "getting-started/tutorial.md").read_text("utf-8")


@pytest.fixture
def node():
    node = Node(uploads.LISTENER).serving()
    yield node
    assert node.stop() == 0, "".join(node.log)


@pytest.fixture
def keys(node):
    """Sends the tutorial's curl requests in their order. Returns the API keys by name."""
    keys = {}
    for url, data in re.findall(r"^\$ curl .* (\S+) \\\n +-d '(.*)'$", TUTORIAL, re.MULTILINE):
        url = url.replace("$keys", re.search(r"\$ keys=(\S+)", TUTORIAL)[1]).replace("http://127.0.0.1:9090", node.url)
        answer = requests.post(url, json=json.loads(data), auth=("admin", PASSWORD), timeout=TIMEOUT)
        assert answer.status_code == 201, answer.text
        if url.endswith("/keys"):
            keys[answer.json()["name"]] = answer.json()["key"]
    return keys


@pytest.fixture
def run(node, keys):
    """Runs a program of the example with the API key that the tutorial creates for it. Yields its first line of output."""

    @contextlib.contextmanager
    def run(program, *arguments):
        key = keys[re.search(rf"HEARTH_KEY=hearth_([a-z]+)_… python3 docs/tutorial/{program}", TUTORIAL)[1]]
        environment = {**os.environ, "HEARTH_URL": node.url, "HEARTH_KEY": key}
        with subprocess.Popen([sys.executable, "-B", EXAMPLE / program, *arguments], env=environment, stdout=subprocess.PIPE, text=True) as process:
            try:
                yield process.stdout.readline().strip()
                assert process.poll() is None, f"{program} has exited"
            finally:
                process.kill()

    return run


@pytest.fixture
def strophe(tmp_path):
    return npm.install("strophe", tmp_path) / "node_modules/strophe.js/dist/strophe.umd.min.js"


@pytest.fixture
def browser():
    with contextlib.closing(WebBrowser()) as browser:
        yield browser


def archive(node, user):
    return [message["body"] for message in node.api("GET", f"/users/{user}/messages", own=True).json()["messages"]]


@pytest.mark.needs("chromium", "npm")
def test_the_visitor_is_logged_in_notified_and_answered(strophe, browser, node, run, tmp_path):
    def wait_for_status(text):
        browser.wait("return document.getElementById('status').textContent === arguments[0]", text)

    def chat(length):
        browser.wait("return document.querySelectorAll('#messages li').length >= arguments[0]", length)
        return browser.run("return [...document.querySelectorAll('#messages li')].map((item) => item.textContent)")

    def wait_for_badge(text):
        browser.wait("const badge = document.getElementById('unread'); return (badge.hidden ? '' : badge.textContent) === arguments[0]", text)

    def say(text):
        browser.type("#text", text)
        browser.click("#send")

    with run("portal.py", "--port", "0", "--strophe", strophe) as portal, run("bot.py", "--cursor", tmp_path / "cursor") as bot:
        assert bot == "Waiting for messages to helpbot"
        browser.open(portal.removeprefix("Open "))
        wait_for_status(f"Connected as mira@{DOMAIN}")
        browser.click("#order")
        order, receipt = re.fullmatch(r"helpbot: Thank you for order (\w+)!\s+(https://\S+)", chat(1)[0]).groups()
        assert uploads.https(node, "GET", receipt).data.decode() == f"Order {order}: one tin of tea"
        wait_for_badge("1 unread")

        browser.click("#ship")
        eventually(lambda: "shipped" in chat(1)[-1], "the edit")
        assert chat(1) == [f"helpbot: Order {order} has shipped.\n{receipt}"]
        assert requests.get(portal.removeprefix("Open ") + "unread", timeout=TIMEOUT).json() == 1
        browser.click("#unread")
        wait_for_badge("")

        say("<b>Tea</b> & cake?")
        assert chat(3)[1:] == ["you: <b>Tea</b> & cake?", "helpbot: You said: <b>Tea</b> & cake?"]
        wait_for_badge("1 unread")
        assert browser.complaints() == []

        (token,) = listed(node, "mira")
        assert revoke(node, "mira", token).status_code == 200
        eventually(lambda: [len(one["sessions"]) for one in listed(node, "mira")] == [1], "a login with a new token")
        wait_for_status(f"Connected as mira@{DOMAIN}")
        say("Back again")
        assert chat(5)[3:] == ["you: Back again", "helpbot: You said: Back again"]
        (complaint,) = browser.complaints()
        assert "stream error: not-authorized" in complaint


def test_a_restarted_bot_answers_each_message_once(node, run, tmp_path):
    cursor = tmp_path / "data/helpbot.cursor"
    with run("portal.py", "--port", "0"):
        pass
    # The account exists at the portal's second start.
    with run("portal.py", "--port", "0") as portal:
        login = requests.post(portal.removeprefix("Open ") + "chat-login", timeout=TIMEOUT).json()
    mira = session(node, "mira", login["password"], "web").send("<presence/>")

    def say(text):
        mira.send(f"<message to='{login['bot']}' type='chat'><body>{text}</body></message>")
        eventually(lambda: text in archive(node, "helpbot"), "the message in the archive")

    def reply():
        return mira.expect("message", child="body").body

    with run("bot.py", "--cursor", cursor):
        start = cursor.read_text()
        say("one")
        assert reply() == "You said: one"
    say("two")
    # As if the bot had crashed after its reply, and before it saved the position.
    cursor.write_text(start)
    with run("bot.py", "--cursor", cursor):
        assert reply() == "You said: two"
        say("three")
        assert reply() == "You said: three"
        eventually(lambda: cursor.read_text() != start, "the new position")
    assert archive(node, "mira") == ["one", "You said: one", "two", "You said: two", "three", "You said: three"]
    queued = node.api("GET", f"/archive/messages/unread/helpbot@{DOMAIN}").json()
    assert queued["count"] == 0, "the bot's messages do not wait for a login"


def test_the_bot_answers_an_occupant_in_private(node, run, tmp_path):
    asker, bystander = User(node), User(node)
    room = create_room(node, bystander.jid)
    bystander.join(room, "Bystander")
    asker.join(room, "Asker")
    client = session(node, "helpbot", issue(node, "helpbot")["password"], "room")
    client.send(f"<presence to='{room}/Help'><x xmlns='{MUC}'/></presence>")
    asker.expect("presence", sender=f"{room}/Help")
    with run("bot.py", "--cursor", tmp_path / "cursor"):
        asker.message(f"{room}/Help", body("My card was declined"))
        assert asker.expect("message", type="chat", sender=f"{room}/Help").body == "You said: My card was declined"
    assert received(bystander) == []
    assert get(node, f"/rooms/{room.partition('@')[0]}/messages")["messages"] == []


def test_the_key_of_the_bot_is_limited_to_its_account(node, keys):
    other = account(node)
    assert call(node, "GET", f"/users/{other}/messages", keys["helpbot"]).status_code == 403
    assert post(node, "helpbot", "Hello", other, keys["helpbot"]).status_code == 403


@pytest.mark.smoke
def test_the_excerpts_of_the_tutorial_are_in_the_example():
    sources = {"python": "".join(file.read_text("utf-8") for file in EXAMPLE.glob("*.py")), "js": (EXAMPLE / "index.html").read_text("utf-8")}
    excerpts = re.findall(r"^```(python|js)\n(.*?)^```$", TUTORIAL, re.MULTILINE | re.DOTALL)
    assert len(excerpts) >= 6
    for language, excerpt in excerpts:
        assert any("\n" + textwrap.indent(excerpt, " " * depth) in sources[language] for depth in range(0, 16, 2)), excerpt


def test_the_example_loads_the_version_of_strophe_that_is_tested():
    version = json.loads((SUITE / "harness/npm/strophe/package.json").read_text())["dependencies"]["strophe.js"]
    assert f"/strophe.js@{version}/" in (EXAMPLE / "portal.py").read_text("utf-8")
