"""What is served is what the OpenAPI document says: checked with generated requests, good and bad, against every endpoint.

EXAMPLES bounds the requests to each endpoint; SEED chooses them: the same number, the same requests.
"""

import os
import random

import pytest

from harness.fuzzing import throw_requests
from harness.node import Node
from harness.seeds import SEED

CONFIG = """
[throttle]
per_address = 0
per_name = 0
"""


@pytest.fixture
def node():
    node = Node(CONFIG).serving()
    yield node
    assert node.stop() == 0, "".join(node.log)


def test_the_server_does_what_its_document_says(node, tmp_path):
    seed = os.environ.get("SEED", str(SEED + 1))
    seed = str(random.SystemRandom().randrange(2**32)) if seed == "random" else seed
    ended = throw_requests(node, tmp_path, seed, os.environ.get("EXAMPLES", "8"))
    print(ended.stdout[-30_000:])
    assert ended.returncode == 0, f"seed {seed}"
