{{- /* A node refuses a data directory of another domain. `helm template` sees no live objects, and skips this check. */}}
{{- $live := lookup "v1" "ConfigMap" .Release.Namespace (include "hearth.fullname" .) | dig "data" "hearth.toml" "" }}
{{- $domain := regexFind "(?m)^domain = \".*\"" $live | trimPrefix "domain = " | trimAll "\"" }}
{{- if and $domain .Values.domain (ne (lower $domain) (lower .Values.domain)) }}
{{- fail (printf "cannot change the domain from %s to %s, because the nodes would refuse their data; to start over, uninstall the release and delete its data volumes" $domain .Values.domain) }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "hearth.metadata" (list . "") | nindent 2 }}
data:
  hearth.toml: |
    {{- include "hearth.config" . | nindent 4 }}
