"""Runs the example of docs/tutorial.md: the portal, its page in Chromium, and the bot."""

import contextlib
import json
import os
import re
import subprocess
import sys
import textwrap

import pytest
import requests

from harness import npm
from harness.browser import WebBrowser
from harness.login_tokens import listed, revoke, session
from harness.node import DOMAIN, Node
from harness.paths import ROOT, SUITE
from harness.waiting import TIMEOUT, eventually

DOCS = ROOT / "docs"
EXAMPLE = DOCS / "tutorial"
TUTORIAL = (DOCS / "tutorial.md").read_text("utf-8")


@pytest.fixture
def node():
    node = Node().serving()
    yield node
    assert node.stop() == 0, "".join(node.log)


@pytest.fixture
def run(node):
    """Runs a program of the example with the API key that the tutorial creates for it. Yields its first line of output."""
    bodies = [json.loads(body) for body in re.findall(r"-d '(.*scopes.*)'", TUTORIAL)]
    keys = {body["name"]: node.api("POST", "/keys", own=True, json=body).json()["key"] for body in bodies}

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

    def say(text):
        browser.type("#text", text)
        browser.click("#send")

    with run("portal.py", "--port", "0", "--strophe", strophe) as portal, run("bot.py", "--cursor", tmp_path / "cursor") as bot:
        assert bot == "Waiting for messages to helpbot"
        browser.open(portal.removeprefix("Open "))
        wait_for_status(f"Connected as mira@{DOMAIN}")
        browser.click("#order")
        assert re.fullmatch("helpbot: Thank you! Order [0-9a-f]{8} is on its way.", chat(1)[0])
        say("<b>Tea</b> & cake?")
        assert chat(3)[1:] == ["you: <b>Tea</b> & cake?", "helpbot: You said: <b>Tea</b> & cake?"]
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
    # The accounts exist at the portal's second start.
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
