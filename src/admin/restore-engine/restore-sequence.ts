// The steps that restore a topic from any source. The cluster is the only record of progress, so each step can be repeated.
//
//  1. Create: the topic is created read-only, and gets its group offsets.
//  2. Copy: each partition continues at the end of its log.
//  3. Seal: missing group offsets are committed again, and the topic becomes writable.
import { Slots } from '../../base/concurrency/slots.ts'
import type { Offset } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import type { RestoredTopic } from '../../protocol/messages/mirrors.ts'
import { abbreviated } from '../abbreviated.ts'
import type { MirrorTopic } from '../mirrors/describe-mirrors.ts'
import type { PartitionStart, PartitionWriter, RestoreWriter } from './partition-writer.ts'
import { type RestoredOffset, TopicOffsets } from './topic-offsets.ts'
import { makeWritable, prepareTopic } from './topic-steps.ts'

export interface StoredTopic {
  readonly topic: RestoredTopic
  readonly groupOffsets: readonly RestoredOffset[]
  /** By partition number. */
  readonly endOffsets: readonly Offset[]
}

/** Gets the groups that refuse their offsets, before the copy and before the seal. If it throws, the topic stays read-only. */
type GroupCheck = (refused: readonly string[]) => void

const topicsAtOnce = 8

/** The caller orders the topics. Its calls may be concurrent, because each step limits its own concurrency. */
export class RestoreSequence {
  /** Includes those of failed topics, because a later attempt cannot see that a group was rewound. */
  readonly warnings: string[] = []
  private readonly client: AdminClient
  private readonly writer: RestoreWriter
  private readonly checkGroups: GroupCheck | undefined
  private readonly slots = new Slots(topicsAtOnce)

  constructor(client: AdminClient, writer: RestoreWriter, checkGroups?: GroupCheck) {
    this.client = client
    this.writer = writer
    this.checkGroups = checkGroups
  }

  /** `read` runs within the limit on concurrent topics, so it may download objects. */
  create(read: () => StoredTopic | Promise<StoredTopic>): Promise<TopicOffsets> {
    return this.slots.run(async () => {
      const { topic, groupOffsets, endOffsets } = await read()
      const offsets = new TopicOffsets(this.client, await prepareTopic(this.client, topic), groupOffsets, endOffsets)
      await offsets.beforeRecords()
      if (offsets.rewound.length > 0)
        this.warnings.push(
          `These groups had advanced since the earlier attempt, and will read records of ${topic.name} again: ${abbreviated(offsets.rewound)}.`,
        )
      this.checkGroups?.(offsets.refused)
      return offsets
    })
  }

  /** `sources` has every partition, in order. Group offsets are capped at the end offset that `copy` returns. */
  async copyAndSeal<Source extends PartitionStart, Copied extends { readonly endOffset: Offset }>(
    offsets: TopicOffsets,
    sources: readonly Source[],
    copy: (source: Source, writer: PartitionWriter) => Promise<Copied>,
  ): Promise<{ readonly sealed: MirrorTopic; readonly partitions: readonly Copied[] }> {
    const partitions = await this.writer.forEachPartition(offsets.topic, sources, copy)
    return this.slots.run(async () => {
      await offsets.afterRecords(partitions.map((it) => it.endOffset))
      this.checkGroups?.(offsets.refused)
      const sealed = await makeWritable(this.client, offsets.topic.name)
      await offsets.afterSeal(sealed)
      return { sealed, partitions }
    })
  }
}

/** The transactions that the seal has aborted, counted once per partition. */
export function abortedCount({ partitions }: MirrorTopic): number {
  return partitions.flatMap((it) => it.aborted).length
}
