"""Tests of the REST API: its documents, lists, jobs, the change feed and webhooks."""
