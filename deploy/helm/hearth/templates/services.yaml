{{- /* A Service for clients. Takes the root context, a suffix for the name, its values, and the names of its ports. */}}
{{- define "hearth.service" -}}
{{- $ports := include "hearth.ports" .root | fromYaml -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "hearth.metadata" (list .root .suffix) | nindent 2 }}
  {{- include "hearth.optional" (list 2 (pick .values "annotations")) }}
spec:
  type: {{ .values.type }}
  {{- if ne .values.type "ClusterIP" }}
  externalTrafficPolicy: {{ .values.externalTrafficPolicy }}
  {{- end }}
  {{- include "hearth.optional" (list 2 (pick .values "loadBalancerClass" "loadBalancerSourceRanges")) }}
  selector:
    {{- include "hearth.selector" .root | nindent 4 }}
  ports:
    {{- range $name := .ports }}
    - {name: {{ $name }}, port: {{ get $ports $name }}, targetPort: {{ $name }}{{ with get $.values.nodePorts $name }}, nodePort: {{ . }}{{ end }}}
    {{- end }}
  {{- range $name, $_ := .values.nodePorts }}
  {{- if not (has $name $.ports) }}
  {{- fail (printf "nodePorts.%s: the Service %s%s has only the ports %s" $name (include "hearth.fullname" $.root) $.suffix (join ", " $.ports)) }}
  {{- end }}
  {{- end }}
{{- end }}
{{- $ports := include "hearth.ports" . | fromYaml }}
{{- $isPublic := ne .Values.service.type "ClusterIP" }}
{{- $internal := dict "type" "ClusterIP" "nodePorts" dict }}
{{- $api := concat ($isPublic | ternary list (list "rest")) (.Values.https.enabled | ternary (list "https") list) }}
{{- $web := .Values.web.http | ternary (list "web") list }}
{{- $webs := .Values.web.https | ternary (list "webs") list }}
{{- $s2s := pick $ports "s2s" "s2ss" | keys | sortAlpha }}
# For clients: routes to any ready node.
{{ include "hearth.service" (dict "root" . "suffix" "" "values" .Values.service "ports" (concat $api (list "xmpp" "xmpps" "files") $web $webs $s2s)) }}
{{- if $isPublic }}
---
# The API without TLS, for clients inside Kubernetes, the Ingress and backups.
{{ include "hearth.service" (dict "root" . "suffix" "-api" "values" $internal "ports" (list "rest")) }}
{{- end }}
---
# Headless service for peer discovery. It includes pods that are not ready, because otherwise the cluster could never bootstrap.
apiVersion: v1
kind: Service
metadata:
  {{- include "hearth.metadata" (list . "-nodes") | nindent 2 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "hearth.selector" . | nindent 4 }}
  ports:
    - {name: cluster, port: {{ $ports.cluster }}, targetPort: cluster}
    {{- if .Values.metrics.serviceMonitor.enabled }}
    {{- $target := include "hearth.metricsPort" . }}
    - {name: metrics, port: {{ get $ports $target }}, targetPort: {{ $target }}}
    {{- end }}
{{- if .Values.xmppService.enabled }}
{{- $names := .Values.filesService.enabled | ternary (list "xmpp" "xmpps") (list "xmpp" "xmpps" "files") }}
---
{{ include "hearth.service" (dict "root" . "suffix" "-xmpp" "values" .Values.xmppService "ports" (concat $names $webs $s2s)) }}
{{- end }}
{{- if .Values.filesService.enabled }}
---
{{ include "hearth.service" (dict "root" . "suffix" "-files" "values" .Values.filesService "ports" (list "files")) }}
{{- end }}
{{- if .Values.components.enabled }}
---
{{ include "hearth.service" (dict "root" . "suffix" "-components" "values" $internal "ports" (list "components")) }}
{{- end }}
