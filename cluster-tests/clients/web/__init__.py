"""Tests of BOSH, WebSocket and JavaScript clients."""
