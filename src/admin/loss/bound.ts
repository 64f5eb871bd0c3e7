// The bound of a preview, which the confirmed change carries back (decision 0162). Pure.
//
// Promise: a change with a bound destroys no more than its preview counted, and nothing of a topic that was created after the preview.
// - A change that can spare later records takes an *offset bound*, and stops at its offsets. A topic or partition that the bound lacks
//   loses nothing. A partition that the preview reported as uncounted has no limit.
// - A change that takes all records or none, as a topic's deletion does, takes a *count bound*, and is refused if the count has risen.
//
// A bound is text that fits a URL's query, so that a release without bounds refuses the request. Its format is no interface.
// Beyond the promise: no broker checks a count bound, so it misses a record that arrives between the check and the change.
import type { Offset } from '../../base/units.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import type { RecordLoss } from './record-loss.ts'

export type LossBound = string

export interface LossPreview {
  readonly loss: RecordLoss
  readonly bound: LossBound
}

export type Count = Pick<RecordLoss, 'records' | 'laterRecords' | 'uncounted' | 'message'>

interface IdentifiedTopic {
  readonly name: string
  readonly id: string
}

/** The records of one topic that a preview has counted. Infinity stands for an unknown number or offset. */
export interface CountedTopic {
  readonly id: string
  readonly records: number
  /** By partition. */
  readonly endOffsets: readonly Offset[]
}

const offsetFormat = /^offsets(~[\w-]+(\.(\d{1,16}|x))+)+$/
const countFormat = /^count~\d{1,16}~\d{1,16}(~[\w-]+)*$/

export function offsetBound(topics: readonly CountedTopic[]): LossBound {
  const textOf = (value: number): string => (value === Infinity ? 'x' : String(value))
  return ['offsets', ...topics.map((it) => [it.id, ...[it.records, ...it.endOffsets].map(textOf)].join('.'))].join('~')
}

/** Returns the counted topics by id. Throws unless `topic` is one of them. */
export function readOffsetBound(bound: LossBound, topic: IdentifiedTopic): ReadonlyMap<string, CountedTopic> {
  const topics = fieldsOf(bound, offsetFormat).map((field): CountedTopic => {
    const [id = '', ...numbers] = field.split('.')
    const [records = 0, ...endOffsets] = numbers.map((it) => (it === 'x' ? Infinity : Number(it)))
    return { id, records, endOffsets }
  })
  const byId = new Map(topics.map((it) => [it.id, it]))
  checkSameTopics([...byId.keys()], [topic])
  return byId
}

/** The offset below which the partition may lose records. */
export function limitOf(topic: CountedTopic | undefined, partition: number): Offset {
  return topic?.endOffsets[partition] ?? 0
}

/** `topics` are those that the change deletes. */
export function countBound(loss: Count, topics: readonly IdentifiedTopic[] = []): LossBound {
  return ['count', loss.records + loss.laterRecords, loss.uncounted.length, ...topics.map((it) => it.id)].join('~')
}

/** Takes the arguments of `countBound` as they are just before the change. Without a bound, any loss passes. */
export function checkCountBound(bound: LossBound | undefined, loss: Count, topics: readonly IdentifiedTopic[] = []): void {
  if (bound === undefined) return
  const [records, uncounted, ...ids] = fieldsOf(bound, countFormat)
  checkSameTopics(ids, topics)
  if (loss.records + loss.laterRecords <= Number(records) && loss.uncounted.length <= Number(uncounted)) return
  throw new AdminError('POLICY_VIOLATION', `${loss.message} That is more than the preview counted. Nothing was changed.`)
}

/** A topic that is created again reuses its name and offsets, so only its id shows that the preview did not count it. */
export function checkSameTopics(previewedIds: readonly string[], topics: readonly IdentifiedTopic[]): void {
  const other = topics.find((it) => !previewedIds.includes(it.id))
  if (other === undefined) return
  throw new AdminError(
    'INCONSISTENT_TOPIC_ID',
    `The preview did not count topic ${other.name}, which may have been created again since. Nothing was changed. Review the change again.`,
  )
}

function fieldsOf(bound: LossBound, format: RegExp): string[] {
  if (!format.test(bound)) throw new AdminError('INVALID_ARGUMENT', "Invalid bound. Pass the bound of this change's preview, unchanged.")
  return bound.split('~').slice(1)
}
