"""Runs the shell examples in README.md and docs/ against a node, page by page, as a user at a terminal would.

An example must either succeed or be listed in NOT_RUN. Exit statuses and OUTCOMES are checked, not the output that a page shows.
test_procedures.py runs the pages that start and stop nodes or restore data, and also compares their output."""

import functools
import gzip
import os
import re
import shlex
import shutil
import subprocess
import time

import pytest

from harness import openfire
from harness.manual import BLOCK, PAGES, PROCEDURES, examples_in
from harness.node import PASSWORD, Node
from harness.paths import ROOT
from harness.rest import create_user
from harness.terminal import Terminal, install_hearth, under
from harness.uploads import LISTENER
from harness.waiting import TIMEOUT
from harness.xmpp.client import Raw
from harness.xmpp.device import Device

# in-process/src/rest/documentation.rs runs the curl blocks of these pages, and also compares their output.
CURL_PAGES = ("README.md", *(f"docs/guides/{name}.md" for name in ("api", "api-keys", "api-writes", "api-lists", "jobs", "change-feed")))

# The start of a command, as a regular expression: why it is not run here, and the test in cluster-tests that covers it, if any.
NOT_RUN = {
    "export HEARTH_ADMIN_PASSWORD|make (run|test|bench|record-callers)|cargo (install|build|test)": ("builds Hearth, or runs its tests or benchmarks", None),
    r"CFLAGS=.+ cargo install": ("builds Hearth", None),
    "make deb|apt install": ("installs on the host", "tests/deploy/package.rs"),
    "install target/": ("installs on the host", None),
    "systemctl|cat /var/lib/hearth/secrets.toml": ("needs systemd", "tests/deploy/service.rs"),
    r"\./balancer-config.sh": ("configures the host's load balancer", "clients/deploy/test_balancer.py"),
    "journalctl": ("needs systemd", None),
    "kubectl": ("needs Kubernetes", "clients/deploy/test_kubernetes.py"),
    "helm": ("needs Kubernetes", "clients/deploy/test_helm_install.py"),
    "npx openapi-typescript": ("downloads a package", "clients/api/test_typescript.py"),
    "sudo (install -o (ejabberd|prosody)|ejabberdctl|prosody-migrator)": ("needs the other server", "clients/migration/test_export_targets.py"),
    "ejabberdctl|prosody-migrator": ("needs the other server", None),
    "keytool|openssl pkcs12|rm k.p12": ("needs Openfire's keystore", None),
    "rsync": ("needs the disk of a lost node", None),
    "HEARTH_BIN=|HEARTH_FORMAT=": ("rewrites the stores of a release", "clients/upgrade/test_released.py"),
    r"HEARTH_KEY=\S+ python3 docs/tutorial/": ("runs until it is stopped", "clients/chat/test_tutorial.py"),
    "hearth serve": ("listens on the default ports", "tests/deploy/service.rs"),
    r"HEARTH_API_SECRET=\S+ hearth serve .*--restore-access": ("listens on the default ports", "tests/rest/restarts.rs"),
    "hearth certificate (set|delete)|certbot|lego": ("needs a certificate for the domain", "clients/auth/test_tls.py"),
    "hearth directory (check|sync)": ("needs an LDAP server", "clients/directory/test_directory_identity.py"),
    "make cluster|pkill -9 -f data/cluster/": ("needs a cluster on the default ports", None),
    "hearth room message delete": ("needs the id of a message", None),
    "hearth oidc check": ("needs an OpenID Connect provider", "clients/auth/test_oidc.py"),
    "hearth federation check": ("needs another server", "clients/federation/test_federation_operation.py"),
    "hearth message (edit|retract) helpdesk": ("needs the id of a message", None),
    "hearth backup list": ("needs a backup archive", "clients/operations/test_continuous_backup.py"),
    "hearth watch": ("runs until it is stopped", None),
    "pg_dump": ("needs Openfire's database", None),
    "hearth webhook take-over": ("needs the id of a webhook", "clients/api/test_ownership.py"),
    "install -d -o 10001|docker": ("needs a Docker engine", None),
    "hearth cluster test-notification": ("needs recipients", "clients/operations/test_incidents.py"),
    "hearth cluster unsilence": ("needs the id of a silence", "clients/operations/test_receivers.py"),
    "hearth cluster next": ("needs several nodes", "tests/storage/commands.rs"),
    "hearth cluster (drain|remove)": ("needs several nodes", "tests/cluster/timing/operations.rs"),
    "hearth (log|recover)": ("needs a node that a log entry crashes", "clients/operations/test_crash_loop.py"),
}
# The programs that an example may start. `pass` is the stand-in below.
PROGRAMS = {"hearth", "curl", "cut", "echo", "grep", "jq", "sort", "xargs", "export", "test", "pass"}
PRELUDE = """
pass() { echo password-from-pass; }
curl() { command curl --fail "$@"; }
"""
FILES = {
    "new-password": "password-from-a-file\n",
    "invoice.pdf": "%PDF-1.7\n",
    "secret": "secret-from-a-file-0123\n",
    "groups.ndjson": "".join(block for language, block in BLOCK.findall(PAGES["docs/guides/jobs.md"]) if language == "json"),
    "chat.yaml": next(block for language, block in BLOCK.findall(PAGES["docs/guides/manifests.md"]) if language == "yaml"),
    "mira-vcard.xml": '<vCard xmlns="vcard-temp"><FN>Mira Holt</FN></vCard>',
    "people.csv": "Login;Name;E-Mail;Department\nmaren;Maren Vogt;;Sales\nmira;Mira Hölt;mira@mail.example;Night Shift\n",
}
DIRECTORIES = ("backup", "etc/hearth", "usr/share/bash-completion/completions", "usr/share/zsh/site-functions", "usr/share/fish/vendor_completions.d")


def examples(page):
    """The commands in a page's shell blocks, without prompts and comments."""
    for language, block in BLOCK.findall(PAGES[page]):
        if language == "console" and page in CURL_PAGES and "curl" in block:
            continue
        # These lines come from --help, whose examples are checked in src/hearth/cli/tests.rs.
        if language == "text" and page == "docs/reference/commands.md":
            continue
        yield from (example.command for example in examples_in(language, block))


def runnable(page):
    return [command for command in examples(page) if not any(re.match(start, command) for start in NOT_RUN)]


def simple_commands(command):
    """The words of each command in a pipeline or list, without leading variable assignments."""
    lexer = shlex.shlex(command, posix=True, punctuation_chars="|&;()")
    lexer.whitespace_split = True
    commands = [[]]
    for word in lexer:
        if re.fullmatch("[|&;()]+", word):
            commands.append([])
        elif commands[-1] or not re.match(r"\w+=", word):
            commands[-1].append(word)
    return [words for words in commands if words]


def localize(command, node, home):
    """Points an example's hosts at the node and its paths into `home`, and fills in its placeholders."""
    address = node.url.removeprefix("http://")
    command = under(home, command)
    command = re.sub(rf"{re.escape(str(home))}(/var/lib/hearth|/tmp/trial)\b", str(node.data), command)
    # jabber.org only occurs in XML namespaces.
    in_url = r"(?<=://)(?!jabber\.org/protocol/)[\w.:-]+"
    bare = r"\b(([\w-]+\.)+example(\.org)?|localhost|\d+(\.\d+){3})(:\d+)?"
    command = re.sub(f"{in_url}|{bare}", address, command)
    command = re.sub(r"(?<=--expires )\d{4}(?=-)", str(time.gmtime().tm_year + 1), command)  # a past date would be refused
    if command.startswith(("hearth context", "curl")):
        command = command.replace("https://", "http://")
    return command.replace("correct-horse", PASSWORD)


def run_on_terminal(script, node, home):
    """Runs a script, confirming its question and typing the password whenever echo is off. Returns its status and output."""
    with Terminal(PRELUDE + script, home, {"HEARTH_DATA_DIR": str(node.data)}, typed=b"y\n") as terminal:
        return terminal.wait(), terminal.screen


def prepare_users(node, home):
    """The groups, device and PEP nodes that users.md and profiles.md refer to."""
    for group in ("everyone", "helpdesk", "sales", "support"):
        assert node.api("POST", "/groups", json={"name": group, "description": ""}).status_code == 201
    phone = Device("mira")
    phone.id = re.search(r"revoke-device mira (\S+)", PAGES["docs/guides/users.md"])[1]
    client = phone.by_password(node)
    for name, item, payload in [("urn:xmpp:bookmarks:1", "tea@conference.example.org", "conference"), ("http://jabber.org/protocol/mood", "1", "mood")]:
        publish = f"<publish node='{name}'><item id='{item}'><{payload} xmlns='{name}'/></item></publish>"
        client.send(f"<iq type='set' id='{payload}'><pubsub xmlns='http://jabber.org/protocol/pubsub'>{publish}</pubsub></iq>")
        assert "type='result'" in client.expect("iq", id=payload)
    client.socket.close()


def prepare_dump(node, home):
    dumps = openfire.DATA
    dump = gzip.decompress((dumps / "openfire-pg_dump.sql.gz").read_bytes())
    # The examples are for a site whose settings need no decision.
    dump = dump.replace(b"monitoring\t10\n", b"").replace(b"plugin.restapi.httpAuth\tsecret", b"conversation.messageArchiving\ttrue")
    (home / "openfire.sql").write_bytes(dump)
    shutil.copy(dumps / "security.xml", home)


def prepare_backup(node, home):
    status, output = run_on_terminal("hearth backup backup/hearth.backup", node, home)
    assert status == 0, output


def prepare_lockout(node, home):
    assert node.api("PATCH", "/properties", own=True, json={"plugin.restapi.allowedIPs": "127.0.0.1", "plugin.restapi.httpAuth": "secret"}).ok


def prepare_mira(node, home):
    create_user(node, "mira")


def prepare_tobias(node, home):
    create_user(node, "tobias")


def prepare_vcard(node, home):
    assert node.api("PUT", "/users/mira/vcard", data=FILES["mira-vcard.xml"], headers={"Content-Type": "application/xml"}).ok


def prepare_portal_key(node, home):
    assert node.api("POST", "/keys", own=True, json={"name": "portal", "scopes": ["users:read"], "expires": None}).ok


def prepare_tea_room(node, home):
    assert node.api("POST", "/chatrooms", json={"roomName": "tea", "persistent": True, "logEnabled": True}).ok


def prepare_chat(node, home):
    for user in ("ann", "helpdesk"):
        create_user(node, user)
    assert node.api("POST", "/chatrooms", json={"roomName": "support", "persistent": True, "logEnabled": True}).ok
    assert node.api("POST", "/messages", own=True, json={"to": "ann", "from": "helpdesk", "body": "Your order has shipped."}).ok


def prepare_school(node, home):
    for user, group in (("ann", "Pupils"), ("bob", "Pupils"), ("tom", "Teachers")):
        create_user(node, user)
        assert node.api("POST", f"/users/{user}/groups/{group}").ok
    assert node.api("POST", "/chatrooms", json={"roomName": "staff", "persistent": True}).ok


# What a page assumes to exist.
SETUP = {
    "docs/guides/administrators.md": [prepare_mira, prepare_tobias],
    "docs/guides/chat-history.md": [prepare_chat],
    "docs/guides/client-authentication.md": [prepare_mira],
    "docs/guides/contacts.md": [prepare_mira, prepare_tobias],
    "docs/guides/dumps.md": [prepare_dump],
    "docs/guides/help-desk.md": [prepare_mira, prepare_tobias],
    "docs/guides/login-tokens.md": [prepare_chat],
    "docs/guides/manifests.md": [prepare_mira, prepare_tobias],
    "docs/guides/message-feed.md": [prepare_chat],
    "docs/guides/personal-data.md": [prepare_mira, prepare_tobias],
    "docs/guides/profiles.md": [prepare_mira, prepare_users, prepare_vcard],
    "docs/guides/bookmarks.md": [prepare_school],
    "docs/guides/communication-rules.md": [prepare_school],
    "docs/operations/files.md": [prepare_backup],
    "docs/guides/migration.md": [prepare_dump],
    "docs/guides/migration-data.md": [prepare_dump],
    "docs/guides/migration-repeat.md": [prepare_dump],
    "docs/guides/migration-settings.md": [prepare_dump],
    "docs/guides/recording.md": [prepare_chat],
    "docs/guides/retraction.md": [prepare_tea_room],
    "docs/guides/revoking-access.md": [prepare_mira, prepare_portal_key],
    "docs/guides/rooms.md": [prepare_mira, prepare_tobias],
    "docs/guides/push.md": [prepare_mira],
    "docs/operations/quotas.md": [prepare_mira],
    "docs/guides/sso.md": [prepare_mira],
    "docs/operations/troubleshooting.md": [prepare_lockout],
    "docs/guides/users.md": [prepare_mira, prepare_users],
}
# These pages change accounts or access, so each gets its own node. The others share one.
ISOLATED = {
    "docs/getting-started/tutorial.md",
    "docs/operations/troubleshooting.md",
    *(f"docs/guides/{name}.md" for name in ("administrators", "api-keys", "csv-import", "personal-data", "profiles", "users")),
    *(f"docs/guides/{name}.md" for name in ("chat", "chat-history", "login-tokens", "message-feed")),
    *(f"docs/guides/{name}.md" for name in ("client-authentication", "contacts", "files-and-calls", "help-desk")),
    *(f"docs/guides/{name}.md" for name in ("command-line", "communication-rules", "ldap", "migration", "push", "sso")),
    *(f"docs/guides/{name}.md" for name in ("manifests", "migration-repeat", "recording", "retraction", "revoking-access", "rooms")),
}


def check_pupils_are_confined(node):
    create_user(node, "ungrouped")
    for sender, to, status in (("ann", "tom", 201), ("tom", "ann", 201), ("ann", "bob", 409), ("ungrouped", "bob", 409)):
        assert node.api("POST", "/messages", own=True, json={"from": sender, "to": to, "body": "Hello"}).status_code == status
    for user, status in (("ann", 404), ("tom", 200)):
        client = Raw(node, "tls")
        client.login(user)
        client.send(f"<presence to='den@conference.example.org/{user}'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
        client.until("</presence>")
        assert node.api("GET", "/chatrooms/den").status_code == status
        create = "<pubsub xmlns='http://jabber.org/protocol/pubsub'><create node='den'/></pubsub>"
        client.send(f"<iq type='set' id='den' to='pubsub.example.org'>{create}</iq>")
        assert "forbidden" in client.until("</iq>")


# What a page promises about the result of its examples.
OUTCOMES = {"docs/guides/communication-rules.md": check_pupils_are_confined}


def serve():
    node = Node(LISTENER + '[webhooks]\nallow = ["127.0.0.1"]\n').serving()
    yield node
    assert node.stop() == 0, "".join(node.log)


@pytest.fixture(scope="module")
def shared_node():
    yield from serve()


@pytest.fixture
def own_node():
    yield from serve()


@pytest.fixture
def home(tmp_path):
    """The working directory, which also stands in for the root directory."""
    for directory in DIRECTORIES:
        (tmp_path / directory).mkdir(parents=True)
    for name, text in FILES.items():
        (tmp_path / name).write_text(text, "utf-8")
    install_hearth(tmp_path)
    return tmp_path


def programs_of(page):
    return {words[0] for command in runnable(page) for words in simple_commands(command)}


def with_needs(page):
    marks = [pytest.mark.needs(program) for program in sorted(programs_of(page) & {"curl", "jq"})]
    return pytest.param(page, marks=marks)


@pytest.mark.parametrize("page", [with_needs(page) for page in PAGES if runnable(page) and page not in PROCEDURES.values()])
def test_the_examples_of_a_page_succeed(page, home, request):
    commands, programs = runnable(page), programs_of(page)
    assert programs <= PROGRAMS, f"add {programs - PROGRAMS} to PROGRAMS, or the example to NOT_RUN"
    node = request.getfixturevalue("own_node" if page in ISOLATED else "shared_node")
    for prepare in SETUP.get(page, []):
        prepare(node, home)
    variables = ""
    for command in commands:
        script = localize(command, node, home)
        status, output = run_on_terminal(variables + script, node, home)
        assert status == 0, f"{page}: {command}\n{output}"
        if re.fullmatch(r"(export )?\w+=\S+", command):
            variables += script + "\n"
    if page in OUTCOMES:
        OUTCOMES[page](node)


@pytest.mark.smoke
def test_the_table_of_examples_that_are_not_run_is_current():
    commands = [command for page in PAGES for command in examples(page)]
    for start, (_, test) in NOT_RUN.items():
        assert any(re.match(start, command) for command in commands), f"no example starts with {start}"
        assert test is None or (ROOT / "cluster-tests" / test).is_file(), test


@functools.cache
def interface(*path):
    """The subcommands and options in a command's help, which omits aliases."""
    text = subprocess.check_output([os.environ["HEARTH_BIN"], *path, "-h"], encoding="utf-8", timeout=TIMEOUT)
    listed = "".join(re.findall(r"^(?:Commands|\w.* commands):\n((?:.+\n)+)", text, re.MULTILINE))
    options = re.findall(r"^ {2,6}(?:(-\w), )?(--[\w-]+)", text, re.MULTILINE)
    return re.findall(r"^  (\S+)", listed, re.MULTILINE), {name for names in options for name in names}, "\nArguments:\n" in text


def unknown_words(arguments):
    """The arguments of `hearth` that are not current subcommands or options. Required ones may be missing."""
    path = []
    for word in arguments:
        subcommands, _, takes_arguments = interface(*path)
        if word in subcommands:
            path.append(word)
        elif subcommands and not takes_arguments and not word.startswith("-"):
            return [word]
        else:
            break
    options = [word.partition("=")[0] for word in arguments if re.match("--?[a-z]", word)]
    return [option for option in options if option not in interface(*path)[1]]


def test_aliases_and_misspellings_are_detected():
    assert unknown_words(["user", "rm", "mira"]) == ["rm"]
    assert unknown_words(["import", "a.sql", "--without=rooms", "--check"]) == ["--without"]
    assert unknown_words(["backup", "verify", "a", "--keep", "7"]) == ["--keep"]


@pytest.mark.smoke
def test_the_manual_uses_the_current_names_of_commands_and_options():
    checked, unknown = 0, []
    for page, text in PAGES.items():
        inline = [code for code in re.findall("`([^`]+)`", BLOCK.sub("", text)) if re.search(r"(^|\s)hearth\s", code)]
        for command in [*examples(page), *inline]:
            for words in simple_commands(command):
                if match := re.match(r"(sudo -u \S+ |xargs -r )?hearth (.*)", shlex.join(words)):
                    checked += 1
                    unknown += [f"{page}: {command}: {word}" for word in unknown_words(shlex.split(match[2]))]
    assert not unknown, "\n".join(unknown)
    assert checked > 200
