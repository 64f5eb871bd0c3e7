{{- if .Values.tls.enabled }}
{{- $name := printf "%s-secrets" (include "odradek.name" .) }}
{{- $input := include "odradek.wantedSecrets" . }}
{{- $wanted := fromJson $input }}
{{- $written := $wanted.adopted }}
{{- range $wanted.generated }}{{ $written = concat $written (list .secret .caSecret) }}{{ end }}
{{- /* A hook, so that it adopts Secrets before anything prunes them, and so that a refusal stops the update. Argo CD runs it as PreSync. */}}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade,pre-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $rights := include "odradek.metadata" (list $ (merge (dict "helm.sh/hook-weight" "-11") $hook)) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  {{- $rights | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  {{- $rights | nindent 2 }}
rules:
  - { apiGroups: [''], resources: [pods], verbs: [list] }
  - { apiGroups: [''], resources: [secrets], verbs: [get], resourceNames: {{ toJson $wanted.tlsSecrets }} }
  - { apiGroups: [''], resources: [secrets], verbs: [get, patch], resourceNames: {{ uniq $written | toJson }} }
  - { apiGroups: [''], resources: [configmaps], verbs: [get, patch], resourceNames: [{{ $wanted.name }}-ca] }
  # Kubernetes cannot limit `create` to names.
  - { apiGroups: [''], resources: [configmaps, secrets], verbs: [create] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  {{- $rights | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }} }
---
{{- $pod := include "odradek.secretsPod" . }}
# kubectl applies a hook like any object and cannot change a Job, so the name follows the content.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ sha256sum $pod | trunc 6 }}
  {{- include "odradek.metadata" (list $ (merge (dict "helm.sh/hook-weight" "-10" "helm.sh/hook-output-log-policy" "hook-failed") $hook)) | nindent 2 }}
spec:
  backoffLimit: 4
  ttlSecondsAfterFinished: 3600
  # A refusal is final.
  podFailurePolicy:
    rules:
      - { action: FailJob, onExitCodes: { containerName: secrets, operator: In, values: [64] } }
  template:
    {{- $pod | nindent 4 }}
{{- end }}
