"""Serves Converse.js, and drives it in a browser."""

import contextlib
import functools
import http.server
import pathlib
import threading

from harness.node import DOMAIN
from harness.ports import free_port
from harness.waiting import eventually

JANE = f"jane@{DOMAIN}"
# OMEMO is WebAssembly, and Converse shows avatars as data.
POLICY = "default-src 'self'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; connect-src 'self' {}"

ENTER = "\ue007"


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
    files = "".join(f" https://127.0.0.1:{node.ports['files']}" for node in nodes if "files" in node.ports)
    with http.server.ThreadingHTTPServer(("127.0.0.1", free_port()), functools.partial(Page, directory=folder)) as server:
        server.policy = POLICY.format(" ".join(map(websocket, nodes)) + files).replace("data:", f"data:{files}")
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/"
        finally:
            server.shutdown()


class ConverseWindow:
    """Converse in a window. Each device has a site of its own, so the browser keeps their data apart."""

    def __init__(self, browser, url, jid=JANE):
        self.browser, self.url, self.jid = browser, url, jid

    def arrive(self, node, **settings):
        """Logs in from a new window. The keys of the device stay, and the bookmarks come from the server."""
        self.window = self.browser.call("POST", "window/new", type="window")["handle"]
        self.browser.call("POST", "window", handle=self.window)
        self.browser.open(self.url)
        self.do("logIn", self.jid, "secret", websocket(node), settings)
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


class ConverseChat(ConverseWindow):
    """Converse with one open conversation, which is used and read through the page."""

    def arrive(self, node):
        super().arrive(node, omemo_default=False, send_chat_markers=["displayed"], muc_nickname_from_jid=True)
        self.browser.run(pathlib.Path(__file__).with_name("converse_chat.js").read_text("utf-8"))

    def open(self, address, is_room):
        """Opens a conversation as an `xmpp:` link does."""
        self.browser.run("location.hash = arguments[0]", f"converse/{'room' if is_room else 'chat'}?jid={address}")
        self.has(True, "isOpen", address)

    def close(self):
        self.do("close")
        self.has(0, "countOpen")

    def shows(self, *messages):
        """Waits until the conversation has exactly these messages, as `shown` in converse_chat.js describes them."""
        self.has(list(messages), "shown")

    def say(self, text):
        self.browser.type(".chat-textarea", text + ENTER)
        self.has("", "draft")

    def correct(self, old, new):
        self.has(True, "press", ".chat-msg__action-edit", old)
        self.has(old, "draft")
        self.browser.call("POST", f"element/{self.browser.find('.chat-textarea')}/clear")
        self.say(new)

    def reply(self, original, text):
        self.has(True, "press", ".chat-msg__action-reply", original)
        self.has(True, "exists", ".reply-preview")
        self.say(text)

    def react(self, text):
        """Adds the first reaction that Converse suggests, which is 👍."""
        self.has(True, "press", ".chat-msg__action-reaction", text)
        self.has(True, "press", ".reaction-item", text)

    def remove_reaction(self, text):
        self.has(True, "press", ".chat-msg__reaction", text)

    def retract(self, text):
        self.has(True, "press", ".chat-msg__action-retract", text)
        # A dialog that is still fading in does not close.
        self.has(True, "isDialogOpen")
        self.has(True, "press", ".modal.show .confirm [type=submit]")
        self.has(False, "exists", ".modal.show, .modal-backdrop")

    def upload(self, file):
        self.has(True, "exists", "input.fileupload")
        self.browser.type("input.fileupload", str(file))
