"""Tests of XMPP sessions, messages, rooms, rosters, PubSub and components."""
