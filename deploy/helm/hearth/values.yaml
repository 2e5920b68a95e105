# The XMPP domain, such as example.org. Required. It cannot be changed after the first start.
domain: ""

# The number of nodes. Three tolerate one failure and five tolerate two; further nodes serve clients but do not vote.
# Scale down one node at a time, and remove each from the cluster with `hearth cluster remove`.
replicas: 3

image:
  # Where you pushed the image from `make image`.
  repository: hearth
  # Default: the chart's appVersion. `latest` is rejected, because any pod that restarts could pull a newer release.
  tag: ""
  # Takes precedence over the tag: sha256:…
  digest: ""
  pullPolicy: IfNotPresent
# For example [{name: registry-credentials}].
imagePullSecrets: []

# The Secret that you created, with the keys cluster-secret (required), admin-password and api-secret.
# Default: the full name of the release.
existingSecret: ""

tls:
  # A Secret of type kubernetes.io/tls for XMPP clients and file transfers. Nodes load a renewed one without a restart.
  # Without it, run `hearth certificate set`, or each node generates a self-signed certificate.
  secretName: ""

# HTTPS for the API and the console, on port 9443.
https:
  enabled: false
  # A Secret of type kubernetes.io/tls. Default: the XMPP certificate.
  secretName: ""

# Ports with BOSH and WebSocket and without the API. They are added to `service`.
web:
  # Port 7443, with the XMPP certificate. It is also added to xmppService.
  https: false
  # Port 7070, for a proxy that terminates TLS. List the proxy's addresses in config.proxies.trusted.
  http: false

# Port 5347 for external components (XEP-0114). It has no encryption, so it gets a Service of the type ClusterIP.
components:
  enabled: false

# Ports for other XMPP servers, which push notifications need too. They are added to `service` and xmppService.
# Allow domains with `hearth federation domain set`. For peers in a private network, set config.federation.allow and ca.
federation:
  # Port 5269, with STARTTLS. Without it, the nodes open no connections to other servers either.
  enabled: false
  # Also port 5270, with direct TLS.
  directTls: false

# More keys for hearth.toml, by section; `hearth config example` lists them. Keys that the chart sets are rejected.
# They are stored in a ConfigMap, so put no secrets here.
config: {}
#  proxies:
#    trusted: [10.244.0.0/16]
#  xmpp:
#    archive_days: 90

# The address that all listeners bind to. Use "[::]" if the pods have IPv6 addresses.
listenAddress: 0.0.0.0

# The data volume of each node. Kubernetes does not allow changing these values after the installation.
persistence:
  size: 10Gi
  # Default: the default storage class. "-" disables dynamic provisioning.
  storageClass: ""
  accessModes: [ReadWriteOnce]
  annotations: {}

# A node sizes its caches and buffers from the memory request.
resources:
  requests: {cpu: 500m, memory: 1Gi}

# For clients inside the Kubernetes cluster, the Ingress and backups. It has the API, XMPP and file ports.
service:
  # Any other type publishes the API and the console only with https.enabled. Their plain HTTP port, 9090, then moves to a
  # Service of the type ClusterIP, with the suffix "-api".
  type: ClusterIP
  annotations: {}
  # Local preserves the addresses of clients, which rate limits depend on. Not used with the type ClusterIP.
  externalTrafficPolicy: Local
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  # Fixed node ports by port name: https, xmpp, xmpps, files, web, webs, s2s, s2ss.
  nodePorts: {}

# Publishes XMPP without the API. It also has the file port, unless filesService is enabled.
xmppService:
  enabled: false
  type: LoadBalancer
  annotations: {}
  externalTrafficPolicy: Local
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  nodePorts: {}

# Publishes file uploads and downloads at an address of their own. Set the system property xmpp.upload.url to it.
filesService:
  enabled: false
  type: LoadBalancer
  annotations: {}
  externalTrafficPolicy: Local
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  nodePorts: {}

# Publishes the API, the console, WebSocket and BOSH. Requires the controller's addresses in config.proxies.trusted.
ingress:
  enabled: false
  className: ""
  annotations: {}
  # Host names. They are added to console.hosts.
  hosts: []
  # Path prefixes. For web clients only: [/ws, /http-bind]. For BOSH, raise the controller's read timeout to more than 60 s.
  paths: [/]
  # As in an Ingress: [{secretName: hearth-ingress-tls, hosts: [hearth.example.org]}]. It must cover every host.
  tls: []
  # Allows hosts without an entry in `tls`. Set it only if TLS is terminated elsewhere, such as at a cloud load balancer.
  externalTls: false

# Accepts cluster traffic only from the nodes, and optionally restricts the API, metrics, components and other servers. Client
# ports stay open, and outgoing traffic is not restricted.
networkPolicy:
  enabled: false
  # NetworkPolicy peers that may reach the API, besides the pods of this release. Default: everyone.
  apiFrom: []
  # NetworkPolicy peers that may reach the separate metrics port. Default: everyone.
  metricsFrom: []
  # NetworkPolicy peers that may reach the component port. Default: everyone.
  componentsFrom: []
  # NetworkPolicy peers that may reach the federation ports. Default: everyone.
  federationFrom: []

metrics:
  # Serve /metrics on port 9092 instead of the API port, so that an Ingress or load balancer does not publish it.
  separatePort: true
  # Requires the Prometheus Operator. Without it, the pods have prometheus.io annotations.
  serviceMonitor:
    enabled: false
    # The labels that your Prometheus selects.
    labels: {}
    interval: 30s
    scrapeTimeout: 10s
    relabelings: []
    metricRelabelings: []
  # Hearth's alert rules. They cover every cluster that a Prometheus scrapes, so enable them in one release only.
  prometheusRule:
    enabled: false
    # The labels that your Prometheus selects.
    labels: {}
    # Added to every alert, for routing.
    alertLabels: {}
    # Alerts to leave out, such as [HearthBackupOld].
    disabled: []

telemetry:
  # The OTLP/HTTP endpoint of an OpenTelemetry collector, for traces. Default: no export.
  otlpEndpoint: ""

# A CronJob that writes backups to a separate volume.
backup:
  enabled: false
  schedule: "30 2 * * *"
  # Default: the time zone of the Kubernetes controller manager.
  timeZone: ""
  # How many backups to keep.
  keep: 7
  # age public keys to encrypt the backups to. Default: no encryption.
  recipients: []
  # A Secret whose key api-secret is an API key with the scope backup:read. Default: existingSecret, which can also write.
  existingSecret: ""
  persistence:
    # Default: the chart creates a claim, which `helm uninstall` keeps.
    existingClaim: ""
    size: 20Gi
    storageClass: ""
    accessModes: [ReadWriteOnce]
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  nodeSelector: {}
  tolerations: []
  affinity: {}

# A Deployment that runs `hearth backup follow`, which copies every write to S3 or to a separate volume.
continuousBackup:
  enabled: false
  # How many days back a restore can go. null keeps everything.
  keepDays: 7
  # age public keys to encrypt the archive to. Default: no encryption.
  recipients: []
  # A Secret whose key api-secret is an API key with the scope backup:read. Default: existingSecret, which can also write.
  existingSecret: ""
  s3:
    # s3://BUCKET/PREFIX. Default: the archive is on the volume below.
    url: ""
    # A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and optionally AWS_SESSION_TOKEN.
    # Default: the role of serviceAccountName, or of the host.
    existingSecret: ""
    # Default: us-east-1.
    region: ""
    # The URL of a service other than Amazon's.
    endpoint: ""
    # A ConfigMap whose key ca.crt has the certificates to trust for that service. Default: those of the image.
    caConfigMap: ""
  # More environment variables, such as [{name: AWS_REQUEST_CHECKSUM_CALCULATION, value: when_required}].
  extraEnv: []
  # Not used with S3. Choose storage that does not fail together with that of the nodes.
  persistence:
    # Default: the chart creates a claim, which `helm uninstall` keeps.
    existingClaim: ""
    size: 20Gi
    storageClass: ""
    accessModes: [ReadWriteOnce]
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  nodeSelector: {}
  tolerations: []
  affinity: {}

# Allows one eviction at a time, and none while another pod is not ready.
podDisruptionBudget:
  enabled: true

# Spreads the pods over these topology keys. The value is ScheduleAnyway (best effort) or DoNotSchedule (required).
topologySpread:
  kubernetes.io/hostname: ScheduleAnyway
  topology.kubernetes.io/zone: ScheduleAnyway
# The pod label with a node's zone, usually topology.kubernetes.io/zone, which Kubernetes 1.35 copies from the pod's host.
# Hearth then spreads its voters over the zones. A pod without the label does not start. Empty: no zones.
zoneLabel: ""
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""

# RollingUpdate, or OnDelete to restart the pods yourself. `helm upgrade` refuses a rolling update that would stop a ready pod
# while another is down.
updateStrategy:
  type: RollingUpdate
# Covers the 10 s preStop delay and up to 40 s of shutdown.
terminationGracePeriodSeconds: 90

# The timing of the probes. The startup probe allows 30 minutes to wait for the other nodes and to load the data.
startupProbe: {periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 900}
readinessProbe: {periodSeconds: 2, timeoutSeconds: 5}
livenessProbe: {periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}

# For all pods. On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
# Hearth does not call the Kubernetes API, and no token is mounted.
serviceAccountName: ""

# Labels for all objects.
commonLabels: {}
# The remaining pod settings apply to the nodes.
podLabels: {}
podAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
initContainers: []

nameOverride: ""
# The name of the StatefulSet, and the prefix of all other names. Default: the release name, with "-hearth" unless it has that.
fullnameOverride: ""
# Select pods by app.kubernetes.io/name alone, as the plain manifests do. Needed to take over their objects, because the selector
# of a StatefulSet cannot change. It allows only one release per namespace.
selectByNameOnly: false
