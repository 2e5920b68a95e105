"""Every input of `/hearth/v1` has an effect, or gets an error or a warning that names it. README.md explains how to extend this."""

import time

import pytest

from inputs import report
from inputs.api.client import Client
from inputs.api.document import operations
from inputs.api.hidden_fields import unguarded_fields
from inputs.api.trials import Trials
from inputs.seed import seed
from inputs.world import HEARTH, OPENFIRE, empty_world


@pytest.fixture
def world(tmp_path):
    with empty_world(tmp_path) as world:
        certificate = world.certificates["other.example"].body()
        world.ids |= {"chain": certificate["chain"], "private_key": certificate["key"]}
        world.ids |= {"hour_ago": int(time.time()) - 3600, "two_hours_ago": int(time.time()) - 7200}
        yield seed(world)


def test_every_input_of_the_api_has_an_effect_or_is_named_in_an_error_or_a_warning(world):
    found = operations(world.api("GET /openapi.json"))
    readable_paths = {operation.path for operation in found if operation.method == "GET"}
    assert len(found) > 100

    # The reads come first, while the lists are as they were seeded.
    found.sort(key=lambda operation: operation.method != "GET")
    results = report.collect(found, lambda operation: Trials(Client(world, operation, readable_paths)).results())
    report.check(results, is_own=lambda subject: not subject.startswith("hearth "))


@pytest.mark.smoke
def test_a_filter_or_a_sort_order_on_a_field_that_the_key_cannot_read_gets_403(world):
    lists = [
        (base, one) for base in (HEARTH, OPENFIRE) for one in operations(world.send("GET", f"{base}/openapi.json").body) if "?filter" in one.inputs
    ]
    results = [result for base, operation in lists for result in unguarded_fields(world, base, operation)]

    assert "?filter on lastSeen" in [result.input for result in results], "the comparison no longer finds a field that is known to be hidden"
    report.check(results)
