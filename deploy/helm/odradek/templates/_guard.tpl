{{/* Not empty if the guard runs. */}}
{{- define "odradek.hasGuard" -}}
{{- if ne (toString (.Values.guard).enabled) "false" }}true{{ end -}}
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
