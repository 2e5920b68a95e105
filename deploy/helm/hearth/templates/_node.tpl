{{/* The pod template of the nodes. */}}
{{- define "hearth.nodePod" -}}
{{- $name := include "hearth.fullname" . }}
{{- $ports := include "hearth.ports" . | fromYaml }}
{{- $certificates := dict "tls" .Values.tls.secretName "https" .Values.https.secretName -}}
metadata:
  labels:
    {{- merge (include "hearth.selector" . | fromYaml) .Values.podLabels .Values.commonLabels | toYaml | nindent 4 }}
  annotations:
    {{- $annotations := dict "checksum/config" (print .Values.domain (include "hearth.settings" .) | sha256sum) }}
    {{- if not .Values.metrics.serviceMonitor.enabled }}
    {{- $_ := set $annotations "prometheus.io/scrape" "true" }}
    {{- $_ := set $annotations "prometheus.io/port" (get $ports (include "hearth.metricsPort" .) | toString) }}
    {{- end }}
    {{- mergeOverwrite $annotations .Values.podAnnotations | toYaml | nindent 4 }}
spec:
  {{- include "hearth.pod" . | nindent 2 }}
  {{- include "hearth.optional" (list 2 (pick .Values "nodeSelector" "tolerations" "affinity" "priorityClassName" "initContainers")) }}
  {{- with .Values.topologySpread }}
  # Spread the pods, so that one failure takes down as few nodes as possible.
  topologySpreadConstraints:
    {{- range $key, $policy := . }}
    - maxSkew: 1
      topologyKey: {{ $key }}
      whenUnsatisfiable: {{ $policy }}
      labelSelector:
        matchLabels:
          {{- include "hearth.selector" $ | nindent 10 }}
    {{- end }}
  {{- end }}
  terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
  containers:
    - name: hearth
      {{- include "hearth.container" . | nindent 6 }}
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
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        {{- range $port, $number := $ports }}
        - {name: {{ $port }}, containerPort: {{ $number }}}
        {{- end }}
      startupProbe:
        httpGet: {path: /plugins/restapi/v1/system/liveness/deadlock, port: rest}
        {{- include "hearth.optional" (list 8 .Values.startupProbe) }}
      # A node is ready when it is a member and has caught up. During a leader election the probe takes a second or two.
      readinessProbe:
        httpGet: {path: /plugins/restapi/v1/system/readiness, port: rest}
        {{- include "hearth.optional" (list 8 .Values.readinessProbe) }}
      # Not /system/liveness, which fails on all nodes at once when a property change needs a restart.
      livenessProbe:
        httpGet: {path: /plugins/restapi/v1/system/liveness/deadlock, port: rest}
        {{- include "hearth.optional" (list 8 .Values.livenessProbe) }}
      # Keep serving until the pod has been removed from the Service endpoints.
      lifecycle:
        preStop: {sleep: {seconds: 10}}
      {{- include "hearth.optional" (list 6 (pick .Values "resources")) }}
      volumeMounts:
        - {name: data, mountPath: /data}
        - {name: config, mountPath: /etc/hearth, readOnly: true}
        {{- range $volume, $secret := $certificates }}
        {{- if $secret }}
        - {name: {{ $volume }}, mountPath: /etc/hearth-{{ $volume }}, readOnly: true}
        {{- end }}
        {{- end }}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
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
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
