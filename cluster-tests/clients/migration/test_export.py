"""Nobody is locked in: what a server exports, another one imports, and then gives the same answers."""

import re
import stat

from harness.cli import cli_output, run_cli
from harness.contents.queries import answers, arrivals
from harness.contents.run import KEEPING, Contents
from harness.imports import decisions, warnings
from harness.node import DOMAIN, Node
from harness.released import differences
from harness.waiting import eventually
from harness.xmpp.stanzas import change, finish

# Each server has ids of its own for messages and occupants. API keys stay behind, and so does what was answered once.
OWN = r" (id|ver)='[^']*'|(?<=<last>)[^<]*|(?<=<first>)[^<]*|<(occupant-id|no-permanent-store) [^>]*></[^>]*>"
STAYS = ("key ", "again ", "GET /keys")


def comparable(found):
    """Answers without what belongs to one server alone."""
    clean = lambda value: re.sub(OWN, "", value) if isinstance(value, str) else [*map(clean, value)] if isinstance(value, list) else value
    return {question: clean(answer) for question, answer in found.items() if not question.startswith(STAYS)}


def test_another_server_gives_the_same_answers_after_an_export(tmp_path):
    old, new = Node(KEEPING).serving(), Node(KEEPING).serving()
    run = Contents("1")
    run.fill([old])
    owner, room = run.log_in("ann"), run.room("tea")
    change(owner, "<vCard xmlns='vcard-temp'><PHOTO><TYPE>image/png</TYPE><BINVAL>iVBORw0KGgo=</BINVAL></PHOTO></vCard>", room)
    finish(owner)
    eventually(lambda: not old.sessions(), "the end of all sessions")
    file = tmp_path / "all.xml"
    cli_output(old, "export", file)
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    assert "exported all accounts" in old.api("GET", "/logs/security").text
    cli_output(new, "import", file)
    cli_output(new, "import", "--check", "--against-cluster", file)
    for ask in (answers, arrivals):
        assert differences(comparable(ask(run, old)), comparable(ask(run, new))) == {}
    picture = f"/pubsub/{room}/vcard-temp/4caece539b039b16e16206ea2478f8c5ffb2ca05"
    assert "iVBORw0KGgo=" in new.api("GET", picture, own=True).text
    for node in (old, new):
        assert node.stop() == 0, "".join(node.log)


def test_an_import_asks_for_the_secrets_that_an_export_omits_and_keeps_those_of_the_cluster(tmp_path):
    old, new = Node().serving(), Node().serving()
    file, secret = tmp_path / "all.xml", "oidc.clientSecret"
    assert old.api("PATCH", "/properties", own=True, json={secret: "planted", "bot.token": "planted", "lamp": "on"}).ok
    cli_output(old, "export", file)
    assert "planted" not in file.read_text()
    assert (decisions(file), warnings(file)) == ({secret}, {"bot.token"})
    assert run_cli(new, "import", file).returncode != 0

    assert new.api("PATCH", "/properties", own=True, json={secret: "own"}).ok
    cli_output(new, "import", "--replace", "--api-access", file)
    assert new.api("GET", "/properties", own=True).json().keys() & {secret, "bot.token", "lamp"} == {secret, "lamp"}
    (tmp_path / "own.yaml").write_text(f"properties: {{{secret}: own}}")
    assert run_cli(new, "manifest", "diff", tmp_path / "own.yaml").returncode == 0
    for node in (old, new):
        node.kill()


def test_an_export_needs_the_rights_of_a_backup(node):
    def asked(scope):
        key = {"name": f"export-{scope.split(':')[0]}", "scopes": [scope], "expires": "2099-01-01T00:00:00Z"}
        secret = node.api("POST", "/keys", own=True, json=key).json()["key"]
        return node.api("GET", "/export", own=True, headers={"Authorization": f"Bearer {secret}"})

    assert asked("users:write").status_code == 403
    exported = asked("backup:read")
    assert exported.status_code == 200 and f"<host jid='{DOMAIN}'>" in exported.text
