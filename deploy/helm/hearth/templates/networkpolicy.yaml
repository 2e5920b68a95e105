{{- with .Values.networkPolicy }}
{{- if .enabled }}
{{- if and .metricsFrom (not $.Values.metrics.separatePort) }}
{{- fail "networkPolicy.metricsFrom has no effect unless metrics.separatePort is true" }}
{{- end }}
{{- if and .componentsFrom (not $.Values.components.enabled) }}
{{- fail "networkPolicy.componentsFrom has no effect unless components.enabled is true" }}
{{- end }}
{{- if and .federationFrom (not $.Values.federation.enabled) }}
{{- fail "networkPolicy.federationFrom has no effect unless federation.enabled is true" }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "hearth.metadata" (list $ "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "hearth.selector" $ | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: cluster}]
      from:
        - podSelector:
            matchLabels:
              {{- include "hearth.selector" $ | nindent 14 }}
    - ports: [{port: xmpp}, {port: xmpps}, {port: files}{{ if $.Values.web.http }}, {port: web}{{ end }}{{ if $.Values.web.https }}, {port: webs}{{ end }}]
    - ports: [{port: rest}{{ if $.Values.https.enabled }}, {port: https}{{ end }}]
      {{- with .apiFrom }}
      from:
        {{- toYaml . | nindent 8 }}
        {{- range list "" "-backup" "-follower" "-test" }}
        - podSelector:
            matchLabels:
              {{- include "hearth.podSelector" (list $ .) | nindent 14 }}
        {{- end }}
      {{- end }}
    {{- if $.Values.metrics.separatePort }}
    - ports: [{port: metrics}]
      {{- include "hearth.optional" (list 6 (dict "from" .metricsFrom)) }}
    {{- end }}
    {{- if $.Values.components.enabled }}
    - ports: [{port: components}]
      {{- include "hearth.optional" (list 6 (dict "from" .componentsFrom)) }}
    {{- end }}
    {{- if $.Values.federation.enabled }}
    - ports: [{port: s2s}{{ if $.Values.federation.directTls }}, {port: s2ss}{{ end }}]
      {{- include "hearth.optional" (list 6 (dict "from" .federationFrom)) }}
    {{- end }}
{{- end }}
{{- end }}
