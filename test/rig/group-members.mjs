// Members of consumer, share and streams groups that send raw requests to a cluster of one node.
import assert from 'node:assert/strict'
import { until } from './processes.mjs'
import { ask } from './wire.mjs'

/** The broker settings under which a member gets its assignment at once. */
export const quickGroups = {
  'offsets.topic.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'group.initial.rebalance.delay.ms': '0',
  'group.streams.initial.rebalance.delay.ms': '0',
  'group.share.assignment.interval.ms': '0',
  'group.streams.assignment.interval.ms': '0',
}

/** Sends heartbeats until `isAssigned(response)`. Resolves to a function that leaves the group. */
async function join(port, api, version, identity, first, isAssigned) {
  await until('the coordinator is known', async () => {
    const { coordinators } = await ask(port, 'findCoordinator', 4, { coordinatorKeys: [identity.groupId] })
    return coordinators[0].errorCode === 0
  })
  let memberEpoch = 0
  await until(`${identity.memberId} has an assignment`, async () => {
    const response = await ask(port, api, version, { ...identity, memberEpoch, ...(memberEpoch === 0 ? first : {}) })
    if (response.errorCode !== 0) return false
    memberEpoch = response.memberEpoch
    return isAssigned(response)
  })
  return async () => assert.equal((await ask(port, api, version, { ...identity, memberEpoch: -1 })).errorCode, 0)
}

export function joinShareGroup(port, groupId, memberId, topic) {
  const isAssigned = (response) => response.assignment?.topicPartitions.length > 0
  return join(port, 'shareGroupHeartbeat', 1, { groupId, memberId }, { subscribedTopicNames: [topic] }, isAssigned)
}

export function joinConsumerGroup(port, groupId, memberId, topic) {
  const first = { subscribedTopicNames: [topic], rebalanceTimeoutMs: 60_000, topicPartitions: [] }
  return join(port, 'consumerGroupHeartbeat', 1, { groupId, memberId }, first, (it) => it.assignment?.topicPartitions.length > 0)
}

/** The body of a StreamsGroupHeartbeat that joins with a topology that only reads `sourceTopics`. */
export const streamsJoin = (groupId, memberId, sourceTopics) => ({
  groupId,
  memberId,
  rebalanceTimeoutMs: 60_000,
  processId: memberId,
  topology: { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopics }] },
  activeTasks: [],
  standbyTasks: [],
  warmupTasks: [],
})

export function joinStreamsGroup(port, groupId, memberId, topic) {
  const isAssigned = (response) => response.activeTasks?.length > 0
  return join(port, 'streamsGroupHeartbeat', 0, { groupId, memberId }, streamsJoin(groupId, memberId, [topic]), isAssigned)
}
