{{/* Not empty if the guard runs. A pinned image of 0.5 or earlier lacks its command. */}}
{{- define "odradek.hasGuard" -}}
{{- $isOldImage := include "odradek.isOldImage" . -}}
{{- if and (ne (toString (.Values.guard).enabled) "false") (not $isOldImage) }}true{{ end -}}
{{- end -}}

{{/* Pairs a guard with its StatefulSet, so that `helm upgrade --wait` does not take the previous update's readiness for this one's. */}}
{{- define "odradek.render" -}}
{{- list .Chart.Version .Values | toJson | sha256sum | trunc 16 -}}
{{- end -}}

{{/* The checks of a scale-down ignore an older count of the guard. */}}
{{- define "odradek.countMaxAgeSeconds" }}60{{ end -}}

{{/* Takes the root context and the id of a broker. */}}
{{- define "odradek.scaleDownAdvice" -}}
{{- $root := first . -}}
{{- $run := printf "kubectl exec -n %s %s-0 -- odradek node" $root.Release.Namespace (include "odradek.name" $root) -}}
Run '{{ $run }} drain {{ last . }} --replicas' for each broker to remove, and try again. After the scale-down, run '{{ $run }} remove {{ last . }}'. To skip this check, set guard.enabled=false.
{{- end -}}

{{- define "odradek.noCountAdvice" -}}
The guard has not counted the replicas in the last {{ include "odradek.countMaxAgeSeconds" . }} s, so the scale-down is refused. Upgrade without it first, and see 'kubectl logs -n {{ .Release.Namespace }} -l app.kubernetes.io/name={{ include "odradek.name" . }}-guard'. To skip this check, set guard.enabled=false.
{{- end -}}

{{/* The key under which the running guard lists what the cluster uses and the image's release lacks. Empty if the tag names no release. */}}
{{- define "odradek.obstaclesKey" -}}
{{- $version := .Values.image.tag | default .Chart.AppVersion | toString | trimPrefix "v" | regexFind `^\d+\.\d+` -}}
{{- if and $version (ne (toString (.Values.guard).enabled) "false") }}obstacles_{{ replace "." "_" $version }}{{ end -}}
{{- end -}}

{{- define "odradek.obstaclesAdvice" -}}
The change of image is refused. Follow the steps above, and try again after a minute. To skip this check, set guard.enabled=false.
{{- end -}}
