# Generated from deploy/helm/hearth by `make manifests`.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: hearth-backups
  labels:
    app.kubernetes.io/name: "hearth"
spec:
  accessModes: ["ReadWriteOnce"]
  resources:
    requests: {storage: 20Gi}
---
# Scheduled cluster backups on a separate volume.
#
# Requires `api-secret` in the Secret. Prefer a Secret of its own, in which that is an API key with the scope backup:read.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: hearth-backup
  labels:
    app.kubernetes.io/name: "hearth"
spec:
  schedule: "30 2 * * *"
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
            app.kubernetes.io/name: hearth-backup
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            fsGroup: 10001
            fsGroupChangePolicy: OnRootMismatch
            runAsGroup: 10001
            runAsNonRoot: true
            runAsUser: 10001
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: backup
              image: hearth:0.8.0
              imagePullPolicy: IfNotPresent
              securityContext:
                allowPrivilegeEscalation: false
                capabilities:
                  drop:
                  - ALL
                readOnlyRootFilesystem: true
              args:
                - backup
                - --url=http://hearth:9090
                - --keep=7
                - /backups
              env:
                - name: HEARTH_API_SECRET
                  valueFrom: {secretKeyRef: {name: "hearth", key: api-secret}}
              resources:
                requests:
                  cpu: 100m
                  memory: 128Mi
              volumeMounts:
                - {name: backups, mountPath: /backups}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: "hearth-backups"}
