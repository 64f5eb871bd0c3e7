import type { Timestamp, Uuid } from '../../base/units.ts'
import type { ReadableOffsets } from '../../coordinators/groups/commands.ts'
import type { GroupStateMachine } from '../../coordinators/groups/group-state-machine.ts'
import { chooseEvictions } from '../../coordinators/groups/memory/eviction.ts'

export interface LogStarts {
  /** Asks the leaders of these partitions, which are given by topic id. */
  read(wanted: ReadonlyMap<Uuid, ReadonlySet<number>>): Promise<ReadableOffsets['logStartOf']>
}

interface ReadableOffsetsDeps {
  readonly logStarts: LogStarts
  /** The limit on the memory of this broker's groups. */
  readonly bytesMax: number
  stateMachines(): readonly GroupStateMachine[]
}

/** Gathers the facts for one check of expired offsets. It sends requests only for offsets that Kafka would delete at `wallTime`. */
export async function findReadableOffsets(deps: ReadableOffsetsDeps, wallTime: Timestamp): Promise<ReadableOffsets> {
  const wanted = new Map<Uuid, Set<number>>()
  for (const stateMachine of deps.stateMachines()) {
    for (const [topicId, partition] of stateMachine.partitionsOfDueOffsets(wallTime))
      wanted.getOrInsertComputed(topicId, () => new Set()).add(partition)
  }
  if (wanted.size === 0) return { logStartOf: () => undefined, evictedGroups: new Set() }
  const logStartOf = await deps.logStarts.read(wanted)
  const stateMachines = deps.stateMachines()
  const abandoned = stateMachines.flatMap((it) => [...it.abandonedGroups(wallTime, logStartOf)])
  const usedBytes = stateMachines.reduce((sum, it) => sum + it.usedBytes, 0)
  return { logStartOf, evictedGroups: chooseEvictions(abandoned, usedBytes, deps.bytesMax) }
}
