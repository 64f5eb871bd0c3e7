// Restored records keep their timestamps, so retention may delete them at once. Pure.
import type { Millis } from '../../base/units.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import type { RestoredTopic } from '../../protocol/messages/mirrors.ts'
import { abbreviated } from '../abbreviated.ts'
import type { Finding } from './findings.ts'

export interface RetentionOptions {
  /** These replace the stored settings. */
  readonly configs?: RestoredTopic['configs'] | undefined
  /** Switches retention off for the topics that have expired records. */
  readonly keepExpired?: boolean | undefined
  readonly allowExpired?: boolean | undefined
}

export interface Expiry {
  /** The settings that the oldest records have exceeded. */
  readonly exceeded: readonly { readonly key: string; readonly ms: Millis }[]
  /** Even the newest record has exceeded `retention.ms`. */
  readonly isTotal: boolean
  /** The user has given the exact name of the topic. */
  readonly isNamed: boolean
}

interface Topic {
  readonly name: string
  readonly partitionBytes: readonly number[]
  readonly expiry: Expiry | null
}

export const retentionKey = 'retention.ms'

export function configsWith(expiry: Expiry | null, configs: RestoredTopic['configs'], options: RetentionOptions): RestoredTopic['configs'] {
  const keys = options.keepExpired === true ? (expiry?.exceeded.map((it) => it.key) ?? []) : []
  return [...configs.filter((it) => !keys.includes(it.name)), ...keys.map((name) => ({ name, value: '-1' }))]
}

/** The topic's own warnings. The original would have deleted these records too, so they refuse nothing. */
export function expiryWarnings(expiry: Expiry | null, { keepExpired }: RetentionOptions): string[] {
  if (expiry === null || keepExpired === true) return []
  return expiry.exceeded.map(({ key }) => {
    const records = key === retentionKey ? `${expiry.isTotal ? 'All' : 'Some'} records are` : 'Finished jobs may be'
    return `${records} older than ${key}, and will be deleted soon. To keep them, pass --keep-expired on the first attempt.`
  })
}

/** Refuses only a restore that would be in vain: nothing would remain of a named topic, or of any topic. */
export function retentionFindings(topics: readonly Topic[], options: RetentionOptions): Finding[] {
  if (options.keepExpired === true) return suspensionFindings(topics)
  if (options.allowExpired === true || options.configs?.some((it) => it.name === retentionKey) === true) return []
  const filled = topics.filter((it) => it.name !== SCHEMAS_TOPIC && it.partitionBytes.some((bytes) => bytes > 0))
  const expired = filled.filter((it) => it.expiry?.isTotal === true)
  const names = expired.filter((it) => expired.length === filled.length || it.expiry?.isNamed === true).map((it) => it.name)
  if (names.length === 0) return []
  const cause = `All records of these topics are older than ${retentionKey}, and would be deleted at once: ${abbreviated(names)}.`
  const remedy = 'Pass --keep-expired to switch their retention off, or --allow-expired to let them expire.'
  return [{ kind: 'retention', isRefusal: true, cause, remedy }]
}

function suspensionFindings(topics: readonly Topic[]): Finding[] {
  const byFlags = Map.groupBy(topics, ({ expiry }) => expiry?.exceeded.map(({ key, ms }) => `-c ${key}=${ms}`).join(' ') ?? '')
  return [...byFlags]
    .filter(([flags]) => flags !== '')
    .map(([flags, own]) => ({
      kind: 'retention',
      isRefusal: false,
      cause: `These topics keep their expired records, and grow without a time limit: ${own.map((it) => it.name).join(', ')}.`,
      remedy: `To put the retention back, run "odradek topic alter TOPIC ${flags}" for each.`,
    }))
}
