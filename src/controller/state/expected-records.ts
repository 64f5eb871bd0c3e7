import { sum } from '../../base/lists.ts'
import type { ControllerCommand } from './commands.ts'
import { recordsPerRequestMax } from './settings.ts'
import type { ControllerState } from './state.ts'
import { partitionsWanted } from './topics/create-topics.ts'

/** Estimates the records of an admin request that may change thousands of partitions in one decision. 0 for any other command. */
export function expectedRecords(state: ControllerState, command: ControllerCommand): number {
  return Math.min(recordsPerRequestMax, requestedPartitions(state, command))
}

function requestedPartitions(state: ControllerState, command: ControllerCommand): number {
  if (command.api === 'createTopics') return partitionsWanted(state, command.request)
  if (command.api === 'createPartitions')
    return sum(command.request.topics, ({ name, count }) => count - (state.image.topics.byName(name)?.partitions.length ?? count))
  if (command.api === 'alterPartitionReassignments') return sum(command.request.topics, (it) => it.partitions.length)
  if (command.api !== 'electLeaders') return 0
  const { topicPartitions } = command.request
  return Math.min(state.index.imbalanced.size, topicPartitions === null ? Infinity : sum(topicPartitions, (it) => it.partitions.length))
}
