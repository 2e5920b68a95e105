{{- define "hearth.name" -}}
{{ .Values.nameOverride | default .Chart.Name }}
{{- end }}

{{/* At most 45 characters, because the name of the CronJob may have 52. */}}
{{- define "hearth.fullname" -}}
{{- $name := include "hearth.name" . }}
{{- $full := .Values.fullnameOverride | default (contains $name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $name)) }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,43}[a-z0-9])?$" $full) }}
{{- fail (printf "%q cannot name the objects: it must start with a letter, and have at most 45 letters, digits and hyphens; set fullnameOverride" $full) }}
{{- end }}
{{- $full }}
{{- end }}

{{- define "hearth.secretName" -}}
{{ .Values.existingSecret | default (include "hearth.fullname" .) }}
{{- end }}

{{/* The labels that identify a kind of pod. Takes the root context and a suffix for the name, which is empty for the nodes. */}}
{{- define "hearth.podSelector" -}}
{{- $root := first . -}}
app.kubernetes.io/name: {{ print (include "hearth.name" $root) (last .) | quote }}
{{- if not $root.Values.selectByNameOnly }}
app.kubernetes.io/instance: {{ $root.Release.Name | quote }}
{{- end }}
{{- end }}

{{- define "hearth.selector" -}}
{{ include "hearth.podSelector" (list . "") }}
{{- end }}

{{/* The labels of an object. Pods do not get the versions, so that a new chart alone does not restart them. */}}
{{- define "hearth.labels" -}}
{{ include "hearth.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The name, namespace and labels of an object. Takes the root context and a suffix for the name. */}}
{{- define "hearth.metadata" -}}
{{- $root := first . -}}
name: {{ include "hearth.fullname" $root }}{{ last . }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "hearth.labels" $root | nindent 2 }}
{{- end }}

{{/* Those fields of a dictionary that are not empty, as YAML. Takes the indentation and the dictionary. */}}
{{- define "hearth.optional" -}}
{{- $indent := first . }}
{{- range $key, $value := last . }}
{{- if $value }}
{{- toYaml (dict $key $value) | nindent $indent }}
{{- end }}
{{- end }}
{{- end }}

{{/* What all pods have in common. */}}
{{- define "hearth.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- include "hearth.optional" (list 0 (pick .Values "imagePullSecrets" "serviceAccountName")) }}
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- end }}

{{/* What all containers have in common. */}}
{{- define "hearth.container" -}}
{{- with .Values.image -}}
image: {{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
securityContext:
  {{- toYaml .Values.securityContext | nindent 2 }}
{{- end }}

{{/* The spec of a volume claim. Takes a `persistence` section. */}}
{{- define "hearth.claim" -}}
accessModes: {{ toJson .accessModes }}
{{- with .storageClass }}
storageClassName: {{ eq . "-" | ternary "" . | quote }}
{{- end }}
resources:
  requests: {storage: {{ .size }}}
{{- end }}

{{/* The ports that a node listens on, by name. */}}
{{- define "hearth.ports" -}}
rest: 9090
xmpp: 5222
xmpps: 5223
files: 5443
cluster: 5275
{{- if .Values.https.enabled }}
https: 9443
{{- end }}
{{- if .Values.metrics.separatePort }}
metrics: 9092
{{- end }}
{{- if .Values.web.http }}
web: 7070
{{- end }}
{{- if .Values.web.https }}
webs: 7443
{{- end }}
{{- if .Values.components.enabled }}
components: 5347
{{- end }}
{{- if .Values.federation.enabled }}
s2s: 5269
{{- end }}
{{- if .Values.federation.directTls }}
s2ss: 5270
{{- end }}
{{- end }}

{{- define "hearth.metricsPort" -}}
{{ .Values.metrics.separatePort | ternary "metrics" "rest" }}
{{- end }}

{{/* The Service with the plain HTTP port of the API, which is never published outside Kubernetes. */}}
{{- define "hearth.apiService" -}}
{{ include "hearth.fullname" . }}{{ if ne .Values.service.type "ClusterIP" }}-api{{ end }}
{{- end }}

{{/* The URL of the API inside the namespace. */}}
{{- define "hearth.url" -}}
http://{{ include "hearth.apiService" . }}:{{ (include "hearth.ports" . | fromYaml).rest }}
{{- end }}
