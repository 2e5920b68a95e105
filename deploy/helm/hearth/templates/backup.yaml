{{- with .Values.backup }}
{{- if .enabled }}
{{- $claim := .persistence.existingClaim | default (printf "%s-backups" (include "hearth.fullname" $)) }}
# Scheduled cluster backups on a separate volume.
#
# Requires `api-secret` in the Secret. Prefer a Secret of its own, in which that is an API key with the scope backup:read.
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "hearth.metadata" (list $ "-backup") | nindent 2 }}
spec:
  schedule: {{ quote .schedule }}
  {{- include "hearth.optional" (list 2 (pick . "timeZone")) }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      backoffLimit: 6
      # After status 7, the backup has been written without data that no node has, which another attempt would lack too.
      podFailurePolicy:
        rules:
          - action: FailJob
            onExitCodes: {containerName: backup, operator: In, values: [7]}
      template:
        metadata:
          labels:
            {{- merge (include "hearth.podSelector" (list $ "-backup") | fromYaml) $.Values.commonLabels | toYaml | nindent 12 }}
        spec:
          restartPolicy: Never
          {{- include "hearth.pod" $ | nindent 10 }}
          {{- include "hearth.optional" (list 10 (pick . "nodeSelector" "tolerations" "affinity")) }}
          containers:
            - name: backup
              {{- include "hearth.container" $ | nindent 14 }}
              args:
                - backup
                - --url={{ include "hearth.url" $ }}
                - --keep={{ int .keep }}
                {{- range .recipients }}
                - --recipient={{ . }}
                {{- end }}
                - /backups
              env:
                - name: HEARTH_API_SECRET
                  valueFrom: {secretKeyRef: {name: {{ .existingSecret | default (include "hearth.secretName" $) | quote }}, key: api-secret}}
              {{- include "hearth.optional" (list 14 (pick . "resources")) }}
              volumeMounts:
                - {name: backups, mountPath: /backups}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: {{ quote $claim }}}
{{- if not .persistence.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "hearth.metadata" (list $ "-backups") | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  {{- include "hearth.claim" .persistence | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
