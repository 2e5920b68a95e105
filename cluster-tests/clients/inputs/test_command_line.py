"""Every option and argument has an effect, or gets an error or a warning that names it. README.md explains how to extend this."""

import pytest

from inputs import report
from inputs.cli import files
from inputs.cli.commands import commands
from inputs.cli.proxy import Proxy
from inputs.cli.runner import Runner
from inputs.cli.trials import Trials
from inputs.seed import seed
from inputs.world import empty_world


# A process for each combination would take too long for CI, which still tries every input alone.
@pytest.mark.parametrize("options_per_form", [pytest.param(2, id="some"), pytest.param(1000, id="all", marks=pytest.mark.slow)])
def test_every_input_of_the_command_line_has_an_effect_or_is_named_in_an_error_or_a_warning(options_per_form, tmp_path_factory, cleanup):
    found = commands(tmp_path_factory.mktemp("manual"))
    assert len(found) > 150

    world = seed(cleanup.enter_context(empty_world(tmp_path_factory.mktemp("world"))))
    proxy = cleanup.enter_context(Proxy(world))
    cleanup.callback(proxy.shutdown)
    files.prepare(world, proxy.url)

    results = report.collect(found, lambda command: Trials(Runner(world, proxy, command), options_per_form).results())
    report.check(results, is_own=lambda subject: subject.startswith("hearth "))
