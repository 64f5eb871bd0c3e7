{{/* Also the only selector label, so the pods of two releases or aliases never match each other's selectors. */}}
{{- define "odradek.name" -}}
{{- $chart := .Chart.Name | lower | replace "_" "-" -}}
{{- .Values.fullnameOverride | default (eq .Release.Name $chart | ternary $chart (printf "%s-%s" .Release.Name $chart)) -}}
{{- end -}}

{{- define "odradek.labels" -}}
app.kubernetes.io/name: {{ include "odradek.name" . }}
{{- end -}}

{{- define "odradek.replicas" -}}
{{- .Values.replicas | default .Values.controllers | int -}}
{{- end -}}

{{/*
Not random, so that `helm template` and a second installation over retained volumes arrive at the same id. It depends on the number of voters,
so that a retained volume refuses another quorum: new, empty voters could elect a leader and replace the metadata.
*/}}
{{- define "odradek.clusterId" -}}
{{- $derived := printf "%s/%s/%d" .Release.Namespace (include "odradek.name" .) (int .Values.controllers) | sha256sum | trunc 16 | b64enc | trimSuffix "==" -}}
{{- .Values.clusterId | default $derived -}}
{{- end -}}

{{- define "odradek.voters" -}}
{{- range $id := until (int .Values.controllers) -}}
{{ if $id }},{{ end }}{{ $id }}@{{ include "odradek.name" $ }}-{{ $id }}.$(DOMAIN):9093
{{- end -}}
{{- end -}}

{{/* Takes the root context and a user. */}}
{{- define "odradek.userSecret" -}}
{{- $user := index . 1 -}}
{{- $suffix := regexReplaceAll "[^a-z0-9]+" (lower $user.name) "-" | trimSuffix "-" -}}
{{- $user.existingSecret | default (printf "%s-user-%s" (include "odradek.name" (first .)) $suffix) -}}
{{- end -}}

{{/* Helm reads numbers as floats, which toString would print as 6.048e+08. */}}
{{- define "odradek.text" -}}
{{- kindIs "string" . | ternary . (toJson .) -}}
{{- end -}}

{{/* The fields that the nodes' pods and the setup pod share. */}}
{{- define "odradek.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  {{- include "odradek.podSecurityContext" . | nindent 2 }}
{{- with concat ((.Values.global).imagePullSecrets | default list) .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ if kindIs "string" . }}{{ quote . }}{{ else }}{{ quote .name }}{{ end }}
  {{- end }}
{{- end }}
{{- with include "odradek.serviceAccountName" . }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- with (.Values.affinity).nodeAffinity }}
affinity:
  nodeAffinity:
    {{- toYaml . | nindent 4 }}
{{- end }}
{{- range $field, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ dict $field $value | toYaml }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "odradek.container" -}}
{{- $registry := (.Values.global).imageRegistry | default .Values.image.registry -}}
image: {{ list $registry .Values.image.repository | compact | join "/" }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- with .Values.image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end -}}
