"""The parts of `tools/record_callers.py`."""
