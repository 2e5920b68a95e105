"""Tests with a desktop client."""
