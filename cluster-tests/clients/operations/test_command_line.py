"""The commands that follow the cluster, and that take lists."""

import os
import select
import subprocess

from harness.cli import cli_environment, run_cli
from harness.node import PASSWORD
from harness.waiting import TIMEOUT


def test_watch_prints_the_people_that_a_list_brings(node, tmp_path):
    begin = node.api("GET", "/changes?wait=0", own=True).json()["next"]
    people = tmp_path / "people.csv"
    people.write_bytes("Benutzername;Vollständiger Name\r\nw.mira;Mira Hölt\r\nw.jo;Jo Weiß\r\n".encode("cp1252"))
    imported = ["user", "import", people, "--passwords", tmp_path / "passwords.csv"]

    def run(*more):
        run_cli(node, *imported, *more, check=True)

    run("--dry-run")
    assert node.api("GET", "/users/w.mira").status_code == 404
    run("--yes")
    assert node.api("GET", "/users/w.mira").json()["name"] == "Mira Hölt"
    command = [os.environ["HEARTH_BIN"], "watch", "--types", "users", "--after", begin, "--quiet"]
    with subprocess.Popen(command, env=cli_environment(node), stdout=subprocess.PIPE, text=True) as watch:
        try:
            assert {watch.stdout.readline().strip() for _ in range(2)} == {"users/w.mira", "users/w.jo"}
        finally:
            watch.kill()


def test_a_username_can_be_typed_without_its_escapes(node):
    def user(*arguments):
        run_cli(node, "user", *arguments, stdin="secret", check=True)

    def delegates():
        return [one["username"] for one in node.api("GET", "/rights", own=True).json()["rights"]]

    user("create", "w.o'hara", "--password-file", "-")
    user("grant", "w.o'hara", "--scope", "users:read")
    assert r"w.o\27hara" in delegates()
    user("revoke", "w.o'hara")
    assert r"w.o\27hara" not in delegates()
    assert node.api("DELETE", "/users/w.o%5C27hara").status_code == 200


def test_advice_about_a_username_can_be_pasted_into_a_shell(node):
    def user(line):
        command = ["sh", "-c", f'"$HEARTH_BIN" user {line}']
        return subprocess.run(command, env=cli_environment(node), check=False, capture_output=True, text=True, input="secret", timeout=60)

    for line in ("show ann@corp.example", "edit ann@corp.example --name Ann", "create ann@corp.example --password-file -"):
        escaped = user(line).stderr.partition("part of the username, type ")[2].strip()
        assert escaped == r"'ann\40corp.example'"
    for name in (escaped, '"q.o\'hara x"'):
        assert user(f"create {name} --password-file -").returncode == 0
        option = user(f"delete {name}").stderr.partition("add ")[2].strip()
        assert user(f"delete {name} {option}").returncode == 0


def test_advice_about_a_prompt_names_an_option_of_its_command(node, tmp_path):
    for line in ("user create pia", "component create bot", "directory check --login pia", f"context create local {node.url}"):
        options = {"environment": {"XDG_CONFIG_HOME": str(tmp_path)}, "stdin": "a-long-enough-secret"}
        option = run_cli(node, *line.split(), **options).stderr.partition("without a terminal: use ")[2].partition(",")[0]
        assert option.startswith("--") and f"{option} <FILE>" in run_cli(node, *line.split(), "--help").stdout, line


def test_audit_follow_prints_only_the_entries_that_its_options_select(node, cleanup):
    def follow(option):
        command = [os.environ["HEARTH_BIN"], "audit", "follow", "--json", option]
        process = cleanup.enter_context(subprocess.Popen(command, env=cli_environment(node), stdout=subprocess.PIPE, text=True))
        cleanup.callback(process.kill)
        return process.stdout

    silent = [follow("--since=2099-01-01"), follow("--until=2020-01-01")]
    selected = follow("--user=admin")

    # Nothing shows when a command has begun to follow, so write until one prints.
    for number in range(int(TIMEOUT)):
        assert node.api("POST", "/groups", json={"name": f"by secret {number}", "description": ""}).ok
        assert node.api("POST", "/groups", json={"name": f"by admin {number}", "description": ""}, auth=("admin", PASSWORD)).ok
        if select.select([selected], [], [], 1)[0]:
            break
    else:
        raise AssertionError("the command printed nothing")

    assert "by admin" in selected.readline()
    assert not select.select(silent, [], [], 1)[0]
