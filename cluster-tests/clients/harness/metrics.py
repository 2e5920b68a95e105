"""Reads a node's Prometheus metrics."""

import re

import requests

from harness.node import Node
from harness.waiting import TIMEOUT


def metrics_page(node: Node) -> str:
    return requests.get(f"{node.url}/metrics", timeout=TIMEOUT).text


def memory_parts(page: str) -> dict[str, float]:
    """The bytes of each part of a node's memory."""
    return {part: float(size) for part, size in re.findall(r'^hearth_memory_bytes\{part="([^"]+)"\} (\S+)$', page, re.MULTILINE)}


def metric(node: Node, series: str) -> float:
    """The value of a series, which is a metric's name with its labels as `/metrics` spells them."""
    page = metrics_page(node)
    return float(re.search(rf"^{re.escape(series)} (\S+)$", page, re.MULTILINE)[1])


def is_leader(node: Node) -> bool:
    return "hearth_raft_is_leader 1" in metrics_page(node).splitlines()
