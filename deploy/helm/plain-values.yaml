# The values from which `make manifests` generates deploy/kubernetes. They keep the selectors, ports and volumes that existing
# installations have.
domain: example.org
selectByNameOnly: true
metrics: {separatePort: false}
backup: {enabled: true}
# Optional, so that the pods start without a certificate; see hearth.toml. The mode is 0440.
extraVolumes:
  - name: tls
    secret: {secretName: hearth-tls, optional: true, defaultMode: 288}
extraVolumeMounts:
  - {name: tls, mountPath: /etc/hearth-tls, readOnly: true}
