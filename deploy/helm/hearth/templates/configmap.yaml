apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "hearth.metadata" (list . "") | nindent 2 }}
data:
  hearth.toml: |
    {{- include "hearth.config" . | nindent 4 }}
