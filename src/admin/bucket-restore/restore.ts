// Carries out a plan. The logs of the new cluster are the only record of progress, so a repeated restore continues where it stopped.
import type { ObjectStore } from '../../base/object-store.ts'
import { NO_EPOCH, type Offset, partitionName } from '../../base/units.ts'
import { Slots } from '../../base/concurrency/slots.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { Bucket } from './bucket.ts'
import { checkNoRefusal } from '../restore-engine/findings.ts'
import { type Hole, isPrefixOf, type PartitionHistory } from './history.ts'
import { type PartitionWriter, type WriterOptions, RestoreWriter } from '../restore-engine/partition-writer.ts'
import { isPending } from '../restore-engine/new-cluster.ts'
import type { PlannedTopic, RestorePlan } from './plan.ts'
import { readHistory } from './read-history.ts'
import { TopicOffsets } from '../restore-engine/topic-offsets.ts'
import { isTopicFailure, makeWritable, prepareTopic } from '../restore-engine/topic-steps.ts'

export interface RunOptions extends WriterOptions {
  /** Skips the offsets whose objects are missing or corrupt. */
  readonly allowDataLoss?: boolean | undefined
}

interface CopiedPartition {
  readonly partition: number
  readonly endOffset: Offset
  /** The offsets that this attempt skipped. */
  readonly holes: readonly Hole[]
}

export interface CompletedTopic {
  readonly name: string
  readonly partitions: readonly CopiedPartition[]
  /** Counted once per partition. */
  readonly abortedTransactions: number
  /** These groups have members on the new cluster, so their offsets were left alone. */
  readonly activeGroups: readonly string[]
}

export interface RestoreReport {
  readonly restored: CompletedTopic[]
  readonly failed: { readonly name: string; readonly message: string }[]
}

const topicsAtOnce = 8

/** Topics succeed or fail independently. */
export async function runRestore(
  client: AdminClient,
  store: ObjectStore,
  plan: RestorePlan,
  options: RunOptions = {},
): Promise<RestoreReport> {
  checkNoRefusal(plan.findings)
  const restore = new Restore(client, new Bucket(store, client, { hasResponded: true }), options)
  const report: RestoreReport = { restored: [], failed: [] }
  const attempt = async (topic: PlannedTopic): Promise<void> => {
    try {
      report.restored.push(await restore.restoreTopic(topic))
    } catch (error) {
      if (!isTopicFailure(error)) throw error
      report.failed.push({ name: topic.name, message: error.message })
    }
  }
  await Promise.all(plan.topics.filter(isPending).map(attempt))
  return report
}

class Restore {
  private readonly client: AdminClient
  private readonly bucket: Bucket
  private readonly options: RunOptions
  private readonly topicSlots = new Slots(topicsAtOnce)
  private readonly writer: RestoreWriter

  constructor(client: AdminClient, bucket: Bucket, options: RunOptions) {
    this.client = client
    this.bucket = bucket
    this.options = options
    this.writer = new RestoreWriter(client, options)
  }

  async restoreTopic(planned: PlannedTopic): Promise<CompletedTopic> {
    const { client, topicSlots } = this
    const { name } = planned
    for (const { partition, holes } of planned.partitions) for (const hole of holes) this.checkLoss(partitionName(name, partition), hole)
    const offsets = await topicSlots.run(() => this.create(planned))
    const partitions = await this.writer.forEachPartition(offsets.topic, planned.partitions, (it, writer) =>
      this.copyPartition(name, it, writer),
    )
    return topicSlots.run(async () => {
      await offsets.afterRecords(partitions.map((it) => it.endOffset))
      const sealed = await makeWritable(client, name)
      await offsets.afterSeal(sealed)
      return { name, partitions, activeGroups: offsets.refused, abortedTransactions: sealed.partitions.flatMap((it) => it.aborted).length }
    })
  }

  private async create(planned: PlannedTopic): Promise<TopicOffsets> {
    const entries = planned.groupOffsets.map((it) => ({ ...it, topic: planned.name }))
    const endOffsets = planned.partitions.map((it) => it.logEndOffset)
    const offsets = new TopicOffsets(this.client, await prepareTopic(this.client, planned), entries, endOffsets)
    await offsets.beforeRecords()
    return offsets
  }

  private async copyPartition(topic: string, history: PartitionHistory, writer: PartitionWriter): Promise<CopiedPartition> {
    const { partition } = history
    const name = partitionName(topic, partition)
    const holes: Hole[] = []
    if (writer.lastEpoch !== NO_EPOCH && !isPrefixOf(history, writer))
      throw new AdminError(
        'INVALID_REQUEST',
        `The history of ${name} has changed since an earlier attempt. Delete the topic, and restore it again.`,
      )
    while (!(await this.copyRest(name, history, writer, holes)));
    return { partition, endOffset: writer.logEndOffset, holes }
  }

  /** False if the log ends at an unexpected offset, for example because a new leader has only a part of an append. */
  private async copyRest(name: string, history: PartitionHistory, writer: PartitionWriter, holes: Hole[]): Promise<boolean> {
    const pieces = readHistory(this.bucket, history, writer.logEndOffset)
    let followsHole = false
    let next = await pieces.next()
    while (next.done !== true) {
      const piece = next.value
      if ('batches' in piece) {
        // The next download overlaps with this append.
        ;[next] = await Promise.all([pieces.next(), this.writer.append(writer, piece.batches, followsHole)])
        if (writer.logEndOffset !== piece.to) return false
      } else {
        this.checkLoss(name, piece)
        if (!holes.some((it) => it.to === piece.to)) holes.push(piece)
        next = await pieces.next()
      }
      followsHole = !('batches' in piece)
    }
    return true
  }

  private checkLoss(name: string, { from, to }: Hole): void {
    if (this.options.allowDataLoss === true) return
    const remedy = 'Pass --allow-data-loss to skip them.'
    throw new AdminError('CORRUPT_MESSAGE', `Offsets ${from} to ${to - 1} of ${name} are missing or corrupt in the bucket. ${remedy}`)
  }
}
