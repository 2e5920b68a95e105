"""A three-node cluster on a private network, and scripted peers for it."""

import pytest

from harness.servers.internet import private_internet
from harness.servers.peers import Hearth, tidy
from harness.servers.scripted_peer import scripted_peers


@pytest.fixture(scope="module")
def hearth():
    with private_internet() as internet, Hearth(internet, size=3) as hearth:
        yield hearth


@pytest.fixture
def start_peer(hearth):
    with tidy(hearth), scripted_peers(hearth) as start:
        yield start
        hearth.start()
