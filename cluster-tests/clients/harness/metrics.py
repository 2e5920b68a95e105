"""Reads a node's Prometheus metrics."""

import re

import requests

from harness.node import Node
from harness.waiting import TIMEOUT


def metric(node: Node, series: str) -> float:
    """The value of a series, which is a metric's name with its labels as `/metrics` spells them."""
    page = requests.get(f"{node.url}/metrics", timeout=TIMEOUT).text
    return float(re.search(rf"^{re.escape(series)} (\S+)$", page, re.MULTILINE)[1])


def is_leader(node: Node) -> bool:
    return "hearth_raft_is_leader 1" in requests.get(f"{node.url}/metrics", timeout=TIMEOUT).text.splitlines()
