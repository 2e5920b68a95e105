"""Tests with the binaries, stores and backups of earlier releases."""
