{{- with .Values.continuousBackup }}
{{- if .enabled }}
{{- range $key, $value := .s3 }}
{{- if and $value (not $.Values.continuousBackup.s3.url) }}
{{- fail (printf "continuousBackup.s3.%s has no effect unless continuousBackup.s3.url is set" $key) }}
{{- end }}
{{- end }}
{{- if and .s3.url .persistence.existingClaim }}
{{- fail "continuousBackup has both s3.url and persistence.existingClaim; choose one target" }}
{{- end }}
{{- $claim := .persistence.existingClaim | default (printf "%s-archive" (include "hearth.fullname" $)) }}
# Continuous backup. The pod has no probes: the cluster watches it, in the health check `backup`.
#
# Requires `api-secret` in the Secret. Prefer a Secret of its own, in which that is an API key with the scope backup:read.
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "hearth.metadata" (list $ "-follower") | nindent 2 }}
spec:
  replicas: 1
  # A new pod on another host could not attach the volume while the old one has it.
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "hearth.podSelector" (list $ "-follower") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "hearth.podSelector" (list $ "-follower") | fromYaml) $.Values.commonLabels | toYaml | nindent 8 }}
    spec:
      # The command may be killed at any moment, and its successor should start soon.
      terminationGracePeriodSeconds: 2
      {{- include "hearth.pod" $ | nindent 6 }}
      {{- include "hearth.optional" (list 6 (pick . "nodeSelector" "tolerations" "affinity")) }}
      containers:
        - name: follower
          {{- include "hearth.container" $ | nindent 10 }}
          args:
            - backup
            - follow
            - --url={{ include "hearth.url" $ }}
            {{- with .keepDays }}
            - --keep-days={{ int . }}
            {{- end }}
            {{- range .recipients }}
            - --recipient={{ . }}
            {{- end }}
            - {{ .s3.url | default "/archive" | quote }}
          env:
            - name: HEARTH_API_SECRET
              valueFrom: {secretKeyRef: {name: {{ .existingSecret | default (include "hearth.secretName" $) | quote }}, key: api-secret}}
            {{- with .s3.existingSecret }}
            - name: AWS_ACCESS_KEY_ID
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: AWS_ACCESS_KEY_ID}}
            - name: AWS_SECRET_ACCESS_KEY
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: AWS_SECRET_ACCESS_KEY}}
            - name: AWS_SESSION_TOKEN
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: AWS_SESSION_TOKEN, optional: true}}
            {{- end }}
            {{- with .s3.region }}
            - {name: AWS_REGION, value: {{ quote . }}}
            {{- end }}
            {{- with .s3.endpoint }}
            - {name: AWS_ENDPOINT_URL, value: {{ quote . }}}
            {{- end }}
            {{- if .s3.caConfigMap }}
            - {name: AWS_CA_BUNDLE, value: /etc/s3-ca/ca.crt}
            {{- end }}
            {{- with .extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- include "hearth.optional" (list 10 (pick . "resources")) }}
      {{- if not .s3.url }}
          volumeMounts:
            - {name: archive, mountPath: /archive}
      volumes:
        - name: archive
          persistentVolumeClaim: {claimName: {{ quote $claim }}}
      {{- else if .s3.caConfigMap }}
          volumeMounts:
            - {name: s3-ca, mountPath: /etc/s3-ca, readOnly: true}
      volumes:
        - name: s3-ca
          configMap: {name: {{ quote .s3.caConfigMap }}}
      {{- end }}
{{- if not (or .s3.url .persistence.existingClaim) }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "hearth.metadata" (list $ "-archive") | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  {{- include "hearth.claim" .persistence | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
