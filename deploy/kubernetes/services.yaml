# Generated from deploy/helm/hearth by `make manifests`.
# For clients: routes to any ready node.
apiVersion: v1
kind: Service
metadata:
  name: hearth
  labels:
    app.kubernetes.io/name: "hearth"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: "hearth"
  ports:
    - {name: rest, port: 9090, targetPort: rest}
    - {name: xmpp, port: 5222, targetPort: xmpp}
    - {name: xmpps, port: 5223, targetPort: xmpps}
    - {name: files, port: 5443, targetPort: files}
---
# Headless service for peer discovery. It includes pods that are not ready, because otherwise the cluster could never bootstrap.
apiVersion: v1
kind: Service
metadata:
  name: hearth-nodes
  labels:
    app.kubernetes.io/name: "hearth"
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: "hearth"
  ports:
    - {name: cluster, port: 5275, targetPort: cluster}
