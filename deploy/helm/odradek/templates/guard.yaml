{{- if include "odradek.hasGuard" . }}
{{- $name := include "odradek.name" . }}
{{- $guard := printf "%s-guard" $name }}
{{- $tls := .Values.tls.enabled }}
# Replaces outdated pods when the cluster can spare them. It is ready when all pods are updated and ready.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $guard }}
  {{- include "odradek.metadata" (list $) | nindent 2 }}
spec:
  replicas: 1
  # An update takes as long as the brokers need to catch up.
  progressDeadlineSeconds: 86400
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ $guard }}
  template:
    metadata:
      {{- include "odradek.metadata" (list $ (include "odradek.meshAnnotations" . | fromYaml) (merge (dict "app.kubernetes.io/name" $guard) .Values.podLabels)) | nindent 6 }}
    spec:
      serviceAccountName: {{ $guard }}
      {{- omit (include "odradek.pod" . | fromYaml) "serviceAccountName" "automountServiceAccountToken" | toYaml | nindent 6 }}
      containers:
        - name: guard
          {{- include "odradek.container" . | nindent 10 }}
          command: [odradek, kubernetes, guard, {{ quote $name }}, --render={{ include "odradek.render" . }}, --ready-file=/tmp/ready]
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            {{- $servers := list }}
            {{- range until (int .Values.controllers) }}
            {{- $servers = append $servers (printf "%s-%d.%s-headless.$(POD_NAMESPACE).svc:%d" $name . $name ($tls | ternary 9094 9092)) }}
            {{- end }}
            - name: ODRADEK_BOOTSTRAP_SERVER
              value: {{ join "," $servers }}
            {{- with (.Values.setupJob).allowLoss }}
            - name: ALLOW_LOSS
              value: {{ join "," . | quote }}
            {{- end }}
            {{- if $tls }}
            - name: ODRADEK_COMMAND_CONFIG
              value: /etc/kafka/secrets/commands.properties
            {{- end }}
          readinessProbe:
            exec:
              command: [test, -e, /tmp/ready]
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 1
          resources:
            {{- with (.Values.guard).resources }}
            {{- toYaml . | nindent 12 }}
            {{- else }}
            # On a busy machine, requests divide the CPU time. A much lower one starves the guard beside a broker.
            requests: { cpu: 250m, memory: 128Mi }
            limits: { memory: 512Mi }
            {{- end }}
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            {{- if $tls }}
            - { name: tls, mountPath: /etc/kafka/secrets, readOnly: true }
            {{- end }}
      volumes:
        # In memory, because the cluster autoscaler keeps a machine whose pod has a volume on its disk.
        - { name: tmp, emptyDir: { medium: Memory } }
        {{- if $tls }}
        {{- include "odradek.tlsVolume" . | nindent 8 }}
        {{- end }}
---
# The guard adds its count: the number of pods, and the lowest number that keeps every replica.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $guard }}
  {{- include "odradek.metadata" (list $) | nindent 2 }}
data:
  # Reveals a scale-down even if the guard has not run since the last scale-up.
  appliedReplicas: {{ include "odradek.replicas" . | quote }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $guard }}
  {{- include "odradek.metadata" (list $) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $guard }}
  {{- include "odradek.metadata" (list $) | nindent 2 }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get] }
  - { apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [{{ $name }}], verbs: [patch] }
  - { apiGroups: [''], resources: [configmaps], resourceNames: [{{ $guard }}], verbs: [get, patch] }
  - { apiGroups: [''], resources: [pods], verbs: [list] }
  # A role cannot select pods by label. The further names allow for `kubectl scale`.
  {{- range $resource, $verb := dict "pods" "delete" "pods/eviction" "create" }}
  - apiGroups: ['']
    resources: [{{ $resource }}]
    verbs: [{{ $verb }}]
    resourceNames:
      {{- range include "odradek.replicas" $ | add 9 | int | until }}
      - {{ $name }}-{{ . }}
      {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $guard }}
  {{- include "odradek.metadata" (list $) | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $guard }} }
subjects:
  - { kind: ServiceAccount, name: {{ $guard }} }
{{- end }}
