"""Runs Dino on a virtual display, types into its window, and reads what it shows from its accessibility tree.

Dino finds its server only through DNS and trusts only the system's certificates, so it runs in a private network.
"""

import contextlib
import json
import os
import pathlib
import re
import select
import sqlite3
import subprocess

from harness.needs import require
from harness.node import DOMAIN, jid
from harness.waiting import TIMEOUT, eventually

# A bus that starts no services on demand.
BUS = """<busconfig>
  <listen>unix:dir={}</listen>
  <limit name="max_replies_per_connection">50000</limit>
  <policy context="default"><allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy>
</busconfig>"""
ENVIRONMENT = {
    "LANG": "C.UTF-8",
    "GSK_RENDERER": "cairo",
    "GDK_DEBUG": "gl-disable",
    "GSETTINGS_BACKEND": "memory",
    "GIO_USE_NETWORK_MONITOR": "base",  # or a network with only loopback counts as offline
}
SETTINGS = "[Settings]\ngtk-enable-animations=false\ngtk-cursor-blink=false\n"
TRUST = 'mount --bind "$0" /etc/ssl/certs/ca-certificates.crt && exec "$@"'
VIEW, HISTORY, SIDEBAR = "DinoUiConversationView", "DinoUiConversationSummaryConversationView", "DinoUiConversationSelector"
# The widgets whose content is never needed.
LEAVES = ["GtkScrollbar", "GtkMenuButton", "AdwGizmo"]
TIME = re.compile(r"Today|Just now|\d+ mins? ago")


def descendants(widget):
    yield widget
    for child in widget["children"]:
        yield from descendants(child)


def labels(widget):
    """The texts in a widget, without times. GTK names an empty label after its class."""
    names = (one["name"] for one in descendants(widget) if one["role"] == "label")
    return [name for name in names if name != "GtkLabel" and not TIME.fullmatch(name)]


def read_line(process):
    assert select.select([process.stdout], [], [], TIMEOUT)[0], f"{process.args} does not answer"
    return process.stdout.readline().strip()


class Dino:
    """Dino, logged in as `user`, with the PNG image `clipboard` ready to be pasted. Its processes end with `stack`."""

    def __init__(self, stack, internet, node, user, clipboard):
        require("dino")
        self.stack, self.home = stack, internet.directory("dino")
        self.log = self.home / "log"
        self.environment = {**ENVIRONMENT, "PATH": os.environ["PATH"], "HOME": str(self.home), "XDG_RUNTIME_DIR": str(self.home)}
        internet.records[DOMAIN] = [f"srv-host=_xmpp-client._tcp.{DOMAIN},localhost,{node.ports['starttls']}"]
        internet.restart_dns()
        self._start_desktop(clipboard)
        self._run("dino-im", "--version")  # creates the database
        self._query("INSERT INTO account (bare_jid, resourcepart, password, enabled) VALUES (?, 'dino', 'secret', 1)", jid(user))
        self._start(*internet.command("sh", "-c", TRUST, internet.ca, "dino-im", "--print-xmpp=message"))
        self._wait_for_message("pubsub#event")  # so the server knows which notifications it wants
        self._wait(lambda: self._ask("invoke", "Open", f"(['xmpp:{jid(user)}'], @a{{sv}} {{}})"), "that Dino opens a chat")
        self.paths = self._wait(self._find_panes, "the window of Dino")
        # Without a window manager, the keyboard focus follows the pointer.
        self._run("xdotool", "mousemove", "150", "20")

    def _start_desktop(self, clipboard):
        (self.home / ".config/gtk-4.0").mkdir(parents=True)
        (self.home / ".config/gtk-4.0/settings.ini").write_text(SETTINGS)
        # GTK would spend seconds on filling its emoji choosers, and Dino downloads nothing until that is done.
        (self.home / "no-emojis").touch()
        self.environment["G_RESOURCE_OVERLAYS"] = f"/org/gtk/libgtk/emoji/en.data={self.home}/no-emojis"
        (self.home / "bus.conf").write_text(BUS.format(self.home))
        (self.home / "clipboard.png").write_bytes(clipboard)
        # The display has only an abstract socket, which is private to the network namespace.
        display = self._start("Xvfb", "-displayfd", "1", "-nolisten", "unix", "-noreset", "-screen", "0", "1280x900x24", piped=True)
        bus = self._start("dbus-daemon", f"--config-file={self.home}/bus.conf", "--print-address", piped=True)
        self.environment["DISPLAY"] = f":{read_line(display)}"
        self.environment |= dict.fromkeys(("DBUS_SESSION_BUS_ADDRESS", "DBUS_SYSTEM_BUS_ADDRESS", "AT_SPI_BUS_ADDRESS"), read_line(bus))
        registry = self._start("/usr/libexec/at-spi2-registryd", piped=True)
        assert "is running" in read_line(registry)
        self._start("xclip", "-quiet", "-selection", "clipboard", "-target", "image/png", self.home / "clipboard.png")
        self.reader = self._start("/usr/bin/python3", "-I", pathlib.Path(__file__).with_name("accessibility.py"), "im.dino.Dino", piped=True)

    def _start(self, *command, piped=False):
        with self.log.open("a") as log:
            streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE if piped else log, "stderr": log}
            process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command], env=self.environment, text=True, **streams)
        self.stack.enter_context(process)
        self.stack.callback(process.kill)
        return process

    def _run(self, *command):
        subprocess.run(command, env=self.environment, check=True, timeout=TIMEOUT)

    def _query(self, statement, *values):
        with contextlib.closing(sqlite3.connect(self.home / ".local/share/dino/dino.db", timeout=TIMEOUT)) as database, database:
            return database.execute(statement, values).fetchone()

    def _ask(self, *request):
        """Calls a function of accessibility.py."""
        print(json.dumps(request), file=self.reader.stdin, flush=True)
        return json.loads(read_line(self.reader))

    def _wait(self, condition, what):
        try:
            return eventually(condition, what)
        except AssertionError:
            print(self.log.read_text(errors="replace")[-20_000:])
            raise

    def _wait_for_message(self, text):
        self._wait(lambda: text in self.log.read_text(errors="replace"), f"that Dino gets a message with {text}")

    def _wait_for_value(self, wanted, read):
        try:
            self._wait(lambda: read() == wanted, f"that Dino shows {wanted}")
        except AssertionError as error:
            error.add_note(f"it shows {read()}")
            raise

    def _find_panes(self):
        window = self._ask("tree", None, [*LEAVES, HISTORY, SIDEBAR])
        paths = {widget["name"]: widget["path"] for widget in descendants(window)} if window else {}
        return paths if {VIEW, HISTORY, SIDEBAR} <= paths.keys() else None

    def _tree(self, path, *leaves):
        return self._wait(lambda: self._ask("tree", path, [*LEAVES, *leaves]), f"the widget {path}")

    def _widgets(self, pane, *leaves):
        return list(descendants(self._tree(self.paths[pane], *leaves)))

    def _activate(self, action, parameter):
        assert self._ask("invoke", "ActivateAction", f"('{action}', [<{parameter}>], @a{{sv}} {{}})")

    def _press(self, pane, label):
        def find():
            return next((widget for widget in self._widgets(pane) if widget["role"] == "button" and label in labels(widget)), None)

        self._wait(lambda: (button := find()) and self._ask("press", button["path"]), f"the button {label}")

    def open(self, address, is_room=False):
        """Selects a conversation. A room must have a bookmark that makes Dino join it."""
        if is_room:
            self._wait_for_message(f"from='{address}'")
        else:
            assert self._ask("invoke", "Open", f"(['xmpp:{address}'], @a{{sv}} {{}})")
        query = "SELECT conversation.id FROM conversation JOIN jid ON jid.id = jid_id WHERE bare_jid = ? AND active"
        (self.conversation,) = self._wait(lambda: self._query(query, address), f"the conversation {address}")
        self._activate("open-conversation", self.conversation)

    def texts(self):
        """The texts of the conversation from top to bottom, without the names of the authors."""
        shown = []
        for widget in self._widgets(HISTORY):
            if widget["name"] == "DinoUiFixedRatioPicture":
                shown.append("[picture]")
            children = widget["children"]
            if len(children) > 1 and children[0]["name"] == "DinoUiAvatarImage":
                children[1]["role"] = "author"
            if widget["role"] == "label":
                shown += labels(widget)
        return shown

    def shows(self, *texts):
        self._wait_for_value(list(texts), self.texts)

    def shows_in_sidebar(self, title, *texts):
        """Waits until the list of conversations has these texts beside a title."""

        def read():
            widgets = self._widgets(SIDEBAR, "")  # rows have no name, so this omits their content
            rows = (labels(self._tree(widget["path"])) for widget in widgets if widget["role"] == "list item")
            return next((row[1:] for row in rows if row[:1] == [title]), None)

        self._wait_for_value(list(texts), read)

    def say(self, text):
        self._run("xdotool", "type", "--delay", "0", text)
        self._run("xdotool", "key", "Return")

    def correct(self, text):
        """Replaces the user's last message."""
        self._run("xdotool", "key", "Up")
        self._wait(lambda: any(widget["name"] == "GtkTextView" and widget["focused"] for widget in self._widgets(HISTORY)), "the editor")
        self._run("xdotool", "key", "ctrl+a")
        self.say(text)

    def reply(self, text):
        """Replies to the last message, through the action of its reply button."""
        (item,) = self._query("SELECT max(id) FROM content_item WHERE conversation_id = ? AND NOT hide", self.conversation)
        self._activate("quote", (self.conversation, item))
        self.say(text)

    def toggle_reaction(self, emoji):
        """Presses a reaction that a message has already."""
        self._press(HISTORY, emoji)

    def send_clipboard(self):
        # The upload button is the only one that is named after its icon. It appears when Dino has found the upload service.
        self._wait(lambda: any((one["role"], one["name"]) == ("button", "GtkImage") for one in self._widgets(VIEW, HISTORY)), "the upload button")
        self._run("xdotool", "key", "ctrl+v")
        self._press(VIEW, "Send")
