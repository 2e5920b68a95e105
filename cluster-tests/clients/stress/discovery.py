"""Finds the workloads, faults and checkers: each is one module of its package."""

import importlib
import pkgutil
from types import ModuleType


def modules(package: str) -> dict[str, ModuleType]:
    path = importlib.import_module(f"stress.{package}").__path__
    return {one.name: importlib.import_module(f"stress.{package}.{one.name}") for one in pkgutil.iter_modules(path)}
