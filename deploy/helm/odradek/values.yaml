# docs/operations/kubernetes.md has the tasks. The schema refuses unknown values.
# In a subchart, global.imageRegistry, global.imagePullSecrets and global.storageClass apply too.

# The name of the StatefulSet and of the bootstrap Service. The default is <release>-<chart or alias>, or one of them if they are equal.
# It has at most 48 characters. Another name is another, empty cluster.
fullnameOverride: ''
# Labels for every object and pod, but not the volume claims.
commonLabels: {}
# Annotations for the same objects.
commonAnnotations: {}

image:
  # The registry's host and path. global.imageRegistry overrides it.
  registry: ''
  # The image's name in that registry.
  repository: odradek
  # The default is the chart's appVersion. A version before 0.8.0 is refused.
  tag: ''
  # If empty, Kubernetes chooses it from the tag.
  pullPolicy: ''
  # The guard and the hooks have their own service accounts, so name pull secrets here. They must exist before the release.
  pullSecrets: []

# The first pods are the voters of the quorum: 1, 3 or 5. This number cannot change after the installation.
controllers: 3
# All pods. Those after the controllers are only brokers. The default is the number of controllers.
replicas: null
# Stops all pods, and keeps their volumes. An upgrade from a release before 0.8.0 needs this.
# With this release's image, the guard is ready when the last pod is gone. With image.tag=0.8.0 it does not wait, so check that no pod is left.
stopped: false
# The default is derived from the namespace, the name and the number of controllers.
# Set it if clusters with the same names mirror each other or share a bucket.
clusterId: ''

# fsync or replication. With fsync, acknowledged records survive a power loss on all machines. replication is faster.
# If empty, fsync applies, unless an earlier `helm upgrade` has chosen replication. So to undo that, set fsync.
# A cluster-wide log.flush.interval.messages from `odradek config set` or a restored backup overrides this value.
durability: ''

# Broker settings, such as num.partitions: 6. Those that the chart derives, such as listeners, are refused.
# The values show in the pod spec, so take a password from a Secret, with extraEnv or a config provider.
config: {}
# Names of settings that the chart passes on without checking them, such as those of a newer image.
uncheckedSettings: []

tls:
  # TLS on every port. The nodes authenticate each other with one shared certificate. An upgrade cannot change this value.
  enabled: false
  # A Secret with ca.crt and tls-combined.pem. Without one, the chart generates a CA and a certificate.
  existingSecret: ''
  # The subject of the certificate in existingSecret. The default is CN=<name>.
  subject: ''
  # Further DNS names and IPv4 addresses for the generated certificate.
  extraNames: []
  # The number of the generated CA that issues the nodes' certificate. Add a new number to alsoTrust first.
  generation: 1
  # Further CAs that the nodes trust during a change of CA: numbers of generations, or names of Secrets with ca.crt.
  alsoTrust: []

auth:
  # Required. With true, clients log in with SCRAM, and need ACLs. That requires tls.enabled.
  # With false, everyone who reaches a pod may read, write and delete everything.
  enabled: null

# If enabled, staff log in through OpenID Connect. Requires auth.enabled, issuer, audience, clientId and adminGroup.
oidc:
  enabled: false
  # Exactly as in the tokens' claim iss.
  issuer: ''
  # Exactly as in their claim aud.
  audience: ''
  # The console's client.
  clientId: ''
  # A Secret with client-secret. Without one, the console is a public client. Pods read it when they start.
  existingSecret: ''
  # The setup Job gives this group the administrators' ACLs. An earlier group keeps them.
  adminGroup: ''
  # JSON pointer to the groups in a token.
  groupsClaim: /groups
  # A Secret with ca.crt, if the provider has a private CA.
  caSecret: ''

# If enabled, an Ingress serves the console at host, through the controller of className.
# Requires auth.enabled. It serves no metrics.
ingress:
  enabled: false
  host: ''
  className: ''
  # The default is the controller's certificate.
  tlsSecret: ''
  # The controller must use HTTPS to the pods. The chart sets that, and cookie affinity, for ingress-nginx.
  annotations: {}
  # For the Service behind the Ingress.
  serviceAnnotations: {}

# Users with SCRAM logins. Requires auth.enabled.
# - name: billing
#   # A Secret with the key `password`. The default is a generated Secret <name>-user-<user>, in lower case with hyphens.
#   existingSecret: ''
#   # A change of the super users restarts the pods.
#   superUser: false
#   # Also allows SASL/PLAIN, which librdkafka before 2.6.1 needs. Every pod then holds the password, and accepts the old one until it
#   # restarts. To withdraw the login, remove this field: `odradek user delete` affects only SCRAM.
#   plain: false
#   # Each entry has a role (producer or consumer) or a list of operations. Its resources are topics, groups, transactionalIds or
#   # cluster, optionally prefixed, as for `odradek acl create`.
#   acls:
#     - { role: producer, topics: [orders] }
#     - { operations: [describe, read], topics: [audit.], prefixed: true }
users: []

# partitions and replicationFactor apply only to a new topic; config also applies to an existing one.
# - { name: orders, partitions: 6, config: { retention.ms: 7d } }
topics: []

# The text of a file for `odradek apply -f`, as from --set-file resourcesFile=resources.yaml.
# To apply several files, join them with lines of `---`. The text must be UTF-8, and fit a ConfigMap (1 MiB).
# The values `users` and `topics` only add. This file also removes the settings and ACLs that a listed object no longer has.
resourcesFile: ''

# The Job that applies users, topics and resourcesFile. One invalid entry stops all changes.
# A new topic waits up to 10 minutes for enough brokers.
setupJob:
  # Turn it off until a restore has finished, because a restore never changes an existing topic.
  enabled: true
  # The topics and queues whose records `topics`, resourcesFile or `config` may delete. The Job or the guard logs the names that it needs.
  allowLoss: []
  # The passwords that resourcesFile names:
  # - { name: MAILER_PASSWORD, valueFrom: { secretKeyRef: { name: mailer, key: password } } }
  extraEnv: []
  # For the Job.
  annotations: {}
  # For its pod.
  podAnnotations: {}
  # The default is 0.1 CPU and 256 MiB. The hooks also get these resources, and podAnnotations.
  resources: {}

service:
  # For the bootstrap Service, which includes pods that are not ready.
  annotations: {}
  # For the headless Service.
  headlessAnnotations: {}

# If enabled, each pod has a Service for clients outside Kubernetes. Each gets loadBalancerSourceRanges and externalTrafficPolicy.
external:
  enabled: false
  # Or NodePort, where each address's port is a node port of its own; or ClusterIP, behind your own proxy.
  type: LoadBalancer
  # The host:port at which clients outside Kubernetes reach each pod, in the order of the pods.
  addresses: []
  # Annotations of each pod's Service. In a value, {host} stands for the host of that pod's address.
  annotations: {}
  loadBalancerSourceRanges: []
  externalTrafficPolicy: ''
  # Allows this listener without auth.enabled.
  allowAnonymous: false
  # A Secret with tls.crt and tls.key for this listener only, such as one from a public issuer.
  # It needs only the hosts of the addresses. Clients must trust its CA before you set it. A renewal needs no restart.
  tlsSecret: ''

# If enabled, only the release's pods reach the controller and internal ports.
# The external listener and outgoing connections stay open.
networkPolicy:
  enabled: false
  # The peers that reach the client ports. The default is the pods of this namespace.
  clients: []
  # The same for the HTTP port. Name a Prometheus in another namespace here.
  monitoring: []
  # Further ingress rules.
  extraIngress: []

# The account of the nodes and the setup Job. With create, the chart creates it, with these annotations.
# Its name is then the StatefulSet's by default.
serviceAccount:
  create: false
  name: ''
  annotations: {}

guard:
  # A Deployment that replaces pods only when the cluster can spare them. With false, updates and scale-downs are not checked.
  enabled: true
  # The API server also refuses an unsafe scale-down by kubectl. Needs Kubernetes 1.30, and cluster-wide rights to install.
  admissionPolicy: false
  # The default requests 250m of CPU and 128Mi, with a limit of 512Mi.
  resources: {}

# If enabled, the schema registry listens on port 8081 of the bootstrap Service, with the clients' TLS and logins.
schemaRegistry:
  enabled: false

# Both objects need the Prometheus Operator.
monitoring:
  # If enabled, a ServiceMonitor with these labels scrapes the pods at this interval. It replaces their prometheus.io annotations.
  serviceMonitor:
    enabled: false
    interval: 15s
    labels: {}
  # If enabled, a PrometheusRule with these labels holds the alerts. They cover every cluster, so enable them in one release only.
  rules:
    enabled: false
    labels: {}

# The size and storageClass of each pod's volume. Kubernetes refuses a later change here, so resize the claims themselves.
persistence:
  size: 100Gi
  storageClass: ''

# Of each node. There is no CPU limit, because throttling delays heartbeats. The page cache counts towards the memory limit.
resources:
  requests: { cpu: '1', memory: 2Gi }
  limits: { memory: 2Gi }

# If enabled, each broker's rack is this label of its Kubernetes node. A broker.rack in config or extraEnv takes precedence.
# While only some brokers have a rack, the others count as one, and `odradek rebalance` needs --disable-rack-aware.
rack:
  enabled: true
  label: topology.kubernetes.io/zone
  # Needed before Kubernetes 1.35, which copies the zone to the pod, and for a label other than the zone or the region.
  # The pods then need the right to get nodes. Each keeps a copy of its rack on its volume, for an outage of the API server.
  readNodes: false
  # With readNodes. Turn it off if an administrator grants that right.
  createClusterRole: true

# With `preferred`, pods may share a machine, and its failure can take down several replicas.
antiAffinity: required
# A podAntiAffinity here replaces antiAffinity. A nodeAffinity applies to every pod of the chart.
affinity: {}
# The default spreads the pods over zones where possible. A constraint without a labelSelector selects the nodes' pods.
topologySpreadConstraints: []
# The same as serviceAccount.name.
serviceAccountName: ''

# Selects the machines of every pod: the nodes, the guard and the Jobs.
nodeSelector: {}
# The taints that every pod tolerates.
tolerations: []
# The priority of every pod.
priorityClassName: ''
# Further labels for every pod.
podLabels: {}
# The user, groups and seccomp profile of every pod.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
# Leaves the user and group ids to OpenShift. Without it, grant the nodes' security context constraint to the accounts
# <name>-guard and <name>-secrets too, and to `default` for Argo CD's scale check.
openShift: false

# Annotations for the nodes' pods.
podAnnotations: {}
# Containers that run before each node.
initContainers: []
# Further environment variables for each node.
extraEnv: []
# Further volumes for each node's pod.
extraVolumes: []
# The mounts of those volumes in the node's container.
extraVolumeMounts: []
