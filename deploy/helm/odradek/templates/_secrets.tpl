{{/* Takes the root context, "ca" or "tls", and a generation of the generated CA. */}}
{{- define "odradek.generatedSecret" -}}
{{- include "odradek.name" (first .) }}-{{ index . 1 }}{{ if gt (int (last .)) 1 }}-{{ int (last .) }}{{ end -}}
{{- end -}}

{{/* The login for the metrics. It is no Kafka user: each pod compares the password by itself. */}}
{{- define "odradek.metricsSecret" -}}
{{- include "odradek.name" . }}-metrics
{{- end -}}

{{/* The node gets only the password's digest, beside those of `config`. */}}
{{- define "odradek.metricsScript" -}}
{{- $digests := include "odradek.variable" "odradek.metrics.password.sha256" -}}
if [[ -n ${METRICS_PASSWORD:-} ]]; then
  digest=$(printf %s "$METRICS_PASSWORD" | sha256sum)
  export {{ $digests }}=${digest%% *}${ {{- $digests }}:+,${{ $digests }}}
  unset METRICS_PASSWORD
fi
{{- end -}}

{{/* The input of `odradek kubernetes secrets`, as JSON: WantedSecrets in src/cli/kubernetes/secrets.ts. */}}
{{- define "odradek.wantedSecrets" -}}
{{- $name := include "odradek.name" . -}}
{{- $namespace := .Release.Namespace -}}
{{- $tls := .Values.tls -}}

{{- $tlsSecrets := list }}{{ $generated := list -}}
{{- range prepend ($tls.alsoTrust | default list) ($tls.existingSecret | default $tls.generation | default 1) -}}
{{- $secret := . -}}
{{- if not (kindIs "string" .) -}}
{{- $secret = include "odradek.generatedSecret" (list $ "tls" .) -}}
{{- $generated = append $generated (dict "secret" $secret "caSecret" (include "odradek.generatedSecret" (list $ "ca" .))) -}}
{{- end -}}
{{- $tlsSecrets = append $tlsSecrets $secret -}}
{{- end -}}

{{- $service := printf "%s.%s.svc" $name $namespace -}}
{{- $hosts := list (printf "*.%s-headless.%s.svc" $name $namespace) $name (printf "%s.%s" $name $namespace) $service (printf "%s.cluster.local" $service) "localhost" -}}
{{- $hosts = concat $hosts $tls.extraNames -}}
{{- if .Values.external.enabled -}}
{{- range .Values.external.addresses }}{{ $hosts = append $hosts (splitList ":" . | first) }}{{ end -}}
{{- end -}}

{{- $adopted := list (printf "%s-ca" $name) (printf "%s-tls" $name) -}}
{{- $metrics := include "odradek.metricsSecret" . -}}
{{- $adopted = append $adopted $metrics -}}
{{- $users := list (dict "name" "prometheus" "secret" $metrics) }}{{ $owners := dict -}}
{{- range .Values.users -}}
{{- $secret := include "odradek.userSecret" (list $ (pick . "name")) -}}
{{- $adopted = append $adopted $secret -}}
{{- if not .existingSecret -}}
{{- if hasKey $owners $secret -}}
{{- fail (printf "The users %s and %s would share the Secret %s. Give one an existingSecret." (get $owners $secret) .name $secret) -}}
{{- end -}}
{{- $_ := set $owners $secret .name -}}
{{- $users = append $users (dict "name" .name "secret" $secret) -}}
{{- end -}}
{{- end -}}

{{- dict "name" $name "tlsSecrets" (uniq $tlsSecrets) "generated" (uniq $generated) "hosts" (uniq $hosts) "users" $users "adopted" (uniq $adopted) | toJson -}}
{{- end -}}

{{- define "odradek.tlsSecret" -}}
{{- first (include "odradek.wantedSecrets" . | fromJson).tlsSecrets -}}
{{- end -}}

{{/*
The nodes' certificate, the trusted CAs, and the settings with which `odradek` commands use them. While CAs overlap, ca.crt is a directory.
Its path stays the same, because old and new pods share commands.properties. The Job reads the order of the Secrets from the running pods.
*/}}
{{- define "odradek.tlsVolume" -}}
{{- $secrets := (include "odradek.wantedSecrets" . | fromJson).tlsSecrets -}}
- name: tls
  projected:
    defaultMode: 288 # 0440
    sources:
      {{- range $index, $secret := $secrets }}
      - secret:
          name: {{ quote $secret }}
          items:
            - { key: ca.crt, path: ca.crt{{ if rest $secrets }}/{{ $index }}.crt{{ end }} }
            {{- if not $index }}
            - { key: tls-combined.pem, path: tls-combined.pem }
            {{- end }}
      {{- end }}
      - configMap:
          name: {{ include "odradek.name" . }}-commands
{{- end -}}

{{- define "odradek.secretsPod" -}}
{{- $name := printf "%s-secrets" (include "odradek.name" .) -}}
metadata:
  {{- include "odradek.hookPodMetadata" (list . dict $name) | nindent 2 }}
spec:
  restartPolicy: Never
  serviceAccountName: {{ $name }}
  {{- omit (include "odradek.pod" . | fromYaml) "serviceAccountName" "automountServiceAccountToken" | toYaml | nindent 2 }}
  containers:
    - name: secrets
      {{- include "odradek.container" . | nindent 6 }}
      command: [odradek, kubernetes, secrets, {{ include "odradek.wantedSecrets" . | quote }}]
      terminationMessagePolicy: FallbackToLogsOnError
      resources:
        {{- include "odradek.jobResources" . | nindent 8 }}
{{- end -}}
