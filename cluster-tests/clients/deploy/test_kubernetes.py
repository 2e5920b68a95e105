"""The Kubernetes manifests have the fields that the API of Kubernetes defines, and fit the program."""

import os
import subprocess
import tomllib

import pytest
import yaml

from deploy.manifests import FOLDER, faults, model, objects


@pytest.mark.smoke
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


@pytest.mark.smoke
def test_the_manifests_fit_the_program_and_each_other():
    binary = os.environ["HEARTH_BIN"]
    parts = objects()
    spec = parts["StatefulSet", "hearth"]["spec"]
    container = spec["template"]["spec"]["containers"][0]
    options = [argument.replace("$(NAME)", "hearth-0") for argument in container["args"][2:]]
    subprocess.run([binary, "config", "check", "--config", FOLDER / "hearth.toml", *options], check=True)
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
