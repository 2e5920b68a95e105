"""Scripts that use the harness. Run them with `PYTHONPATH=cluster-tests/clients`."""
