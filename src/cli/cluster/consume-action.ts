import { fstatSync } from 'node:fs'
import { type Position, selectPartitions } from '../../client/records/positions.ts'
import { readInGroup } from '../../admin/group-consumer/read-in-group.ts'
import { awaitOpenTransactions, describeWithheld, type WithheldRange, withheldRanges } from '../../admin/records/open-transactions.ts'
import { type ReadOptions, readRecords } from '../../admin/records/read-records.ts'
import { type Millis, partitionName, type Timestamp, type TopicPartition } from '../../base/units.ts'
import { CommandError, type Context } from './context.ts'
import { counted } from './output.ts'
import { decoderFor } from './record-decoder.ts'
import { type OutputFlags, recordFormatter } from './record-output.ts'
import type { DecodeFlags } from './schemas.ts'

export interface ConsumeFlags extends OutputFlags, DecodeFlags {
  readonly group?: string
  readonly from?: Position
  readonly until?: Timestamp
  readonly fromBeginning?: boolean
  readonly maxRecords?: number
  readonly toEnd?: boolean
  readonly idleTimeout?: Millis
  readonly partition?: readonly number[]
  readonly isolationLevel: 'read_uncommitted' | 'read_committed'
}

const decompressedBytesMax = 1024 * 1024 * 1024

export async function consume(context: Context, topics: readonly string[], flags: ConsumeFlags): Promise<void> {
  const { group: groupId, toEnd = false, fromBeginning = false, idleTimeout = Infinity } = flags
  const from: Position = flags.from ?? { type: toEnd || fromBeginning ? 'start' : 'end' }
  const format = recordFormatter(context, flags)
  // JSON and raw output serve as exact copies, so they are decoded only on request.
  const isCopy = flags.raw === true || context.flags.output !== 'text'
  const decoder = isCopy && flags.decode !== true ? undefined : await decoderFor(context, flags)
  const { stdout, stderr } = context.terminal
  const options: ReadOptions = {
    topic: topics,
    from,
    until: flags.until,
    toEnd,
    partitions: flags.partition,
    recordsMax: flags.maxRecords,
    readCommitted: flags.isolationLevel === 'read_committed',
    decompressedBytesMax,
  }
  const withheld = await awaitWithheld(context, topics, flags)
  let count = 0
  let activeAt: Millis | null = null
  const onAssigned = (partitions: readonly TopicPartition[]): void => {
    // A rebalance is not idle time.
    activeAt = performance.now()
    const names = partitions.map((it) => partitionName(it.topic, it.partition)).join(', ')
    if (stderr.isTTY === true || names === '') context.note(`Group ${groupId} assigned ${names || 'no partitions'} to this consumer.`)
  }
  const onCommitRefused = ({ message }: Error): void => context.note(`${message} The group will read the latest records again.`)
  const onRecreated = (topic: string): void => context.note(`Topic ${topic} was deleted and created again. Reading the new topic.`)
  const pages =
    groupId === undefined
      ? readRecords(context.client, options)
      : readInGroup(context.client, { ...options, groupId, onAssigned, onCommitRefused, onRecreated })
  for await (const { records, progress, reset } of pages) {
    if (activeAt === null && flags.from === undefined && from.type === 'end' && stderr.isTTY === true)
      context.note('Waiting for new records. Pass --from start to read the existing ones.')
    if (reset !== undefined)
      context.note(
        reset.to < reset.from
          ? `${partitionName(reset.topic, reset.partition)} was truncated below offset ${reset.from}. Continuing at offset ${reset.to}.`
          : `Offset ${reset.from} of ${partitionName(reset.topic, reset.partition)} is not in the log. Continuing at offset ${reset.to}.`,
      )
    if (records.length > 0) for await (const part of decoder?.decode(records) ?? [records]) await context.write(format(part))
    count += records.length
    if (toEnd && stderr.isTTY === true && isFile(stdout))
      context.progress(`${counted(count, 'record')} read, ${progress.offsetsRemaining} to go`)
    if (activeAt === null || records.length > 0) activeAt = performance.now()
    else if (progress.offsetsRemaining === 0 && performance.now() - activeAt >= idleTimeout) break
  }
  checkComplete(withheld, count === flags.maxRecords)
  await maybeNoteWithheld(context, topics, flags, count)
}

async function partitionsOf(context: Context, topics: readonly string[], flags: ConsumeFlags): Promise<TopicPartition[]> {
  return (await Promise.all([...new Set(topics)].map((it) => selectPartitions(context.client, it, flags.partition)))).flat()
}

async function awaitWithheld(context: Context, topics: readonly string[], flags: ConsumeFlags): Promise<readonly WithheldRange[]> {
  if (flags.toEnd !== true || flags.isolationLevel !== 'read_committed') return []
  return awaitOpenTransactions(context.client, await partitionsOf(context, topics, flags))
}

/** A partition behind an open transaction looks idle. This is no error, because the transaction may have only just begun. */
async function maybeNoteWithheld(context: Context, topics: readonly string[], flags: ConsumeFlags, count: number): Promise<void> {
  const wasIdle = flags.idleTimeout !== undefined && flags.toEnd !== true && count !== flags.maxRecords
  if (!wasIdle || flags.isolationLevel !== 'read_committed') return
  const withheld = await withheldRanges(context.client, await partitionsOf(context, topics, flags))
  if (withheld.length > 0) context.note(`Warning: the output may be incomplete. ${describeWithheld(withheld)}`)
}

/** A copy that ends at an open transaction must not look complete. */
function checkComplete(withheld: readonly WithheldRange[], hasAllWanted: boolean): void {
  if (withheld.length === 0 || hasAllWanted) return
  const advice = 'Repeat the command when it has ended, or pass --isolation-level read_uncommitted.'
  throw new CommandError(`The output is incomplete. ${describeWithheld(withheld)} ${advice}`)
}

/** The reader of a pipe may write to the same terminal, where a progress line would mix with its output. */
function isFile(stream: object): boolean {
  return 'fd' in stream && typeof stream.fd === 'number' && fstatSync(stream.fd).isFile()
}
