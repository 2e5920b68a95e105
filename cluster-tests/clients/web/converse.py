"""Serves Converse.js, and drives it in a browser."""

import http.server

from harness.node import DOMAIN
from harness.waiting import eventually

JANE = f"jane@{DOMAIN}"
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


class ConverseWindow:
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
