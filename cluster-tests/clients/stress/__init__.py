"""The whole-system stress test. cluster-tests/README.md describes it."""
