import { closestName } from '../base/spelling.ts'
import { authorizerKeys } from './authorizer-configs.ts'
import { brokerConfigs } from './broker-configs.ts'
import { brokerKey, noLayer } from './layers.ts'
import type { ConfigLayer } from './primitives.ts'
import { asIntended } from './stray-characters.ts'
import { serverSynonym, topicConfigs } from './topic-configs.ts'

export interface Advice {
  /** False if ignoring the key would drop protection, so the node must not start. */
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
  'eligible.leader.replicas.enable',
  'group.coordinator.new.enable',
  'inter.broker.protocol.version',
  'leader.imbalance.per.broker.percentage',
  'log.message.downconversion.enable',
  'log.message.format.version',
  'offsets.commit.required.acks',
  'password.encoder.cipher.algorithm',
  'password.encoder.iterations',
  'password.encoder.key.length',
  'password.encoder.keyfactory.algorithm',
  'password.encoder.old.secret',
  'password.encoder.secret',
  'reserved.broker.max.id',
])

/** Keys of older Kafka versions, with the keys that replace them. */
const replacements: ReadonlyMap<string, string> = new Map([
  ['port', 'listeners'],
  ['host.name', 'listeners'],
  ['advertised.host.name', 'advertised.listeners'],
  ['advertised.port', 'advertised.listeners'],
  ['delegation.token.master.key', 'delegation.token.secret.key'],
  ['log.cleanup.interval.mins', 'log.retention.check.interval.ms'],
  ['log.message.timestamp.difference.max.ms', 'log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms'],
  ['replica.lag.max.messages', 'replica.lag.time.max.ms'],
])

/** Client keys that are often put in a broker's file, with the broker key for the same purpose. */
export const clientKeys: ReadonlyMap<string, string> = new Map([
  ['max.request.size', 'message.max.bytes'],
  ['fetch.message.max.bytes', 'fetch.max.bytes'],
  ['max.partition.fetch.bytes', 'fetch.max.bytes'],
  ['bootstrap.servers', 'listeners'],
  ['security.protocol', 'listener.security.protocol.map'],
  ['replication.factor', 'default.replication.factor'],
])

/** Names outside the table of broker keys that are no misspelling. */
export const foreignNames: readonly string[] = [...removedKeys, ...replacements.keys(), ...authorizerKeys, 'cluster.id']

/** Keys that turn protection on, with the values that do so. */
const protectiveValues: ReadonlyMap<string, RegExp> = new Map([
  ['authorizer.class.name', /./],
  ['listeners', /(?:SSL|SASL_PLAINTEXT):/i],
  ['listener.security.protocol.map', /:\s*(?:SSL|SASL)/i],
  ['security.inter.broker.protocol', /SSL|SASL/i],
  ['zookeeper.set.acl', /true/i],
  ['zookeeper.ssl.client.enable', /true/i],
])

/** The message for an unknown key. It never includes the value, which may be a secret. `layer` has the other settings. */
export function adviceFor(name: string, value: string, layer: ConfigLayer = noLayer): Advice {
  const known = knownPurpose(name)
  if (known !== undefined) return { harmless: true, message: known }
  const close = intendedKey(name)
  if (close === undefined) return { harmless: true, message: 'is not a known configuration and is ignored' }
  if (protectiveValues.get(close)?.test(value) === true && layer.get(close) !== value) {
    return { harmless: false, message: `is not a known configuration, and ignoring it could drop protection; did you mean ${close}?` }
  }
  return { harmless: true, message: `is not a known configuration and is ignored; did you mean ${close}?` }
}

/** The key that `name` is probably a misspelling of. Undefined for a valid key, and for one that is known from elsewhere. */
export function intendedKey(name: string): string | undefined {
  return brokerKey(name) === undefined && knownPurpose(name) === undefined ? closestName(normalized(name), brokerConfigs.keys()) : undefined
}

/** The advice for a name that was meant to be another broker key: a misspelling, or the key of a topic or a client. */
export function mistakeIn(name: string): string | undefined {
  const isMisplaced = brokerKey(name) === undefined && (clientKeys.has(name) || topicConfigs.has(name))
  return isMisplaced || intendedKey(name) !== undefined ? adviceFor(name, '').message.replace(' and is ignored', '') : undefined
}

function knownPurpose(name: string): string | undefined {
  const replacement = replacements.get(name)
  if (replacement !== undefined) return `was removed from Kafka and is ignored; use ${replacement}`
  if (removedKeys.has(name)) return 'was removed in Kafka 4.0 and has no effect; remove it'
  if (name === 'super.users')
    return 'only lets its principals back up SCRAM users; without an authorizer, every client has all other rights'
  if (authorizerKeys.has(name)) return 'has no effect without an authorizer; every client has full access'
  if (name === 'cluster.id') return 'is ignored; the cluster id is set by odradek storage format -t'
  if (name.startsWith('confluent.')) return 'belongs to another Kafka distribution and is ignored'
  const brokerName = clientKeys.get(name)
  if (brokerName !== undefined) return `is a client configuration and is ignored; did you mean ${brokerName}?`
  if (!topicConfigs.has(name)) return undefined
  const server = serverSynonym(name)
  const instead = server === undefined ? 'set it on each topic' : `the default for all topics is ${server}`
  return `is a topic-level configuration and is ignored; ${instead}`
}

/** Undoes the spellings of environment variables, YAML and shell scripts: `KAFKA_LOG_DIRS`, `log-dirs`, `"log.dirs"`. */
function normalized(name: string): string {
  return asIntended(name)
    .toLowerCase()
    .replace(/[_-]/g, '.')
    .replace(/^[\s"'.]+|[\s"']+$/g, '')
    .replace(/^kafka\.(?:cfg\.)?(?!metrics)/, '')
}
