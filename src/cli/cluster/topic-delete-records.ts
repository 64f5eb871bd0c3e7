import { deleteRecords, planDeletion } from '../../admin/records/delete-records.ts'
import { type Position, selectPartitions } from '../../network/client/records/positions.ts'
import { type Context, usageError } from './context.ts'
import { counted, table } from './output.ts'

export interface DeleteRecordsFlags {
  readonly before: Position
  readonly partition?: readonly number[]
  readonly dryRun: boolean
}

export async function removeRecords(context: Context, topic: string, { before, partition, dryRun }: DeleteRecordsFlags): Promise<void> {
  if (before.type === 'offset' && partition === undefined && (await selectPartitions(context.client, topic)).length > 1)
    throw usageError(`Topic ${topic} has several partitions, each with its own offsets. Pass --partition.`)
  const plan = await planDeletion(context.client, { topic, partitions: partition }, before)
  const partitions = plan.map((it) => ({
    partition: it.partition,
    startOffset: it.logStartOffset,
    newStartOffset: it.offset,
    endOffset: it.endOffset,
  }))
  const offsetCount = plan.reduce((sum, it) => sum + it.offset - it.logStartOffset, 0)
  if (offsetCount === 0)
    return context.print({ topic, partitions, deleted: false }, () => [`Topic ${topic} has no records before that position.`])
  const preview = table(
    ['PARTITION', 'START-OFFSET', 'NEW-START-OFFSET', 'END-OFFSET'],
    partitions.map((it) => [it.partition, it.startOffset, it.newStartOffset, it.endOffset]),
  )
  // Transaction markers and compacted records also take offsets.
  const records = `up to ${counted(offsetCount, 'record')} of topic ${topic}`
  if (!dryRun) {
    await context.confirm(`Permanently delete ${records}?`, { preview })
    await deleteRecords(context.client, plan)
  }
  const wasPreviewed = !dryRun && context.flags.yes !== true
  context.print({ topic, partitions, deleted: !dryRun }, () => [
    ...(wasPreviewed ? [] : preview),
    `${dryRun ? 'Would delete' : 'Deleted'} ${records}.`,
  ])
}
