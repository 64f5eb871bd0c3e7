// The deletions that are part of an application's work, and so no drops. A mistake can look the same, so `prune` names these topics. Pure.
import { type Offset, partitionName } from '../../base/units.ts'
import { parseCompanionGroup } from '../../protocol/queues/layout.ts'
import type { BackupGroupOffset, Manifest } from './manifest.ts'
import { isRepartitionTopic } from './topics.ts'

/** The names of the topics in which no deletion is a drop. */
export function trimmedTopicsOf({ topics, trimmed }: Pick<Manifest, 'topics' | 'trimmed'>): ReadonlySet<string> {
  // Stryker disable next-line ArrayDeclaration: that text is no topic name
  return new Set([...(trimmed ?? []), ...topics.map((it) => it.name).filter(isRepartitionTopic)])
}

/** `queue retry` and `queue discard` commit these offsets before they delete the dead letters below them. */
export function retryOffsetsOf({ groupOffsets }: Pick<Manifest, 'groupOffsets'>): (BackupGroupOffset & { readonly queue: string })[] {
  return groupOffsets.flatMap((it) => {
    const companion = parseCompanionGroup(it.group)
    // Stryker disable next-line ArrayDeclaration: that text is the offset of no partition
    return companion?.role === 'retry' ? { ...it, queue: companion.queue } : []
  })
}

/** By partition name. Either of a queue's two retry groups can be ahead. Queues can share a dead-letter topic, so the slowest one counts. */
export function handledBelow(backup: Pick<Manifest, 'groupOffsets'>): ReadonlyMap<string, Offset> {
  const byPartition = Map.groupBy(retryOffsetsOf(backup), (it) => partitionName(it.topic, it.partition))
  return new Map(
    [...byPartition].map(([name, offsets]) => {
      const ofQueues = [...Map.groupBy(offsets, (it) => it.queue).values()].map((own) => Math.max(...own.map((it) => it.offset)))
      return [name, Math.min(...ofQueues)]
    }),
  )
}
