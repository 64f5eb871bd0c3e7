// Shows a setting as a resource file writes it: a queue's option by its name, and a number with its unit.
import { parseRateLimit, rateLimitKey } from '../../config/queue-rate-limit.ts'
import { durationText, sizeText, withUnit } from '../../config/value-units.ts'
import { keepFinishedMsDefault } from '../../protocol/queues/part-configs.ts'
import { deliveryDelayKey, queueKeys } from '../queues/queue.ts'
import type { Declaration, DeclaredConfig, DeclaredQueue, DeclaredTopic } from './declared.ts'
import type { Change } from './step.ts'

/** The resource that has the setting. */
export type Subject = Pick<Change, 'kind' | 'name'> & Pick<Declaration, 'place' | 'written'>

type Value = string | number | null | undefined
type Settings = Iterable<readonly [key: string, value: Value]>
type NewSettings = Pick<DeclaredTopic, 'partitions' | 'replicationFactor'> & { readonly config?: Settings | undefined }

const optionByKey = new Map<string, string>([
  ...Object.entries(queueKeys).map(([option, key]) => [key, option.replace(/Ms$/, '')] as const),
  [rateLimitKey, 'rateLimit'],
  [deliveryDelayKey, 'delay'],
])

/** A queue's file may also set an option's key under `config`. */
export function wordOf({ kind, written }: Subject, key: string): string {
  return (kind === 'queue' && written?.has(key) !== true ? optionByKey.get(key) : undefined) ?? key
}

export function shownNewTopic(subject: Subject, { partitions, replicationFactor, config = [] }: NewSettings): string[] {
  return shownSettings(subject, [...Object.entries({ partitions, replicationFactor }), ...config])
}

/** `groupOptions` include their defaults. */
export function shownNewQueue(subject: Subject, queue: DeclaredQueue, groupOptions: DeclaredConfig): string[] {
  const { keepFinishedMs = keepFinishedMsDefault, jobDelays, config = [], deadLetterConfig = [] } = queue
  const options = new Map<string, Value>([
    ...groupOptions,
    [queueKeys.keepFinishedMs, keepFinishedMs],
    ['jobDelays', jobDelays?.toString()],
    ...config,
  ])
  const dead = shownSettings({ ...subject, kind: 'topic', written: queue.deadLetterWritten }, deadLetterConfig)
  return [
    ...shownNewTopic(subject, { ...queue, config: options }),
    ...(dead.length === 0 ? [] : [`deadLetterConfig: { ${dead.join(', ')} }`]),
  ]
}

/** As in `retention.ms: 7d`. */
function shownSettings(subject: Subject, settings: Settings): string[] {
  return [...settings].flatMap(([key, value = null]) =>
    value === null ? [] : `${wordOf(subject, key)}: ${declaredText(subject, key, value)}`,
  )
}

/** As in `retention.ms: 30d -> 3d`. */
export function shownDifference(subject: Subject, key: string, before: Value, after: Value): string {
  return `${wordOf(subject, key)}: ${valueText(key, before)} -> ${declaredText(subject, key, after)}`
}

/** Keeps the file's unit. A plain number gets one, which reveals a number that was meant as seconds or days. */
function declaredText(subject: Subject, key: string, value: Value): string {
  const written = subject.written?.get(wordOf(subject, key)) ?? ''
  return /^[\d.]+ ?[a-z/]+$/i.test(written) ? written : valueText(key, value)
}

function valueText(key: string, value: Value): string {
  if (value === null || value === undefined) return '(default)'
  const text = String(value)
  const limit = key === rateLimitKey ? parseRateLimit(text) : null
  if (limit !== null) return `{ max: ${limit.max}, per: ${durationText(String(limit.perMs))} }`
  return key.endsWith('_byte_rate') ? sizeText(text) : withUnit(key, text)
}
