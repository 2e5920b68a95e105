{{- with .Values.ingress }}
{{- if .enabled }}
{{- if not .hosts }}
{{- fail "ingress.hosts is empty: list the host names of the Ingress" }}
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
                name: {{ include "hearth.fullname" $ }}
                port: {name: rest}
          {{- end }}
    {{- end }}
{{- end }}
{{- end }}
