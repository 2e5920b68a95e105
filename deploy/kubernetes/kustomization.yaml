# Generated from deploy/helm/hearth by `make manifests`.
#
# A three-node cluster: `kubectl apply -k deploy/kubernetes`. Requires Kubernetes 1.30 or newer.
#
# Before the first start, set the domain in hearth.toml and create the Secret:
#   kubectl create secret generic hearth --from-literal=cluster-secret="$(openssl rand -hex 24)" \
#     --from-literal=admin-password=… --from-literal=api-secret=…
#
# Apply a change only while all pods are ready. Kubernetes does not check that, and could stop a second pod.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - nodes.yaml
  - services.yaml
  - backup.yaml
# Changing the file renames the ConfigMap, which triggers a rolling restart.
configMapGenerator:
  - name: hearth
    files: [hearth.toml]
labels:
  - pairs: {app.kubernetes.io/part-of: hearth}
# Set newName to the image from `make image` in your registry. Pin the version: with `latest`, any pod that restarts can pull a
# newer release.
images:
  - name: hearth
    newName: hearth
    newTag: 0.8.0
