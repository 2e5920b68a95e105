"""Tests of the shipped HAProxy configuration, packages, Helm chart and Kubernetes manifests."""
