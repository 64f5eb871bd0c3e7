{{- $name := include "odradek.name" . -}}
# Gives each pod a stable name. Pods must find each other before they are ready, because they need a quorum to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-headless
  labels:
    {{- include "odradek.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "odradek.labels" . | nindent 4 }}
  ports:
    - { name: kafka, port: 9092, targetPort: kafka }
    - { name: controller, port: 9093, targetPort: controller }
    {{- if .Values.tls.enabled }}
    - { name: internal, port: 9094, targetPort: internal }
    {{- end }}
    - { name: http, port: 9644, targetPort: http }
---
# The bootstrap address. Clients then connect to each pod by its name.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "odradek.labels" . | nindent 4 }}
spec:
  # No pod is ready while the quorum has no leader, but the brokers keep serving.
  publishNotReadyAddresses: true
  selector:
    {{- include "odradek.labels" . | nindent 4 }}
  ports:
    - { name: kafka, port: 9092, targetPort: kafka }
    {{- if .Values.schemaRegistry.enabled }}
    - { name: registry, port: 8081, targetPort: registry }
    {{- end }}
{{- if .Values.external.enabled }}
{{- range $id, $address := .Values.external.addresses }}
{{- $port := splitList ":" $address | last }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $id }}-external
  labels:
    {{- include "odradek.labels" $ | nindent 4 }}
  {{- with $.Values.external.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ quote $key }}: {{ replace "{host}" (splitList ":" $address | first) $value | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $.Values.external.type }}
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $id }}
  ports:
    - { name: external, port: {{ $port }}, targetPort: external{{ if eq $.Values.external.type "NodePort" }}, nodePort: {{ $port }}{{ end }} }
{{- end }}
{{- end }}
