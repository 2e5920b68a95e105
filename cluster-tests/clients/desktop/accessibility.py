"""Reads and presses the widgets of a GTK application through AT-SPI, the accessibility interface on D-Bus.

It is a separate program because only Debian's own Python has the bindings for D-Bus. Each line of its input is a JSON array
with the name of a function in `COMMANDS` and its arguments. It answers with a line that has the result, or null if a call
failed, as it does when a widget disappears while it is being read.
"""

import json
import sys

from gi.repository import Gio, GLib

APPLICATION = sys.argv[1]
ACCESSIBLE = "org.a11y.atspi.Accessible"
ROOT = "/org/a11y/atspi/accessible/root"
FOCUSED, VISIBLE = 1 << 12, 1 << 30
bus = Gio.bus_get_sync(Gio.BusType.SESSION)


def call(path, interface, method, arguments=None, owner=None):
    return bus.call_sync(owner or connection(), path, interface, method, arguments, None, 0, GLib.MAXINT, None).unpack()


def connection():
    """The application's connection for AT-SPI, which is not the one that owns its name."""
    return call(ROOT, ACCESSIBLE, "GetChildren", owner="org.a11y.atspi.Registry")[0][0][0]


def call_all(calls):
    """Makes the calls concurrently, because a round trip for each is slow on a busy machine."""
    owner, results = connection(), {}
    for index, one in enumerate(calls):
        bus.call(owner, *one, None, 0, GLib.MAXINT, None, lambda _, result, index=index: results.update({index: result}))
    while len(results) < len(calls):
        GLib.MainContext.default().iteration(True)
    return [bus.call_finish(results[index]).unpack()[0] for index in range(len(calls))]


def read(paths, leaves):
    """The visible ones of these widgets, with their descendants. Those with a name in `leaves` get no children."""
    if not paths:
        return {}
    name = GLib.Variant("(ss)", (ACCESSIBLE, "Name"))
    questions = [
        ("org.freedesktop.DBus.Properties", "Get", name),
        *((ACCESSIBLE, method, None) for method in ("GetRoleName", "GetState", "GetChildren")),
    ]
    answers = iter(call_all([(path, *question) for path in paths for question in questions]))
    widgets = {}
    for path in paths:
        name, role, (state, _), children = (next(answers) for _ in questions)
        if state & VISIBLE or path == ROOT:
            children = [] if name in leaves else [child for _, child in children]
            widgets[path] = {"path": path, "name": name, "role": role, "focused": bool(state & FOCUSED), "children": children}
    below = read([child for widget in widgets.values() for child in widget["children"]], leaves)
    for widget in widgets.values():
        widget["children"] = [below[child] for child in widget["children"] if child in below]
    return widgets


def tree(path, leaves):
    return read([path or ROOT], leaves).get(path or ROOT)


def press(path):
    return call(path, "org.a11y.atspi.Action", "DoAction", GLib.Variant("(i)", [0]))[0]


def invoke(method, arguments):
    """Calls a method of `org.freedesktop.Application`, with arguments in the text format of GVariant."""
    call("/" + APPLICATION.replace(".", "/"), "org.freedesktop.Application", method, GLib.Variant.parse(None, arguments), APPLICATION)
    return True


COMMANDS = {"tree": tree, "press": press, "invoke": invoke}

for line in sys.stdin:
    command, *arguments = json.loads(line)
    try:
        result = COMMANDS[command](*arguments)
    except (GLib.Error, IndexError):
        result = None
    print(json.dumps(result), flush=True)
