"""A pytest plugin that starts long files first, so that no worker is left with one when the others have finished."""

import collections

import pytest

# These take long with few tests. Other files are ordered by their number of tests.
LONG_FILES = (
    "api/test_document.py",
    "api/test_typescript.py",
    "deploy/test_helm_install.py",
    "desktop/test_dino.py",
    "directory/test_directory_samba.py",
    "inputs/test_api.py",
    "inputs/test_command_line.py",
    "operations/test_continuous_backup.py",
    "operations/test_crash_loop.py",
    "operations/test_divergence.py",
    "operations/test_incidents.py",
    "operations/test_manual.py",
    "operations/test_procedures.py",
    "storage/test_crash_points.py",
    "storage/test_migration.py",
    "storage/test_random_faults.py",
    "storage/test_repair.py",
    "upgrade/test_upgrade.py",
    "web/test_bosh_browsers.py",
    "web/test_converse.py",
    "xmpp/test_entry_budget.py",
    "xmpp/test_late_commits.py",
    "xmpp/test_overload.py",
    "xmpp/test_xmpp_failover.py",
)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Within a file, the timing tests come last, because they get new fixtures."""
    counts = collections.Counter(item.path for item in items)
    items.sort(key=lambda item: (not item.nodeid.startswith(LONG_FILES), -counts[item.path], item.path, bool(item.get_closest_marker("timing"))))
