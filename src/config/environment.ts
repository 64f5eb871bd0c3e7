import type { LogLevel } from '../base/ports.ts'
import { brokerKey } from './layers.ts'
import type { PropertyEntry } from './primitives.ts'

/** The environment variables of the `apache/kafka` container image (KafkaDockerWrapper and its start scripts). */

export type Environment = Readonly<Record<string, string | undefined>>

export interface VariableEntry extends PropertyEntry {
  readonly variable: string
}

/** The root directory of our container image, or null outside it. */
export function imageRootOf(environment: Environment): string | null {
  return environment['ODRADEK_IMAGE_ROOT'] || null
}

/** The image's cluster id when CLUSTER_ID is not set. */
export const defaultClusterId = '5L6g3nShT-eMCtK--X86sw'

/** Variables for the JVM, the scripts and logging. */
const notProperties =
  /^KAFKA_(?:VERSION|HOME|DEBUG|ENABLE_KRAFT|KRAFT_CLUSTER_ID|(?:HEAP_|LOG4J_|JMX_|JVM_PERFORMANCE_|GC_LOG_)?OPTS|JMX_(?:HOSTNAME|PORT)|LOG4J_(?:ROOT_LOGLEVEL|LOGGERS)|TOOLS_LOG4J_LOGLEVEL)$/
/** Kubernetes sets these, and `NAME_PORT`, for every Service. */
const serviceLink = /_(?:SERVICE_HOST|SERVICE_PORT(?:_\w+)?|PORT_\d+_(?:TCP|UDP)(?:_\w+)?)$/

function isServiceLink(variable: string, value: string): boolean {
  return serviceLink.test(variable) || (variable.endsWith('_PORT') && /^(?:tcp|udp):\/\//.test(value))
}

/** Compose files leave these empty to mean unset. */
const unsetIfEmpty: ReadonlySet<string> = new Set(['listeners', 'advertised.listeners', 'log.dirs', 'log.dir'])

export function isBitnamiSetting(variable: string): boolean {
  return variable.startsWith('KAFKA_CFG_')
}

function keyOfVariable(variable: string): string {
  const words = variable.replace(/^KAFKA_(?:CFG_)?/, '').toLowerCase()
  const name = words.replaceAll('_', '.').replaceAll('...', '-').replaceAll('..', '_')
  // Bitnami keeps the underscore of a listener that is named after its protocol.
  return isBitnamiSetting(variable)
    ? name.replace(/^listener\.name\.sasl\.(ssl|plaintext)\.(?=ssl\.|sasl\.|plain\.|scram|oauthbearer\.)/, 'listener.name.sasl_$1.')
    : name
}

/** The properties that the variables set. Bitnami's prefix `KAFKA_CFG_` is accepted too; `KAFKA_` wins over it. */
export function propertiesOfEnvironment(environment: Environment): readonly VariableEntry[] {
  const variables = Object.keys(environment).filter((it) => it.startsWith('KAFKA_') && !notProperties.test(it))
  const entries = new Map<string, VariableEntry>()
  for (const variable of variables.sort((a, b) => Number(isBitnamiSetting(b)) - Number(isBitnamiSetting(a)) || (a < b ? -1 : 1))) {
    const value = environment[variable]?.trim()
    if (value === undefined || isServiceLink(variable, value)) continue
    const name = keyOfVariable(variable)
    if (value === '' && unsetIfEmpty.has(name)) continue
    entries.set(name, { name, value, line: 0, variable })
  }
  return [...entries.values()]
}

/** The variables that set a known broker key. Others, such as KAFKA_BROKERS, may be meant for clients. */
export function brokerVariables(environment: Environment): readonly string[] {
  return propertiesOfEnvironment(environment).flatMap((it) => (brokerKey(it.name) === undefined ? [] : [it.variable]))
}

/** Keys that clients have too, or whose names other programs use. An env file that several services share may set them. */
const commonKey =
  /^(?:log\.dir$|max\.connections$|(?:odradek|ssl|sasl|security|compression|config|connections?|socket|request|fetch|metrics?)\.)/

/** The variables that set a broker key without the prefix `KAFKA_`, as the files for Debezium's and other images do. */
export function unprefixedBrokerVariables(environment: Environment): readonly string[] {
  return Object.keys(environment).filter((variable) => {
    const value = environment[variable]?.trim()
    if (!/^(?!KAFKA_)[A-Z_]+$/.test(variable) || !value || isServiceLink(variable, value)) return false
    const key = keyOfVariable(variable)
    // The keys `advertised.host.name` and `advertised.port` have left Kafka, but not its images. Some shorten the first to ADV_HOST.
    return key.startsWith('advertised.') || key === 'adv.host' || (brokerKey(key) !== undefined && !commonKey.test(key))
  })
}

/** The listeners for a node that sets only KAFKA_ADVERTISED_LISTENERS: the same names and ports on all interfaces. */
export function impliedListeners(entries: readonly VariableEntry[]): readonly VariableEntry[] {
  const advertised = entries.find((it) => it.name === 'advertised.listeners')
  if (advertised === undefined) return []
  const value = advertised.value.replace(/:\/\/(\[[^\]]*\]|(?:\$\{[^}]*\}|[^:,])*):/g, (_, host: string) =>
    host.startsWith('[') ? '://[::]:' : '://0.0.0.0:',
  )
  return [{ ...advertised, name: 'listeners', value }]
}

const log4jLevels: ReadonlyMap<string, LogLevel> = new Map([
  ['TRACE', 'debug'],
  ['DEBUG', 'debug'],
  ['WARN', 'warn'],
  ['ERROR', 'error'],
  ['FATAL', 'error'],
  ['OFF', 'error'],
])

export function logLevelOfEnvironment(environment: Environment): LogLevel {
  return log4jLevels.get(environment['KAFKA_LOG4J_ROOT_LOGLEVEL']?.trim().toUpperCase() ?? '') ?? 'info'
}

/** Whether the key gives a node its place in a cluster or secures its listeners. Such a node must never start as the default one. */
export function replacesSingleNode(key: string): boolean {
  return /^(process\.roles$|(node|broker)\.id$|listeners$|(controller\.(quorum|listener)|zookeeper|listener|sasl|ssl)\.)/.test(key)
}

/** The properties of the default node, without those that the variables set. */
export function singleNodeProperties(variables: readonly VariableEntry[]): readonly string[] {
  return singleNodeDefaults.filter((it) => !variables.some(({ name }) => it.startsWith(`${name}=`)))
}

const singleNodeDefaults: readonly string[] = [
  'process.roles=broker,controller',
  'node.id=1',
  'controller.quorum.voters=1@localhost:9093',
  'listeners=PLAINTEXT://:9092,CONTROLLER://:9093',
  'advertised.listeners=PLAINTEXT://localhost:9092',
  'controller.listener.names=CONTROLLER',
]
