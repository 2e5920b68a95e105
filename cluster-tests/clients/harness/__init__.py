"""Support code of the Python tests, which know the server only from outside. cluster-tests/README.md maps its modules."""
