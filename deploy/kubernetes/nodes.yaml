# The nodes, each with a stable name and a persistent volume.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: hearth
spec:
  replicas: 3
  serviceName: hearth-nodes
  # Start all pods together, because none becomes ready without a quorum. Updates are still rolling.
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
      # Spread the pods across hosts, so that one host failure takes down only one node.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: hearth}
      # Covers the 10 s preStop delay and up to 40 s of shutdown.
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
          # A node is ready when it is a member and has caught up. During a leader election the probe takes a second or two.
          readinessProbe:
            httpGet: {path: /plugins/restapi/v1/system/readiness, port: rest}
            periodSeconds: 2
            timeoutSeconds: 5
          # Not /system/liveness, which fails on all nodes at once when a property change needs a restart.
          livenessProbe:
            httpGet: {path: /plugins/restapi/v1/system/liveness/deadlock, port: rest}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Keep serving until the pod has been removed from the Service endpoints.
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
