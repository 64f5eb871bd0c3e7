import { anyList, atLeast, int, intMax, list, long, oneOf, required, string } from '../config-key.ts'
import type { ConfigKey } from '../config-key.ts'

/** Listeners, connections and requests. */
export const networkRows: readonly ConfigKey[] = [
  list('advertised.listeners', null, 'high', {
    valid: anyList({ empty: false }),
    does: 'Addresses advertised to clients and other brokers. Defaults to `listeners`.',
  }),
  long('connections.max.idle.ms', 600000, 'medium', { does: 'Idle time after which a connection is closed.' }),
  list('controller.listener.names', required, 'high', {
    valid: anyList({ empty: false }),
    does: 'Names of the listeners used by the controller.',
  }),
  int('controller.socket.timeout.ms', 30000, 'medium'),
  list('early.start.listeners', null, 'high', { valid: anyList({ empty: true }) }),
  string('inter.broker.listener.name', null, 'medium', { does: 'Name of the listener used for communication between brokers.' }),
  string('listener.security.protocol.map', 'SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT', 'low', {
    mode: 'per-broker',
    does: 'Security protocol of each listener, as a comma-separated list of `NAME:PROTOCOL`.',
  }),
  list('listeners', 'PLAINTEXT://:9092', 'high', {
    valid: anyList({ empty: false }),
    mode: 'per-broker',
    does: 'Addresses to listen on, as a comma-separated list of `NAME://host:port`.',
  }),
  int('max.connection.creation.rate', intMax, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(0),
    does: 'New connections per second on a broker; further ones are delayed. With a listener prefix, an additional limit for that listener.',
  }),
  int('max.connections', intMax, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(0),
    does: 'Maximum number of client connections per listener; further connections are closed. The file descriptor limit can lower it. Connections from other nodes do not count.',
    ours: 10000,
    because: "Leaked connections must not exhaust the node's file descriptors.",
  }),
  int('max.connections.per.ip', intMax, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(0),
    does: 'Maximum number of connections from one IP address.',
  }),
  string('max.connections.per.ip.overrides', '', 'medium', {
    mode: 'cluster-wide',
    does: 'Overrides of `max.connections.per.ip`, as a comma-separated list of `address:count`.',
  }),
  int('num.io.threads', 8, 'high', { mode: 'cluster-wide', valid: atLeast(1) }),
  int('num.network.threads', 3, 'high', { mode: 'cluster-wide', valid: atLeast(1) }),
  long('queued.max.request.bytes', -1, 'medium', {
    does: 'Bytes of requests held in memory before the node stops reading from connections.',
    ours: 268435456,
    because: "Queued requests must not exhaust the node's memory.",
  }),
  int('queued.max.requests', 500, 'high', {
    valid: atLeast(1),
  }),
  int('request.timeout.ms', 30000, 'high', { does: 'Time this node waits for a response from another node.' }),
  string('security.inter.broker.protocol', 'PLAINTEXT', 'medium', {
    valid: oneOf('PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'),
    does: 'Security protocol that selects the inter-broker listener if `inter.broker.listener.name` is not set.',
  }),
  long('socket.connection.setup.timeout.max.ms', 30000, 'medium'),
  long('socket.connection.setup.timeout.ms', 10000, 'medium'),
  int('socket.listen.backlog.size', 50, 'medium', {
    valid: atLeast(1),
    does: 'Maximum number of pending connections on a listening socket.',
  }),
  int('socket.receive.buffer.bytes', 102400, 'high'),
  int('socket.request.max.bytes', 104857600, 'high', {
    valid: atLeast(1),
    does: 'Maximum size of a request. A larger request closes its connection.',
  }),
  int('socket.send.buffer.bytes', 102400, 'high'),
]
