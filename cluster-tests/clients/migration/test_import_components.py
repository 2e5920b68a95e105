"""External components are imported from Openfire, and managed with the command line."""

import contextlib
import hashlib
import json
import re
import socket

import pytest

from harness.cli import run_cli
from harness.imports import NULL, decisions, notes
from harness.metrics import metric
from harness.node import DOMAIN, Node
from harness.openfire import ADMIN, run, run_import, write_dump
from harness.waiting import TIMEOUT

DEFAULT_SECRET = {"xmpp.component.defaultSecret": "the default"}


@pytest.fixture
def node():
    node = Node('[components]\nlisten = "127.0.0.1:0"').serving()
    yield node
    node.kill()


def row(subdomain, secret=NULL, permission="allowed", wildcard=0):
    return {"subdomain": subdomain, "wildcard": wildcard, "secret": secret, "permission": permission}


def dump_of(folder, properties, *rows):
    return write_dump(folder, properties, ofuser=[ADMIN], ofextcomponentconf=list(rows))


def names(node):
    return [one["name"] for one in node.api("GET", "/components", own=True).json()["components"]]


@contextlib.contextmanager
def handshake(node, name, secret):
    """Yields whether the handshake of XEP-0114 has succeeded, while the connection is open."""
    with socket.create_connection(("127.0.0.1", node.ports["components"]), TIMEOUT) as connection:

        def read(pattern):
            text = ""
            while not (found := re.search(pattern, text)):
                piece = connection.recv(4096)
                assert piece, text
                text += piece.decode()
            return found[1]

        namespaces = "xmlns='jabber:component:accept' xmlns:stream='http://etherx.jabber.org/streams'"
        connection.sendall(f"<stream:stream {namespaces} to='{name}.{DOMAIN}'>".encode())
        digest = hashlib.sha1((read(r""" id=['"]([^'"]+)['"]""") + secret).encode()).hexdigest()
        connection.sendall(f"<handshake>{digest}</handshake>".encode())
        yield read("<(handshake|not-authorized)") == "handshake"


def accepts(node, name, secret):
    with handshake(node, name, secret) as is_accepted:
        return is_accepted


def counts(kinds):
    return {outcome: count for outcome, count in kinds["components"].items() if count}


def test_allowed_components_keep_their_secret_or_the_default(node, tmp_path):
    rows = [row("irc", "its own"), row("sms.eu"), row("spam", "its own", "blocked"), row("bot%", "its own", wildcard=1), row("a b")]
    dump = dump_of(tmp_path, DEFAULT_SECRET, *rows)
    status, out, error = run_import("--check", dump)
    assert status == 0 and re.search(r"\b2 components", out), out + error
    assert "its own" not in out and "the default" not in out
    found = notes(dump)
    assert "blocked" in found[f"spam.{DOMAIN}"] and "wildcard" in found[f"bot%.{DOMAIN}"] and "not a valid subdomain" in found[f"a b.{DOMAIN}"]
    assert "[components] listen" in found["the component port"] and "5275 is Hearth's cluster port" in found["the component port"]
    assert "no default secret" in found["xmpp.component.defaultSecret"]

    assert counts(run(node, dump)) == {"new": 2}
    assert names(node) == ["irc", f"sms.eu.{DOMAIN}"]
    assert accepts(node, "irc", "its own") and not accepts(node, "irc", "the default")
    assert accepts(node, "sms.eu", "the default")
    assert node.api("GET", "/system/properties/xmpp.component.defaultSecret").status_code == 404
    assert "its own" not in node.api("GET", "/logs/security").text + "".join(node.log)


def test_a_component_without_a_secret_or_on_the_domain_of_a_service_is_reported(node, tmp_path):
    dump = dump_of(tmp_path, {}, row("irc"), row("conference", "its own"))
    assert "without a secret" in notes(dump)[f"irc.{DOMAIN}"]
    tally = json.loads(run_import("--json", dump, url=node.url)[1])["kinds"]["components"]
    ((name, reason),) = tally["reasons"]
    assert (tally["refused"], name) == (1, f"conference.{DOMAIN}") and "already belongs" in reason
    assert names(node) == []


def test_a_dry_run_changes_nothing_and_a_repeated_import_replaces_only_on_request(node, tmp_path):
    dump = dump_of(tmp_path, {}, row("irc", "imported"))
    status, out, error = run_import("--check", "--against-cluster", dump, url=node.url)
    assert status == 1 and re.search("components +1 new", out), out + error
    assert "components" not in run(node, dump, "--exclude", "settings")
    assert names(node) == []
    assert counts(run(node, dump)) == {"new": 1}
    assert counts(run(node, dump)) == {"same": 1}
    assert node.api("PUT", "/components/irc", own=True, json={"secret": "changed"}).status_code == 200
    assert counts(run(node, dump)) == {"different": 1, "differing": [f"irc.{DOMAIN}"]}
    assert accepts(node, "irc", "changed")
    assert counts(run(node, dump, "--replace")) == {"replaced": 1}
    assert accepts(node, "irc", "imported")


def test_guests_and_cors_settings_are_imported_and_the_report_names_the_web_listeners(node, tmp_path):
    properties = {"xmpp.auth.anonymous": "true", "httpbind.CORS.domains": "https://portal.example.org"}
    dump = write_dump(tmp_path, {**properties, "httpbind.port.plain": "7070"}, ofuser=[ADMIN])
    found = notes(dump)
    assert not decisions(dump) and "the component port" not in found
    assert "takes effect" in found["xmpp.auth.anonymous"] and "[web] listen or tls_listen" in found["BOSH"]
    run(node, dump)
    assert {key: node.api("GET", f"/system/properties/{key}").json()["value"] for key in properties} == properties


@pytest.mark.parametrize(("listed", "kept"), [("shop.example, https://portal.example.org", "https://portal.example.org"), ("shop.example", "")])
def test_origins_that_cannot_match_are_left_out_without_allowing_all(node, tmp_path, listed, kept):
    dump = write_dump(tmp_path, {"httpbind.CORS.domains": listed}, ofuser=[ADMIN])
    assert "cannot match" in notes(dump)["shop.example"] and not decisions(dump)
    run(node, dump)
    assert node.api("GET", "/system/properties/httpbind.CORS.domains").json().get("value", "") == kept


def test_a_guests_name_and_a_components_domain_are_refused_with_their_reasons(node, tmp_path):
    assert node.api("POST", "/components", own=True, json={"name": "irc", "secret": "secret"}).status_code == 201
    guest = {**ADMIN, "username": "00000175-2447-8fc6-957b-c90f129b08ec"}
    dump = write_dump(tmp_path, {}, ofuser=[guest], ofmucservice=[{"serviceid": 1, "subdomain": "irc"}])
    kinds = json.loads(run_import("--json", dump, url=node.url)[1])["kinds"]
    assert "reserved for guests" in kinds["users"]["reasons"][0][1] and "belongs to a component" in kinds["services"]["reasons"][0][1]


def test_the_command_line_manages_components(node, tmp_path):
    def component(*arguments, stdin=""):
        return run_cli(node, "component", *arguments, stdin=stdin)

    file = tmp_path / "secret"
    file.write_text("from a file\n")
    refused = component("create", "irc")
    assert refused.returncode != 0 and "--secret-file" in refused.stderr
    assert component("create", "irc", "--secret-file", file, "--dry-run").returncode == 0 and names(node) == []
    assert component("create", "irc", "--secret-file", file).returncode == 0
    assert component("list").stdout.splitlines()[1].split()[:2] == ["irc", f"irc.{DOMAIN}"]
    with handshake(node, "irc", "from a file"):
        shown = json.loads(component("show", "irc", "--json").stdout)
        assert shown["connected"] and shown["connectedSince"] >= shown["created"] and shown["queued"] == 0
        assert metric(node, f'hearth_component_connected{{component="irc.{DOMAIN}"}}') == 1
    assert component("set-secret", "irc", "--secret-file", "-", stdin="from a pipe\n").returncode == 0
    assert accepts(node, "irc", "from a pipe") and not accepts(node, "irc", "from a file")
    assert component("delete", "irc").returncode != 0 and names(node) == ["irc"]
    assert component("delete", "irc", "--yes").returncode == 0 and names(node) == []
    assert all(component("create", name, "--secret-file", file).returncode == 0 for name in "ab")
    partly = component("delete", "a", "nope", "b", "--yes")
    assert (partly.returncode, names(node)) == (3, ["b"]) and partly.stderr.endswith("(nope); already done: a; not attempted: b\n"), partly
