{{- if .Values.tls.enabled }}
{{- $name := include "odradek.name" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-commands
  labels:
    {{- include "odradek.labels" . | nindent 4 }}
data:
  commands.properties: |
    security.protocol=SSL
    ssl.keystore.type=PEM
    ssl.keystore.location=/etc/kafka/secrets/tls-combined.pem
    ssl.truststore.type=PEM
    ssl.truststore.location=/etc/kafka/secrets/ca.crt
{{- if not .Values.tls.existingSecret }}
{{- $namespace := .Release.Namespace }}
{{- $days := 3650 }}

{{- $ca := dict }}
{{- with (lookup "v1" "Secret" $namespace (printf "%s-ca" $name)).data }}
{{- $ca = buildCustomCert (get . "tls.crt") (get . "tls.key") }}
{{- else }}
{{- if and .Release.IsUpgrade (lookup "v1" "Secret" $namespace (printf "%s-tls" $name)) }}
{{- fail (printf "The Secret %s-ca is missing, and the nodes would not trust a new CA. Restore it, or set tls.existingSecret=%s-tls." $name $name) }}
{{- end }}
{{- $ca = genCA (printf "%s CA" $name) $days }}
{{- end }}

{{- $service := printf "%s.%s.svc" $name $namespace }}
{{- $hosts := list (printf "*.%s-headless.%s.svc" $name $namespace) $name (printf "%s.%s" $name $namespace) $service (printf "%s.cluster.local" $service) "localhost" }}
{{- $addresses := list }}
{{- $further := .Values.tls.extraNames }}
{{- if .Values.external.enabled }}
{{- range .Values.external.addresses }}{{ $further = append $further (splitList ":" . | first) }}{{ end }}
{{- end }}
{{- range uniq $further }}
{{- if regexMatch "^[0-9.]+$" . }}{{ $addresses = append $addresses . }}{{ else }}{{ $hosts = append $hosts . }}{{ end }}
{{- end }}

{{- /* The certificate is issued again only when its names or its CA change. */}}
{{- $inputs := list $hosts $addresses $ca.Cert | toJson | sha256sum }}
{{- $stored := lookup "v1" "Secret" $namespace (printf "%s-tls" $name) }}
{{- $keyStore := dig "data" "tls-combined.pem" "" $stored }}
{{- if ne (dig "metadata" "annotations" "checksum/inputs" "" $stored) $inputs }}
{{- $certificate := genSignedCert $name $addresses $hosts $days $ca }}
{{- $keyStore = print $certificate.Key $certificate.Cert | b64enc }}
{{- end }}
---
# No pod mounts the CA's key. Like the volumes, it outlives the release.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-ca
  labels:
    {{- include "odradek.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
type: kubernetes.io/tls
data:
  tls.crt: {{ b64enc $ca.Cert }}
  tls.key: {{ b64enc $ca.Key }}
---
# The nodes' identity, which is a super user. Do not give it to applications.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-tls
  labels:
    {{- include "odradek.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    checksum/inputs: {{ quote $inputs }}
data:
  ca.crt: {{ b64enc $ca.Cert }}
  tls-combined.pem: {{ $keyStore }}
---
# For applications.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-ca
  labels:
    {{- include "odradek.labels" . | nindent 4 }}
data:
  ca.crt: {{ quote $ca.Cert }}
{{- end }}
{{- end }}
