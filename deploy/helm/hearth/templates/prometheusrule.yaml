{{- with .Values.metrics.prometheusRule }}
{{- if .enabled }}
{{- $values := . }}
{{- /* A symbolic link to deploy/alerts.yml. `helm package` stores its content. */}}
{{- $groups := ($.Files.Get "files/alerts.yml" | fromYaml).groups | required "files/alerts.yml has no rules; use the packaged chart, or a checkout with symbolic links" }}
{{- $unknown := .disabled }}
{{- range $group := $groups }}
{{- $rules := list }}
{{- range .rules }}
{{- $unknown = without $unknown .alert }}
{{- if not (has .alert $values.disabled) }}
{{- $rules = append $rules (set . "labels" (merge .labels $values.alertLabels)) }}
{{- end }}
{{- end }}
{{- $_ := set $group "rules" $rules }}
{{- end }}
{{- with $unknown }}
{{- fail (printf "metrics.prometheusRule.disabled: no alert is named %s" (join ", " .)) }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "hearth.metadata" (list $ "") | nindent 2 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
    {{- toYaml $groups | nindent 4 }}
{{- end }}
{{- end }}
