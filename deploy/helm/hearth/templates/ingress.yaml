{{- with .Values.ingress }}
{{- if .enabled }}
{{- if not .hosts }}
{{- fail "ingress.hosts is empty: list the host names of the Ingress" }}
{{- end }}
{{- if not (dig "proxies" "trusted" list $.Values.config) }}
{{- fail "config.proxies.trusted is empty, so the nodes would not know the address of any client of the Ingress; list the addresses of its controller there" }}
{{- end }}
{{- $encrypted := list }}
{{- range .tls }}
{{- /* An entry without hosts applies to all of them. */}}
{{- $encrypted = concat $encrypted (.hosts | default $.Values.ingress.hosts) }}
{{- end }}
{{- range $host := .hosts }}
{{- $wildcard := regexReplaceAll "^[^.]+" $host "*" }}
{{- if not (or $.Values.ingress.externalTls (has $host $encrypted) (has $wildcard $encrypted)) }}
{{- fail (printf "the Ingress would serve %s without TLS, which exposes passwords and API keys; add that host to ingress.tls, or set ingress.externalTls if TLS is terminated elsewhere" $host) }}
{{- end }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "hearth.metadata" (list $ "") | nindent 2 }}
  {{- include "hearth.optional" (list 2 (pick . "annotations")) }}
spec:
  {{- include "hearth.optional" (list 2 (dict "ingressClassName" .className "tls" .tls)) }}
  rules:
    {{- range .hosts }}
    - host: {{ quote . }}
      http:
        paths:
          {{- range $.Values.ingress.paths }}
          - path: {{ quote . }}
            pathType: Prefix
            backend:
              service:
                name: {{ include "hearth.apiService" $ }}
                port: {name: rest}
          {{- end }}
    {{- end }}
{{- end }}
{{- end }}
