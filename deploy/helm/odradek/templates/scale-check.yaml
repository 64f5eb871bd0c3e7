{{- if include "odradek.hasGuard" . }}
{{- $name := include "odradek.name" . }}
{{- $replicas := include "odradek.replicas" . }}
{{- if not (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
# Checks a scale-down where the chart cannot read the cluster.
# Argo CD runs it before each sync, also the first, so it needs no other object.
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-scale-{{ include "odradek.render" . | trunc 8 }}
  {{- $hook := dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-weight" "-20" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
  {{- include "odradek.hookPodMetadata" (list . $hook (printf "%s-scale" $name)) | nindent 2 }}
spec:
  restartPolicy: Never
  {{- omit (include "odradek.pod" . | fromYaml) "serviceAccountName" | toYaml | nindent 2 }}
  containers:
    - name: check
      {{- include "odradek.container" . | nindent 6 }}
      terminationMessagePolicy: FallbackToLogsOnError
      envFrom:
        - configMapRef: { name: {{ $name }}-guard, optional: true }
      command:
        - bash
        - -c
        - |
          if (({{ $replicas }} >= replicas && {{ $replicas }} >= appliedReplicas)); then exit 0; fi
          if ((EPOCHSECONDS - checkedAt > {{ include "odradek.countMaxAgeSeconds" . }})); then
            echo "{{ include "odradek.noCountAdvice" . }}"
            exit 1
          fi
          if (({{ $replicas }} < minReplicas)); then
            ((id = minReplicas - 1))
            echo "Broker $id still holds replicas. {{ include "odradek.scaleDownAdvice" (list $ "$id") }}"
            exit 1
          fi
      resources:
        {{- include "odradek.jobResources" . | nindent 8 }}
{{- end }}
{{- if (.Values.guard).admissionPolicy }}
{{- $policy := printf "%s.%s.scale" $name .Release.Namespace }}
---
# Makes the API server refuse the scale-down, so it also covers kubectl.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  {{- include "odradek.metadata" (list $) | nindent 2 }}
spec:
  paramKind: { apiVersion: v1, kind: ConfigMap }
  matchConstraints:
    namespaceSelector:
      matchLabels: { kubernetes.io/metadata.name: {{ quote .Release.Namespace }} }
    resourceRules:
      - { apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [statefulsets, statefulsets/scale], resourceNames: [{{ $name }}] }
  # guard.enabled=false changes the StatefulSet before it deletes this policy.
  matchConditions:
    - { name: guarded, expression: "object.spec.?updateStrategy.?type.orValue('OnDelete') == 'OnDelete'" }
  variables:
    - { name: wanted, expression: 'object.spec.?replicas.orValue(0)' }
    - { name: needed, expression: "int(params.?data.?minReplicas.orValue('0'))" }
  validations:
    - expression: variables.wanted == 0 || variables.wanted >= oldObject.spec.?replicas.orValue(0) || variables.wanted >= variables.needed
      message: "A pod to remove is a voter or still holds replicas. {{ include "odradek.scaleDownAdvice" (list $ "ID") }}"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  {{- include "odradek.metadata" (list $) | nindent 2 }}
spec:
  policyName: {{ $policy }}
  validationActions: [Deny]
  paramRef: { name: {{ $name }}-guard, namespace: {{ quote .Release.Namespace }}, parameterNotFoundAction: Allow }
{{- end }}
{{- end }}
