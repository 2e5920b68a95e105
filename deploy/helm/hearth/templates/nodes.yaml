{{- $name := include "hearth.fullname" . }}
{{- $ports := include "hearth.ports" . | fromYaml }}
{{- $certificates := dict "tls" .Values.tls.secretName "https" .Values.https.secretName }}
{{- /* A stopped node counts as a voter until it is removed. `helm template` sees no live objects, and skips this check. */}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if gt (sub .spec.replicas $.Values.replicas) 1 }}
{{- fail (printf "cannot scale down from %d to %d replicas at once, because the cluster could lose its quorum; set replicas to %d, remove the stopped node with `hearth cluster remove`, and repeat" (int .spec.replicas) (int $.Values.replicas) (sub .spec.replicas 1)) }}
{{- end }}
{{- if and (eq (int $.Values.replicas) 1) (gt (int (dig "status" "readyReplicas" 0 .)) 1) }}
{{- fail (printf "cannot scale down to 1 replica while %s-1 is a member, because one of two nodes has no quorum; first remove it with `hearth cluster remove`" $name) }}
{{- end }}
{{- end }}
# The nodes, each with a stable name and a persistent volume.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "hearth.metadata" (list . "") | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # Start all pods together, because none becomes ready without a quorum. Updates are still rolling.
  podManagementPolicy: Parallel
  updateStrategy:
    {{- toYaml .Values.updateStrategy | nindent 4 }}
  selector:
    matchLabels:
      {{- include "hearth.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "hearth.selector" . | fromYaml) .Values.podLabels .Values.commonLabels | toYaml | nindent 8 }}
      annotations:
        {{- $annotations := dict "checksum/config" (print .Values.domain (include "hearth.settings" .) | sha256sum) }}
        {{- if not .Values.metrics.serviceMonitor.enabled }}
        {{- $_ := set $annotations "prometheus.io/scrape" "true" }}
        {{- $_ := set $annotations "prometheus.io/port" (get $ports (include "hearth.metricsPort" .) | toString) }}
        {{- end }}
        {{- mergeOverwrite $annotations .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "hearth.pod" . | nindent 6 }}
      {{- include "hearth.optional" (list 6 (pick .Values "nodeSelector" "tolerations" "affinity" "priorityClassName" "initContainers")) }}
      {{- with .Values.topologySpread }}
      # Spread the pods, so that one failure takes down as few nodes as possible.
      topologySpreadConstraints:
        {{- range $key, $policy := . }}
        - maxSkew: 1
          topologyKey: {{ $key }}
          whenUnsatisfiable: {{ $policy }}
          labelSelector:
            matchLabels:
              {{- include "hearth.selector" $ | nindent 14 }}
        {{- end }}
      {{- end }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      containers:
        - name: hearth
          {{- include "hearth.container" . | nindent 10 }}
          args:
            - serve
            - --config=/etc/hearth/hearth.toml
            - --cluster-listen={{ .Values.listenAddress }}:{{ $ports.cluster }}
            - --cluster-advertise=$(NAME).{{ $name }}-nodes:{{ $ports.cluster }}
            {{- if .Values.zoneLabel }}
            - --cluster-zone=$(ZONE)
            {{- end }}
          env:
            {{- $secret := include "hearth.secretName" . | quote }}
            - name: NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- with .Values.zoneLabel }}
            - name: ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ . }}']"}}
            {{- end }}
            - name: HEARTH_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: {{ $secret }}, key: cluster-secret}}
            - name: HEARTH_ADMIN_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ $secret }}, key: admin-password, optional: true}}
            - name: HEARTH_API_SECRET
              valueFrom: {secretKeyRef: {name: {{ $secret }}, key: api-secret, optional: true}}
            # Caches and buffers follow the memory request. Without one, this is 0 and they follow the machine.
            - name: HEARTH_AVAILABLE_MEMORY_BYTES
              valueFrom: {resourceFieldRef: {resource: requests.memory, divisor: "1"}}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            {{- range $port, $number := $ports }}
            - {name: {{ $port }}, containerPort: {{ $number }}}
            {{- end }}
          startupProbe:
            httpGet: {path: /plugins/restapi/v1/system/liveness/deadlock, port: rest}
            {{- include "hearth.optional" (list 12 .Values.startupProbe) }}
          # A node is ready when it is a member and has caught up. During a leader election the probe takes a second or two.
          readinessProbe:
            httpGet: {path: /plugins/restapi/v1/system/readiness, port: rest}
            {{- include "hearth.optional" (list 12 .Values.readinessProbe) }}
          # Not /system/liveness, which fails on all nodes at once when a property change needs a restart.
          livenessProbe:
            httpGet: {path: /plugins/restapi/v1/system/liveness/deadlock, port: rest}
            {{- include "hearth.optional" (list 12 .Values.livenessProbe) }}
          # Keep serving until the pod has been removed from the Service endpoints.
          lifecycle:
            preStop: {sleep: {seconds: 10}}
          {{- include "hearth.optional" (list 10 (pick .Values "resources")) }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/hearth, readOnly: true}
            {{- range $volume, $secret := $certificates }}
            {{- if $secret }}
            - {name: {{ $volume }}, mountPath: /etc/hearth-{{ $volume }}, readOnly: true}
            {{- end }}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        {{- range $volume, $secret := $certificates }}
        {{- if $secret }}
        # The mode is 0440.
        - name: {{ $volume }}
          secret: {secretName: {{ quote $secret }}, defaultMode: 288}
        {{- end }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
        {{- include "hearth.optional" (list 8 (pick .Values.persistence "annotations")) }}
      spec:
        {{- include "hearth.claim" .Values.persistence | nindent 8 }}
{{- if .Values.podDisruptionBudget.enabled }}
---
# Evicts one pod at a time, and none while another is not ready. Unlike minAvailable, this keeps the quorum however many replicas
# you add: at most five of them vote.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "hearth.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "hearth.selector" . | nindent 6 }}
{{- end }}
