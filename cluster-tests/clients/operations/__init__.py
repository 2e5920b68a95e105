"""Tests of monitoring, repair, the command line and the manual."""
