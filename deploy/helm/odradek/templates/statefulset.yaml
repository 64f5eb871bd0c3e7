{{- include "odradek.checks" . -}}
{{- $name := include "odradek.name" . -}}
{{- $tls := .Values.tls.enabled -}}
{{- $rack := include "odradek.rackSource" . -}}
{{- $plain := include "odradek.plainUsers" . -}}
{{- $oidcCa := and (.Values.oidc).enabled .Values.oidc.caSecret -}}
{{- $scheme := $tls | ternary ", scheme: HTTPS" "" -}}
{{- $hasGuard := include "odradek.hasGuard" . | eq "true" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- $own := dict "odradek.io/render" (include "odradek.render" .) }}
  {{- with include "odradek.durability" . }}{{ $_ := set $own "odradek.io/durability" . }}{{ end }}
  {{- include "odradek.metadata" (list . $own) | nindent 2 }}
spec:
  serviceName: {{ $name }}-headless
  replicas: {{ if .Values.stopped }}0{{ else }}{{ include "odradek.replicas" . }}{{ end }}
  minReadySeconds: 10
  # The first pod cannot become ready without a second voter.
  podManagementPolicy: Parallel
  updateStrategy:
    # RollingUpdate stops a pod even while another is down. With OnDelete, the guard replaces the pods.
    type: {{ $hasGuard | ternary "OnDelete" "RollingUpdate" }}
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      {{- include "odradek.labels" . | nindent 6 }}
  template:
    metadata:
      {{- $labels := merge (include "odradek.labels" . | fromYaml) (.Values.podLabels | default dict) }}
      {{- $annotations := dict }}
      {{- if not .Values.monitoring.serviceMonitor.enabled }}
      {{- $annotations = dict "prometheus.io/scrape" "true" "prometheus.io/port" "9644" }}
      {{- if $tls }}{{ $_ := set $annotations "prometheus.io/scheme" "https" }}{{ end }}
      {{- end }}
      {{- include "odradek.metadata" (list . (mergeOverwrite $annotations (.Values.podAnnotations | default dict)) $labels) | nindent 6 }}
    spec:
      # SIGTERM starts a controlled shutdown, so no preStop hook is needed.
      # Only a backstop: the node ends its own shutdown after 20 s without progress.
      terminationGracePeriodSeconds: 900
      {{- omit (include "odradek.pod" . | fromYaml) "affinity" | toYaml | nindent 6 }}
      affinity:
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- if not (hasKey (.Values.affinity | default dict) "podAntiAffinity") }}
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "odradek.labels" . | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "odradek.labels" . | nindent 20 }}
          {{- end }}
        {{- end }}
      topologySpreadConstraints:
        {{- range .Values.topologySpreadConstraints }}
        {{- $selector := .labelSelector | default (dict "matchLabels" (include "odradek.labels" $ | fromYaml)) }}
        {{- set (deepCopy .) "labelSelector" $selector | list | toYaml | nindent 8 }}
        {{- else }}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "odradek.labels" . | nindent 14 }}
        {{- end }}
      {{- with .Values.initContainers }}
      initContainers:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: odradek
          {{- include "odradek.container" . | nindent 10 }}
          # The node id is the pod's ordinal. A pod that is not a voter runs only a broker.
          command:
            - bash
            - -c
            - |
              export KAFKA_NODE_ID=${POD_NAME##*-}
              if [[ ,$KAFKA_CONTROLLER_QUORUM_VOTERS != *,$KAFKA_NODE_ID@* ]]; then
                export KAFKA_PROCESS_ROLES=broker
                export KAFKA_LISTENERS=${KAFKA_LISTENERS%,CONTROLLER:*}
                export KAFKA_ADVERTISED_LISTENERS=${KAFKA_ADVERTISED_LISTENERS%,CONTROLLER:*}
              fi
              {{- if .Values.external.enabled }}
              read -ra external <<<"$EXTERNAL_LISTENERS"
              export KAFKA_ADVERTISED_LISTENERS+=,${external[KAFKA_NODE_ID]:?this pod has no entry in external.addresses}
              {{- end }}
              {{- if $rack }}
              {{- include "odradek.rackScript" . | nindent 14 }}
              {{- end }}
              {{- if $plain }}
              {{- include "odradek.plainScript" . | nindent 14 }}
              {{- end }}
              {{- if $tls }}
              {{- include "odradek.metricsScript" . | nindent 14 }}
              {{- end }}
              {{- include "odradek.olderImageScript" . | nindent 14 }}
              exec /etc/kafka/docker/run
          # CONTROLLER must be the last entry of both lists of listeners.
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            {{- if $rack }}
            {{- include "odradek.rackEnv" . | nindent 12 }}
            {{- end }}
            - name: DOMAIN
              value: {{ $name }}-headless.$(POD_NAMESPACE).svc
            # Each cluster needs its own id, such as the output of `odradek storage random-uuid`. It cannot change after the first start.
            - name: CLUSTER_ID
              value: {{ include "odradek.clusterId" . | quote }}
            {{- include "odradek.settingsEnv" . | trim | nindent 12 }}
            {{- if .Values.external.enabled }}
            - name: EXTERNAL_LISTENERS
              value: EXTERNAL://{{ join " EXTERNAL://" .Values.external.addresses }}
            {{- end }}
            {{- if $tls }}
            # A pod starts without the Secret, and then withholds the metrics of topics and groups.
            - name: METRICS_PASSWORD
              valueFrom:
                secretKeyRef: { name: {{ include "odradek.metricsSecret" . }}, key: password, optional: true }
            # For `odradek` commands in this pod.
            - name: ODRADEK_BOOTSTRAP_SERVER
              value: $(POD_NAME).$(DOMAIN):9094
            - name: ODRADEK_COMMAND_CONFIG
              value: /etc/kafka/secrets/commands.properties
            {{- end }}
            - name: ODRADEK_LOG_FORMAT
              value: json
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: controller, containerPort: 9093 }
            {{- if $tls }}
            - { name: internal, containerPort: 9094 }
            {{- end }}
            {{- if .Values.external.enabled }}
            - { name: external, containerPort: 9095 }
            {{- end }}
            {{- if .Values.schemaRegistry.enabled }}
            - { name: registry, containerPort: 8081 }
            {{- end }}
            - { name: http, containerPort: 9644 }
          # Allows 20 minutes for log recovery.
          startupProbe:
            httpGet: { path: /health/started, port: http{{ $scheme }} }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 240
          livenessProbe:
            httpGet: { path: /health/live, port: http{{ $scheme }} }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            # A hung node cannot end its own shutdown.
            terminationGracePeriodSeconds: 120
          # Holds a rolling update and an eviction until this broker is back in every ISR.
          readinessProbe:
            httpGet: { path: /health/in-sync, port: http{{ $scheme }} }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          # A CPU limit would delay heartbeats. The page cache counts towards the memory limit.
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/kafka/data }
            - { name: tmp, mountPath: /tmp }
            {{- if $tls }}
            - { name: tls, mountPath: /etc/kafka/secrets, readOnly: true }
            {{- end }}
            {{- if .Values.external.tlsSecret }}
            - { name: external-tls, mountPath: /etc/kafka/external-tls, readOnly: true }
            {{- end }}
            {{- if eq $rack "node" }}
            - { name: rack-account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
            {{- end }}
            {{- if $plain }}
            - { name: plain-users, mountPath: /etc/kafka/plain-users, readOnly: true }
            {{- end }}
            {{- if $oidcCa }}
            - { name: oidc-ca, mountPath: /etc/kafka/oidc, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        {{- if $tls }}
        {{- include "odradek.tlsVolume" . | nindent 8 }}
        {{- end }}
        {{- with .Values.external.tlsSecret }}
        - name: external-tls
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret:
                  name: {{ quote . }}
                  items: [{ key: tls.crt, path: tls.crt }, { key: tls.key, path: tls.key }]
        {{- end }}
        {{- if eq $rack "node" }}
        {{- include "odradek.rackVolume" . | nindent 8 }}
        {{- end }}
        {{- if $plain }}
        {{- include "odradek.plainVolume" . | nindent 8 }}
        {{- end }}
        {{- with $oidcCa }}
        - { name: oidc-ca, projected: { sources: [{ secret: { name: {{ quote . }}, items: [{ key: ca.crt, path: ca.crt }] } }] } }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass | default (.Values.global).storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.persistence.size }} }
