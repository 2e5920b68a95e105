#!/usr/bin/env python3
"""Generates the plain Kubernetes manifests from the Helm chart, into the directory given as the argument. Requires helm."""

import os
import pathlib
import re
import subprocess
import sys
import textwrap

HERE = pathlib.Path(__file__).parent
RESOURCES = ("nodes.yaml", "services.yaml", "backup.yaml")
HEADER = "# Generated from deploy/helm/hearth by `make manifests`.\n"
# Lines that only concern Helm. The namespace is left to kubectl, and Kustomize restarts the pods when the configuration changes.
HELM_ONLY = re.compile(r"# Source: |\s*(namespace|helm\.sh/chart|app\.kubernetes\.io/(managed-by|version)): |.*(checksum/|resource-policy)")
CERTIFICATE = """\
# Enable these once the secret hearth-tls exists. Without them each pod creates its own self-signed certificate.
# cert = "/etc/hearth-tls/tls.crt"
# key = "/etc/hearth-tls/tls.key"
"""
KUSTOMIZATION = """\
#
# A three-node cluster: `kubectl apply -k deploy/kubernetes`. Requires Kubernetes 1.30 or newer.
#
# Before the first start, set the domain in hearth.toml and create the Secret:
#   kubectl create secret generic hearth --from-literal=cluster-secret="$(openssl rand -hex 24)" \\
#     --from-literal=admin-password=… --from-literal=api-secret=…
#
# Apply a change only while all pods are ready. Kubernetes does not check that, and could stop a second pod.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
{resources}
# Changing the file renames the ConfigMap, which triggers a rolling restart.
configMapGenerator:
  - name: hearth
    files: [hearth.toml]
labels:
  - pairs: {{app.kubernetes.io/part-of: hearth}}
# Set newName to the image from `make image` in your registry. Pin the version: with `latest`, any pod that restarts can pull a
# newer release.
images:
  - name: hearth
    newName: hearth
    newTag: {tag}
"""


def render(template: str) -> str:
    """The objects of one template, without what only concerns Helm."""
    command = ["helm", "template", "hearth", str(HERE / "hearth"), "--values", str(HERE / "plain-values.yaml")]
    command += ["--kubeconfig", os.devnull, "--kube-version", "1.30.0", "--show-only", f"templates/{template}"]
    result = subprocess.run(command, capture_output=True, encoding="utf-8", check=False)
    if result.returncode != 0:
        sys.exit(result.stderr)
    lines = [line.rstrip() for line in result.stdout.splitlines() if not HELM_ONLY.match(line)]
    # Helm versions differ in the blank lines around an object.
    return "---\n".join(part.strip() + "\n" for part in "\n".join(["", *lines]).split("\n---\n") if part.strip())


def manifests() -> dict[str, str]:
    """The content of each file, by name."""
    files = {name: render(name) for name in RESOURCES}
    config = textwrap.dedent(render("configmap.yaml").partition("hearth.toml: |\n")[2])
    # The namespace is unknown, so only the short name of the Service remains.
    config = re.sub(r"(?m)^hosts = .*", 'hosts = ["hearth"]', config)
    files["hearth.toml"] = config.replace("[xmpp]\n", "[xmpp]\n" + CERTIFICATE)
    (tag,) = re.findall(r"image: hearth:(\S+)", files["nodes.yaml"])
    files["kustomization.yaml"] = KUSTOMIZATION.format(resources="\n".join(f"  - {name}" for name in RESOURCES), tag=tag)
    return files


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(f"usage: {sys.argv[0]} DIRECTORY")
    for name, text in manifests().items():
        (pathlib.Path(sys.argv[1]) / name).write_text(HEADER + text, "utf-8")
