"""Three nodes respond to the recorded sequences as Openfire did, except for the known differences."""

import dataclasses
import random

import pytest

from harness.cluster import start_cluster
from harness.seeds import SEED
from openfire import recording
from openfire.replay import replay

# A sequence takes two to three seconds of CPU time.
SAMPLE_SIZE = 5
SAMPLE = sorted(random.Random(SEED).sample(recording.seeds(), SAMPLE_SIZE))
# It creates three users, and then one of them logs in.
SEQUENCE_TO_ALTER = 1005


@pytest.fixture(scope="module")
def cluster():
    # Otherwise the failed logins of one sequence would count against the next.
    nodes = start_cluster(config="[throttle]\nper_address = 0\n")
    yield nodes
    for node in nodes:
        assert node.stop() == 0, "".join(node.log)


@pytest.mark.smoke
@pytest.mark.parametrize("seed", SAMPLE)
def test_a_sampled_sequence_differs_only_in_known_ways(cluster, seed):
    replay(cluster, seed, recording.sequence(seed))


@pytest.mark.slow
@pytest.mark.parametrize("seed", recording.seeds())
def test_every_sequence_differs_only_in_known_ways(cluster, seed):
    replay(cluster, seed, recording.sequence(seed))


@pytest.mark.smoke
@pytest.mark.parametrize(
    ("number", "altered", "report"),
    [
        (0, {"answer": {"status": 200}}, "answer / status\n    Openfire: 200\n    Hearth:   201"),
        (0, {"changes": {}}, 'changes / user 7000000\n    Openfire: null\n    Hearth:   {"username": "7000000"'),
        (3, {"stanzas": {}}, 'presence zoé7000000@example.org/r\n    Openfire: null\n    Hearth:   "available"'),
    ],
    ids=["answer", "changes", "stanzas"],
)
def test_a_new_difference_fails_with_its_step_and_both_values(cluster, number, altered, report):
    steps = recording.sequence(SEQUENCE_TO_ALTER)
    steps[number] = dataclasses.replace(steps[number], openfire=steps[number].openfire | altered)

    with pytest.raises(AssertionError) as failure:
        replay(cluster, SEQUENCE_TO_ALTER, steps)

    assert report in str(failure.value)
    assert failure.value.__notes__[0].startswith(f"Sequence {SEQUENCE_TO_ALTER}, step {number}: ")
