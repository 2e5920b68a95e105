"""`hearth export --for` loads in real ejabberd and Prosody servers, and users log in there."""

import base64
import contextlib
import glob
import os
import pathlib
import re
import shutil
import stat
import subprocess
import types

import pytest

from harness.cli import run_cli
from harness.node import DOMAIN, PASSWORD, Node, is_listening
from harness.paths import ROOT
from harness.ports import free_ports
from harness.servers.peers import ERLANG
from harness.waiting import eventually
from harness.xmpp.client import HEADER, Raw, wait_for_pubsub
from harness.xmpp.stanzas import ask, change, finish

MANUAL = ROOT / "docs/guides/export.md"
PASSWORDS = {"admin": PASSWORD, "ann": "secret", "bob": "secret", "zoë": "pässwörd"}
NICK = "<nick xmlns='http://jabber.org/protocol/nick'>Annie</nick>"

BOOKMARKS = "urn:xmpp:bookmarks:1"
ROOM = f"tea@conference.{DOMAIN}"


@pytest.fixture(scope="module")
def source():
    node = Node().serving()
    for name, password in {**PASSWORDS, "locked": "secret"}.items():
        assert name == "admin" or node.api("POST", "/users", json={"username": name, "password": password}).status_code == 201
    assert node.api("POST", "/lockouts/locked").ok
    wait_for_pubsub(node, "ann")
    ann = Raw(node).start_tls().login("ann")
    change(ann, f"<query xmlns='jabber:iq:roster'><item jid='bob@{DOMAIN}' name='Bob &amp; Co'><group>Crew</group></item></query>")
    change(ann, "<vCard xmlns='vcard-temp'><FN>Ann Öst</FN></vCard>")
    change(ann, "<query xmlns='jabber:iq:private'><note xmlns='urn:example'>milk</note></query>")
    change(ann, "<block xmlns='urn:xmpp:blocking'><item jid='eve@example.com'/></block>")
    change(
        ann,
        f"<pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='http://jabber.org/protocol/nick'><item id='a'>{NICK}</item></publish></pubsub>",
    )
    # ann has a list with a web page, as an older client stores it. zoë has only an item of the bookmarks node.
    room = "name='Tea &amp; cake' autojoin='true'><nick>Me</nick><password>earl</password></conference>"
    page = "<url name='Menu' url='https://example.org/menu'/>"
    change(ann, f"<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'>{page}<conference jid='{ROOM}' {room}</storage></query>")
    zoe = Raw(node).start_tls()
    zoe.plain("zoë", PASSWORDS["zoë"])
    zoe.bind()
    item = f"<item id='{ROOM}'><conference xmlns='{BOOKMARKS}' {room}</item>"
    change(zoe, f"<pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='{BOOKMARKS}'>{item}</publish></pubsub>")
    finish(zoe)
    ann.send(f"<presence type='subscribe' to='bob@{DOMAIN}'/><message type='chat' to='bob@{DOMAIN}'><body>see you</body></message>")
    finish(ann)
    yield node
    assert node.stop() == 0, "".join(node.log)


def export(node, *arguments):
    return run_cli(node, "export", *arguments, timeout=None)


@contextlib.contextmanager
def running(command, directory, environment=None):
    """Runs a server, and yields a function that returns its output."""
    log = directory / "output.log"
    with log.open("w") as output:
        process = subprocess.Popen(
            command, cwd=directory, env={**os.environ, **(environment or {})}, stdin=subprocess.DEVNULL, stdout=output, stderr=output
        )
    try:
        yield lambda: log.read_text(errors="replace")
    finally:
        process.kill()
        process.wait()
        print(log.read_text(errors="replace"))


def login(port, user, password):
    """A bound session, or None if the password is refused."""
    client = Raw(types.SimpleNamespace(ports={"starttls": port}))
    client.send(HEADER).until("</stream:features>")
    message = base64.b64encode(f"\0{user}\0{password}".encode()).decode()
    client.send(f"<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{message}</auth>")
    if "<success" not in client.until("xmpp-sasl"):
        return None
    client.until(">")
    client.bind()
    return client


def check_accounts(port):
    """Checks what both servers import, and returns the sessions."""
    sessions = {user: login(port, user, password) for user, password in PASSWORDS.items()}
    assert all(sessions.values()), sessions
    assert not login(port, "ann", "wrong")
    assert not login(port, "locked", "secret")
    assert not login(port, "locked", "")
    assert "Bob &amp; Co" in ask(sessions["ann"], "<query xmlns='jabber:iq:roster'/>")
    assert "Ann Öst" in ask(sessions["ann"], "<vCard xmlns='vcard-temp'/>")
    assert "milk" in ask(sessions["ann"], "<query xmlns='jabber:iq:private'><note xmlns='urn:example'/></query>")
    for user, pages in {"ann": ["Menu"], "zoë": []}.items():
        answer = ask(sessions[user], "<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'/></query>")
        (room,) = answer.all("conference")
        assert room.attrib == {"jid": ROOM, "name": "Tea & cake", "autojoin": "true"}
        assert (room.findtext("{*}nick"), room.findtext("{*}password")) == ("Me", "earl")
        assert [page.get("name") for page in answer.all("url")] == pages
    return sessions


@pytest.mark.needs("ejabberd")
def test_everyone_logs_in_to_ejabberd(source, tmp_path):
    installed = glob.glob("/usr/lib/*/ejabberd-*/ebin")
    done = export(source, "--for", "ejabberd", tmp_path / "users.xml")
    assert done.returncode == 0 and "without their password: locked" in done.stderr, done.stderr
    assert "urn:xmpp:json:0" not in (tmp_path / "users.xml").read_text("utf-8")
    (port,) = free_ports(1)
    modules = ", ".join(f"mod_{name}: {{}}" for name in ("roster", "vcard", "private", "privacy", "blocking", "offline", "ping"))
    (tmp_path / "ejabberd.yml").write_text(
        f"hosts: [{DOMAIN}]\nauth_password_format: scram\nacme: {{auto: false}}\ns2s_access: none\n"
        f"listen: [{{port: {port}, ip: 127.0.0.1, module: ejabberd_c2s}}]\nmodules: {{{modules}}}\n"
    )
    environment = {
        "ERL_LIBS": str(pathlib.Path(installed[0]).parents[1]),
        "EJABBERD_CONFIG_PATH": str(tmp_path / "ejabberd.yml"),
        "EJABBERD_LOG_PATH": str(tmp_path / "ejabberd.log"),
        "HOME": str(tmp_path),
    }
    # This is the function behind `ejabberdctl import_piefxis`, which would need a system user and epmd.
    load = 'io:format("imported: ~p~n", [catch ejabberd_piefxis:import_file(<<"users.xml">>)])'
    with running([*ERLANG, "-mnesia", "dir", '"database"', "-s", "ejabberd", "-eval", load], tmp_path, environment) as output:
        assert eventually(lambda: re.search("imported: (.*)\n", output()), "the import")[1] == "ok"
        sessions = check_accounts(port)
        assert "eve@example.com" in ask(sessions["ann"], "<blocklist xmlns='urn:xmpp:blocking'/>")
        assert "see you" in sessions["bob"].send("<presence/>").expect("message")


@pytest.mark.needs("prosody")
def test_everyone_logs_in_to_prosody(source, tmp_path):
    data = tmp_path / "data"
    done = export(source, "--for", "prosody", data)
    assert done.returncode == 0, done.stderr
    assert {stat.S_IMODE(file.stat().st_mode) for file in data.iterdir()} == {0o600}
    # The migrator's data directory is fixed at installation, so a copy of it gets another one.
    migrator = pathlib.Path(shutil.which("prosody-migrator")).read_text()
    migrator, count = re.subn(r"(?m)^CFG_DATADIR=.*$", f"CFG_DATADIR='{data}';", migrator)
    assert count == 1
    (tmp_path / "migrator").write_text(migrator.replace("startup.switch_user();", ""))
    (tmp_path / "migrator").chmod(0o700)
    documented = re.search(r"```lua\n(.*?)```", MANUAL.read_text("utf-8"), re.DOTALL)[1]
    (tmp_path / "migrator.cfg.lua").write_text(documented.replace("example.org", DOMAIN).replace("/var/lib/prosody", str(data)))
    command = [tmp_path / "migrator", "--keep-going", f"--config={tmp_path}/migrator.cfg.lua"]
    log = subprocess.check_output(command, encoding="utf-8", timeout=120)
    assert "Error migrating data for user" not in log, log
    (port,) = free_ports(1)
    (tmp_path / "prosody.cfg.lua").write_text(
        f'data_path = "{data}"\nrun_as_root = true\ninterfaces = {{ "127.0.0.1" }}\nc2s_ports = {{ {port} }}\n'
        'modules_enabled = { "roster", "saslauth", "vcard", "private", "pep", "mam", "ping" }\nmodules_disabled = { "s2s" }\n'
        'authentication = "internal_hashed"\nc2s_require_encryption = false\nallow_unencrypted_plain_auth = true\n'
        f'log = {{ info = "*console" }}\nVirtualHost "{DOMAIN}"\n'
    )
    with running(["prosody", "-F", "--config", tmp_path / "prosody.cfg.lua"], tmp_path):
        eventually(lambda: is_listening("127.0.0.1", port), "Prosody's port")
        ann = check_accounts(port)["ann"]
        assert "Annie" in ask(ann, "<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='http://jabber.org/protocol/nick'/></pubsub>")
        bookmarks = ask(ann, f"<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='{BOOKMARKS}'/></pubsub>")
        assert [item.get("id") for item in bookmarks.all("item")] == [ROOM]
        assert "see you" in ann.send("<iq type='set' id='mam'><query xmlns='urn:xmpp:mam:2'/></iq>").expect("message", child="result")


def test_an_export_for_prosody_needs_an_empty_directory(source, tmp_path):
    assert export(source, "--for", "prosody").returncode == 2
    (tmp_path / "notes").write_text("mine")
    done = export(source, "--for", "prosody", tmp_path)
    assert done.returncode == 1 and "not empty" in done.stderr
    assert [file.name for file in tmp_path.iterdir()] == ["notes"]
