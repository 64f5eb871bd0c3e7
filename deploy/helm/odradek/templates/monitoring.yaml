{{- $name := include "odradek.name" . }}
{{- with .Values.monitoring.serviceMonitor }}
{{- if .enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  {{- include "odradek.metadata" (list $ dict (merge (include "odradek.labels" $ | fromYaml) .labels)) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "odradek.labels" $ | nindent 6 }}
  endpoints:
    # Only the headless Service has this port, so each pod is scraped once.
    - port: http
      interval: {{ .interval }}
      relabelings:
        # The alert rules recognize a node that has never responded by this label.
        - { targetLabel: app_kubernetes_io_name, replacement: odradek }
      {{- if $.Values.tls.enabled }}
      scheme: https
      basicAuth:
        username: { name: {{ include "odradek.metricsSecret" $ }}, key: username }
        password: { name: {{ include "odradek.metricsSecret" $ }}, key: password }
      tlsConfig:
        serverName: {{ $name }}-0.{{ $name }}-headless.{{ $.Release.Namespace }}.svc
        ca:
          {{- if $.Values.tls.alsoTrust }}
          configMap: { name: {{ $name }}-ca, key: ca.crt }
          {{- else }}
          secret: { name: {{ include "odradek.tlsSecret" $ }}, key: ca.crt }
          {{- end }}
      {{- end }}
{{- end }}
{{- end }}
{{- if .Values.monitoring.rules.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  {{- include "odradek.metadata" (list $ dict (merge (include "odradek.labels" . | fromYaml) .Values.monitoring.rules.labels)) | nindent 2 }}
spec:
  {{- .Files.Get "files/alerts.yml" | nindent 2 }}
{{- end }}
