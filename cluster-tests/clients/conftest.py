"""Fixtures and hooks of the Python tests."""

import os
import pathlib

import pytest

from harness.cluster import start_cluster
from harness.libfaketime import on_day  # noqa: F401
from harness.node import CLUSTER_SECRET, DOMAIN, PASSWORD, SECRET, Node, free_ports  # noqa: F401
from harness.rest import create_user  # noqa: F401
from harness.waiting import TIMEOUT, eventually  # noqa: F401

PATIENCE = TIMEOUT


def pytest_runtest_logreport(report):
    """Notes which tests this machine cannot run: `make test` lists them at its end."""
    if report.skipped and (file := os.environ.get("SKIPPED")) and isinstance(report.longrepr, tuple):
        with open(file, "a") as skipped:
            skipped.write(f"cluster-tests/clients/{pathlib.Path(report.location[0]).name}: {report.longrepr[2].removeprefix('Skipped: ')}\n")


@pytest.fixture(scope="session")
def node():
    node = Node().serving()
    yield node
    assert node.stop() == 0, "".join(node.log)


@pytest.fixture(scope="module")
def cluster():
    nodes = start_cluster()
    yield nodes
    for node in nodes:
        assert node.stop() == 0, "".join(node.log)
