{{/*
The data of the Job's ConfigMap. Empty if the image may lack `odradek kubernetes apply`: users build and tag their own images, so a
pinned tag gets the script unless resourcesFile or oidc is set.
*/}}
{{- define "odradek.setupFiles" -}}
{{- $tag := .Values.image.tag | default "" | toString }}{{ $file := .Values.resourcesFile | default "" -}}
{{- $isOld := regexMatch `^v?0\.[0-6]\.\d+` $tag -}}
{{- if and $file $isOld }}{{ fail "resourcesFile requires an image newer than 0.6. Change image.tag." }}{{ end -}}
{{- if contains "\x00" $file }}{{ fail "resourcesFile must be UTF-8. Save the file in that encoding." }}{{ end -}}
{{- if regexMatch `^\S+\.(ya?ml|json)$` $file }}{{ fail (printf "resourcesFile takes the file's text. Use --set-file resourcesFile=%s." $file) }}{{ end -}}
{{- if or $file (.Values.oidc).enabled (not $tag) -}}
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
{{- end -}}

{{/* The name follows the content, so changed files start a new Job, and an earlier Job never reads them. */}}
{{- define "odradek.setupFilesName" -}}
{{- with include "odradek.setupFiles" . }}{{ include "odradek.name" $ }}-resources-{{ sha256sum . | trunc 8 }}{{ end -}}
{{- end -}}

{{- define "odradek.defaultReplicationFactor" -}}
{{- get (mergeOverwrite (include "odradek.defaultSettings" . | fromYaml) (.Values.config | default dict)) "default.replication.factor" | int | max 1 -}}
{{- end -}}

{{/* For a pinned image, which may be 0.6 or earlier. Every command is safe to repeat, and none deletes a topic, user or ACL. */}}
{{- define "odradek.setupScript" -}}
{{- $pods := include "odradek.replicas" . -}}
{{- $default := include "odradek.defaultReplicationFactor" . -}}
{{- $brokers := 1 -}}
{{- range .Values.topics }}{{ $brokers = .replicationFactor | default $default | int | max $brokers }}{{ end -}}
{{- $isOldImage := include "odradek.isOldImage" . -}}
{{- if $isOldImage -}}
odradek health --wait 10m
{{- else -}}
odradek kubernetes wait --pods {{ $pods }} --brokers {{ $brokers }} --wait 10m --{{ range .Values.topics }} {{ .name }}{{ end }}
{{- end }}
{{- range .Values.topics }}
{{- $config := "" }}
{{- range $key, $value := .config }}
{{- $config = printf "%s --config %s" $config (printf "%s=%s" $key (include "odradek.text" $value) | include "odradek.shellWord") }}
{{- end }}
{{- if $config }}
odradek topic alter --if-exists{{ $config }} -- {{ .name }}
{{- end }}
odradek {{ if $isOldImage }}topic create --if-not-exists{{ else }}kubernetes create-topic --pods {{ $pods }}{{ end }}
  {{- with .partitions }} --partitions {{ int . }}{{ end }}
  {{- with .replicationFactor }} --replication-factor {{ int . }}{{ end }}{{ $config }} -- {{ .name }}
{{- end }}
{{- range $index, $user := .Values.users }}
odradek user create {{ .name }} --password-file /etc/kafka/users/{{ $index }}
{{- range .acls }}
odradek acl create --allow-principal User:{{ $user.name }}
  {{- with .role }} --{{ . }}{{ end }}
  {{- range .operations }} --operation {{ . }}{{ end }}
  {{- range .topics }} --topic={{ include "odradek.shellWord" . }}{{ end }}
  {{- range .groups }} --group={{ include "odradek.shellWord" . }}{{ end }}
  {{- range .transactionalIds }} --transactional-id={{ include "odradek.shellWord" . }}{{ end }}
  {{- if .cluster }} --cluster{{ end }}
  {{- if .prefixed }} --resource-pattern-type prefixed{{ end }}
{{- end }}
{{- end }}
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
{{- $files := include "odradek.setupFilesName" . -}}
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
        {{- if $files }}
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
        {{- else }}
        - bash
        - -ec
        - |
          {{- include "odradek.setupScript" . | nindent 10 }}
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
        {{- if $files }}
        - { name: resources, mountPath: /etc/kafka/resources, readOnly: true }
        {{- end }}
        {{- if $tls }}
        - { name: tls, mountPath: /etc/kafka/secrets, readOnly: true }
        {{- end }}
        {{- if .Values.users }}
        - { name: users, mountPath: /etc/kafka/users, readOnly: true }
        {{- end }}
  volumes:
    - { name: tmp, emptyDir: {} }
    {{- with $files }}
    - { name: resources, projected: { sources: [{ configMap: { name: {{ . }} } }] } }
    {{- end }}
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
