"""Mistakes in the configuration and in commands are reported when they are made."""

import json
import os
import pty
import subprocess
import tomllib

import pytest

from harness.cli import run_cli
from harness.node import Node
from harness.ports import free_address
from harness.process import exits

pytestmark = pytest.mark.smoke

CLUSTER = '[cluster]\nlisten = "127.0.0.1:5275"\n'


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ('[cluster]\nseeds = ["127.0.0.1:5275"]', "cluster.listen"),
        (CLUSTER + 'secret_file = "missing"', "missing"),
        (CLUSTER + 'secret_file = "/dev/null"', "secret"),
        ('[xmpp]\nlisten = "127.0.0.1:5222"\ntls_listen = "0.0.0.0:5222"', "also that of xmpp.listen"),
        ('[log]\nfilter = "verbose"', "none of the levels"),
        ("[rest]\n[rest]", "[rest]: duplicate key"),
        ('[notifications]\nwebhook_url = "chat.example.org/TOKEN"', "notifications.webhook_url"),
        ('[notifications]\nwebhook_url = "http://127.0.0.1:99999/TOKEN"', "notifications.webhook_url"),
        ('[notifications]\nwebhook_proxy = "socks5://ann:TOKEN@127.0.0.1"', "notifications.webhook_proxy"),
        ('[notifications]\nwebhook_proxy = "http://ann:12/TOKEN@127.0.0.1"', "percent-encode"),
        ('[notifications]\nwebhook_format = "slack"', "alertmanager"),
        ('[federation]\nca = "missing"', "federation.ca"),
        ('data_dir = "/dev/null"', "data_dir"),
    ],
)
def test_config_check_rejects_what_serve_would(tmp_path, text, words):
    (tmp_path / "hearth.toml").write_text(text)
    done = run_cli(None, "config", "check", "--config", tmp_path / "hearth.toml", "--json")
    result = json.loads(done.stdout)
    assert (done.returncode, result["valid"]) == (1, False) and words in result["error"] and "TOKEN" not in result["error"], done


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ('domain = "example.org"\n[rest]\nlisten = "192.0.2.1:9090"', "rest.listen: this machine cannot listen on 192.0.2.1"),
        ('domain = "example.org"\n[notifications]\nxmpp = ["ann", "ops@conference.example.org", "ann@myexample.org"]', "ann@myexample.org"),
    ],
)
def test_config_check_warns_of_what_is_probably_wrong(tmp_path, text, words):
    (tmp_path / "hearth.toml").write_text(text)
    (warning,) = json.loads(run_cli(None, "config", "check", "--config", tmp_path / "hearth.toml", "--json").stdout)["warnings"]
    assert words in warning


def test_config_check_requires_a_domain_as_the_packaged_service_does(tmp_path):
    (tmp_path / "hearth.toml").write_text(f'data_dir = "{tmp_path}/data"')
    done = run_cli(None, "config", "check", "--config", tmp_path / "hearth.toml", "--require-domain")
    assert done.returncode == 1 and "set `domain`" in done.stderr, done


def without_domain(**options):
    node = Node(start=False, **options)
    at = node.command.index("--domain")
    node.command[at : at + 2] = ["--require-domain"]
    return node


def test_a_service_creates_no_store_without_a_domain():
    node = without_domain()
    node._start()
    assert exits(node) == 2 and "set `domain`" in "".join(node.log) and not node.data.exists()
    node.environment["HEARTH_DOMAIN"] = "example.net"
    node.resume()
    del node.environment["HEARTH_DOMAIN"]
    node.restart()
    assert run_cli(node, "property", "get", "xmpp.domain").stdout == "example.net\n"

    typo = run_cli(node, "property", "set", "xmpp.client.idel", "5")
    assert typo.returncode == 1 and "did you mean xmpp.client.idle?" in typo.stderr, typo
    assert "warning" not in run_cli(node, "property", "set", "billing.rate", "5").stderr
    assert [run_cli(node, "user", "list", f"--json={field}").returncode for field in ("email", "nope")] == [0, 2]
    assert json.loads(run_cli(node, "health", "--json", via="url").stdout) == {"healthy": True, "error": None}
    elsewhere = {"HEARTH_URL": f"http://{free_address()}", "HEARTH_DATA_DIR": str(node.data)}
    assert run_cli(None, "health", environment=elsewhere).returncode == 1
    assert run_cli(None, "health", environment=elsewhere | {"HEARTH_URL": ""}).returncode == 0
    assert node.stop() == 0


def test_generated_secrets_are_shown_on_a_terminal():
    node = Node(start=False)
    environment = {name: value for name, value in node.environment.items() if name != "HEARTH_API_SECRET"}
    reader, terminal = pty.openpty()
    with subprocess.Popen(node.command, env=environment, stdout=terminal, stderr=subprocess.DEVNULL) as process, open(reader) as output:
        os.close(terminal)
        shown = output.readline()
        process.kill()
    assert shown == f"API secret: {tomllib.loads((node.data / 'secrets.toml').read_text())['api_secret']}\n"
