"""Each checker accepts a correct history, and rejects it after one change."""

import copy

import pytest

from harness.metrics import memory_parts
from stress import schedule
from stress.company import Options
from stress.discovery import modules
from stress.history import History
from stress.report import figures

pytestmark = pytest.mark.smoke

CHECKERS = modules("checkers")
MESSAGE = {"kind": "sent", "sender": "ann", "readers": ["bob"], "stores": ["archive"], "listeners": [], "may_repeat": False}
FAULT = {"kind": "fault", "is_harmless": False}
STATUS = {"kind": "status", "node": 0, "summary": ""}
CHANGE = {"kind": "change", "conversation": "bob with ann", "is_followed": True}
SHOWN = {"kind": "shown", "route": "users/bob"}
COUNTED = {"kind": "counted", "conversation": "bob with ann", "total": 3, "counts": [1, 2]}
DRAFT, EDITED, FINAL = ({"body": body, "metadata": {"ticket": 1}} for body in ("draft", "edited", "final"))
BOOKMARKS = {"kind": "bookmarks", "protocol": "XEP-0402", "own": {"tea": "Mine"}, "shared": {"tea": "Tea", "sales": "Sales"}}
RETRACTED = {"retracted": True}
LOST = {"kind": "resumption", "client": "bob", "hours": 36, "nodes": [1, 0], "is_resumed": False}
MEMORY = {"kind": "memory", "node": 0, "is_old": False, "mib": 400, "peak_mib": 710, "mapped_mib": 800, "parts": {}}
NOTIFICATION = {"kind": "notification", "id": "members-3", "check": "members", "node": 2, "sender": 0, "message": ""}
CORRECT = {
    "first sent": MESSAGE | {"at": 1, "text": "one"},
    "first acknowledged": {"kind": "acknowledged", "at": 2, "text": "one"},
    "revocation": {"kind": "revoked", "at": 3, "reader": "key"},
    "second sent": MESSAGE | {"at": 4, "text": "two"},
    "second acknowledged": {"kind": "acknowledged", "at": 5, "text": "two"},
    "unacknowledged": MESSAGE | {"at": 6, "text": "three"},
    "first read": {"kind": "read", "reader": "bob", "text": "one", "id": "a"},
    "second read": {"kind": "read", "reader": "bob", "text": "two", "id": "b"},
    "redelivery": {"kind": "read", "reader": "bob", "text": "one", "id": "a"},
    "read with the key": {"kind": "read", "reader": "key at node 1", "text": "one", "id": None},
    "archive": {"kind": "stored", "store": "archive", "node": 0, "texts": ["one", "two", "three"]},
    "other archive": {"kind": "stored", "store": "archive", "node": 1, "texts": ["one", "two", "three"]},
    "upload": {"kind": "uploaded", "url": "photo", "digest": "a"},
    "download": {"kind": "downloaded", "url": "photo", "node": 0, "status": 200, "digest": "a", "is_final": True},
    "registers": {"kind": "registers", "is_linearizable": True, "output": "a stale read"},
    "fault": FAULT | {"at": 100, "until": 110, "name": "io_error", "nodes": [1], "ends_process": True},
    "exit": {"kind": "exit", "at": 105, "node": 1, "status": 1, "last_line": ""},
    "lasting outage": FAULT | {"at": -200, "active": (-200, -160), "until": -155, "name": "freeze", "nodes": [2], "ends_process": False},
    "alarm": NOTIFICATION | {"at": -185, "status": "firing"},
    "all-clear": NOTIFICATION | {"at": -150, "status": "resolved"},
    "lasting warning": NOTIFICATION | {"at": -140, "status": "firing", "id": "backup", "check": "backup", "node": None},
    "final findings": {"kind": "final findings", "checks": ["backup"]},
    "later fault": FAULT | {"at": 135, "until": 136, "name": "kill", "nodes": [2], "ends_process": True},
    "silence": {"kind": "disconnected", "at": 150, "client": "eve", "node": 1, "reason": "TimeoutError()"},
    "disconnection": {"kind": "disconnected", "at": 105, "client": "bob", "node": 1, "reason": ""},
    "days": FAULT | {"at": 300, "until": 310, "name": "days", "nodes": [0, 1, 2], "ends_process": False},
    "lost session": LOST | {"since": 90, "woke": 319, "at": 320},
    "lost while detaching": LOST | {"since": 299, "woke": 349, "at": 350},
    "lost while resuming": LOST | {"since": 200, "woke": 299, "at": 301},
    "first probe": {"kind": "probe", "at": 200, "since": 200, "node": 0, "is_live": True},
    "last probe": {"kind": "probe", "at": 240, "since": 205, "node": 0, "is_live": True},
    "last write": {"kind": "written", "at": 100, "node": 0},
    "early status": STATUS | {"since": 110, "at": 111, "is_healthy": True},
    "late status": STATUS | {"since": 120, "at": 121, "is_healthy": False},
    "next write": {"kind": "written", "at": 140, "node": 0},
    **{f"write at node {node}": {"kind": "written", "at": 140, "node": node} for node in (1, 2)},
    **{f"login at node {node}": {"kind": "logged in", "at": 139, "node": node} for node in (0, 1)},
    "login soon after the status": {"kind": "logged in", "at": 150, "node": 2},
    "status at the end": STATUS | {"since": 141, "at": 142, "is_healthy": True},
    "recovery": {"kind": "recovery", "since": 140, "complaints": ["", "", ""]},
    "views": {"kind": "views", "differences": {}},
    "response": {"kind": "allowed", "text": "GET /users: 500"},
    "failure": {"kind": "failed", "at": 135, "since": 125, "text": "a backup", "reason": ""},
    "bounced": MESSAGE | {"at": 105, "text": "four"},
    "bounce": {"kind": "refused", "at": 170, "text": "four", "reason": ""},
    "said in a room": MESSAGE | {"at": 104, "text": "five", "readers": [], "stores": [], "listeners": ["bob"]},
    "acknowledged by the room": {"kind": "acknowledged", "at": 105, "text": "five"},
    "first memory": MEMORY | {"at": 0, "mib": 100, "peak_mib": 100, "parts": {"unexplained": 50}},
    "burst": MEMORY | {"at": 100, "mib": 700, "parts": {"sessions": 100, "unexplained": 600}},
    "after the burst": MEMORY | {"at": 200, "mib": 200},
    "after a restart": MEMORY | {"at": 300, "mib": 100, "parts": {"unexplained": 60}},
    "burst after an outage": MEMORY | {"at": 500, "parts": {"unexplained": 300}},
    "full caches": MEMORY | {"at": 630, "parts": {"unexplained": 100}},
    "old node": MEMORY | {"at": 0, "node": 1, "is_old": True, "mib": 100},
    "grown old node": MEMORY | {"at": 200, "node": 1, "is_old": True, "mib": 700},
    "expectation": {"kind": "expected", "at": 400, "name": "backups", "kinds": ["backup"]},
    "progress": {"kind": "backup", "at": 410, "workload": "backups"},
    "replica": {"kind": "replica", "checksum": "a", "is_audit_intact": True},
    "other replica": {"kind": "replica", "checksum": "a", "is_audit_intact": True},
    "backup": {"kind": "restored", "since": 3, "error": None, "store": "archive", "texts": ["one"]},
    "restored archive": {"kind": "archive restored", "error": None, "is_audit_intact": True},
    "restored messages": {"kind": "stored", "store": "archive", "node": "restored", "texts": ["one", "two", "three"]},
    "replay": {"kind": "replayed", "index": 90, "periods": [{"firstIndex": 5, "lastIndex": 91, "bases": 2}], "gaps": [], "problems": []},
    "draft": CHANGE | {"at": 1, "done": 2, "id": "a", "content": DRAFT},
    "edit": CHANGE | {"at": 3, "done": 6, "id": "a", "content": EDITED},
    "mistake": CHANGE | {"at": 7, "done": 8, "id": "b", "content": {"body": "oops"}},
    "question": CHANGE | {"at": 9, "done": 10, "id": "c", "content": {"body": "why?"}},
    "mark": {"kind": "marked", "conversation": "bob with ann", "at": 13, "done": 16, "up_to": "a"},
    "retraction": CHANGE | {"at": 19, "done": 20, "id": "b", "content": RETRACTED},
    "edit that timed out": CHANGE | {"at": 23, "done": None, "id": "a", "content": FINAL},
    "message that timed out": CHANGE | {"at": 30, "done": None, "id": None, "content": {"body": "hello?"}},
    "read during the edit": SHOWN | {"since": 4, "at": 7, "id": "a", "content": DRAFT},
    "read after the edit": SHOWN | {"since": 7, "at": 8, "id": "a", "content": EDITED},
    "read after the retraction": SHOWN | {"since": 21, "at": 22, "id": "b", "content": RETRACTED},
    "read before the late edit": SHOWN | {"since": 24, "at": 25, "id": "a", "content": EDITED},
    "read of the late edit": SHOWN | {"since": 26, "at": 27, "id": "a", "content": FINAL},
    "last read": SHOWN | {"since": 28, "at": 29, "id": "a", "content": FINAL},
    "read of the late message": SHOWN | {"since": 31, "at": 32, "id": "d", "content": {"body": "hello?"}},
    "list": {"kind": "listed", "route": "users/bob", "conversation": "bob with ann", "ids": ["a", "b", "c", "d"]},
    "draft in the feed": {"kind": "reported", "type": "messages.created", "id": "a", "content": DRAFT},
    "edit in the feed": {"kind": "reported", "type": "messages.updated", "id": "a", "content": EDITED},
    "question in the feed": {"kind": "reported", "type": "messages.created", "id": "c", "content": {"body": "why?"}},
    "retraction in the feed": {"kind": "reported", "type": "messages.deleted", "id": "b", "content": RETRACTED},
    "late message in the feed": {"kind": "reported", "type": "messages.created", "id": "d", "content": {"body": "hello?"}},
    "end of the feed": {"kind": "followed"},
    "count after the edit": COUNTED | {"since": 11, "at": 12, "unread": 3},
    "count during the mark": COUNTED | {"since": 14, "at": 17, "unread": 3},
    "count after the mark": COUNTED | {"since": 17, "at": 18, "unread": 2},
    "count after the retraction": COUNTED | {"since": 21, "at": 22, "unread": 1},
    "count without the late message": COUNTED | {"since": 31, "at": 31, "unread": 1},
    "last count": COUNTED | {"since": 40, "at": 41, "unread": 2},
    "own message": {"kind": "disclosed", "route": "the feed", "id": "a", "parties": ["ann", "bob"], "own": ["bob", "room"]},
    "another's archive": {"kind": "denied", "route": "users/ann/messages"},
    "switch": {"kind": "switched off", "clock": 1000},
    "secret sent": MESSAGE | {"at": 50, "text": "secret", "readers": [], "stores": []},
    "secret acknowledged": {"kind": "acknowledged", "at": 51, "text": "secret"},
    "secret": {"kind": "unarchived", "text": "secret"},
    "secret that timed out": {"kind": "unarchived", "text": "three"},
    "expiry": {"kind": "expired", "reader": "feed", "clock": 90_000},
    "crib sent": MESSAGE | {"at": 60, "text": "crib", "readers": [], "stores": []},
    "crib blocked": {"kind": "blocked", "text": "crib"},
    "crib acknowledged": {"kind": "acknowledged", "at": 61, "text": "crib"},
    "crib": {"kind": "forbidden", "text": "crib"},
    "crib that timed out": {"kind": "forbidden", "text": "three"},
    "member's bookmarks": BOOKMARKS | {"is_member": True, "seen": [("sales", "Sales"), ("tea", "Mine")]},
    "former member's bookmarks": BOOKMARKS | {"is_member": False, "seen": [("tea", "Mine")]},
    "search": {"kind": "searched", "since": 4, "at": 70, "criteria": {}, "stores": ["archive"], "texts": ["one", "three"]},
}
MISTAKES = [
    ("archiving", "archive", {"texts": ["one", "two", "secret"]}),
    ("archiving", "expiry", {"clock": 80_000}),
    ("availability", "write at node 1", {"node": 0}),
    ("availability", "write at node 2", {"at": 105}),
    ("availability", "login at node 0", {"kind": "lost"}),
    ("availability", "login soon after the status", {"at": 155}),
    ("backup", "backup", {"texts": []}),
    ("backup", "backup", {"error": "truncated"}),
    ("bookmarks", "member's bookmarks", {"is_member": False}),
    ("bookmarks", "member's bookmarks", {"seen": [("sales", "Sales"), ("tea", "Tea")]}),
    ("bookmarks", "former member's bookmarks", {"is_member": True}),
    ("bookmarks", "former member's bookmarks", {"seen": []}),
    ("bookmarks", "former member's bookmarks", {"seen": [("tea", "Mine")] * 2}),
    ("continuous_backup", "restored archive", {"error": "a file is missing"}),
    ("continuous_backup", "restored archive", {"is_audit_intact": False}),
    ("continuous_backup", "replay", {"problems": ["the replay differs from the next base"]}),
    ("continuous_backup", "replay", {"periods": [{"firstIndex": 5, "lastIndex": 80}, {"firstIndex": 90, "lastIndex": 91}]}),
    ("files", "download", {"digest": "b"}),
    ("files", "download", {"status": 404, "is_final": False}),
    ("files", "download", {"status": 503}),
    ("isolation", "own message", {"parties": ["ann", "eve"]}),
    ("isolation", "another's archive", {"kind": "admitted"}),
    ("linearizability", "registers", {"is_linearizable": False}),
    ("memory", "after the burst", {"mib": 700}),
    ("memory", "full caches", {"parts": {"unexplained": 300}}),
    ("memory", "old node", {"is_old": False}),
    ("messages", "said in a room", {"listeners": ["ann"]}),
    ("messages", "said in a room", {"stores": ["never read"]}),
    ("messages", "second read", {"reader": "eve"}),
    ("messages", "first read", {"text": "two", "id": "b"}),
    ("messages", "redelivery", {"id": "c"}),
    ("messages", "archive", {"texts": ["one"]}),
    ("messages", "archive", {"texts": ["two", "one"]}),
    ("messages", "archive", {"texts": ["one", "two", "three", "three"]}),
    ("messages", "restored messages", {"texts": ["one"]}),
    ("presence", "views", {"differences": {"bob": "lacks ann"}}),
    ("processes", "exit", {"node": 0}),
    ("processes", "exit", {"at": 200}),
    ("processes", "exit", {"status": -6}),
    ("processes", "last probe", {"is_live": False}),
    ("progress", "progress", {"at": 390}),
    ("progress", "progress", {"workload": "jobs"}),
    ("replicas", "replica", {"checksum": "b"}),
    ("replicas", "replica", {"is_audit_intact": False}),
    ("replicas", "archive", {"texts": ["one", "two"]}),
    ("responses", "response", {"kind": "unexpected"}),
    ("responses", "failure", {"at": 200, "since": 190}),
    ("responses", "bounced", {"at": 10, "text": "other"}),
    ("revocation", "read with the key", {"text": "two"}),
    ("rules", "crib blocked", {"kind": "lost"}),
    ("rules", "crib", {"kind": "allowed"}),
    ("rules", "redelivery", {"text": "crib"}),
    ("rules", "archive", {"texts": ["one", "two", "crib"]}),
    ("search", "search", {"since": 6}),
    ("search", "search", {"stores": ["room"]}),
    ("search", "search", {"texts": ["one", "one"]}),
    ("search", "search", {"texts": ["one", "secret"]}),
    ("search", "search", {"texts": ["one", "crib"]}),
    ("sessions", "disconnection", {"node": 2}),
    ("sessions", "fault", {"is_harmless": True}),
    ("sessions", "silence", {"reason": "ConnectionAbortedError()"}),
    ("sessions", "silence", {"node": 0}),
    ("sessions", "lost session", {"since": 290}),
    ("sessions", "lost while detaching", {"since": 320}),
    ("sessions", "lost while resuming", {"at": 299.5}),
    ("status", "late status", {"is_healthy": True}),
    ("status", "status at the end", {"since": 160, "at": 161}),
    ("status", "recovery", {"complaints": ["", "Degraded", ""]}),
    ("unread", "count after the edit", {"unread": 4}),
    ("unread", "count after the edit", {"unread": 2}),
    ("unread", "count during the mark", {"unread": 1}),
    ("unread", "count after the mark", {"unread": 3}),
    ("unread", "count after the retraction", {"unread": 2}),
    ("unread", "last count", {"unread": 0}),
    ("unread", "last count", {"unread": 3}),
    ("unread", "last count", {"total": 4}),
    ("notifications", "alarm", {"kind": "lost"}),
    ("notifications", "alarm", {"node": 1}),
    ("notifications", "all-clear", {"at": -170}),
    ("notifications", "all-clear", {"id": "members-2"}),
    ("notifications", "final findings", {"checks": []}),
    ("updates", "draft in the feed", {"content": {"body": "draft"}}),
    ("updates", "question in the feed", {"kind": "lost"}),
    ("updates", "edit in the feed", {"kind": "lost"}),
    ("updates", "retraction in the feed", {"kind": "lost"}),
    ("updates", "edit that timed out", {"done": 24}),
    ("updates", "late message in the feed", {"type": "messages.deleted", "id": "b"}),
    ("versions", "read after the edit", {"content": DRAFT}),
    ("versions", "read after the edit", {"content": {"body": "edited"}}),
    ("versions", "read after the edit", {"content": FINAL}),
    ("versions", "read after the retraction", {"content": {"body": "oops"}}),
    ("versions", "last read", {"content": EDITED}),
    ("versions", "read of the late message", {"content": EDITED}),
    ("versions", "list", {"ids": ["b", "c"]}),
    ("versions", "list", {"ids": ["a", "a", "b", "c"]}),
]


def history_of(events):
    history = History(3)
    for event in events.values():
        history.record(**event)
    return history


def violations(checker, events):
    return list(CHECKERS[checker].violations(history_of(events)))


def test_the_report_has_the_peak_of_each_node_and_its_parts():
    parts = memory_parts('hearth_memory_bytes{part="sessions"} 100\nhearth_memory_bytes{part="unexplained"} 6e2\nhearth_other 1\n')
    assert parts == CORRECT["burst"]["parts"]
    assert list(figures(history_of(CORRECT)))[2:] == [
        "Continuous backup: 90 entries, 1 bases, 0 gaps, 0 kills",
        "Peak memory of node 1 on the last release: 710 MiB resident (by 0 s), 800 MiB mapped",
        "Peak memory of node 0: 710 MiB resident (by 100 s), 800 MiB mapped",
        "  Parts of the highest sample (700 MiB at 100 s): unexplained 600, sessions 100",
        "  Unexplained: 50 MiB at first, 600 at most, 100 at the end",
    ]


@pytest.mark.parametrize("checker", CHECKERS)
def test_a_correct_history_is_accepted(checker):
    assert violations(checker, CORRECT) == []
    assert checker in {name for name, *_ in MISTAKES}


@pytest.mark.parametrize(("checker", "event", "change"), MISTAKES)
def test_a_wrong_history_is_rejected(checker, event, change):
    events = copy.deepcopy(CORRECT)
    events[event] |= change
    assert violations(checker, events)


@pytest.mark.parametrize("nodes", [1, 3])
def test_a_schedule_follows_from_its_seed_and_destroys_only_a_minority_of_the_copies(nodes):
    for seed in range(20):
        options = Options(minutes=10, seed=seed, nodes=nodes, users=100, binary="new", old="old", traffic="")
        drawn = schedule.draw(options)
        assert drawn == schedule.draw(options)
        damaged = {node for steps in drawn.rounds for step in steps if schedule.FAULTS[step.name].destroys_data for node in step.nodes}
        assert len(damaged) == nodes // 2
        assert all(2 * len(step.nodes) < nodes for steps in drawn.rounds for step in steps if step.name == "clock_step")
