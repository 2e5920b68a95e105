"""The Helm chart renders valid objects and a configuration that Hearth accepts, and is the source of the plain manifests."""

import functools
import json
import os
import pathlib
import re
import subprocess
import sys
import tomllib

import pytest
import yaml

from deploy.manifests import FOLDER, faults, model, objects
from harness.deployed_follower import await_restorable, node_with_key, running
from harness.manual import BLOCK, PAGES
from harness.needs import require
from harness.node import Node
from harness.ports import free_ports
from harness.rest import create_user
from harness.servers.kubernetes import CHART, run
from harness.waiting import eventually

ROOT = CHART.parents[2]
VERSION = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
EVERYTHING = yaml.safe_load(pathlib.Path(__file__).with_name("chart_values.yaml").read_text())
S3 = {"url": "s3://backups/chat", "existingSecret": "s3", "region": "eu-central-1", "endpoint": "https://s3.example.org", "caConfigMap": "ca"}
INGRESS = {"enabled": True, "hosts": ["a.example.org", "b.example.org"]}
TRUSTING = {"proxies": {"trusted": ["10.244.0.0/16"]}}
COMBINATIONS = {
    "defaults": {},
    "everything": EVERYTHING,
    "single": {"replicas": 1, "listenAddress": "[::]", "podDisruptionBudget": {"enabled": False}, "topologySpread": None, "resources": None},
    "shared-certificate": {"tls": {"secretName": "tls"}, "https": {"enabled": True}, "xmppService": {"enabled": True}},
    "shared-port": {"metrics": {"separatePort": False, "serviceMonitor": {"enabled": True}}, "networkPolicy": {"enabled": True}},
    "federation": {"federation": {"enabled": True}, "xmppService": {"enabled": True}, "networkPolicy": {"enabled": True}},
    "own-claim": {"backup": {"enabled": True, "persistence": {"existingClaim": "mine"}}, "image": {"digest": "sha256:" + "0" * 64}},
    "s3": {"continuousBackup": {"enabled": True, "keepDays": None, "s3": S3}},
}
combinations = pytest.mark.parametrize("values", COMBINATIONS.values(), ids=COMBINATIONS)


@functools.cache
def helm(*arguments, values: str) -> subprocess.CompletedProcess:
    require("helm")
    return run("helm", *arguments, "--kube-version", "1.30.0", "--values", "-", stdin=values, check=False)


def template(values: dict, release: str = "hearth", chart: pathlib.Path = CHART) -> subprocess.CompletedProcess:
    return helm("template", release, chart, "--namespace", "chat", values=json.dumps({"domain": "example.org"} | values))


def render(values: dict, **options) -> dict[tuple[str, str], dict]:
    result = template(values, **options)
    assert result.returncode == 0, result.stderr
    return {(part["kind"], part["metadata"]["name"]): part for part in yaml.safe_load_all(result.stdout) if part}


def config_text(values: dict) -> str:
    return render(values)["ConfigMap", "hearth"]["data"]["hearth.toml"]


def node_pod(values: dict) -> dict:
    return render(values)["StatefulSet", "hearth"]["spec"]["template"]


@pytest.mark.smoke
def test_the_chart_has_the_version_of_the_program():
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert (chart["version"], chart["appVersion"]) == (VERSION, VERSION)


@pytest.mark.needs("helm")
def test_the_zone_comes_from_a_label_of_the_pod():
    (container,) = node_pod({"zoneLabel": "example.org/site"})["spec"]["containers"]
    assert "--cluster-zone=$(ZONE)" in container["args"]
    assert {"name": "ZONE", "valueFrom": {"fieldRef": {"fieldPath": "metadata.labels['example.org/site']"}}} in container["env"]


@pytest.mark.needs("helm")
def test_the_image_is_pinned_to_that_version():
    assert node_pod({})["spec"]["containers"][0]["image"] == f"hearth:{VERSION}"
    assert node_pod(COMBINATIONS["own-claim"])["spec"]["containers"][0]["image"] == "hearth@sha256:" + "0" * 64


@pytest.mark.needs("helm")
@combinations
def test_the_chart_passes_lint(values):
    result = helm("lint", "--strict", CHART, values=json.dumps({"domain": "example.org"} | values))
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.needs("helm")
@combinations
def test_the_objects_are_valid_and_fit_each_other(values):
    parts = render(values)
    assert "Secret" not in {kind for kind, _ in parts}
    built_in = [part for part in parts.values() if not part["apiVersion"].startswith("monitoring.")]
    assert [fault for part in built_in for fault in type_faults(part)] == []
    pod, config = node_pod(values), tomllib.loads(config_text(values))
    (container,) = pod["spec"]["containers"]
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    listeners = [value for section in config.values() if isinstance(section, dict) for key, value in section.items() if key.endswith("listen")]
    listeners += [argument for argument in container["args"] if argument.startswith("--cluster-listen=")]
    assert sorted(int(address.rpartition(":")[2]) for address in listeners) == sorted(ports.values())
    assert {mount["name"] for mount in container["volumeMounts"]} == {"data", *(volume["name"] for volume in pod["spec"]["volumes"])}
    others = [parts["Pod", "hearth-test"], *(part["spec"]["jobTemplate"]["spec"]["template"] for part in built_in if part["kind"] == "CronJob")]
    others += [part["spec"]["template"] for part in built_in if part["kind"] == "Deployment"]
    for service in (part["spec"] for part in built_in if part["kind"] == "Service"):
        assert service["selector"].items() <= pod["metadata"]["labels"].items()
        assert not any(service["selector"].items() <= other["metadata"]["labels"].items() for other in others)
        assert all(ports[port["targetPort"]] == port["port"] for port in service["ports"])


def type_faults(part: dict) -> list[str]:
    # The models name a group without its domain, and `from` is a keyword in Python.
    part = json.loads(json.dumps(part).replace(".k8s.io/v1", "/v1").replace('"from":', '"from_":'))
    return faults(part, model(part), part["kind"])


@pytest.mark.needs("helm")
@combinations
def test_the_program_accepts_the_configuration(values, tmp_path):
    text, (container,) = config_text(values), node_pod(values)["spec"]["containers"]
    certificate = ["-subj", "/CN=example.org", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"]
    subprocess.run(["openssl", "req", "-x509", *certificate, "-out", "tls.crt", "-keyout", "tls.key"], cwd=tmp_path, check=True, capture_output=True)
    # Only files in a mounted directory are found.
    for mount in container["volumeMounts"]:
        text = text.replace(f'"{mount["mountPath"]}/', f'"{tmp_path}/').replace(f'"{mount["mountPath"]}"', f'"{tmp_path}"')
    # The seeds are only checked together with the addresses, which a pod gets as options.
    options = [argument.removeprefix("--cluster-").replace("$(NAME)", "hearth-0").split("=") for argument in container["args"][2:]]
    text = text.replace("[cluster]\n", "[cluster]\n" + "".join(f'{key} = "{value}"\n' for key, value in options))
    (tmp_path / "hearth.toml").write_text(text)
    subprocess.run([os.environ["HEARTH_BIN"], "config", "check", "--config", tmp_path / "hearth.toml"], check=True)


@pytest.mark.needs("helm")
def test_values_reach_the_configuration():
    config = tomllib.loads(config_text(EVERYTHING))
    services = ["hearth", "hearth.chat", "hearth.chat.svc", "hearth.chat.svc.cluster.local"]
    internal = [name.replace("hearth", "hearth-api") for name in services]
    assert config["console"]["hosts"] == ["admin.example.org", "hearth.example.org", *services, *internal]
    assert tomllib.loads(config_text({}))["console"]["hosts"] == services
    assert config["telemetry"] == {"otlp_endpoint": EVERYTHING["telemetry"]["otlpEndpoint"]} | EVERYTHING["config"]["telemetry"]
    assert (config["xmpp"]["archive_days"], config["rest"]["docs"], config["cluster"]["down_after_ms"]) == (0, False, 6000)
    assert (config["xmpp"]["cert"], config["rest"]["cert"]) == ("/etc/hearth-tls/tls.crt", "/etc/hearth-https/tls.crt")
    assert tomllib.loads(config_text(COMBINATIONS["shared-certificate"]))["rest"].keys() == {"listen", "tls_listen"}
    awkward = {"log": {"filter": 'a"b\\c\n<é> {{ x }}'}}
    assert tomllib.loads(config_text({"config": awkward}))["log"] == awkward["log"]


@pytest.mark.needs("helm")
@pytest.mark.parametrize(("replicas", "voters"), [(1, 1), (3, 3), (5, 5), (7, 5)])
def test_the_seeds_are_the_first_voters_and_scaling_restarts_no_pod(replicas, voters):
    values = {"replicas": replicas}
    seeds = [f"hearth-{n}.hearth-nodes:5275" for n in range(voters)]
    assert tomllib.loads(config_text(values))["cluster"] == {"seeds": seeds, "bootstrap_expect": voters}
    assert render(values)["PodDisruptionBudget", "hearth"]["spec"]["maxUnavailable"] == 1
    assert node_pod(values) == node_pod({})


@pytest.mark.needs("helm")
def test_a_node_is_told_its_memory_request_in_bytes():
    sources = {one["name"]: one["valueFrom"] for one in node_pod({})["spec"]["containers"][0]["env"]}
    assert sources["HEARTH_AVAILABLE_MEMORY_BYTES"] == {"resourceFieldRef": {"resource": "requests.memory", "divisor": "1"}}


@pytest.mark.needs("helm")
def test_a_change_of_the_configuration_restarts_the_pods():
    assert node_pod({"config": {"xmpp": {"archive_days": 1}}}) != node_pod({})


@pytest.mark.needs("helm")
def test_real_nodes_scale_from_one_to_three_and_back_as_documented():
    addresses = [f"127.0.0.1:{port}" for port in sorted(free_ports(3))]

    def start(n: int, replicas: int) -> Node:
        text = config_text({"replicas": replicas})
        for at, address in enumerate(addresses):
            text = text.replace(f"hearth-{at}.hearth-nodes:5275", address)
        text = text.replace("0.0.0.0:5443", "127.0.0.1:0").replace("0.0.0.0:9092", "127.0.0.1:0")
        nodes.append(Node(text, ["--cluster-listen", addresses[n]]))
        return nodes[-1].serving()

    def remove(node: int):
        command = [os.environ["HEARTH_BIN"], "cluster", "remove", str(node), "--yes", "--data-dir", first.data]
        eventually(lambda: subprocess.run(command, check=False).returncode == 0, "the removal")

    nodes: list[Node] = []
    try:
        first = start(0, replicas=1)
        create_user(first, "before")
        start(1, replicas=3)
        eventually(lambda: len(first.voters()) == 2, "the second voter")
        start(2, replicas=3)
        eventually(lambda: len(first.voters()) == 3, "the third voter")
        _, second, third = sorted(eventually(first.voters, "the voters"))
        assert nodes.pop().stop() == 0
        remove(third)
        # One of two nodes has no quorum, so this one is removed while it runs.
        remove(second)
        nodes.pop().kill()
        create_user(first, "after")
        assert first.api("GET", "/users/before").status_code == 200
    finally:
        for node in nodes:
            node.kill()


def follower_pod(values: dict) -> dict:
    return render(values)["Deployment", "hearth-follower"]["spec"]["template"]


@pytest.mark.needs("helm")
def test_the_follower_is_optional_and_may_reach_the_api():
    assert ("Deployment", "hearth-follower") not in render({})
    assert ("Deployment", "hearth-follower") not in render({"continuousBackup": None}), "as after --reuse-values from an older chart"
    (rule,) = (rule for rule in render(EVERYTHING)["NetworkPolicy", "hearth"]["spec"]["ingress"] if {"port": "rest"} in rule["ports"])
    labels = follower_pod(EVERYTHING)["metadata"]["labels"]
    assert any(peer["podSelector"]["matchLabels"].items() <= labels.items() for peer in rule["from"] if "podSelector" in peer)


@pytest.mark.needs("helm")
def test_the_follower_fills_its_volume(tmp_path):
    values = {"continuousBackup": {"enabled": True}}
    pod = follower_pod(values)["spec"]
    (container,), (volume,) = pod["containers"], pod["volumes"]
    assert ("PersistentVolumeClaim", volume["persistentVolumeClaim"]["claimName"]) in render(values)
    assert container["volumeMounts"] == [{"name": volume["name"], "mountPath": container["args"][-1]}]
    assert container["env"] == [{"name": "HEARTH_API_SECRET", "valueFrom": {"secretKeyRef": {"name": "hearth", "key": "api-secret"}}}]

    # A new ext4 volume is not empty.
    (tmp_path / "lost+found").mkdir(mode=0)
    with node_with_key() as (node, key):
        arguments = [argument.replace("http://hearth:9090", node.url) for argument in container["args"][:-1]]
        with running([os.environ["HEARTH_BIN"], *arguments, str(tmp_path)], {"HEARTH_API_SECRET": key}) as follower:
            await_restorable(follower, tmp_path)


@pytest.mark.needs("helm")
def test_the_follower_needs_no_new_claim_with_s3_or_an_existing_one():
    own = {"continuousBackup": {"enabled": True, "persistence": {"existingClaim": "mine"}}}
    assert follower_pod(own)["spec"]["volumes"] == [{"name": "archive", "persistentVolumeClaim": {"claimName": "mine"}}]
    for values in (own, COMBINATIONS["s3"]):
        assert "PersistentVolumeClaim" not in {kind for kind, _ in render(values)}


@pytest.mark.needs("helm")
def test_the_follower_gets_its_options_and_the_settings_for_s3():
    (recipient,) = EVERYTHING["continuousBackup"]["recipients"]
    assert follower_pod(EVERYTHING)["spec"]["containers"][0]["args"][3:] == ["--keep-days=30", f"--recipient={recipient}", "/archive"]

    pod = follower_pod(COMBINATIONS["s3"])["spec"]
    (container,), (volume,) = pod["containers"], pod["volumes"]
    (mount,) = container["volumeMounts"]
    assert container["args"] == ["backup", "follow", "--url=http://hearth:9090", S3["url"]]
    assert volume == {"name": mount["name"], "configMap": {"name": S3["caConfigMap"]}}
    assert {one["name"]: one.get("value") or one["valueFrom"]["secretKeyRef"]["name"] for one in container["env"]} == {
        "HEARTH_API_SECRET": "hearth",
        **dict.fromkeys(("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"), S3["existingSecret"]),
        "AWS_REGION": S3["region"],
        "AWS_ENDPOINT_URL": S3["endpoint"],
        "AWS_CA_BUNDLE": f"{mount['mountPath']}/ca.crt",
    }

    pod = follower_pod({"serviceAccountName": "role", "continuousBackup": {"enabled": True, "s3": {"url": S3["url"]}}})["spec"]
    assert (pod["serviceAccountName"], [one["name"] for one in pod["containers"][0]["env"]]) == ("role", ["HEARTH_API_SECRET"])
    assert follower_pod(EVERYTHING)["spec"]["containers"][0]["env"][1:] == EVERYTHING["continuousBackup"]["extraEnv"]


@pytest.mark.needs("helm")
def test_the_examples_in_the_manual_give_the_backup_pods_only_their_own_key():
    blocks = [block for page in ("kubernetes", "kubernetes-maintenance") for block in BLOCK.findall(PAGES[f"docs/operations/{page}.md"])]
    examples = [yaml.safe_load(text) for language, text in blocks if language == "yaml" and "continuousBackup" in text]
    assert len(examples) == 2
    for values in examples:
        values["continuousBackup"].pop("recipients", None)  # a placeholder
        for (kind, _), part in render(values).items():
            if kind in ("Deployment", "CronJob"):
                secrets = set(re.findall(r'"secretKeyRef": {"name": "(.*?)"', json.dumps(part)))
                assert secrets - {"hearth-s3"} == {"hearth-backup-key"}


def service_ports(values: dict, name: str) -> list[int]:
    return [port["port"] for port in render(values)["Service", name]["spec"]["ports"]]


@pytest.mark.needs("helm")
@pytest.mark.parametrize("values", [EVERYTHING, {"service": {"type": "LoadBalancer"}}], ids=["node-port", "load-balancer"])
def test_the_plain_http_port_of_the_api_stays_inside_kubernetes(values):
    parts = render(values)
    assert [name for kind, name in parts if kind == "Service" and 9090 in service_ports(values, name)] == ["hearth-api"]
    assert parts["Service", "hearth-api"]["spec"]["type"] == "ClusterIP"
    assert (9443 in service_ports(values, "hearth")) == ("https" in values)
    assert set(re.findall(r"--url=([^\"]+)", json.dumps(list(parts.values())))) == {"http://hearth-api:9090"}
    for rule in parts["Ingress", "hearth"]["spec"]["rules"] if "ingress" in values else []:
        assert rule["http"]["paths"][0]["backend"]["service"] == {"name": "hearth-api", "port": {"name": "rest"}}


@pytest.mark.needs("helm")
@pytest.mark.parametrize("tls", [{"tls": [{"hosts": ["*.example.org"]}]}, {"tls": [{"secretName": "all"}]}, {"externalTls": True}])
def test_an_ingress_may_have_a_shared_certificate_or_external_tls(tls):
    assert ("Ingress", "hearth") in render({"config": TRUSTING, "ingress": INGRESS | tls})


@pytest.mark.needs("helm")
def test_xmpp_and_files_are_published_without_the_api():
    assert service_ports(COMBINATIONS["shared-certificate"], "hearth-xmpp") == [5222, 5223, 5443]
    assert (service_ports(EVERYTHING, "hearth-xmpp"), service_ports(EVERYTHING, "hearth-files")) == ([5222, 5223, 7443, 5269, 5270], [5443])


@pytest.mark.needs("helm")
def test_the_ports_for_browsers_components_and_other_servers_are_closed_by_default():
    assert not {"web", "components", "federation"} & tomllib.loads(config_text({})).keys()
    assert service_ports({}, "hearth") == [9090, 5222, 5223, 5443]
    assert ("Service", "hearth-components") not in render({})


@pytest.mark.needs("helm")
def test_each_port_for_browsers_is_opened_separately():
    assert tomllib.loads(config_text({"web": {"http": True}}))["web"] == {"listen": "0.0.0.0:7070"}
    assert tomllib.loads(config_text({"web": {"https": True}}))["web"] == {"tls_listen": "0.0.0.0:7443"}
    assert tomllib.loads(config_text(EVERYTHING))["web"] == {"listen": "0.0.0.0:7070", "tls_listen": "0.0.0.0:7443", "connections": 5000}
    assert service_ports({"web": {"http": True, "https": True}}, "hearth")[-2:] == [7070, 7443]


@pytest.mark.needs("helm")
def test_the_component_port_stays_inside_kubernetes():
    services = {name: part["spec"] for (kind, name), part in render(EVERYTHING).items() if kind == "Service"}
    assert [name for name in services if 5347 in service_ports(EVERYTHING, name)] == ["hearth-components"]
    assert services["hearth-components"]["type"] == "ClusterIP"


@pytest.mark.needs("helm")
def test_federation_is_published_with_xmpp_and_direct_tls_is_optional():
    values = COMBINATIONS["federation"]
    assert tomllib.loads(config_text(values))["federation"] == {"listen": "0.0.0.0:5269"}
    assert (service_ports(values, "hearth"), service_ports(values, "hearth-xmpp")) == ([9090, 5222, 5223, 5443, 5269], [5222, 5223, 5443, 5269])
    assert tomllib.loads(config_text(EVERYTHING))["federation"] == {"listen": "0.0.0.0:5269", "tls_listen": "0.0.0.0:5270", "allow": ["10.0.0.0/8"]}


@pytest.mark.needs("helm")
@pytest.mark.parametrize("name", ["everything", "shared-port", "federation"])
def test_the_network_policy_has_one_rule_for_each_port(name):
    values = COMBINATIONS[name]
    rules = render(values)["NetworkPolicy", "hearth"]["spec"]["ingress"]
    peers = [(port["port"], rule.get("from")) for rule in rules for port in rule["ports"]]
    assert sorted(port for port, _ in peers) == sorted(port["name"] for port in node_pod(values)["spec"]["containers"][0]["ports"])
    assert dict(peers).get("components") == values["networkPolicy"].get("componentsFrom")
    assert dict(peers).get("s2s") == dict(peers).get("s2ss") == values["networkPolicy"].get("federationFrom")
    assert not any(sources for port, sources in peers if port in ("web", "webs"))


@pytest.mark.needs("helm")
@pytest.mark.parametrize("name", ["everything", "shared-port"])
def test_the_service_monitor_scrapes_each_node_once(name):
    parts = render(COMBINATIONS[name])
    monitor = parts["ServiceMonitor", "hearth"]["spec"]
    wanted = monitor["selector"]["matchLabels"].items()
    (service,) = (part["spec"] for part in parts.values() if part["kind"] == "Service" and wanted <= part["metadata"]["labels"].items())
    assert service["publishNotReadyAddresses"]
    assert monitor["endpoints"][0]["port"] in [port["name"] for port in service["ports"]]
    assert "prometheus.io/scrape" not in node_pod(COMBINATIONS[name])["metadata"]["annotations"]


@pytest.mark.needs("helm")
def test_the_packaged_chart_has_the_alert_rules_of_the_repository(tmp_path):
    assert (CHART / "files/alerts.yml").resolve() == (ROOT / "deploy/alerts.yml").resolve()
    run("helm", "package", CHART, "--destination", tmp_path)
    expected = yaml.safe_load((ROOT / "deploy/alerts.yml").read_text())
    parts = render({"metrics": {"prometheusRule": {"enabled": True}}}, chart=tmp_path / f"hearth-{VERSION}.tgz")
    assert parts["PrometheusRule", "hearth"]["spec"] == expected
    for group in expected["groups"]:
        group["rules"] = [rule | {"labels": rule["labels"] | {"team": "chat"}} for rule in group["rules"] if rule["alert"] != "HearthDiskSlow"]
    assert render(EVERYTHING)["PrometheusRule", "hearth"]["spec"] == expected


@pytest.mark.needs("helm")
def test_two_releases_in_a_namespace_share_no_name_and_no_pod():
    one, other = render(EVERYTHING), render(EVERYTHING, release="other")
    assert not one.keys() & other.keys()
    labels = other["StatefulSet", "other-hearth"]["spec"]["template"]["metadata"]["labels"]
    assert not one["Service", "hearth"]["spec"]["selector"].items() <= labels.items()
    assert "other-hearth-0.other-hearth-nodes:5275" in other["ConfigMap", "other-hearth"]["data"]["hearth.toml"]


@pytest.mark.needs("helm")
@pytest.mark.parametrize(
    ("values", "message"),
    [
        ({"domain": ""}, "domain is required"),
        ({"replicas": 0}, "replicas"),
        ({"replicaCount": 3}, "replicaCount"),
        ({"image": {"tag": "latest"}}, "tag"),
        ({"persistence": {"size": "10"}}, "size"),
        ({"config": {"data_dir": "/tmp"}}, "data_dir"),
        ({"config": {"cluster": {"seeds": []}}}, "config.cluster.seeds is managed by the chart"),
        ({"config": {"rest": {"listen": "0.0.0.0:1"}}}, "config.rest.listen is managed by the chart"),
        ({"config": {"web": {"listen": "0.0.0.0:1"}}}, "config.web.listen is managed by the chart"),
        ({"config": {"components": {"listen": "0.0.0.0:1"}}}, "config.components.listen is managed by the chart"),
        ({"networkPolicy": {"enabled": True, "componentsFrom": [{"podSelector": {}}]}}, "unless components.enabled"),
        ({"config": {"federation": {"listen": "0.0.0.0:1"}}}, "config.federation.listen is managed by the chart"),
        ({"federation": {"directTls": True}}, "unless federation.enabled"),
        ({"networkPolicy": {"enabled": True, "federationFrom": [{"podSelector": {}}]}}, "unless federation.enabled"),
        ({"https": {"secretName": "tls"}}, "unless https.enabled"),
        ({"ingress": {"enabled": True}}, "ingress.hosts is empty"),
        ({"ingress": INGRESS | {"externalTls": True}}, "config.proxies.trusted is empty"),
        ({"config": TRUSTING, "ingress": INGRESS}, "serve a.example.org without TLS"),
        ({"config": TRUSTING, "ingress": INGRESS | {"tls": [{"hosts": ["a.example.org"]}]}}, "serve b.example.org without TLS"),
        ({"xmppService": {"enabled": True, "nodePorts": {"rest": 30000}}}, "has only the ports xmpp, xmpps, files"),
        ({"metrics": {"prometheusRule": {"enabled": True, "disabled": ["Typo"]}}}, "no alert is named Typo"),
        ({"continuousBackup": {"enabled": True, "s3": {"existingSecret": "s3"}}}, "unless continuousBackup.s3.url"),
        ({"continuousBackup": {"enabled": True, "s3": S3 | {"url": "backups/chat"}}}, "url"),
        ({"continuousBackup": {"enabled": True, "s3": S3, "persistence": {"existingClaim": "mine"}}}, "choose one target"),
        ({"fullnameOverride": "a" * 46}, "at most 45"),
    ],
)
def test_invalid_values_are_rejected(values, message):
    result = template(values)
    assert result.returncode != 0 and message in result.stderr, result.stderr


@pytest.mark.needs("helm")
def test_the_plain_manifests_are_generated_from_the_chart(tmp_path):
    subprocess.run([sys.executable, CHART.parent / "manifests.py", tmp_path], check=True)
    generated, committed = ({file.name: file.read_text("utf-8") for file in folder.iterdir()} for folder in (tmp_path, FOLDER))
    assert generated == committed, "run `make manifests`"


def test_the_plain_manifests_keep_their_released_names_and_immutable_fields():
    parts = objects()
    assert parts.keys() == {
        *((kind, "hearth") for kind in ("StatefulSet", "PodDisruptionBudget", "Service")),
        ("Service", "hearth-nodes"),
        ("CronJob", "hearth-backup"),
        ("PersistentVolumeClaim", "hearth-backups"),
    }
    assert not any("namespace" in part["metadata"] for part in parts.values())

    def claim(size: str) -> dict:
        return {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}

    mutable = ("replicas", "template", "updateStrategy")
    assert {key: value for key, value in parts["StatefulSet", "hearth"]["spec"].items() if key not in mutable} == {
        "serviceName": "hearth-nodes",
        "podManagementPolicy": "Parallel",
        "selector": {"matchLabels": {"app.kubernetes.io/name": "hearth"}},
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim("10Gi")}],
    }
    assert parts["PersistentVolumeClaim", "hearth-backups"]["spec"] == claim("20Gi")
