# Generated from deploy/helm/odradek by `npm run manifests`.
# The budget counts ready pods, so an eviction waits until the previous pod is back in every ISR.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: odradek
  labels:
    app.kubernetes.io/name: odradek
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: odradek
