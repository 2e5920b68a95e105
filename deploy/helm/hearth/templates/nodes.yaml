{{- $name := include "hearth.fullname" . }}
{{- $pod := include "hearth.nodePod" . }}
{{- $checksum := fromYaml $pod | toJson | sha256sum }}
{{- /* `helm template` sees no live objects, and skips these checks. */}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- include "hearth.checkScaling" (dict "root" $ "live" .) }}
{{- include "hearth.checkStops" (dict "root" $ "live" . "checksum" $checksum) }}
{{- end }}
# The nodes, each with a stable name and a persistent volume.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "hearth.metadata" (list . "") | nindent 2 }}
  annotations: {checksum/pod: {{ quote $checksum }}}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # Start all pods together, because none becomes ready without a quorum. An update replaces one pod at a time, from the
  # highest ordinal down, but does not wait for a pod with a lower one. Start it only while all pods are ready.
  podManagementPolicy: Parallel
  updateStrategy:
    {{- toYaml .Values.updateStrategy | nindent 4 }}
  selector:
    matchLabels:
      {{- include "hearth.selector" . | nindent 6 }}
  template:
    {{- $pod | nindent 4 }}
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
