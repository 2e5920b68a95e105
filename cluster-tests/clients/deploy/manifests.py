"""Loads the Kubernetes manifests, and validates objects against the Kubernetes API models."""

import dataclasses
import importlib
import sys
import types
import typing

import yaml

from harness.paths import ROOT

FOLDER = ROOT / "deploy/kubernetes"

# The models are made for a client library. All that they need of it is these three names.
schema = types.ModuleType("lightkube.core.schema")
schema.dataclass, schema.field, schema.DictMixin = dataclasses.dataclass, dataclasses.field, object
sys.modules |= {"lightkube.core": types.ModuleType("lightkube.core"), schema.__name__: schema}


def objects() -> dict[tuple[str, str], dict]:
    """What `kubectl apply -k` would make of the folder, by kind and name."""
    files = yaml.safe_load((FOLDER / "kustomization.yaml").read_text())["resources"]
    assert {*files, "kustomization.yaml"} == {file.name for file in FOLDER.glob("*.yaml")}
    found = [part for file in files for part in yaml.safe_load_all((FOLDER / file).read_text())]
    return {(part["kind"], part["metadata"]["name"]): part for part in found}


def faults(value, kind, path="") -> list[str]:
    """Where a value is not what the API takes."""
    arguments = typing.get_args(kind)
    match typing.get_origin(kind):
        case typing.Union:
            wrong = [faults(value, one, path) for one in arguments if one is not type(None)]
            return [] if [] in wrong else wrong[0]
        case origin if origin is list:
            if not isinstance(value, list):
                return [f"{path} is no list"]
            return [fault for n, one in enumerate(value) for fault in faults(one, arguments[0], f"{path}[{n}]")]
        case origin if origin is dict:
            if not isinstance(value, dict):
                return [f"{path} is no map"]
            return [fault for key, one in value.items() for fault in faults(one, arguments[1], f"{path}.{key}")]
    if not dataclasses.is_dataclass(kind):
        return [] if type(value) is kind else [f"{path} is no {kind.__name__}"]
    if not isinstance(value, dict):
        return [f"{path} is no {kind.__name__}"]
    known = typing.get_type_hints(kind)
    needed = {field.name for field in dataclasses.fields(kind) if field.default is field.default_factory}
    wrong = [f"{path}.{key} is unknown" for key in value.keys() - known.keys()]
    wrong += [f"{path}.{key} is missing" for key in needed - value.keys()]
    return wrong + [fault for key in value.keys() & known.keys() for fault in faults(value[key], known[key], f"{path}.{key}")]


def model(part: dict):
    """The type of an object in the API of Kubernetes."""
    group = part["apiVersion"] if "/" in part["apiVersion"] else "core/" + part["apiVersion"]
    return getattr(importlib.import_module("lightkube.models." + group.replace("/", "_")), part["kind"])
