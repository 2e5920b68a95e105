# Generated from deploy/helm/hearth by `make manifests`.
# Evicts one pod at a time, and none while another is not ready. Unlike minAvailable, this keeps the quorum however many replicas
# you add: at most five of them vote.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: hearth
  labels:
    app.kubernetes.io/name: "hearth"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "hearth"
---
# The nodes, each with a stable name and a persistent volume.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: hearth
  labels:
    app.kubernetes.io/name: "hearth"
spec:
  replicas: 3
  serviceName: hearth-nodes
  # Start all pods together, because none becomes ready without a quorum. An update replaces one pod at a time, from the
  # highest ordinal down, but does not wait for a pod with a lower one. Start it only while all pods are ready.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: "hearth"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: hearth
      annotations:
        prometheus.io/port: "9090"
        prometheus.io/scrape: "true"
    spec:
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
      # Spread the pods, so that one failure takes down as few nodes as possible.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "hearth"
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "hearth"
      terminationGracePeriodSeconds: 90
      containers:
        - name: hearth
          image: hearth:0.8.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          args:
            - serve
            - --config=/etc/hearth/hearth.toml
            - --cluster-listen=0.0.0.0:5275
            - --cluster-advertise=$(NAME).hearth-nodes:5275
          env:
            - name: NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: HEARTH_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: "hearth", key: cluster-secret}}
            - name: HEARTH_ADMIN_PASSWORD
              valueFrom: {secretKeyRef: {name: "hearth", key: admin-password, optional: true}}
            - name: HEARTH_API_SECRET
              valueFrom: {secretKeyRef: {name: "hearth", key: api-secret, optional: true}}
            # Caches and buffers follow the memory request. Without one, this is 0 and they follow the machine.
            - name: HEARTH_AVAILABLE_MEMORY_BYTES
              valueFrom: {resourceFieldRef: {resource: requests.memory, divisor: "1"}}
          ports:
            - {name: cluster, containerPort: 5275}
            - {name: files, containerPort: 5443}
            - {name: rest, containerPort: 9090}
            - {name: xmpp, containerPort: 5222}
            - {name: xmpps, containerPort: 5223}
          startupProbe:
            httpGet: {path: /plugins/restapi/v1/system/liveness/deadlock, port: rest}
            failureThreshold: 900
            periodSeconds: 2
            timeoutSeconds: 5
          # A node is ready when it is a member and has caught up. During a leader election the probe takes a second or two.
          readinessProbe:
            httpGet: {path: /plugins/restapi/v1/system/readiness, port: rest}
            periodSeconds: 2
            timeoutSeconds: 5
          # Not /system/liveness, which fails on all nodes at once when a property change needs a restart.
          livenessProbe:
            httpGet: {path: /plugins/restapi/v1/system/liveness/deadlock, port: rest}
            failureThreshold: 6
            periodSeconds: 10
            timeoutSeconds: 5
          # Keep serving until the pod has been removed from the Service endpoints.
          lifecycle:
            preStop: {sleep: {seconds: 10}}
          resources:
            requests:
              cpu: 500m
              memory: 1Gi
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/hearth, readOnly: true}
            - mountPath: /etc/hearth-tls
              name: tls
              readOnly: true
      volumes:
        - name: config
          configMap: {name: hearth}
        - name: tls
          secret:
            defaultMode: 288
            optional: true
            secretName: hearth-tls
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: ["ReadWriteOnce"]
        resources:
          requests: {storage: 10Gi}
