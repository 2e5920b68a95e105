"""Asks a server for all that `Contents` has left there."""

import contextlib
import itertools
import json
import re

import requests

from harness.contents import AWAY, MUC, PEOPLE, pubsub
from harness.waiting import eventually
from harness.xmpp.stanzas import ask_with_results, exchange, finish, stanzas


def without_use(text):
    """To ask with a key is to use it."""
    return re.sub('"used":"[^"]*"', '"used":null', text)


def got(node, path):
    """Status and text of an answer, as soon as the node can give one. It tells what this node has, not its leader."""
    headers = {"X-Hearth-Consistency": "local"}

    def answer():
        found = node.api("GET", path, own=path.startswith(("/keys", "/audit")), accept="application/json, application/xml", headers=headers)
        return [found.status_code, without_use(found.text)] if found.status_code != 503 else None

    return eventually(answer, path)


def lists(node):
    """What is about the whole server."""
    paths = ("/users", "/users?propertyKey=shift", "/groups", "/chatservices", "/chatrooms?type=all", "/logs/security?limit=10000", "/audit/verification", "/keys")
    found = {f"GET {path}": got(node, path) for path in paths}
    # Later releases may know more properties.
    listed = json.loads(got(node, "/system/properties")[1])["property"]
    found["GET /system/properties"] = {one["key"]: one.get("value") for one in listed if re.match("lamp|stove|register|xmpp.domain", one["key"])}
    return found


def unread(run, node):
    """How much people have missed since they were online last: to be asked first."""
    return {path: got(node, path) for user in (*AWAY, "ann") for path in [f"/archive/messages/unread/{run.jid(user)}"]}


def await_end_of_sessions(run, node):
    """A session, and so its place in a room, can outlast its connection for a moment."""
    own = {run.jid(user) for user in PEOPLE}
    eventually(lambda: not own & set(re.findall('"sessionId":"([^/]*)', got(node, "/sessions")[1])), "the end of all sessions")


def answers(run, node):
    """What a node says of it, by question."""
    await_end_of_sessions(run, node)
    run.nodes = itertools.repeat(node)
    found = {f"GET {path}": got(node, path) for path in paths(run)}
    for name, secret in run.secrets.items():
        answer = requests.get(f"{node.url}/hearth/v1/keys/self", headers={"Authorization": f"Bearer {secret}"}, timeout=60)
        found[f"key {name}"] = [answer.status_code, without_use(answer.text)]
    once = {"username": run.name("once"), "password": "secret"}
    for outcome in ("done", "refused"):
        answer = node.api("POST", "/users", json=once, headers={"Idempotency-Key": f"{outcome}{run.mark}"})
        found[f"again {outcome}{run.mark}"] = [answer.status_code, answer.text]
    for user in PEOPLE:
        with asking(run, user) as client:
            for name, question in questions(run, user):
                found[f"{run.name(user)} {name}"] = stanzas("".join(ask_with_results(client, *question)))
    return found


def arrivals(run, node):
    """What people find when they come back: it is told only once."""
    run.nodes, found = itertools.repeat(node), {}
    for user in PEOPLE:
        with asking(run, user) as client:
            client.send("<presence/>")
            came = []
            while user in AWAY and not any(stanza.body == f"and this, {user}" for stanza in came):
                came += client.collect("message")
            came = stanzas("".join(came + exchange(client)))
            found[f"{run.name(user)} finds"] = [text for text in came if text.startswith("<message") or "type='subscribe'" in text]
        await_end_of_sessions(run, node)
        with asking(run, user) as client:
            client.send(f"<presence to='{run.room('tea')}/{user}'><x xmlns='{MUC}'/></presence>")
            came = exchange(client)
            if not any(stanza.error or stanza.matches("message", child="subject") for stanza in came):
                came += client.collect("message", child="subject")
            # The response to the ping can overtake the room's history.
            came.sort(key=lambda stanza: stanza.matches("iq", id="ask"))
            found[f"{run.name(user)} enters"] = stanzas("".join(came))
    return found


def asking(run, user):
    """A client of somebody who asks for what is his."""
    return contextlib.closing(Closing(run.log_in(user, "ask", "other" if user == "ivy" else "secret")))


def paths(run):
    """What the API is asked for."""
    mark, people = run.mark, ("ann", "bob", "cid", "dee", "eve", "fay", "gil", "gus", "gustav", "hal", "ivy", "jörg", "own", "once")
    for user in people:
        yield from (f"/users/{user}{mark}{more}" for more in ("", "/groups", "/roster", "/vcard"))
    yield from (f"/groups/{group}{mark}" for group in ("Crew", "Staff", "Gone", "New"))
    yield from (f"/chatrooms/{room}{mark}" for room in ("shed", "ends", "goes", "new"))
    for room in ("tea", "hall", "barn", "stays"):
        yield from (f"/chatrooms/{room}{mark}{more}" for more in ("", "/owners", "/admins", "/members", "/outcasts", "/chathistory", "/occupants"))
    yield f"/chatrooms/vault{mark}?servicename=club{mark}"
    yield f"/chatrooms?type=all&servicename=club{mark}"
    yield from (f"/system/properties/{key}" for key in (f"lamp{mark}", f"lamp{mark}.colour", f"stove{mark}", f"stove{mark}.heat.most"))
    yield from (f"/keys/{key}{mark}" for key in ("portal", "agent", "gone"))


def questions(run, user):
    """What a client asks for, with a name for each question."""
    tea = run.room("tea")
    archive = "<query xmlns='urn:xmpp:mam:2'><set xmlns='http://jabber.org/protocol/rsm'><max>100</max></set></query>"
    yield "roster", ("<query xmlns='jabber:iq:roster'/>",)
    yield "bookmarks", ("<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'/></query>",)
    yield "notes", ("<query xmlns='jabber:iq:private'><notes xmlns='example:notes'/></query>",)
    yield "blocked", ("<blocklist xmlns='urn:xmpp:blocking'/>",)
    yield "vcard", ("<vCard xmlns='vcard-temp'/>",)
    yield "archive", (archive, "", "set")
    yield "archive of tea", (archive, tea, "set")
    yield "own nickname", ("<query xmlns='jabber:iq:register'/>", tea)
    yield "reserved nickname", ("<query xmlns='http://jabber.org/protocol/disco#info' node='x-roomuser-item'/>", tea)
    yield "configuration", (f"<query xmlns='{MUC}#owner'/>", tea)
    yield "outcasts", (f"<query xmlns='{MUC}#admin'><item affiliation='outcast'/></query>", tea)
    if run.store_format >= 2:
        yield from pubsub.questions(run)


class Closing:
    """A client that leaves in order at its end."""

    def __init__(self, client):
        self.client = client

    def __getattr__(self, name):
        return getattr(self.client, name)

    def close(self):
        finish(self.client)


def everything(runs, node):
    """All answers, when these runs are all that there is. Afterwards nothing waits for anybody."""
    found = lists(node)
    for ask_all in (unread, answers, arrivals):
        for run in runs:
            found |= ask_all(run, node)
    return found
