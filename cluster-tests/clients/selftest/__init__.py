"""Tests of the harness, and of the rules of this suite."""
