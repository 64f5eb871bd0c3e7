// Builders for the steps of streams group sequences (see ../replay.mjs).
import { underTest } from '../../../rig/cluster.mjs'

/** A repartition or changelog topic. @param {string} name @param {Record<string, unknown>} [rest] */
export const internal = (name, rest = {}) => ({ name, partitions: 0, replicationFactor: 0, topicConfigs: [], ...rest })

/** Numbers the subtopologies from 0. @param {Record<string, unknown>[]} parts */
export const topology = (parts, epoch = 0) => ({
  epoch,
  subtopologies: parts.map((part, index) => ({ subtopologyId: String(index), ...part })),
})

/** The tasks of a heartbeat, all of subtopology 0. @param {number[]} active @param {number[]} [standby] */
export const owning = (active, standby = []) => {
  const ids = (partitions) => (partitions.length === 0 ? [] : [{ subtopologyId: '0', partitions }])
  return { activeTasks: ids(active), standbyTasks: ids(standby), warmupTasks: [] }
}

/** Unlike Kafka, Odradek repeats the assignment to a member that reports other tasks, in case the first response was lost. */
export const reportsOtherTasks = { omit: ['activeTasks', 'standbyTasks', 'warmupTasks'] }

/** @param {Record<string, any>} body @param {Record<string, unknown>} step */
const heartbeat = (body, step) => ({ call: 'streamsGroupHeartbeat', version: 0, body: { groupId: '@', ...body }, ...step })

/** A joining heartbeat. It saves the epoch under the member's id. @param {Record<string, any>} [body] @param {Record<string, unknown>} [step] */
export const sjoin = ({ memberId = 'a', ...body } = {}, step = {}) =>
  heartbeat(
    {
      memberId,
      memberEpoch: 0,
      rebalanceTimeoutMs: 10_000,
      processId: `process-${memberId}`,
      topology: topology([{ sourceTopics: ['t4'] }]),
      ...owning([]),
      ...body,
    },
    { save: { [memberId]: 'memberEpoch' }, ...step },
  )

/** A heartbeat with the member's saved epoch. @param {Record<string, any>} [body] @param {Record<string, unknown>} [step] */
export const sbeat = ({ memberId = 'a', ...body } = {}, step = {}) => heartbeat({ memberId, memberEpoch: `$${memberId}`, ...body }, step)

/** Like `sbeat`, and saves the new epoch. @param {Record<string, any>} [body] @param {Record<string, unknown>} [step] */
export const advance = (body = {}, step = {}) => sbeat(body, { save: { [body.memberId ?? 'a']: 'memberEpoch' }, ...step })

/** @param {string[]} [groupIds] @param {Record<string, unknown>} [step] */
export const sdescribe = (groupIds = ['@'], step = {}) => ({
  call: 'streamsGroupDescribe',
  version: 0,
  body: { groupIds, includeAuthorizedOperations: false },
  ...step,
})

/** Waits until a topic has this many partitions. @param {string} name @param {number} partitions */
export const awaitTopic = (name, partitions) => ({
  call: 'metadata',
  version: 12,
  body: { topics: [{ name }], allowAutoTopicCreation: false },
  until: { path: 'topics.0.partitions.length', is: partitions },
  omit: ['brokers', 'clusterId', 'controllerId', 'topicId', 'partitions'],
})

/** @param {string} name @param {number} numPartitions */
export const createTopic = (name, numPartitions) => [
  { call: 'createTopics', version: 4, body: { topics: [{ name, numPartitions, replicationFactor: 1 }], timeoutMs: 10_000 } },
  awaitTopic(name, numPartitions),
]

/** Kafka's coordinator learns of a metadata change shortly after the broker's other APIs do. */
export const coordinatorCatchesUp = { pauseMs: underTest === 'kafka' ? 500 : 0 }

/** Sets a group config, and waits until the broker has it. @param {string} name @param {string} value */
export const configure = (name, value) => [
  setConfig(name, value),
  {
    call: 'describeConfigs',
    version: 4,
    body: { resources: [{ resourceType: 32, resourceName: '@', configurationKeys: [name] }] },
    until: { path: 'results.0.configs.0.value', is: value },
  },
  coordinatorCatchesUp,
]

/** @param {string} name @param {string} value */
export const setConfig = (name, value) => ({
  call: 'incrementalAlterConfigs',
  version: 1,
  body: { resources: [{ resourceType: 32, resourceName: '@', configs: [{ name, value, configOperation: 0 }] }] },
})
