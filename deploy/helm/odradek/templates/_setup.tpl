{{/* The data of the Job's ConfigMap. */}}
{{- define "odradek.setupFiles" -}}
{{- $file := .Values.resourcesFile | default "" -}}
{{- if contains "\x00" $file }}{{ fail "resourcesFile must be UTF-8. Save the file in that encoding." }}{{ end -}}
{{- if regexMatch `^\S+\.(ya?ml|json)$` $file }}{{ fail (printf "resourcesFile takes the file's text. Use --set-file resourcesFile=%s." $file) }}{{ end -}}
{{- $topics := list }}{{ $users := list -}}
{{- range .Values.topics -}}
{{- $config := list -}}
{{- range $key, $value := .config }}{{ $config = append $config (printf "%s=%s" $key (include "odradek.text" $value)) }}{{ end -}}
{{- $topics = append $topics (set (omit . "config") "config" $config) -}}
{{- end -}}
{{- range $index, $user := .Values.users -}}
{{- $users = append $users (set (pick . "name" "acls") "passwordFile" (printf "/etc/kafka/users/%d" $index)) -}}
{{- end -}}
{{- $values := dict "topics" $topics "users" $users -}}
{{- if (.Values.oidc).enabled }}{{ $_ := set $values "adminGroup" .Values.oidc.adminGroup }}{{ end -}}
values.json: {{ toJson $values | quote }}
{{- with $file }}
resources.yaml: {{ quote . }}
{{- end }}
{{- end -}}

{{/* The name follows the content, so changed files start a new Job, and an earlier Job never reads them. */}}
{{- define "odradek.setupFilesName" -}}
{{- include "odradek.name" . }}-resources-{{ include "odradek.setupFiles" . | sha256sum | trunc 8 -}}
{{- end -}}

{{- define "odradek.defaultReplicationFactor" -}}
{{- get (.Values.config | default dict) "default.replication.factor" | default (include "odradek.replicas" . | int | min 3) | int | max 1 -}}
{{- end -}}

{{/* Takes a user's name and an ACL. `odradek acl create` would refuse the same, but only in the Job. */}}
{{- define "odradek.checkAcl" -}}
{{- $acl := last . -}}
{{- if and $acl.role (not $acl.topics) -}}
{{- fail (printf "The %s ACL of the user %s needs topics." $acl.role (first .)) -}}
{{- else if and (eq (toString $acl.role) "consumer") (not $acl.groups) -}}
{{- fail (printf "The consumer ACL of the user %s needs groups. For a consumer without a group, use operations: [read, describe]." (first .)) -}}
{{- else if not (or $acl.topics $acl.groups $acl.transactionalIds $acl.cluster) -}}
{{- fail (printf "An ACL of the user %s needs topics, groups, transactionalIds or cluster." (first .)) -}}
{{- end -}}
{{- end -}}

{{- define "odradek.jobResources" -}}
{{- with (.Values.setupJob).resources -}}
{{- toYaml . -}}
{{- else -}}
requests: { cpu: 100m, memory: 256Mi }
limits: { memory: 256Mi }
{{- end -}}
{{- end -}}

{{- define "odradek.setupPod" -}}
{{- $name := include "odradek.name" . -}}
{{- $tls := .Values.tls.enabled -}}
metadata:
  {{- /* Another name than the nodes', whose Services and budget must not select this pod. */}}
  {{- $labels := merge (dict "app.kubernetes.io/name" (printf "%s-setup" $name)) (.Values.podLabels | default dict) }}
  {{- include "odradek.metadata" (list . (.Values.setupJob).podAnnotations $labels) | nindent 2 }}
spec:
  restartPolicy: Never
  {{- include "odradek.pod" . | nindent 2 }}
  containers:
    - name: setup
      {{- include "odradek.container" . | nindent 6 }}
      command:
        - odradek
        - kubernetes
        - apply
        - --yes
        - --pods={{ include "odradek.replicas" . }}
        - --default-replication-factor={{ include "odradek.defaultReplicationFactor" . }}
        - --wait=10m
        - --values=/etc/kafka/resources/values.json
        {{- if .Values.resourcesFile }}
        - --file=/etc/kafka/resources/resources.yaml
        {{- end }}
        {{- range (.Values.setupJob).allowLoss }}
        - --allow-loss={{ . }}
        {{- end }}
      env:
        {{- $servers := list }}
        {{- range until (int .Values.controllers) }}
        {{- $servers = append $servers (printf "%s-%d.%s-headless.%s.svc:%d" $name . $name $.Release.Namespace ($tls | ternary 9094 9092)) }}
        {{- end }}
        - name: ODRADEK_BOOTSTRAP_SERVER
          value: {{ join "," $servers }}
        {{- if $tls }}
        - name: ODRADEK_COMMAND_CONFIG
          value: /etc/kafka/secrets/commands.properties
        {{- end }}
        {{- with (.Values.setupJob).extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      resources:
        {{- include "odradek.jobResources" . | nindent 8 }}
      volumeMounts:
        - { name: tmp, mountPath: /tmp }
        - { name: resources, mountPath: /etc/kafka/resources, readOnly: true }
        {{- if $tls }}
        - { name: tls, mountPath: /etc/kafka/secrets, readOnly: true }
        {{- end }}
        {{- if .Values.users }}
        - { name: users, mountPath: /etc/kafka/users, readOnly: true }
        {{- end }}
  volumes:
    - { name: tmp, emptyDir: {} }
    - { name: resources, projected: { sources: [{ configMap: { name: {{ include "odradek.setupFilesName" . }} } }] } }
    {{- if $tls }}
    {{- include "odradek.tlsVolume" . | nindent 4 }}
    {{- end }}
    {{- with .Values.users }}
    - name: users
      projected:
        defaultMode: 288 # 0440
        sources:
          {{- range $index, $user := . }}
          - secret:
              name: {{ include "odradek.userSecret" (list $ $user) }}
              items: [{ key: password, path: '{{ $index }}' }]
          {{- end }}
    {{- end }}
{{- end -}}
