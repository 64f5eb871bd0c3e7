import { partitionName } from '../../../base/units.ts'
import { readLocalLeaders } from '../promotion/drain.ts'
import { partitionsOf, sendUpdates, updateOf } from './link-topics.ts'
import type { LinkProblem } from './problems.ts'
import type { Round } from './round.ts'

/** Stores that all partitions of a mirror have fetched, so that a new leader of an empty one can tell a gap from the mirror's start. */
export async function recordStartedMirrors({ context, link, topics }: Round): Promise<LinkProblem[]> {
  const starting = topics.filter((it) => !it.mirror.hasStarted)
  const leaders = await readLocalLeaders({ context, topics: starting })
  const started = starting.filter((topic) =>
    partitionsOf(topic).every(({ partition }) => {
      const leader = leaders.get(partitionName(topic.name, partition))
      return leader?.topic.version === topic.mirror.version && leader.sourceHighWatermark >= 0
    }),
  )
  const updates = started.map(({ name, mirror, partitionCount }) => ({
    ...updateOf(name, mirror, 'sync'),
    partitionCount,
    hasStarted: true,
  }))
  return sendUpdates(context, link.name, updates)
}
