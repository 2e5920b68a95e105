"""Tests of LDAP, and of the console pages that configure it."""
