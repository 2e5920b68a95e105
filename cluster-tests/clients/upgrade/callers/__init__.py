"""Replays the requests and commands that `tools/record_callers.py` has recorded with the last release."""
