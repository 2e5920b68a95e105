# The nodes, each with a name and a volume that it keeps.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: hearth
spec:
  replicas: 3
  serviceName: hearth-nodes
  # All at once: none of them is ready before a majority is there. Later changes still go one after another.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: hearth}
  template:
    metadata:
      labels: {app.kubernetes.io/name: hearth}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9090"
    spec:
      # Two nodes on one machine would fail together.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: hearth}
      # 10 s to wait and up to 40 s to stop.
      terminationGracePeriodSeconds: 90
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
        - name: hearth
          image: hearth
          args:
            - serve
            - --config=/etc/hearth/hearth.toml
            - --cluster-listen=0.0.0.0:5275
            - --cluster-advertise=$(NAME).hearth-nodes:5275
          env:
            - name: NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: HEARTH_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: hearth, key: cluster-secret}}
            - name: HEARTH_ADMIN_PASSWORD
              valueFrom: {secretKeyRef: {name: hearth, key: admin-password, optional: true}}
            - name: HEARTH_API_SECRET
              valueFrom: {secretKeyRef: {name: hearth, key: api-secret, optional: true}}
          ports:
            - {name: rest, containerPort: 9090}
            - {name: xmpp, containerPort: 5222}
            - {name: xmpps, containerPort: 5223}
            - {name: files, containerPort: 5443}
            - {name: cluster, containerPort: 5275}
          # Ready means: a member that is up to date. While the nodes elect a leader, the answer takes a second or two.
          readinessProbe:
            httpGet: {path: /plugins/restapi/v1/system/readiness, port: rest}
            periodSeconds: 2
            timeoutSeconds: 5
          # Not /system/liveness: that one also fails when a property waits for a restart, and then at all nodes at once.
          livenessProbe:
            httpGet: {path: /plugins/restapi/v1/system/liveness/deadlock, port: rest}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # The node serves on until everybody has heard that it leaves.
          lifecycle:
            preStop: {sleep: {seconds: 10}}
          resources:
            requests: {cpu: 500m, memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/hearth, readOnly: true}
            - {name: tls, mountPath: /etc/hearth-tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: hearth}
        # The certificate for XMPP clients and uploads; see hearth.toml. The mode is 0440.
        - name: tls
          secret: {secretName: hearth-tls, optional: true, defaultMode: 288}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
# Evicts one pod at a time, and none while another is not ready. Unlike minAvailable, this keeps the quorum however many replicas
# you add: at most five of them vote.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: hearth
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: hearth}
