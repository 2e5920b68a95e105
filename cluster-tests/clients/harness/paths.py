"""Directories of the repository."""

import pathlib

SUITE = pathlib.Path(__file__).resolve().parents[1]
ROOT = SUITE.parents[1]
RELEASED = ROOT / "cluster-tests/released"
BALANCER_CONFIG = ROOT / "deploy" / "balancer-config.sh"
