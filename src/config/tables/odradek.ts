import { adaptiveTimeoutMaxMsDefault } from '../../base/adaptive-timeout.ts'
import { serverBrokersMax } from '../primitives.ts'
import { perDirectory } from '../server-brokers.ts'
import { stallExclusionMaxMsDefault } from '../stall-exclusion.ts'
import { signOnKeys } from './sign-on.ts'
import { atLeast, between, boolean, int, list, long, string } from '../config-key.ts'
import type { ConfigKey } from '../config-key.ts'

/** Keys that Kafka does not have. All start with `odradek.`. */
export const odradekRows: readonly ConfigKey[] = [
  long('odradek.coordinator.standby.min.bytes', 262144, 'low', {
    valid: atLeast(-1),
    does: 'Size from which followers [replay a partition](limits.md#coordinator-standbys) of `__consumer_offsets` or `__transaction_state`, so that a new coordinator loads only the last records. -1 loads everything after the election, as Kafka does.',
  }),
  // Has no effect. Stored settings, exported resource files and Helm values can still name it.
  boolean('odradek.queue.timers.enable', true, 'low', { mode: 'cluster-wide' }),
  int('odradek.server.brokers', 1, 'medium', {
    valid: { kind: 'range', min: 1, max: serverBrokersMax, orWord: perDirectory },
    does: 'Number of [broker processes](../operations/several-brokers.md) that `odradek server` runs, or `per-directory` for [one broker per disk](../operations/disks.md#one-broker-per-disk). `--brokers` overrides it.',
  }),
  int('odradek.server.id.step', 1000, 'low', {
    valid: atLeast(1),
    does: 'Distance between the node ids of the brokers of one `odradek server`. Do not change it once they hold replicas.',
  }),
  int('odradek.server.port.step', 10, 'low', {
    valid: atLeast(1),
    does: 'Distance between the ports of the brokers of one `odradek server`, for each listener and for HTTP.',
  }),
  int('odradek.host.id', -1, 'low', {
    valid: atLeast(-1),
    does: 'The `node.id` of the first broker on this machine; -1 means this broker. Brokers of one host never hold two replicas of a partition. Set it only on brokers that you start separately.',
  }),
  string('odradek.http.listener', null, 'medium', {
    does: 'The `host:port` of the [HTTP listener](http.md) for metrics and health checks. An empty host binds to all interfaces. If unset, the node serves no HTTP.',
  }),
  boolean('odradek.controller.reachability.check.enable', true, 'low', {
    does: 'Whether an active controller that most nodes cannot reach is replaced. Over KRaft it resigns; over ZooKeeper a majority of the nodes replaces it before its session expires.',
  }),
  int('odradek.adaptive.timeout.max.ms', adaptiveTimeoutMaxMsDefault, 'low', {
    valid: atLeast(0),
    does: 'Limit up to which the timeouts of controller elections, broker sessions and requests to the controller grow while disks, links or CPUs are slow. 0 keeps them fixed.',
  }),
  boolean('odradek.metadata.loss.check.enable', true, 'low', {
    does: 'Whether a newly formatted controller waits for all voters, and a node refuses metadata that lacks changes which it has acted on. Disable it for one start to accept the loss.',
  }),
  list('odradek.http.public.hosts', '', 'low', {
    does: 'Host names, without ports, under which an Ingress or proxy publishes the HTTP listener. If set, requests for these names and requests with `X-Forwarded-Host` get no metrics, and health checks without reasons.',
  }),
  list('odradek.metrics.password.sha256', '', 'medium', {
    does: 'SHA-256 digests, in hex, of the random passwords with which [Prometheus logs in](../operations/monitoring.md#give-prometheus-a-login). Such a login reads all metrics, and has no other right.',
  }),
  boolean('odradek.http.ssl.enable', false, 'medium', {
    does: "Whether the HTTP listener serves HTTPS, with the certificate of the console's Kafka listener, of another TLS listener, or of `ssl.keystore.*`.",
  }),
  long('odradek.producer.state.max.entries', -1, 'low', {
    mode: 'cluster-wide',
    valid: atLeast(-1),
    does: 'Number of producer entries, one per producer id and replica, above which a broker evicts idle ones. At 1.5 times this number it refuses new producer ids. -1 [derives it from the heap](limits.md#client-state); 0 means no limit.',
  }),
  int('odradek.producer.state.min.idle.ms', 900_000, 'low', {
    mode: 'cluster-wide',
    valid: atLeast(1),
    does: "Time without a write before a producer can be [evicted](limits.md#client-state). Keep it above the producers' `delivery.timeout.ms`.",
  }),
  int('odradek.group.disconnect.timeout.ms', -1, 'low', {
    valid: atLeast(-1),
    does: 'Time after which the coordinator [removes a group member](../build/testing.md#restart-a-consumer) whose connections have closed. -1 waits for the session timeout, as Kafka does.',
  }),
  long('odradek.group.state.max.bytes', -1, 'low', {
    mode: 'cluster-wide',
    valid: atLeast(-1),
    does: 'Estimated memory of groups, members and offsets at which a broker refuses new groups. -1 [derives it from the heap](limits.md#client-state); 0 means no limit.',
  }),
  boolean('odradek.transaction.abort.forgotten.enable', true, 'low', {
    mode: 'cluster-wide',
    does: 'Whether a partition leader aborts the open transactions that no coordinator can end [after a loss](../concepts/guarantees.md#transactions-after-a-loss). With false, they wait for `odradek cluster transaction abort`.',
  }),
  long('odradek.transaction.state.max.bytes', -1, 'low', {
    mode: 'cluster-wide',
    valid: atLeast(-1),
    does: 'Estimated memory of transactional ids at which a broker refuses new ones. -1 [derives it from the heap](limits.md#client-state); 0 means no limit.',
  }),
  int('odradek.expected.brokers', null, 'low', {
    valid: atLeast(1),
    does: 'Number of brokers that the controller [waits for](limits.md#a-topic-that-cannot-be-created) before it gives a topic fewer than three replicas. By default, it counts the voters.',
  }),
  int('odradek.fetch.idle.max.wait.ms', -1, 'low', {
    valid: atLeast(-1),
    does: "Caps the time for which a consumer's fetch waits for a first record, unless `fetch.min.bytes` is above 1. -1 leaves it to the consumer, as Kafka does.",
  }),
  long('odradek.fetch.session.max.partitions', -1, 'low', {
    mode: 'cluster-wide',
    valid: atLeast(-1),
    does: 'Number of partitions in all fetch sessions above which consumers fetch without a session. -1 [derives it from the heap](limits.md#client-state); 0 means no limit.',
  }),
  string('odradek.mirror.credentials.dir', null, 'medium', {
    does: 'The directory with the TLS and SASL settings of mirror links: one file of client properties, `NAME.properties`, for each `--credentials NAME`.',
  }),
  boolean('odradek.librdkafka.reconnect.enable', true, 'low', {
    does: 'Whether a broker closes the connection of a librdkafka producer that stalls in `send_offsets_to_transaction`, so that the producer finds the group coordinator.',
  }),
  boolean('odradek.kafkajs.rejoin.enable', true, 'low', {
    does: 'Whether a broker fails one fetch of a kafkajs consumer whose group coordinator has stopped, so that the consumer finds the new one.',
  }),
  boolean('odradek.platformatic.failover.enable', true, 'low', {
    does: 'Whether a broker adapts its Metadata, Fetch and Produce responses to @platformatic/kafka, so that the client finds a new leader.',
  }),
  string('odradek.schema.registry.security.listener.name', null, 'low', {
    does: 'The Kafka listener whose TLS settings and authentication the schema registry applies. By default it is a listener that authenticates its clients, if there is one.',
  }),
  boolean('odradek.console.enable', true, 'medium', {
    does: 'Whether the HTTP listener serves the console and its API. Metrics and health checks do not depend on it.',
  }),
  boolean('odradek.console.read.only', false, 'medium', {
    does: 'Whether the console and its API refuse every change, whatever the ACLs allow.',
  }),
  boolean('odradek.console.allow.remote.anonymous', false, 'medium', {
    does: 'Whether a broker without SASL serves the console to other machines. Everyone who can reach the HTTP listener then has full access.',
  }),
  boolean('odradek.console.allow.plaintext.login', false, 'low', {
    does: 'Whether other machines may log in to the console over plain HTTP. Set it behind a proxy that provides HTTPS.',
  }),
  list('odradek.console.allowed.hosts', '', 'low', {
    does: "Further host names, without ports, under which the console is served, and without a login the metrics and the schema registry. IP addresses, `localhost`, the machine's name and the advertised hosts are always allowed.",
  }),
  string('odradek.console.listener.name', null, 'low', {
    does: 'The Kafka listener through which the console acts. By default it is the first SASL listener for clients, or the inter-broker listener.',
  }),
  string('odradek.console.path.prefix', null, 'low', {
    does: 'A path, such as `/kafka`, under which every HTTP route is also served. Set it behind a proxy that does not remove its prefix.',
  }),
  long('odradek.console.session.idle.ms', 1_800_000, 'low', {
    valid: atLeast(10_000),
    does: 'A console session ends after this time without a request or an open page.',
  }),
  long('odradek.console.session.max.ms', 43_200_000, 'low', {
    valid: atLeast(10_000),
    does: 'A console session ends this long after its login.',
  }),
  ...Object.values(signOnKeys),
  long('odradek.deleted.topic.retention.ms', 3600000, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(0),
    does:
      "How long brokers keep a deleted topic's files for `topic restore`. They are erased earlier if free space falls below three times " +
      '`odradek.log.dir.low.space.bytes`. Group offsets are kept an hour longer. 0 erases both at once.',
  }),
  long('odradek.memory.limit.bytes', 0, 'medium', {
    valid: atLeast(0),
    does:
      'Memory from which the node derives its budgets, for all of its brokers together. If it is not set, the node uses the limit of its ' +
      'container or systemd unit. 0 means no limit.',
  }),
  long('odradek.log.dir.low.space.bytes', -1, 'medium', {
    valid: atLeast(-1),
    does:
      'Free space below which a log directory counts as full. A full directory rejects writes, and its leaders move to other replicas. ' +
      '-1 means 5% of the disk, at most 1 GiB. With 0, a directory is full only when a write fails for lack of space.',
  }),
  long('odradek.log.dir.slow.sync.ms', 2000, 'low', {
    valid: atLeast(0),
    does:
      'A log directory counts as slow after three consecutive fsync probes take this long, even if no producer waits for fsyncs. Its broker is then ' +
      '[demoted](../concepts/failover.md#a-broker-is-degraded), unless its peers are slow too. A replica whose fsync [stalls](../concepts/failover.md#a-disk-stalls) ' +
      'for this long leaves the ISR. 0 disables both, and all measurements of the disks.',
  }),
  boolean('odradek.link.check.enable', true, 'low', {
    does: 'Whether this broker reports the brokers that it cannot reach, so that the controller moves leadership to reachable replicas.',
  }),
  long('odradek.log.dir.stall.max.ms', 5000, 'low', {
    valid: atLeast(0),
    does:
      'Maximum time that heartbeats continue while a broker that writes at least 1 MB/s is blocked in a disk call. After that its session expires. ' +
      'With 0, a blocked broker is fenced like any other unresponsive broker.',
  }),
  long('odradek.broker.stall.exclusion.max.ms', stallExclusionMaxMsDefault, 'low', {
    valid: atLeast(0),
    does:
      'Maximum time for which the controller keeps a broker that stalls repeatedly out of ISRs and leadership. The time is 5 s after the third ' +
      'recent stall, and doubles with each further one. 0 disables the exclusion. It also limits how long a broker that was slow repeatedly must be sound before it returns.',
  }),
  long('odradek.broker.hang.timeout.ms', 2000, 'low', {
    valid: atLeast(0),
    does:
      "Time for which a broker's event loop may hang. After that, a watchdog ends the broker's connections as soon as it is fenced. Linux only. " +
      '0 disables the watchdog; other values below 1000 count as 1000.',
  }),
  long('odradek.log.dir.space.check.interval.ms', 1000, 'low', {
    valid: between(10, 60_000),
    does: 'Interval between free space checks of the log directories.',
  }),
  boolean('odradek.isolation.detection.enable', true, 'low', {
    does: 'Whether a broker that is cut off from the cluster sends its clients to other brokers. With false, it keeps serving from stale metadata, as Kafka does.',
  }),
  long('odradek.metadata.ballast.bytes', 16_777_216, 'low', {
    valid: atLeast(0),
    does: 'Size of the ballast file in the metadata log directory, at most 2.5% of the disk. The space is released when the disk fills up, so that votes and metadata can still be written.',
  }),
]
