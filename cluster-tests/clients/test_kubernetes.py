"""The Kubernetes manifests have the fields that the API of Kubernetes defines, and fit the program."""

import dataclasses
import importlib
import os
import pathlib
import subprocess
import sys
import tomllib
import types
import typing

import yaml

FOLDER = pathlib.Path(__file__).parents[2] / "deploy/kubernetes"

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


def test_the_manifests_have_only_what_the_api_of_kubernetes_knows():
    wrong = [fault for (kind, name), part in objects().items() for fault in faults(part, model(part), f"{kind} {name}")]
    assert wrong == []
    node = objects()["StatefulSet", "hearth"]
    node["spec"]["replicas"] = "3"
    node["spec"]["template"]["spec"]["containers"][0] |= {"livenesProbe": {}}
    del node["spec"]["selector"]
    assert sorted(faults(node, model(node))) == [
        ".spec.replicas is no int",
        ".spec.selector is missing",
        ".spec.template.spec.containers[0].livenesProbe is unknown",
    ]


def test_the_manifests_fit_the_program_and_each_other():
    binary = os.environ["HEARTH_BIN"]
    subprocess.run([binary, "config", "check", "--config", FOLDER / "hearth.toml"], check=True)
    parts = objects()
    spec = parts["StatefulSet", "hearth"]["spec"]
    container = spec["template"]["spec"]["containers"][0]
    known = subprocess.run([binary, "serve", "--help"], check=True, capture_output=True, text=True).stdout
    assert all(argument.split("=")[0] + " " in known for argument in container["args"][1:])
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    labels = spec["template"]["metadata"]["labels"]
    for name in ("hearth", "hearth-nodes"):
        service = parts["Service", name]["spec"]
        assert service["selector"] == labels
        assert all(ports[port["targetPort"]] == port["port"] for port in service["ports"])
    assert parts["PodDisruptionBudget", "hearth"]["spec"]["selector"]["matchLabels"] == labels
    job = parts["CronJob", "hearth-backup"]["spec"]["jobTemplate"]["spec"]["template"]
    assert job["metadata"]["labels"] != labels, "the service would send requests to it"
    command, *arguments = job["spec"]["containers"][0]["args"]
    known = subprocess.run([binary, command, "--help"], check=True, capture_output=True, text=True).stdout
    assert all(argument.split("=")[0] + " " in known for argument in arguments if argument.startswith("--"))
    assert f"--url=http://hearth:{ports['rest']}" in arguments
    for n in range(spec["replicas"]):
        assert f"hearth-{n}.{spec['serviceName']}:{ports['cluster']}" in (FOLDER / "hearth.toml").read_text()


def test_the_disruption_budget_keeps_a_quorum_at_any_replica_count():
    budget = objects()["PodDisruptionBudget", "hearth"]["spec"]
    assert "minAvailable" not in budget, "a minimum allows more evictions with every further replica"
    for replicas in range(3, 20):
        # At most five nodes vote, and all evicted pods may be voters.
        voters = min(replicas, 5)
        assert voters > voters - budget["maxUnavailable"] > voters // 2


def test_the_image_is_pinned_to_this_version():
    (image,) = yaml.safe_load((FOLDER / "kustomization.yaml").read_text())["images"]
    assert image["newTag"] == tomllib.loads((FOLDER.parents[1] / "Cargo.toml").read_text())["workspace"]["package"]["version"]


def test_the_certificate_lines_of_the_configuration_name_the_mounted_secret():
    text = (FOLDER / "hearth.toml").read_text()
    xmpp = tomllib.loads(text.replace("# cert =", "cert =").replace("# key =", "key ="))["xmpp"]
    pod = objects()["StatefulSet", "hearth"]["spec"]["template"]["spec"]
    (volume,) = (volume for volume in pod["volumes"] if volume.get("secret", {}).get("secretName") == "hearth-tls")
    (mount,) = (mount for mount in pod["containers"][0]["volumeMounts"] if mount["name"] == volume["name"])
    assert (xmpp["cert"], xmpp["key"]) == (f"{mount['mountPath']}/tls.crt", f"{mount['mountPath']}/tls.key")
    assert "subPath" not in mount, "Kubernetes would not update a renewed certificate"
    assert volume["secret"]["optional"], "the pods must start without the secret"
