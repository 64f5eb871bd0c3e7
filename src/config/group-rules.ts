import { brokerConfigs } from './broker-configs.ts'
import { deadLetterTopicProblem } from './dead-letter-configs.ts'
import { parseRateLimit, rateLimitForm, rateLimitKey } from './queue-rate-limit.ts'
import { brokerText } from './layers.ts'
import type { ConfigLayer } from './primitives.ts'
import { groupConfigs } from './topic-configs.ts'
import { asList, asNumber, validateValue, valueIfValid } from './values.ts'

/** The group types that have a session timeout and a heartbeat interval. */
const groupTypes = ['consumer', 'share', 'streams']
/** The upper bounds of these keys do not follow the naming pattern of the others. */
const irregularMaxima = new Map([
  ['streams.num.standby.replicas', 'group.streams.max.standby.replicas'],
  ['streams.num.warmup.replicas', 'group.streams.max.warmup.replicas'],
])

/**
 * Validates the full set of a group's overrides (GroupConfig.validate). `broker` supplies the bounds, such as `group.consumer.min.…`.
 * Returns null, or Kafka's message for INVALID_CONFIG.
 */
export function validateGroupConfigs(configs: ConfigLayer, broker: ConfigLayer): string | null {
  for (const name of configs.keys()) if (!groupConfigs.has(name)) return `Unknown group config name: ${name}`
  for (const [name, value] of configs) {
    const key = groupConfigs.get(name)
    const problem = key === undefined ? null : validateValue(key, value)
    if (problem !== null) return problem
  }
  for (const name of configs.keys()) {
    const problem = boundsProblem(configs, broker, name)
    if (problem !== null) return problem
  }
  return streamsProblem(configs) ?? sessionProblem(configs, broker) ?? deadLetterTopicProblem(configs) ?? rateLimitProblem(configs)
}

function rateLimitProblem(configs: ConfigLayer): string | null {
  const text = configs.get(rateLimitKey)
  if (text === undefined || parseRateLimit(text) !== null) return null
  return `Invalid value ${text} for configuration ${rateLimitKey}: Expected ${rateLimitForm}. To remove the limit, delete the key.`
}

function boundsProblem(configs: ConfigLayer, broker: ConfigLayer, name: string): string | null {
  const value = groupOverride(configs, name)
  if (value === undefined) return null
  const { min, max } = boundsOf(name)
  const lowest = brokerNumber(broker, min)
  const highest = brokerNumber(broker, max)
  if (value >= (lowest ?? value) && value <= (highest ?? value)) return null
  if (lowest === undefined) return `${name} must be less than or equal to ${highest}`
  if (highest === undefined) return `${name} must be greater than or equal to ${lowest}`
  return `${name} must be in the range ${lowest} to ${highest} inclusive.`
}

/** The names of the broker keys that bound a group key. The broker keys may not exist. */
function boundsOf(name: string): { readonly min: string; readonly max: string } {
  const max = irregularMaxima.get(name)
  if (max !== undefined) return { min: '', max }
  const [type = '', ...rest] = name.split('.')
  return { min: `group.${type}.min.${rest.join('.')}`, max: `group.${type}.max.${rest.join('.')}` }
}

function streamsProblem(configs: ConfigLayer): string | null {
  const tags = (configs.get('streams.rack.aware.assignment.tags') ?? '').split(',').map((tag) => tag.trim())
  if (new Set(tags).size < tags.length) return 'streams.rack.aware.assignment.tags must not contain duplicate tag keys.'
  const assignor = configs.get('streams.assignor.name')?.trim()
  if (assignor === undefined || assignor === 'sticky') return null
  return `streams.assignor.name '${assignor}' is not a registered task assignor. Registered assignors are: [sticky].`
}

/** The session timeout must be longer than the heartbeat interval. */
function sessionProblem(configs: ConfigLayer, broker: ConfigLayer): string | null {
  for (const type of groupTypes) {
    const [session, heartbeat] = [`${type}.session.timeout.ms`, `${type}.heartbeat.interval.ms`]
    if (!configs.has(session) && !configs.has(heartbeat)) continue
    const sessionMs = groupOverride(configs, session) ?? brokerNumber(broker, `group.${session}`)
    const heartbeatMs = groupOverride(configs, heartbeat) ?? brokerNumber(broker, `group.${heartbeat}`)
    if (sessionMs !== undefined && heartbeatMs !== undefined && sessionMs <= heartbeatMs)
      return `${session} must be greater than ${heartbeat}`
  }
  return null
}

/** A group's integer override, or undefined if it is not set or cannot be parsed. */
export function groupOverride(configs: ConfigLayer, name: string): number | undefined {
  const value = valueIfValid(groupConfigs.get(name), configs.get(name))
  return typeof value === 'number' || typeof value === 'bigint' ? asNumber(value) : undefined
}

/** Like `groupOverride`, for a list. */
export function groupListOverride(configs: ConfigLayer, name: string): readonly string[] | undefined {
  const value = valueIfValid(groupConfigs.get(name), configs.get(name))
  return value === undefined ? undefined : asList(value)
}

function brokerNumber(broker: ConfigLayer, name: string): number | undefined {
  const key = brokerConfigs.get(name)
  const value = key && valueIfValid(key, brokerText(broker, name))
  return value === undefined ? undefined : asNumber(value)
}
