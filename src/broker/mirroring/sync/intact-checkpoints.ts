import { partitionName } from '../../../base/units.ts'
import { readLocalLeaders } from '../promotion/drain.ts'
import { checkpointIntervalMs } from '../tombstone-window.ts'
import { partitionsOf, sendUpdates, updateOf } from './link-topics.ts'
import type { LinkProblem } from './problems.ts'
import type { Round } from './round.ts'

/** Stores when all partitions of a compacted mirror were last intact, so that a new leader can tell whether it may miss tombstones. */
export async function checkpointIntactTimes({ context, link, topics }: Round): Promise<LinkProblem[]> {
  const due = topics.flatMap((topic) => {
    const configs = context.view.image.configs.ofTopic(topic.name)
    const dueAt = topic.mirror.intactAt + checkpointIntervalMs(Number(configs.get('delete.retention.ms') ?? 0))
    return configs.get('cleanup.policy')?.includes('compact') === true && dueAt <= context.ports.clock.wall() ? [{ ...topic, dueAt }] : []
  })
  if (due.length === 0) return []
  const leaders = await readLocalLeaders({ context, topics: due })
  const updates = due.flatMap((topic) => {
    const { name, mirror, partitionCount, dueAt } = topic
    const intactAt = partitionsOf(topic)
      .map((it) => leaders.get(partitionName(name, it.partition)))
      .reduce((least, it) => Math.min(least, it?.topic.version === mirror.version ? it.intactAt : -1), Infinity)
    return intactAt < dueAt ? [] : [{ ...updateOf(name, mirror, 'sync'), partitionCount, intactAt }]
  })
  return sendUpdates(context, link.name, updates)
}
