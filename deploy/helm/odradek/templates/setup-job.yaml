{{- if and (or .Values.topics .Values.users .Values.resourcesFile (.Values.oidc).enabled) (ne (toString (.Values.setupJob).enabled) "false") (not .Values.stopped) }}
{{- range $user := .Values.users }}{{ range .acls }}{{ include "odradek.checkAcl" (list $user.name .) }}{{ end }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "odradek.setupFilesName" $ }}
  {{- include "odradek.metadata" (list $) | nindent 2 }}
data:
  {{- include "odradek.setupFiles" . | nindent 2 }}
---
{{- $pod := include "odradek.setupPod" . }}
# Not a hook: `helm install --wait` runs hooks after all pods are ready, and a parent chart's pods may need these topics to become ready.
# A Job cannot be changed, so each revision has its own.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "odradek.name" . }}-setup-{{ print .Release.Revision $pod | sha256sum | trunc 8 }}
  {{- include "odradek.metadata" (list . (.Values.setupJob).annotations) | nindent 2 }}
spec:
  backoffLimit: 10
  # Another attempt would refuse the same file or loss again.
  podFailurePolicy:
    rules:
      - { action: FailJob, onExitCodes: { containerName: setup, operator: In, values: [64] } }
  template:
    {{- $pod | nindent 4 }}
{{- end }}
