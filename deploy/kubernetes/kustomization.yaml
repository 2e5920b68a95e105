# Three nodes that are one cluster: `kubectl apply -k deploy/kubernetes`. It needs Kubernetes 1.30 or newer.
#
# Before the first start set the domain in hearth.toml, and make the secrets:
#   kubectl create secret generic hearth --from-literal=cluster-secret="$(openssl rand -hex 24)" \
#     --from-literal=admin-password=… --from-literal=api-secret=…
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - nodes.yaml
  - services.yaml
  - backup.yaml
# A changed file gets a new name, so the nodes restart, one after another.
configMapGenerator:
  - name: hearth
    files: [hearth.toml]
labels:
  - pairs: {app.kubernetes.io/part-of: hearth}
# Where your registry has the image that `make image` made. Keep a fixed version: with `latest`, any pod that restarts can pull
# a newer release.
images:
  - name: hearth
    newName: hearth
    newTag: 0.3.0
