# Generated from deploy/helm/odradek by `npm run manifests`.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: odradek-guard
  labels:
    app.kubernetes.io/name: odradek
---
# The guard adds its count: the number of pods, and the lowest number that keeps every replica.
apiVersion: v1
kind: ConfigMap
metadata:
  name: odradek-guard
  labels:
    app.kubernetes.io/name: odradek
data:
  # Reveals a scale-down even if the guard has not run since the last scale-up.
  appliedReplicas: "3"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: odradek-guard
  labels:
    app.kubernetes.io/name: odradek
rules:
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: [odradek], verbs: [get] }
  - { apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [odradek], verbs: [patch] }
  - { apiGroups: [''], resources: [configmaps], resourceNames: [odradek-guard], verbs: [get, patch] }
  - { apiGroups: [''], resources: [pods], verbs: [list] }
  # A role cannot select pods by label. The further names allow for `kubectl scale`.
  - apiGroups: ['']
    resources: [pods]
    verbs: [delete]
    resourceNames:
      - odradek-0
      - odradek-1
      - odradek-2
      - odradek-3
      - odradek-4
      - odradek-5
      - odradek-6
      - odradek-7
      - odradek-8
      - odradek-9
      - odradek-10
      - odradek-11
  - apiGroups: ['']
    resources: [pods/eviction]
    verbs: [create]
    resourceNames:
      - odradek-0
      - odradek-1
      - odradek-2
      - odradek-3
      - odradek-4
      - odradek-5
      - odradek-6
      - odradek-7
      - odradek-8
      - odradek-9
      - odradek-10
      - odradek-11
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: odradek-guard
  labels:
    app.kubernetes.io/name: odradek
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: odradek-guard }
subjects:
  - { kind: ServiceAccount, name: odradek-guard }
---
# Replaces outdated pods when the cluster can spare them. It is ready when all pods are updated and ready.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: odradek-guard
  labels:
    app.kubernetes.io/name: odradek
spec:
  replicas: 1
  # An update takes as long as the brokers need to catch up.
  progressDeadlineSeconds: 86400
  selector:
    matchLabels:
      app.kubernetes.io/name: odradek-guard
  template:
    metadata:
      labels:
        app.kubernetes.io/name: odradek-guard
    spec:
      serviceAccountName: odradek-guard
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: guard
          image: odradek
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          command: [odradek, kubernetes, guard, "odradek", --render=50f807fcf18b4757, --ready-file=/tmp/ready]
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: ODRADEK_BOOTSTRAP_SERVER
              value: odradek-0.odradek-headless.$(POD_NAMESPACE).svc:9092,odradek-1.odradek-headless.$(POD_NAMESPACE).svc:9092,odradek-2.odradek-headless.$(POD_NAMESPACE).svc:9092
          readinessProbe:
            exec:
              command: [test, -e, /tmp/ready]
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 1
          resources:
            # On a busy machine, requests divide the CPU time. A much lower one starves the guard beside a broker.
            requests: { cpu: 250m, memory: 128Mi }
            limits: { memory: 512Mi }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
      volumes:
        # In memory, because the cluster autoscaler keeps a machine whose pod has a volume on its disk.
        - { name: tmp, emptyDir: { medium: Memory } }
