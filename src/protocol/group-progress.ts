import { PrivateField } from './private-field.ts'
import { bool, int32, int64, type Message, string, structs, type Tagged } from './schema.ts'

/** In a partition of OffsetForLeaderEpoch, which a broker may send for any topic. A request sets only `from`. */
export const backlogField = new PrivateField('Backlog', {
  from: int64('0+'),
  /** An upper bound if the backlog is long. */
  records: int64('0+', { default: 0 }),
  /** The first of the records. -1 if there is none, or if an open transaction holds it back. */
  nextOffset: int64('0+', { default: -1 }),
})
export type Backlog = Message<typeof backlogField.schema>

/** The fields in a request or a response, each with its partition. A partition may occur several times. */
export function backlogsIn({
  topics,
}: {
  readonly topics: readonly { readonly topic: string; readonly partitions: readonly (Tagged & { readonly partition: number })[] }[]
}) {
  return topics.flatMap(({ topic, partitions }) =>
    partitions.flatMap((it) => {
      const backlog = backlogField.read(it)
      return backlog === null ? [] : [{ topic, partition: it.partition, ...backlog }]
    }),
  )
}

/** Empty at the top of an OffsetFetch request, and filled in each group of the response. Omits partitions whose progress is unknown. */
export const groupProgressField = new PrivateField('GroupProgress', {
  isQueuePart: bool('0+'),
  partitions: structs('0+', {
    topic: string('0+'),
    partition: int32('0+'),
    /** -1 without a commit. */
    committedOffset: int64('0+'),
    records: int64('0+'),
    nextOffset: int64('0+'),
    waitingMs: int64('0+'),
    /** A `ProgressState`, or `unknown`. */
    state: string('0+'),
  }),
})
export type ProgressReport = Message<typeof groupProgressField.schema>
