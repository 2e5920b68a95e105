# Values for the tests of the Helm chart that turn on every feature.
domain: chat.example.org
replicas: 5
image: {repository: team/hearth, tag: 1.2.3}
imagePullSecrets: [{name: pull}]
existingSecret: credentials
tls: {secretName: xmpp-certificate}
https: {enabled: true, secretName: api-certificate}
web: {https: true, http: true}
components: {enabled: true}
federation: {enabled: true, directTls: true}
config:
  federation: {allow: [10.0.0.0/8]}
  web: {connections: 5000}
  console: {hosts: [admin.example.org]}
  proxies: {trusted: [10.244.0.0/16]}
  cluster: {down_after_ms: 6000}
  xmpp: {archive_messages: 100000000, archive_days: 0}
  store: {kept_log_bytes: 1099511627776}
  rest: {docs: false}
  telemetry: {sample_ratio: 0.5, otlp_headers: {x-tenant: chat}}
persistence: {size: 50Gi, storageClass: fast, annotations: {a: b}}
resources: {limits: {memory: 2Gi}}
service: {type: NodePort, annotations: {a: b}}
xmppService: {enabled: true, loadBalancerSourceRanges: [192.0.2.0/24], nodePorts: {xmpp: 30022}}
filesService: {enabled: true, loadBalancerClass: example.org/balancer}
ingress:
  enabled: true
  className: traefik
  annotations: {a: b}
  hosts: [hearth.example.org]
  tls: [{secretName: ingress-certificate, hosts: [hearth.example.org]}]
networkPolicy:
  enabled: true
  apiFrom: [{namespaceSelector: {matchLabels: {role: ingress}}}]
  metricsFrom: [{namespaceSelector: {matchLabels: {role: monitoring}}}]
  componentsFrom: [{podSelector: {matchLabels: {role: gateway}}}]
  federationFrom: [{ipBlock: {cidr: 192.0.2.0/24}}]
metrics:
  serviceMonitor: {enabled: true, labels: {release: prometheus}, relabelings: [{action: labeldrop, regex: container}]}
  prometheusRule: {enabled: true, labels: {release: prometheus}, alertLabels: {team: chat}, disabled: [HearthDiskSlow]}
telemetry: {otlpEndpoint: "http://127.0.0.1:4318"}
backup:
  enabled: true
  timeZone: Etc/UTC
  keep: 30
  recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p]
  existingSecret: backup-key
  persistence: {storageClass: "-"}
  nodeSelector: {pool: backup}
continuousBackup:
  enabled: true
  keepDays: 30
  recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p]
  existingSecret: backup-key
  extraEnv: [{name: AWS_REQUEST_CHECKSUM_CALCULATION, value: when_required}]
  persistence: {size: 100Gi}
  nodeSelector: {pool: backup}
topologySpread: {kubernetes.io/hostname: DoNotSchedule, topology.kubernetes.io/zone: null}
nodeSelector: {pool: chat}
tolerations: [{key: dedicated, operator: Exists}]
affinity:
  nodeAffinity:
    preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: ssd, operator: Exists}]}}]
priorityClassName: system-cluster-critical
serviceAccountName: default
readinessProbe: {periodSeconds: 3}
commonLabels: {team: chat}
podLabels: {tier: server}
podAnnotations: {a: b}
extraEnv: [{name: HEARTH_LOG, value: debug}]
extraVolumes: [{name: ca, configMap: {name: ca}}]
extraVolumeMounts: [{name: ca, mountPath: /etc/ca}]
