# Generated from deploy/helm/odradek by `npm run manifests`.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: odradek
  labels:
    app.kubernetes.io/name: odradek
  annotations:
    odradek.io/render: 50f807fcf18b4757
spec:
  serviceName: odradek-headless
  replicas: 3
  minReadySeconds: 10
  # The first pod cannot become ready without a second voter.
  podManagementPolicy: Parallel
  updateStrategy:
    # RollingUpdate stops a pod even while another is down. With OnDelete, the guard replaces the pods.
    type: OnDelete
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      app.kubernetes.io/name: odradek
  template:
    metadata:
      labels:
        app.kubernetes.io/name: odradek
      annotations:
        prometheus.io/port: "9644"
        prometheus.io/scrape: "true"
    spec:
      # SIGTERM starts a controlled shutdown, so no preStop hook is needed.
      # Only a backstop: the node ends its own shutdown after 20 s without progress.
      terminationGracePeriodSeconds: 900
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: odradek
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: odradek
      containers:
        - name: odradek
          image: odradek
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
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
              if [[ $RACK ]]; then export KAFKA_BROKER_RACK=${KAFKA_BROKER_RACK:-$RACK}; fi
              if [[ $(odradek --version) == 0.8.* ]]; then
                export KAFKA_DEFAULT_REPLICATION_FACTOR=${KAFKA_DEFAULT_REPLICATION_FACTOR:-3}
                export KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=${KAFKA_LOG_FLUSH_INTERVAL_MESSAGES:-1}
                export KAFKA_MIN_INSYNC_REPLICAS=${KAFKA_MIN_INSYNC_REPLICAS:-2}
              fi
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
            # Kubernetes 1.35 and later copy this label from the pod's node (KEP-4742).
            - name: RACK
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: DOMAIN
              value: odradek-headless.$(POD_NAMESPACE).svc
            # Each cluster needs its own id, such as the output of `odradek storage random-uuid`. It cannot change after the first start.
            - name: CLUSTER_ID
              value: "b2RyYWRlay1jbHVzdGVyMQ"
            - name: KAFKA_ADVERTISED_LISTENERS
              value: "PLAINTEXT://$(POD_NAME).$(DOMAIN):9092,CONTROLLER://$(POD_NAME).$(DOMAIN):9093"
            - name: KAFKA_CONTROLLER_LISTENER_NAMES
              value: "CONTROLLER"
            - name: KAFKA_CONTROLLER_QUORUM_VOTERS
              value: "0@odradek-0.$(DOMAIN):9093,1@odradek-1.$(DOMAIN):9093,2@odradek-2.$(DOMAIN):9093"
            - name: KAFKA_LISTENER_SECURITY_PROTOCOL_MAP
              value: "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"
            - name: KAFKA_LISTENERS
              value: "PLAINTEXT://:9092,CONTROLLER://:9093"
            - name: KAFKA_LOG_DIRS
              value: "/var/lib/kafka/data/log"
            - name: KAFKA_ODRADEK_CONSOLE_ALLOWED_HOSTS
              value: "odradek,odradek.$(POD_NAMESPACE),odradek.$(POD_NAMESPACE).svc,odradek.$(POD_NAMESPACE).svc.cluster.local,odradek-headless,odradek-headless.$(POD_NAMESPACE),odradek-headless.$(POD_NAMESPACE).svc,odradek-headless.$(POD_NAMESPACE).svc.cluster.local,$(POD_NAME).odradek-headless,$(POD_NAME).odradek-headless.$(POD_NAMESPACE),$(POD_NAME).odradek-headless.$(POD_NAMESPACE).svc,$(POD_NAME).odradek-headless.$(POD_NAMESPACE).svc.cluster.local"
            - name: KAFKA_ODRADEK_REPLICA_REPAIR_DELAY_MS
              value: "900000"
            - name: KAFKA_PROCESS_ROLES
              value: "broker,controller"
            - name: ODRADEK_LOG_FORMAT
              value: json
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: controller, containerPort: 9093 }
            - { name: http, containerPort: 9644 }
          # Allows 20 minutes for log recovery.
          startupProbe:
            httpGet: { path: /health/started, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 240
          livenessProbe:
            httpGet: { path: /health/live, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            # A hung node cannot end its own shutdown.
            terminationGracePeriodSeconds: 120
          # Holds a rolling update and an eviction until this broker is back in every ISR.
          readinessProbe:
            httpGet: { path: /health/in-sync, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          # A CPU limit would delay heartbeats. The page cache counts towards the memory limit.
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "1"
              memory: 2Gi
          volumeMounts:
            - { name: data, mountPath: /var/lib/kafka/data }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 100Gi }
