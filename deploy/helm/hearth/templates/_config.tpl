{{/*
hearth.toml without the seeds, as JSON. Its checksum restarts the pods. The seeds are left out because a running node does not
need them, and a restart during a scale-down could cost the quorum.
*/}}
{{- define "hearth.settings" -}}
{{- $listen := dict }}
{{- range $name, $port := include "hearth.ports" . | fromYaml }}
{{- $_ := set $listen $name (printf "%s:%d" $.Values.listenAddress (int $port)) }}
{{- end }}
{{- $settings := dict
  "rest" (dict "listen" $listen.rest)
  "xmpp" (dict "listen" $listen.xmpp "tls_listen" $listen.xmpps)
  "files" (dict "listen" $listen.files)
}}
{{- if .Values.tls.secretName }}
{{- $_ := merge $settings.xmpp (dict "cert" "/etc/hearth-tls/tls.crt" "key" "/etc/hearth-tls/tls.key") }}
{{- end }}
{{- if .Values.https.enabled }}
{{- $_ := set $settings.rest "tls_listen" $listen.https }}
{{- end }}
{{- if .Values.https.secretName }}
{{- if not .Values.https.enabled }}
{{- fail "https.secretName has no effect unless https.enabled is true" }}
{{- end }}
{{- $_ := merge $settings.rest (dict "cert" "/etc/hearth-https/tls.crt" "key" "/etc/hearth-https/tls.key") }}
{{- end }}
{{- if .Values.metrics.separatePort }}
{{- $_ := set $settings "metrics" (dict "listen" $listen.metrics) }}
{{- end }}
{{- with $listen.web }}
{{- $_ := merge $settings (dict "web" (dict "listen" .)) }}
{{- end }}
{{- with $listen.webs }}
{{- $_ := merge $settings (dict "web" (dict "tls_listen" .)) }}
{{- end }}
{{- with $listen.components }}
{{- $_ := set $settings "components" (dict "listen" .) }}
{{- end }}
{{- with $listen.s2s }}
{{- $_ := set $settings "federation" (dict "listen" .) }}
{{- end }}
{{- with $listen.s2ss }}
{{- if not $listen.s2s }}
{{- fail "federation.directTls has no effect unless federation.enabled is true" }}
{{- end }}
{{- $_ := set $settings.federation "tls_listen" . }}
{{- end }}
{{- with .Values.telemetry.otlpEndpoint }}
{{- $_ := set $settings "telemetry" (dict "otlp_endpoint" .) }}
{{- end }}

{{- $reserved := list "rest.tls_listen" "metrics.listen" "web.listen" "web.tls_listen" "components.listen" "federation.listen" "federation.tls_listen" "cluster.listen" "cluster.advertise" "cluster.zone" "cluster.seeds" "cluster.bootstrap_expect" "cluster.secret_file" }}
{{- range $section, $keys := .Values.config }}
{{- $merged := get $settings $section | default dict }}
{{- range $key, $value := $keys }}
{{- if or (hasKey $merged $key) (has (printf "%s.%s" $section $key) $reserved) }}
{{- fail (printf "config.%s.%s is managed by the chart; remove it, and see values.yaml for the value that controls it" $section $key) }}
{{- end }}
{{- $_ := set $merged $key $value }}
{{- end }}
{{- $_ := set $settings $section $merged }}
{{- end }}

{{- /* The console rejects host names that it does not know. */}}
{{- $services := list }}
{{- range $name := list (include "hearth.fullname" .) (include "hearth.apiService" .) }}
{{- $qualified := printf "%s.%s" $name $.Release.Namespace }}
{{- $services = concat $services (list $name $qualified (print $qualified ".svc") (print $qualified ".svc.cluster.local")) }}
{{- end }}
{{- $ingress := .Values.ingress.enabled | ternary .Values.ingress.hosts list }}
{{- $console := get $settings "console" | default dict }}
{{- $_ := set $console "hosts" (concat ($console.hosts | default list) $ingress $services | uniq) }}
{{- $_ := set $settings "console" $console }}
{{- toJson $settings }}
{{- end }}

{{/*
hearth.toml. Values are written as JSON, which is valid TOML for strings, numbers, booleans and lists of them. toToml would
turn the integers of a values file into floats.

The seeds are the first five pods at most, which is the number of voters. All of them must be without data before a cluster is
created, so a node that has lost its volume joins the existing cluster.
*/}}
{{- define "hearth.config" -}}
{{- $name := include "hearth.fullname" . }}
{{- $port := int (include "hearth.ports" . | fromYaml).cluster }}
{{- $seeds := list }}
{{- range until (int (min .Values.replicas 5)) }}
{{- $seeds = append $seeds (printf "%s-%d.%s-nodes:%d" $name . $name $port) }}
{{- end }}
{{- $settings := merge (include "hearth.settings" . | fromJson) (dict "cluster" (dict "seeds" $seeds "bootstrap_expect" (len $seeds))) -}}
# The configuration shared by all nodes. `hearth config example` documents every key.
data_dir = "/data"
# The XMPP domain. It cannot be changed after the first start.
domain = {{ required "domain is required: set it to the XMPP domain, such as example.org" .Values.domain | toJson }}
{{- range $section, $keys := $settings }}

[{{ $section }}]
{{- range $key, $value := $keys }}
{{- if kindIs "map" $value }}
{{- $pairs := list }}
{{- range $name, $text := $value }}
{{- $pairs = append $pairs (printf "%s = %s" (toJson $name) (toJson $text)) }}
{{- end }}
{{ $key }} = { {{ join ", " $pairs }} }
{{- else }}
{{ $key }} = {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
