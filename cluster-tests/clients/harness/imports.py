"""Rows for generated dumps, and readers of import reports and archives."""

import base64
import hashlib
import json
import time

from harness.node import DOMAIN
from harness.openfire import run_import
from harness.xmpp.client import Raw
from harness.xmpp.stanzas import ask_with_results, finish

NULL = r"\N"

LDAP = {f"provider.{kind.lower()}.className": f"org.jivesoftware.openfire.ldap.Ldap{kind}Provider" for kind in ("User", "Auth", "Group")}

EXTERNAL_USERS = {"provider.user.className": "org.jivesoftware.openfire.user.JDBCUserProvider"}
ROOM = f"tea@conference.{DOMAIN}"
SERVICE = [{"serviceid": 1, "subdomain": "conference"}]


def notes(dump):
    """The report's reasons, by what they are about."""
    report = json.loads(run_import("--check", "--json", dump)[1])
    return {what: note["why"] for note in report["notTakenOver"] for what in note["what"]}


def message(sender, recipient, body):
    sender, recipient = f"{sender}@{DOMAIN}", f"{recipient}@{DOMAIN}"
    stanza = f'<message from="{sender}/a" to="{recipient}" type="chat"><body>{body}</body></message>'
    return {"fromjid": sender, "tojid": recipient, "sentdate": int(time.time() - 3600) * 1000, "stanza": stanza, "body": body}


def decisions(dump):
    status, out, error = run_import("--check", "--json", dump)
    assert out, error
    found = {what for note in json.loads(out)["decideFirst"] for what in note["what"]}
    assert status == bool(found)
    return found


def warnings(dump):
    report = json.loads(run_import("--check", "--json", dump)[1])
    return {what for note in report["notTakenOver"] if note.get("warning") for what in note["what"]}


def login(node, user):
    return Raw(node).start_tls().login(user)


def page(client, paging="", start=None, to=""):
    """The ids and bodies of one page of the archive, and whether it is the last."""
    stamp = start and time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(start / 1000))
    fields = f"<field var='FORM_TYPE'><value>urn:xmpp:mam:2</value></field><field var='start'><value>{stamp}</value></field>"
    form = f"<x xmlns='jabber:x:data' type='submit'>{fields}</x>" if start else ""
    query = f"<query xmlns='urn:xmpp:mam:2'>{form}<set xmlns='http://jabber.org/protocol/rsm'>{paging}</set></query>"
    *results, reply = ask_with_results(client, query, to, "set")
    assert reply.get("type") == "result", reply
    return [(one.all("result")[0].get("id"), one.all("body")[0].text) for one in results], reply.all("fin")[0].get("complete") == "true"


def archive(node, user, **options):
    client, found, is_complete = login(node, user), [], False
    while not is_complete:
        more, is_complete = page(client, "<max>90</max>" + (f"<after>{found[-1][0]}</after>" if found else ""), **options)
        found += more
    finish(client)
    return [body for _, body in found]


def compare(node, dump):
    status, out, error = run_import("--check", "--against-cluster", "--json", dump, url=node.url)
    assert out, error
    return status, json.loads(out)["kinds"]


def counts(tally):
    return {name: count for name, count in tally.items() if count and isinstance(count, int)}


def group_jid(name):
    return f"{base64.b32hexencode(name.encode()).decode().lower()}@{DOMAIN}/{hashlib.md5(name.encode()).hexdigest()}"
