import { brokerConfigs } from './broker-configs.ts'
import { serverSynonym, topicConfigs } from './topic-configs.ts'

export interface Advice {
  /** True if the key only deserves a warning and the node can start. */
  readonly harmless: boolean
  readonly message: string
}

/** Keys removed in Kafka 4.0. Older files may still contain them, and they are safe to ignore. */
const removedKeys: ReadonlySet<string> = new Set([
  'auto.include.jmx.reporter',
  'broker.id.generation.enable',
  'control.plane.listener.name',
  'controlled.shutdown.max.retries',
  'controlled.shutdown.retry.backoff.ms',
  'controller.message.queue.size',
  'delegation.token.master.key',
  'eligible.leader.replicas.enable',
  'group.coordinator.new.enable',
  'inter.broker.protocol.version',
  'leader.imbalance.per.broker.percentage',
  'log.message.downconversion.enable',
  'log.message.format.version',
  'log.message.timestamp.difference.max.ms',
  'offsets.commit.required.acks',
  'password.encoder.cipher.algorithm',
  'password.encoder.iterations',
  'password.encoder.key.length',
  'password.encoder.keyfactory.algorithm',
  'password.encoder.old.secret',
  'password.encoder.secret',
  'reserved.broker.max.id',
])

const ignoredZooKeeperKeys: ReadonlySet<string> = new Set(['zookeeper.max.in.flight.requests', 'zookeeper.sync.time.ms'])

/** The message for an unknown key. */
export function adviceFor(name: string): Advice {
  if (name.startsWith('zookeeper.')) {
    if (ignoredZooKeeperKeys.has(name)) return { harmless: true, message: 'has no effect; remove it' }
    return {
      harmless: false,
      message: 'is not supported (ZooKeeper SASL, cipher suites and revocation lists are not implemented); remove it',
    }
  }
  if (removedKeys.has(name)) return { harmless: true, message: 'was removed in Kafka 4.0 and has no effect; remove it' }
  if (topicConfigs.has(name)) {
    const server = serverSynonym(name)
    const instead = server === undefined ? 'set it on each topic' : `the default for all topics is ${server}`
    return { harmless: false, message: `is a topic-level configuration; ${instead}` }
  }
  const close = closest(name)
  return {
    harmless: false,
    message: close === undefined ? 'is not a known configuration; remove it' : `is not a known configuration; did you mean ${close}?`,
  }
}

function closest(name: string): string | undefined {
  const farthest = Math.max(2, Math.floor(name.length / 6))
  let best: string | undefined
  let bestDistance = farthest + 1
  for (const known of brokerConfigs.keys()) {
    if (Math.abs(known.length - name.length) >= bestDistance) continue
    const distance = editDistance(name, known)
    if (distance < bestDistance) {
      best = known
      bestDistance = distance
    }
  }
  return best
}

const nameLengthMax = 200

/** Levenshtein distance, computed row by row. */
function editDistance(a: string, b: string): number {
  if (a.length > nameLengthMax) return a.length
  let previous = Array.from({ length: b.length + 1 }, (_, i) => i)
  for (let i = 1; i <= a.length; i += 1) {
    const row = [i]
    for (let j = 1; j <= b.length; j += 1) {
      const change = (previous[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1)
      row.push(Math.min(change, (previous[j] ?? 0) + 1, (row[j - 1] ?? 0) + 1))
    }
    previous = row
  }
  return previous[b.length] ?? 0
}
