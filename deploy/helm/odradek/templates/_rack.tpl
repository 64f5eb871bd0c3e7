{{/* The source of broker.rack: `pod`, `node`, or nothing if racks are off or the user sets the rack. */}}
{{- define "odradek.rackSource" -}}
{{- $isOn := and (ne (toString (.Values.rack).enabled) "false") (not (hasKey (.Values.config | default dict) "broker.rack")) -}}
{{- range .Values.extraEnv }}{{ if eq .name "KAFKA_BROKER_RACK" }}{{ $isOn = false }}{{ end }}{{ end -}}
{{- if and $isOn (.Values.rack).readNodes -}}
node
{{- else if $isOn -}}
{{- if not (has (include "odradek.rackLabel" .) (list "topology.kubernetes.io/zone" "topology.kubernetes.io/region")) -}}
{{- fail "Kubernetes copies only the zone and the region to pods. Another rack.label requires rack.readNodes=true." -}}
{{- end -}}
pod
{{- end -}}
{{- end -}}

{{- define "odradek.rackLabel" -}}
{{- (.Values.rack).label | default "topology.kubernetes.io/zone" -}}
{{- end -}}

{{- define "odradek.rackEnv" -}}
# Kubernetes 1.35 and later copy this label from the pod's node (KEP-4742).
- name: RACK
  valueFrom:
    fieldRef:
      fieldPath: metadata.labels['{{ include "odradek.rackLabel" . }}']
{{- if eq (include "odradek.rackSource" .) "node" }}
- name: NODE_NAME
  valueFrom:
    fieldRef:
      fieldPath: spec.nodeName
{{- end }}
{{- end -}}

{{- define "odradek.rackScript" -}}
{{- if eq (include "odradek.rackSource" .) "node" -}}
[[ $RACK ]] || RACK=$(odradek kubernetes rack --node "$NODE_NAME" --label {{ include "odradek.rackLabel" . }} --cache /var/lib/kafka/data/rack) || exit
{{ end -}}
if [[ $RACK ]]; then export KAFKA_BROKER_RACK=${KAFKA_BROKER_RACK:-$RACK}; fi
{{- end -}}

{{/* The account's usual files, for the broker's container only. */}}
{{- define "odradek.rackVolume" -}}
- name: rack-account
  projected:
    sources:
      - serviceAccountToken: { path: token }
      - configMap: { name: kube-root-ca.crt }
      - downwardAPI:
          items: [{ path: namespace, fieldRef: { fieldPath: metadata.namespace } }]
{{- end -}}
