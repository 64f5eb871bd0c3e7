{{/* Refuses values that contradict each other or the running cluster. */}}
{{- define "odradek.checks" -}}
{{- $name := include "odradek.name" . -}}
{{- $replicas := include "odradek.replicas" . | int -}}
{{- $external := .Values.external -}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,46}[a-z0-9])?$" $name) -}}
{{- fail (printf "The name %s must be a DNS label of at most 48 characters. Set fullnameOverride." $name) -}}
{{- end -}}
{{- /* The rule and the words of src/admin/old-releases.ts. The guard cannot check this, because it runs the target's image. */ -}}
{{- with .Values.image.tag | default "" | toString | trimPrefix "v" | regexFind `^0\.[0-7](\D.*)?$` -}}
{{- fail (printf "Odradek %s is too old: this release installs only 0.8.0 or newer. To go back further, return to 0.8.0 (commit cd42720a9), and use its own chart. To upgrade, change image.tag." .) -}}
{{- end -}}
{{- if lt $replicas (int .Values.controllers) -}}
{{- fail "replicas must be at least controllers. To install a single node, set controllers=1." -}}
{{- end -}}
{{- if not (kindIs "bool" .Values.auth.enabled) -}}
{{- fail "Choose whether clients must log in. To require that, set tls.enabled=true and auth.enabled=true. To accept every client, or to keep an existing release without logins, set auth.enabled=false." -}}
{{- end -}}
{{- if and (not .Values.tls.enabled) (or .Values.auth.enabled .Values.tls.existingSecret) -}}
{{- fail "auth.enabled and tls.existingSecret require tls.enabled=true." -}}
{{- end -}}
{{- if and .Values.tls.subject (not .Values.tls.existingSecret) -}}
{{- fail "tls.subject requires tls.existingSecret." -}}
{{- end -}}
{{- if and .Values.users (not .Values.auth.enabled) -}}
{{- fail "users require auth.enabled=true." -}}
{{- end -}}
{{- if (.Values.oidc).enabled }}{{ include "odradek.checkSignOn" . }}{{ end -}}
{{- if and $external.enabled (ne (len $external.addresses) $replicas) -}}
{{- fail (printf "external.addresses must have one host:port for each of the %d pods." $replicas) -}}
{{- end -}}
{{- if and $external.enabled (not .Values.auth.enabled) (not $external.allowAnonymous) -}}
{{- fail "The external listener would accept every client. Set auth.enabled=true, or external.allowAnonymous=true." -}}
{{- end -}}
{{- range .Values.topics -}}
{{- if gt (int .replicationFactor) $replicas -}}
{{- fail (printf "The replicationFactor of topic %s exceeds the %d pods." .name $replicas) -}}
{{- end -}}
{{- end -}}

{{- $statefulSet := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- /* In a subchart, another StatefulSet of the release may belong to another alias. */ -}}
{{- if and .Release.IsUpgrade .Chart.IsRoot (not $statefulSet) -}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items -}}
{{- if eq (dig "annotations" "meta.helm.sh/release-name" "" .metadata) $.Release.Name -}}
{{- fail (printf "The name %s would replace the running cluster with an empty one. Set fullnameOverride=%s." $name .metadata.name) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- $running := dict -}}
{{- with $statefulSet -}}
{{- range (first .spec.template.spec.containers).env }}{{ $_ := set $running .name .value }}{{ end -}}
{{- $voters := get $running "KAFKA_CONTROLLER_QUORUM_VOTERS" | splitList "," | len -}}
{{- if ne $voters (int $.Values.controllers) -}}
{{- fail (printf "The quorum is static, so controllers must stay %d. To add brokers, raise replicas." $voters) -}}
{{- end -}}
{{- if ne (get $running "CLUSTER_ID") (include "odradek.clusterId" $) -}}
{{- fail (printf "The volumes belong to the running cluster. Set clusterId=%s." (get $running "CLUSTER_ID")) -}}
{{- end -}}
{{- if ne (get $running "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP" | hasSuffix "CONTROLLER:SSL") $.Values.tls.enabled -}}
{{- fail "A rolling update cannot change tls.enabled. Uninstall the release and install it again; the volumes are kept." -}}
{{- end -}}
{{- /* The guard only pauses, so an eviction or an added pod would start this release beside the old one. */ -}}
{{- $image := (first .spec.template.spec.containers).image -}}
{{- $pods := max .spec.replicas (dig "status" "replicas" 0 .) -}}
{{- if and (regexMatch `^[^@]*:v?0\.[0-7]([^\d/:@][^/:@]*)?(@|$)` $image) (gt $pods 0) (gt (max $pods $replicas) 1) (not $.Values.stopped) -}}
{{- fail (printf "%s runs %s, a release before 0.8.0, which cannot share a cluster with this one. Either roll to 0.8.0 first, with the chart of commit cd42720a9, or upgrade with a stop: set the value stopped=true, and then stopped=false. Both need the steps in docs/operations/upgrade.md#from-an-older-release." $name $image) -}}
{{- end -}}
{{- $status := (lookup "v1" "ConfigMap" $.Release.Namespace (printf "%s-guard" $name)).data | default dict -}}
{{- if and (lt $replicas (int .spec.replicas)) (include "odradek.hasGuard" $) -}}
{{- if gt (sub (now | unixEpoch) $status.checkedAt) (include "odradek.countMaxAgeSeconds" $ | int64) -}}
{{- fail (include "odradek.noCountAdvice" $) -}}
{{- end -}}
{{- if lt $replicas (int $status.minReplicas) -}}
{{- $id := sub $status.minReplicas 1 -}}
{{- fail (printf "Broker %d still holds replicas. %s" $id (include "odradek.scaleDownAdvice" (list $ $id))) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- include "odradek.checkSettings" (list . $running) -}}
{{- end -}}
