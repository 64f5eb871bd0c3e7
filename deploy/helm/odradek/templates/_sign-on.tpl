{{/* The settings of src/cli/deploy/sign-on.ts, as YAML. The discovery URL is among the defaults, because pods may need an internal one. */}}
{{- define "odradek.signOnSettings" -}}
{{- $oidc := .Values.oidc }}{{ $client := "listener.name.client" -}}
{{- $settings := mergeOverwrite (include "odradek.defaultSettings" . | fromYaml) (.Values.config | default dict) -}}
{{- $trust := ` ssl.truststore.type="PEM" ssl.truststore.location="/etc/kafka/oidc/ca.crt"` -}}
{{ $client }}.sasl.enabled.mechanisms: {{ print (get $settings "sasl.enabled.mechanisms") ",OAUTHBEARER" | quote }}
{{ $client }}.oauthbearer.sasl.jaas.config: org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required{{ if $oidc.caSecret }}{{ $trust }}{{ end }};
{{ $client }}.sasl.oauthbearer.expected.issuer: {{ quote $oidc.issuer }}
{{ $client }}.sasl.oauthbearer.expected.audience: {{ quote $oidc.audience }}
{{ $client }}.odradek.sasl.oauthbearer.groups.claim: {{ $oidc.groupsClaim | default "/groups" | quote }}
{{ $client }}.odradek.sasl.oauthbearer.principal.prefix: 'oidc:'
odradek.console.oidc.client.id: {{ quote $oidc.clientId }}
odradek.console.oidc.admin.group: {{ quote $oidc.adminGroup }}
{{- end -}}

{{- define "odradek.checkSignOn" -}}
{{- if not .Values.auth.enabled }}{{ fail "oidc requires auth.enabled=true." }}{{ end -}}
{{- range list "issuer" "audience" "clientId" "adminGroup" }}{{ $_ := required (printf "oidc.%s is required." .) (get $.Values.oidc .) }}{{ end -}}
{{- range $key, $value := .Values.config -}}
{{- $name := trimPrefix "listener.name.client." $key | trimPrefix "oauthbearer." -}}
{{- if and (eq $name "sasl.enabled.mechanisms") (contains "OAUTHBEARER" (toString $value)) -}}
{{- fail "config already enables OAUTHBEARER, and oidc would rename its users. Instead, set odradek.console.oidc.client.id and odradek.sasl.oauthbearer.groups.claim in config, and declare the group in resourcesFile." -}}
{{- else if eq $name "sasl.oauthbearer.jwks.endpoint.url" -}}
{{- fail (printf "With %s, a token could take any user's name after a return to Kafka. Set listener.name.client.odradek.sasl.oauthbearer.discovery.url instead." $key) -}}
{{- else if and (eq $key "odradek.console.oidc.client.secret") $.Values.oidc.existingSecret -}}
{{- fail (printf "%s in config contradicts oidc.existingSecret. Remove one of them." $key) -}}
{{- else if and (eq $name "allow.everyone.if.no.acl.found") (eq (toString $value | lower) "true") -}}
{{- fail "The ACLs of oidc.adminGroup would close every topic that relies on allow.everyone.if.no.acl.found. Give the clients ACLs, and remove that setting." -}}
{{- end -}}
{{- end -}}
{{- end -}}
