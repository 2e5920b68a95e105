# `helm test` succeeds if the cluster is healthy. Requires `api-secret` in the Secret.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "hearth.fullname" . }}-test
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- merge (include "hearth.podSelector" (list . "-test") | fromYaml) .Values.commonLabels | toYaml | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  restartPolicy: Never
  {{- include "hearth.pod" . | nindent 2 }}
  {{- include "hearth.optional" (list 2 (pick .Values "nodeSelector" "tolerations")) }}
  containers:
    - name: status
      {{- include "hearth.container" . | nindent 6 }}
      args: [cluster, status, "--url={{ include "hearth.url" . }}"]
      env:
        - name: HEARTH_API_SECRET
          valueFrom: {secretKeyRef: {name: {{ include "hearth.secretName" . | quote }}, key: api-secret}}
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        limits: {memory: 128Mi}
