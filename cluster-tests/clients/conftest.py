"""Loads the plugins of the harness, and defines the fixtures that all subjects share."""

import contextlib
import os
import pathlib

import pytest

# Failed assertions in support code show their values, as those in tests do. This must precede its import.
pytest.register_assert_rewrite(*(init.parent.name for init in pathlib.Path(__file__).parent.glob("*/__init__.py")))

from harness import order, reports, seeds, tiers, timing
from harness.cluster import start_cluster
from harness.node import Node


def pytest_configure(config):
    # Without a key for S3, a command would ask the metadata service of the machine that runs the tests.
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"

    for plugin in (order, seeds, tiers, timing):
        config.pluginmanager.register(plugin)
    config.pluginmanager.register(reports.Reports(config))


@pytest.fixture(scope="module")
def node():
    """Each file gets its own, so that no test depends on which files have run before it."""
    node = Node().serving()
    yield node
    assert node.stop() == 0, "".join(node.log)


@pytest.fixture(scope="module")
def cluster():
    nodes = start_cluster()
    yield nodes
    for node in nodes:
        assert node.stop() == 0, "".join(node.log)


@pytest.fixture
def cleanup():
    with contextlib.ExitStack() as stack:
        yield stack
