"""Runs a test once with each of the shipped load balancers."""

import pytest

from harness.servers import haproxy, nginx

BALANCERS = {"haproxy": haproxy.balanced, "nginx": nginx.balanced}

each_balancer = pytest.mark.parametrize(
    "balanced", [pytest.param(start, id=name, marks=pytest.mark.needs(name)) for name, start in BALANCERS.items()]
)
