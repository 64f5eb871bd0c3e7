# Generated from deploy/helm/odradek by `npm run manifests`.
# Gives each pod a stable name. Pods must find each other before they are ready, because they need a quorum to become ready.
apiVersion: v1
kind: Service
metadata:
  name: odradek-headless
  labels:
    app.kubernetes.io/name: odradek
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: odradek
  ports:
    - { name: kafka, port: 9092, targetPort: kafka }
    - { name: controller, port: 9093, targetPort: controller }
    - { name: http, port: 9644, targetPort: http }
---
# The bootstrap address. Clients then connect to each pod by its name.
apiVersion: v1
kind: Service
metadata:
  name: odradek
  labels:
    app.kubernetes.io/name: odradek
spec:
  # No pod is ready while the quorum has no leader, but the brokers keep serving.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: odradek
  ports:
    - { name: kafka, port: 9092, targetPort: kafka }
