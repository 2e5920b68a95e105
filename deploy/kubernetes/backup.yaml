# Nightly cluster backups on a separate volume. The last seven are kept.
#
# Requires `api-secret` in the Secret `hearth`. An API key with the scope backup:read also works.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: hearth-backup
spec:
  schedule: "30 2 * * *"
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        metadata:
          labels: {app.kubernetes.io/name: hearth-backup}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: hearth
              args:
                - backup
                - --url=http://hearth:9090
                - --keep=7
                - /backups
              env:
                - name: HEARTH_API_SECRET
                  valueFrom: {secretKeyRef: {name: hearth, key: api-secret}}
              resources:
                requests: {cpu: 100m, memory: 128Mi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: backups, mountPath: /backups}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: hearth-backups}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: hearth-backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 20Gi}
