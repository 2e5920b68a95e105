"""The store of each released format opens, and everything in it is as it was.

`tools/contents.py` has written the stores, each with the binary of its release.
"""

import json
import re

import pytest

from harness.contents.queries import answers, everything
from harness.contents.run import KEEPING, Contents, unpack
from harness.node import Node
from harness.paths import RELEASED
from harness.released import MEANT, differences, expected


@pytest.mark.smoke
@pytest.mark.parametrize("folder", sorted(RELEASED.glob("*/store.tar.xz")), ids=lambda file: f"format {file.parent.name}")
def test_a_released_store_opens_with_the_same_answers(folder):
    kept = json.loads(folder.with_name("answers.json").read_text())
    store_format = int(folder.parent.name)
    runs = [Contents(mark, secrets, store_format) for mark, secrets in kept["secrets"].items()]
    node = Node(KEEPING, start=False)
    unpack(folder, node.folder.name)
    node.resume()
    found = everything(runs, node)
    old = {question: expected(question, answer, store_format) for question, answer in kept["answers"].items()}
    assert differences(old, found) == {}
    unused = [why for since, asked, text, _, why in MEANT if since == store_format + 1 and not any(re.search(asked, question) and re.search(text, json.dumps(answer, ensure_ascii=False)) for question, answer in kept["answers"].items())]
    assert unused == [], "these differences are none"
    # The next start reads what this one has written.
    before = answers(runs[0], node)
    node.restart()
    assert differences(before, answers(runs[0], node)) == {}
    assert node.stop() == 0, "".join(node.log)
