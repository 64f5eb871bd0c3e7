{{/* The broker settings that follow from the topology and the listeners, as YAML. `config` cannot change them. */}}
{{- define "odradek.fixedSettings" -}}
{{- $tls := .Values.tls.enabled -}}
{{- $clientProtocol := .Values.auth.enabled | default false | ternary "SASL_SSL" ($tls | ternary "SSL" "PLAINTEXT") -}}
{{- $listeners := list (list ($tls | ternary "CLIENT" "PLAINTEXT") 9092 $clientProtocol) -}}
{{- if $tls }}{{ $listeners = append $listeners (list "INTERNAL" 9094 "SSL") }}{{ end -}}
{{- if .Values.external.enabled }}{{ $listeners = append $listeners (list "EXTERNAL" 9095 $clientProtocol) }}{{ end -}}
{{- $listeners = append $listeners (list "CONTROLLER" 9093 ($tls | ternary "SSL" "PLAINTEXT")) -}}
{{- $bound := list }}{{ $advertised := list }}{{ $protocols := list -}}
{{- range $listeners -}}
{{- $bound = append $bound (printf "%s://:%d" (first .) (index . 1)) -}}
{{- $protocols = append $protocols (printf "%s:%s" (first .) (last .)) -}}
{{- if ne (first .) "EXTERNAL" -}}
{{- $advertised = append $advertised (printf "%s://$(POD_NAME).$(DOMAIN):%d" (first .) (index . 1)) -}}
{{- end -}}
{{- end -}}
process.roles: broker,controller
controller.quorum.voters: {{ include "odradek.voters" . }}
controller.listener.names: CONTROLLER
listeners: {{ join "," $bound }}
advertised.listeners: {{ join "," $advertised }}
listener.security.protocol.map: {{ join "," $protocols }}
# A subdirectory, because the root of a volume may hold lost+found.
log.dirs: /var/lib/kafka/data/log
{{- if $tls }}
inter.broker.listener.name: INTERNAL
ssl.keystore.type: PEM
ssl.keystore.location: /etc/kafka/secrets/tls-combined.pem
ssl.truststore.type: PEM
ssl.truststore.location: /etc/kafka/secrets/ca.crt
listener.name.internal.ssl.client.auth: required
listener.name.controller.ssl.client.auth: required
odradek.http.ssl.enable: true
odradek.console.listener.name: CLIENT
{{- end }}
{{- if .Values.external.tlsSecret }}
{{- if not (and $tls .Values.external.enabled) }}{{ fail "external.tlsSecret requires tls.enabled and external.enabled." }}{{ end }}
listener.name.external.ssl.keystore.location: /etc/kafka/external-tls
{{- end }}
{{- if .Values.auth.enabled }}
{{- $superUsers := list (.Values.tls.subject | default (printf "CN=%s" (include "odradek.name" .))) }}
{{- range .Values.users }}{{ if .superUser }}{{ $superUsers = append $superUsers .name }}{{ end }}{{ end }}
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users: {{ printf "User:%s" (join ";User:" $superUsers) | quote }}
{{- end }}
{{- if (.Values.oidc).enabled }}
{{ include "odradek.signOnSettings" . | replace "$" "$$" }}
{{- end }}
{{- if .Values.schemaRegistry.enabled }}
odradek.schema.registry.listener: 0.0.0.0:8081
odradek.schema.registry.security.listener.name: {{ first (first $listeners) }}
{{- end }}
{{- end -}}

{{/*
The value `durability`. Without one, a release that has chosen `replication` keeps it. The chart of 0.8.0 stored that choice in a variable.
`lookup` finds nothing under Argo CD and `helm template`, so there the cluster becomes durable.
*/}}
{{- define "odradek.durability" -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "odradek.name" .) -}}
{{- $chosen := dig "metadata" "annotations" "odradek.io/durability" "" $running -}}
{{- with $running }}{{ range (first .spec.template.spec.containers).env -}}
{{- if eq .name "KAFKA_ODRADEK_DURABILITY_DEFAULT" }}{{ $chosen = .value }}{{ end -}}
{{- end }}{{ end -}}
{{- $isKept := and (eq $chosen "replication") (not (get (.Values.config | default dict) "log.flush.interval.messages")) -}}
{{- .Values.durability | default ($isKept | ternary "replication" "") -}}
{{- end -}}

{{/* An image of 0.8.0 has Kafka's defaults, so the pod sets the safe values. A tag or a digest does not show the release. */}}
{{- define "odradek.olderImageScript" -}}
{{- $settings := dict "log.flush.interval.messages" 1 "default.replication.factor" 3 "min.insync.replicas" 2 -}}
{{- if eq (int .Values.controllers) 1 -}}
{{- $settings = dict "log.flush.interval.messages" 1 "offsets.topic.replication.factor" 1 -}}
{{- range list "transaction.state.log" "share.coordinator.state.topic" -}}
{{- $settings = merge $settings (dict (print . ".replication.factor") 1 (print . ".min.isr") 1) -}}
{{- end -}}
{{- end -}}
if [[ $(odradek --version) == 0.8.* ]]; then
{{- range $key, $value := $settings }}
  {{- $variable := include "odradek.variable" $key }}
  export {{ $variable }}=${ {{- $variable }}:-{{ $value }}}
{{- end }}
{{- if eq (int .Values.controllers) 1 }}
  unset KAFKA_ODRADEK_EXPECTED_BROKERS
{{- end }}
fi
{{- end -}}

{{/*
The brokers that a single voter waits for before it creates topics. A running release does not raise the number, because a new value
would restart that voter. Its topics grow instead.
*/}}
{{- define "odradek.expectedBrokers" -}}
{{- $count := include "odradek.replicas" . | int | min 3 -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "odradek.name" .) -}}
{{- $running := 1 -}}
{{- range (first .spec.template.spec.containers).env -}}
{{- if eq .name "KAFKA_ODRADEK_EXPECTED_BROKERS" }}{{ $running = int .value }}{{ end -}}
{{- end -}}
{{- $count = min $count $running -}}
{{- end -}}
{{- $count -}}
{{- end -}}

{{/* The broker settings that `config` can override, as YAML. */}}
{{- define "odradek.defaultSettings" -}}
{{- if gt (int .Values.controllers) 1 }}
odradek.replica.repair.delay.ms: 900000
{{- else if gt (include "odradek.expectedBrokers" . | int) 1 }}
odradek.expected.brokers: {{ include "odradek.expectedBrokers" . }}
{{- end }}
{{- with include "odradek.durability" . }}
log.flush.interval.messages: {{ eq . "fsync" | ternary "1" "9223372036854775807" | quote }}
{{- end }}
{{- if (.Values.oidc).enabled }}
listener.name.client.odradek.sasl.oauthbearer.discovery.url: {{ print (toString .Values.oidc.issuer | trimSuffix "/") "/.well-known/openid-configuration" | quote }}
{{- end }}
{{- if .Values.auth.enabled }}
sasl.enabled.mechanisms: SCRAM-SHA-256,SCRAM-SHA-512{{ if include "odradek.plainUsers" . }},PLAIN{{ end }}
{{- range $listener := .Values.external.enabled | ternary (list "client" "external") (list "client") }}
{{- range list 256 512 }}
listener.name.{{ $listener }}.scram-sha-{{ . }}.sasl.jaas.config: org.apache.kafka.common.security.scram.ScramLoginModule required;
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "odradek.variable" }}KAFKA_{{ . | replace "_" "__" | replace "-" "___" | replace "." "_" | upper }}{{ end -}}

{{/* The names under which other pods reach this one. Without a login, the schema registry and the metrics refuse other names. */}}
{{- define "odradek.serviceHosts" -}}
{{- $name := include "odradek.name" . -}}
{{- $hosts := list -}}
{{- range $service := list $name (printf "%s-headless" $name) (printf "$(POD_NAME).%s-headless" $name) -}}
{{- range list "" ".$(POD_NAMESPACE)" ".$(POD_NAMESPACE).svc" ".$(POD_NAMESPACE).svc.cluster.local" -}}
{{- $hosts = append $hosts (print $service .) -}}
{{- end -}}
{{- end -}}
{{- join "," $hosts -}}
{{- end -}}

{{/* All broker settings, as the image's variables. */}}
{{- define "odradek.settingsEnv" -}}
{{- $fixed := include "odradek.fixedSettings" . | fromYaml -}}
{{- $settings := merge (include "odradek.defaultSettings" . | fromYaml) $fixed -}}
{{- range $key, $value := .Values.config -}}
{{- if or (hasKey $fixed $key) (has $key (list "node.id" "broker.id" "odradek.http.listener")) -}}
{{- fail (printf "config cannot set %s, because the chart derives it from other values." $key) -}}
{{- end -}}
{{- if and $.Values.durability (eq $key "log.flush.interval.messages") (ne (eq $.Values.durability "fsync") (eq (int64 $value) 1)) -}}
{{- fail (printf "%s in config contradicts durability=%s. Remove one of them." $key $.Values.durability) -}}
{{- end -}}
{{- /* Kubernetes expands $(NAME) in a variable, and reads $$ as $. */ -}}
{{- $_ := set $settings $key (include "odradek.text" $value | replace "$" "$$") -}}
{{- end -}}
{{- if (.Values.ingress).enabled -}}
{{- range $key := list "odradek.console.allowed.hosts" "odradek.http.public.hosts" -}}
{{- $_ := list (get $settings $key) $.Values.ingress.host | compact | join "," | set $settings $key -}}
{{- end -}}
{{- end -}}
{{- $allowed := "odradek.console.allowed.hosts" -}}
{{- $_ := list (get $settings $allowed) (include "odradek.serviceHosts" .) | compact | join "," | set $settings $allowed -}}
{{- range $key, $value := $settings }}
- name: {{ include "odradek.variable" $key }}
  value: {{ include "odradek.text" $value | quote }}
{{- end -}}
{{- if and (.Values.oidc).enabled .Values.oidc.existingSecret }}
- name: {{ include "odradek.variable" "odradek.console.oidc.client.secret" }}
  valueFrom:
    secretKeyRef: { name: {{ quote .Values.oidc.existingSecret }}, key: client-secret }
{{- end -}}
{{- end -}}
