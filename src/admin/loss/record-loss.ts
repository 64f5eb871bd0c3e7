// The count of the records that a change destroys (decision 0162). The command line, the HTTP API, the console and the Node API show it.
import { partitionName } from '../../base/units.ts'
import { abbreviated } from '../abbreviated.ts'
import { counted } from '../counted.ts'

export interface RecordLoss {
  /** An upper bound, because transaction markers and compacted records also take offsets. It omits `uncounted`. */
  readonly records: number
  /** Further records that stay for now, but expire sooner than before. */
  readonly laterRecords: number
  /** The partitions, or other parts, that may lose records but cannot be counted. */
  readonly uncounted: readonly string[]
  /** The topics that lose `records`. */
  readonly topics: readonly { readonly topic: string; readonly records: number }[]
  /** The topics that lose records now, later or in an unknown amount. Null if some of the records belong to no known topic. */
  readonly affectedTopics: readonly string[] | null
  /** The count in full sentences. */
  readonly message: string
}

/** `place` names the records' location if they do not belong to one partition. */
export type LossPart = ({ readonly topic: string; readonly partition: number } | { readonly place: string }) &
  ({ readonly records: number; readonly laterRecords?: number } | { readonly records: null; readonly reason: string })

/** `effect` opens the message, and ends with a verb: `The purge erases`. */
export function lossOf(effect: string, parts: readonly LossPart[]): RecordLoss {
  const known = parts.filter((it) => it.records !== null)
  const unknown = parts.filter((it) => it.records === null)
  const lost = known.filter((it) => it.records > 0)
  const records = sum(lost.map((it) => it.records))
  const laterRecords = sum(known.map((it) => it.laterRecords ?? 0))
  const inTopics = Map.groupBy(
    lost.filter((it) => 'topic' in it),
    (it) => it.topic,
  )
  const topics = [...inTopics].map(([topic, own]) => ({ topic, records: sum(own.map((it) => it.records)) }))
  const places = [
    ...topics.map((it) => (topics.length > 1 ? `${it.topic} (${it.records})` : it.topic)),
    ...lost.flatMap((it) => ('place' in it ? it.place : [])),
  ]
  const noun = topics.length === 0 ? '' : topics.length === 1 ? 'topic ' : 'topics '
  const amounts = [
    ...(records > 0 ? [`up to ${counted(records, 'record')} of ${noun}${abbreviated(places)}`] : []),
    ...[...Map.groupBy(unknown, (it) => it.reason)].map(
      ([reason, own]) => `an unknown number of records of ${abbreviated(own.map(nameOf))} (${reason})`,
    ),
  ]
  const later = laterRecords === 0 ? '' : ` at present. Up to ${counted(laterRecords, 'record')} will expire sooner than before`
  const message = `${effect} ${amounts.join(', and ') || 'no records'}${later}.`
  return { records, laterRecords, uncounted: unknown.map(nameOf), topics, affectedTopics: affectedTopicsOf(parts), message }
}

function affectedTopicsOf(parts: readonly LossPart[]): string[] | null {
  const affected = parts.filter((it) => it.records === null || it.records + (it.laterRecords ?? 0) > 0)
  return affected.every((it) => 'topic' in it) ? [...new Set(affected.map((it) => it.topic))] : null
}

/** Whether the change is known to destroy nothing. */
export function isHarmless({ records, laterRecords, uncounted }: RecordLoss): boolean {
  return records + laterRecords + uncounted.length === 0
}

/** Whether a later count of one change has records that the earlier count did not cover. */
export function exceeds(later: RecordLoss, earlier: RecordLoss): boolean {
  const total = (it: RecordLoss): number => it.records + it.laterRecords
  return total(later) > total(earlier) || later.uncounted.some((it) => !earlier.uncounted.includes(it))
}

function nameOf(part: LossPart): string {
  return 'place' in part ? part.place : partitionName(part.topic, part.partition)
}

function sum(counts: readonly number[]): number {
  return counts.reduce((total, it) => total + it, 0)
}
