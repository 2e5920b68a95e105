"""The systemd unit and the Compose profile start a backup follower that works. test_helm.py covers the chart's."""

import os
import re
import shlex

import pytest
import yaml

from harness.deployed_follower import UNIT, assignments, await_restorable, node_with_key, running, unit_command
from harness.paths import ROOT
from harness.waiting import TIMEOUT

EXAMPLE = assignments((ROOT / "deploy/backup-follow.env").read_text())


@pytest.fixture(scope="module")
def access():
    with node_with_key() as (node, key):
        yield {"HEARTH_URL": node.url, "HEARTH_API_SECRET": key}


def test_the_unit_fills_its_state_directory_with_the_example_settings(access, tmp_path):
    assert access.keys() <= EXAMPLE.keys()
    with running(unit_command(EXAMPLE | access, tmp_path), EXAMPLE | access) as follower:
        await_restorable(follower, tmp_path / "var/lib" / assignments(UNIT)["StateDirectory"])


@pytest.mark.parametrize("mistake", [{"HEARTH_API_SECRET": "hearth_follower_wrong"}, {"HEARTH_BACKUP_OPTIONS": "--keep-days soon"}])
def test_the_unit_is_not_restarted_after_a_mistake_in_its_settings(access, mistake, tmp_path):
    variables = EXAMPLE | access | mistake
    with running(unit_command(variables, tmp_path), variables) as follower:
        assert str(follower.wait(TIMEOUT)) in assignments(UNIT)["RestartPreventExitStatus"].split()


def test_the_unit_has_the_sandbox_of_a_node_and_needs_no_node():
    node = (ROOT / "deploy/hearth.service").read_text()
    assert node[node.index("CapabilityBoundingSet=") :] in UNIT
    assert "hearth.service" not in UNIT


def test_the_compose_profile_fills_its_volume(access, tmp_path):
    compose = yaml.safe_load((ROOT / "docker-compose.yml").read_text())
    service = compose["services"]["follower"]
    assert service["profiles"] == ["backup"]
    assert assignments("\n".join(service["environment"]))["HEARTH_URL"] == ",".join(f"http://node{n}:9090" for n in (1, 2, 3))

    # The follower gets all of .env, except the credentials of the nodes.
    assert service["env_file"] == [{"path": ".env", "required": False}]
    overrides = assignments("\n".join(service["environment"]))
    credentials = [name for name in compose["x-node"]["environment"] if re.search("PASSWORD|SECRET", name)]
    assert {name: overrides[name] for name in credentials} == {"HEARTH_ADMIN_PASSWORD": "", "HEARTH_API_SECRET": "${HEARTH_BACKUP_KEY:-}"}

    # A new volume gets the owner of its mount point in the image, where /data belongs to the container's user.
    assert service["volumes"] == ["archive:/data"] and "archive" in compose["volumes"]
    arguments = shlex.split(re.sub(r"\$\{\w+:-(.*?)}", r"\1", service["command"]))
    arguments[arguments.index("/data")] = str(tmp_path)
    with running([os.environ["HEARTH_BIN"], *arguments], overrides | access) as follower:
        await_restorable(follower, tmp_path)
