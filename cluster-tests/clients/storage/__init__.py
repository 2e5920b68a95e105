"""Tests of the store on disk: damage, repair, disk space and migration."""
