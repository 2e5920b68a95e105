"""Tests of server-to-server XMPP and push notifications."""
