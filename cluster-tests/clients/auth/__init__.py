"""Tests of logins, tokens, single sign-on and TLS."""
