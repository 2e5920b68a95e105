"""Tests of the chat API, which sends and reads messages over REST."""
