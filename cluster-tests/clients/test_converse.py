"""Converse.js in a real browser, on three nodes: bookmarks, avatars and OMEMO on two devices, though a node dies."""

import base64
import contextlib
import functools
import http.server
import threading

import pytest

import npm
from conftest import DOMAIN, create_user, eventually, start_cluster
from test_pubsub import PICTURES
from web_browser import WebBrowser
from xmpp_client import wait_for_pubsub

JANE = f"jane@{DOMAIN}"
AVATARS = [base64.b64encode(picture).decode() for picture in PICTURES]
# OMEMO is WebAssembly, and Converse shows avatars as data.
POLICY = "default-src 'self'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; connect-src 'self' {}"


def websocket(node):
    return node.url.replace("http", "ws") + "/ws/"


class Page(http.server.SimpleHTTPRequestHandler):
    def end_headers(self):
        self.send_header("Content-Security-Policy", self.server.policy)
        super().end_headers()

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def site(folder, nodes):
    """Serves the page, which may reach only itself and the nodes."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Page, directory=folder)) as server:
        server.policy = POLICY.format(" ".join(map(websocket, nodes)))
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/"
        finally:
            server.shutdown()


class Device:
    """Converse in a window. Each device has a site of its own, so the browser keeps their data apart."""

    def __init__(self, browser, url):
        self.browser, self.url = browser, url

    def arrive(self, node):
        """Logs in from a new window. The keys of the device stay, and the bookmarks come from the server."""
        self.window = self.browser.call("POST", "window/new", type="window")["handle"]
        self.browser.call("POST", "window", handle=self.window)
        self.browser.open(self.url)
        self.do("logIn", JANE, "secret", websocket(node))
        self.has(True, "hasStarted")
        self.has(True, "hasHeard", "omemo")  # so the server knows what it wants to hear

    def do(self, what, *arguments):
        """Calls a function of converse/device.js."""
        self.browser.call("POST", "window", handle=self.window)
        return self.browser.run(f"return device.{what}(...arguments)", *arguments)

    def has(self, wanted, what, *arguments):
        """Waits until such a function gives this."""
        try:
            eventually(lambda: self.do(what, *arguments) == wanted, f"{what} = {wanted}")
        except AssertionError as error:
            error.add_note(f"it is {self.do(what, *arguments)}")
            print(*(stanza[:700] for stanza in self.do("stanzas")[-40:]), *self.browser.complaints()[:20], sep="\n")
            raise

    def bookmark(self, room):
        self.do("bookmark", f"{room}@conference.{DOMAIN}", room)

    def write(self, text):
        """Sends a note to the other devices."""
        self.has(True, "encrypts", JANE)
        self.do("write", JANE, text)
        assert not any(text in stanza for stanza in self.do("stanzas"))


@pytest.fixture
def browser():
    with contextlib.closing(WebBrowser()) as browser:
        yield browser


@pytest.fixture
def folder(tmp_path):
    return npm.install("converse", tmp_path)


@pytest.fixture
def nodes():
    nodes = start_cluster()
    yield nodes
    for node in nodes:
        node.kill()


@pytest.fixture
def devices(browser, folder, nodes):
    create_user(nodes[0], "jane")
    for node in nodes:
        wait_for_pubsub(node, "jane")
    with site(folder, nodes) as one, site(folder, nodes) as other:
        yield Device(browser, one), Device(browser, other)


def test_two_devices_share_bookmarks_avatars_and_keys_though_a_node_dies(devices, nodes):
    laptop, phone = devices
    laptop.arrive(nodes[0])
    laptop.has([[laptop.do("id")]] * 2, "keys", JANE)
    phone.arrive(nodes[1])
    keys = [sorted(device.do("id") for device in devices)] * 2
    for device in devices:
        device.has(keys, "keys", JANE)

    laptop.bookmark("tea")
    phone.has(["tea"], "bookmarks")
    laptop.do("setAvatar", JANE, AVATARS[0])
    phone.has(AVATARS[0], "avatar", JANE)
    laptop.write("The kettle is on.")
    phone.has(["The kettle is on."], "decrypted", JANE)

    nodes[0].kill()
    laptop.has(False, "isConnected")
    create_user(nodes[1], "john")  # the others take changes again
    phone.bookmark("milk")
    phone.has(True, "hasHeard", "milk@")
    laptop.arrive(nodes[2])
    for device in devices:
        device.has(["milk", "tea"], "bookmarks")
        device.has(AVATARS[0], "fetchAvatar", JANE)
        device.has(keys, "keys", JANE)

    laptop.bookmark("cake")
    phone.has(["cake", "milk", "tea"], "bookmarks")
    phone.bookmark("jam")
    laptop.has(["cake", "jam", "milk", "tea"], "bookmarks")
    phone.do("setAvatar", JANE, AVATARS[1])
    laptop.has(AVATARS[1], "avatar", JANE)
    phone.write("I bring cups.")
    laptop.has(["The kettle is on.", "I bring cups."], "decrypted", JANE)
    for device in devices:
        assert device.do("foreign") == []
