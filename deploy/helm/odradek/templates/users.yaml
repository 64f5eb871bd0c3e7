{{- $owners := dict }}
{{- range $user := .Values.users }}
{{- if not .existingSecret }}
{{- $secret := include "odradek.userSecret" (list $ $user) }}
{{- if hasKey $owners $secret }}
{{- fail (printf "The users %s and %s would share the Secret %s. Give one an existingSecret." (get $owners $secret) .name $secret) }}
{{- end }}
{{- $_ := set $owners $secret .name }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  labels:
    {{- include "odradek.labels" $ | nindent 4 }}
  annotations:
    # The user stays in the cluster's metadata, so its password stays too.
    helm.sh/resource-policy: keep
data:
  username: {{ b64enc .name | quote }}
  password: {{ lookup "v1" "Secret" $.Release.Namespace $secret | dig "data" "password" (randAlphaNum 32 | b64enc) | quote }}
{{- end }}
{{- end }}
