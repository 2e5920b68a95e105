"""Fixtures that the tests of the chat API share. Each file defines its own `nodes`."""

import pytest

from chat.samples import fill_archives
from harness.chat_api import Dialogue
from harness.servers.webhooks import Receiver


@pytest.fixture(scope="module")
def receiver(tmp_path_factory):
    receiver = Receiver(tmp_path_factory.mktemp("receiver"))
    yield receiver
    receiver.server.shutdown()


@pytest.fixture(params=["chat", "room"])
def talk(request, nodes):
    return Dialogue(nodes, request.param)


@pytest.fixture(scope="module")
def owners(nodes):
    return fill_archives(nodes[0])


@pytest.fixture(params=["user", "room"])
def owner(request, owners):
    return owners[request.param]
