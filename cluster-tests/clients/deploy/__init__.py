"""Tests of the shipped HAProxy and nginx configurations, packages, Helm chart and Kubernetes manifests."""
