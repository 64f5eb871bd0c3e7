import { resolve } from 'node:path'
import { ClusterError } from '../cluster-error.ts'
import type { Config } from '../index.ts'
import type { NamedTopic, StartOptions } from '../messages.ts'
import {
  checkBoolean,
  checkInteger,
  checkObject,
  checkOneOf,
  checkOptions,
  checkString,
  int32Max,
  invalid,
  optional,
  timeoutMsDefault,
} from './checks.ts'
import { takeHttpKeys } from './http-keys.ts'

/** All brokers share one thread, and the connections between them grow with the square of their number. */
const brokersMax = 32
const portMax = 65_535

export function checkClusterOptions(value: unknown): StartOptions {
  const options = checkOptions('the options of startCluster', value, [
    'brokers',
    'combined',
    'dataDir',
    'port',
    'console',
    'config',
    'logLevel',
    'secure',
    'topics',
  ])
  const brokers = optional(options.brokers, (it) => checkInteger('brokers', it, 1, brokersMax)) ?? 1
  const topics = optional(options.topics, (it) => checkObject('topics', it)) ?? {}
  return {
    brokers,
    combined: optional(options.combined, (it) => checkBoolean('combined', it)),
    dataDir: optional(options.dataDir, (it) => resolve(checkString('dataDir', it))),
    port: optional(options.port, (it) => checkInteger('port', it, 0, portMax + 1 - brokers)),
    consolePort: optional(options.console, checkConsole),
    ...optional(options.config, (it) => takeHttpKeys(checkConfig('config', it), options.console !== undefined)),
    logLevel: optional(options.logLevel, (it) => checkOneOf('logLevel', it, ['debug', 'info', 'warn', 'error'] as const)),
    secure: optional(options.secure, (it) => checkBoolean('secure', it)),
    topics: Object.entries(topics).map(([name, it]) => checkTopic(name, it, brokers)),
    timeoutMs: timeoutMsDefault,
  }
}

/** The controller checks the name, and the keys and values of the configuration. */
export function checkTopic(topicName: unknown, value: unknown, brokers: number): NamedTopic {
  const name = checkString('The topic name', topicName)
  const topic = `topic ${JSON.stringify(name)}`
  const options = checkOptions(`the options of ${topic}`, value, ['partitions', 'replicationFactor', 'config'])
  const replicationFactor = optional(options.replicationFactor, (it) => checkInteger(`replicationFactor of ${topic}`, it, 1, int32Max))
  if (replicationFactor !== undefined && replicationFactor > brokers) {
    const message = `replicationFactor of ${topic} is ${replicationFactor}, which exceeds the number of brokers (${brokers}).`
    throw new ClusterError('INVALID_ARGUMENT', `${message} Lower it, or pass brokers: ${replicationFactor} to startCluster.`)
  }
  return {
    name,
    partitions: optional(options.partitions, (it) => checkInteger(`partitions of ${topic}`, it, 1, int32Max)),
    replicationFactor,
    config: optional(options.config, (it) => checkConfig(`config of ${topic}`, it)),
  }
}

/** Returns the console's port, or undefined for no console. */
function checkConsole(value: unknown): number | undefined {
  if (typeof value === 'boolean') return value ? 0 : undefined
  if (typeof value !== 'object') throw invalid('console', 'true, false or { port }', value)
  const { port = 0 } = checkOptions('console', value, ['port'])
  return checkInteger('console.port', port, 0, portMax)
}

function checkConfig(name: string, value: unknown): Config {
  const entries = Object.entries(checkObject(name, value)).map(([key, it]) => {
    if (typeof it === 'string' || typeof it === 'number' || typeof it === 'boolean') return [key, it] as const
    throw invalid(`${JSON.stringify(key)} in ${name}`, 'a string, a number or a boolean', it)
  })
  return Object.fromEntries(entries)
}
