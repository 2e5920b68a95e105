"""XMPP clients for the tests."""
