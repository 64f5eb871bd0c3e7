// Builders for the steps of a share-group sequence (see ../../groups/replay.mjs). A sequence that fetches records creates its own topic,
// '@-queue', and saves its id as '$topic'.
import { buildBatch } from '../../../../dist/protocol/records/batch-builder.js'

export const topic = '@-queue'
export const [gap, accept, release, reject, renew] = [0, 1, 2, 3, 4]
/** ShareFetch fields for a request that should find no record. */
export const briefly = { maxWaitMs: 50 }
export const recordLimit = 1

/** A joining ShareGroupHeartbeat. @param {object} [body] @param {object} [step] */
export const join = (body = {}, step = {}) => beat({ memberEpoch: 0, subscribedTopicNames: ['t4'], ...body }, step)

/** A later ShareGroupHeartbeat. It saves the member epoch if `step` asks for it. @param {object} [body] @param {object} [step] */
export const beat = (body = {}, step = {}) => ({
  call: 'shareGroupHeartbeat',
  version: 1,
  body: { groupId: '@', memberId: 'a', memberEpoch: '$epoch', ...body },
  ...step,
})

export const leave = (memberId = 'a') => beat({ memberId, memberEpoch: -1 })
export const saveEpoch = { save: { epoch: 'memberEpoch' } }
/** Repeats a heartbeat until it assigns partitions, which happens only after their state is initialized. */
export const untilAssigned = { ...saveEpoch, until: { path: 'assignment.topicPartitions.0', not: null } }

/** A group whose only member, 'a', has its assignment. */
export const member = (name = 't4') => [join({ subscribedTopicNames: [name] }, saveEpoch), beat({}, untilAssigned)]

/** @param {string[]} [groupIds] @param {object} [step] */
export const describe = (groupIds = ['@'], step = {}, includeAuthorizedOperations = false) => ({
  call: 'shareGroupDescribe',
  version: 1,
  body: { groupIds, includeAuthorizedOperations },
  ...step,
})

/** @param {Record<string, string | number>} settings */
export const alterConfigs = (settings) => ({
  call: 'incrementalAlterConfigs',
  version: 1,
  body: {
    resources: [
      {
        resourceType: 32,
        resourceName: '@',
        configs: Object.entries(settings).map(([name, value]) => ({ name, value: String(value), configOperation: 0 })),
      },
    ],
  },
})

/** Sets group configs, and waits until the broker has applied them. @param {Record<string, string | number>} settings */
export function configure(settings) {
  const [name, value] = Object.entries(settings)[0]
  const body = { resources: [{ resourceType: 32, resourceName: '@', configurationKeys: [name] }] }
  const until = { path: 'results.0.configs.0.value', is: String(value) }
  return [alterConfigs(settings), { call: 'describeConfigs', version: 4, body, until, omit: ['results'] }]
}

/** Creates the sequence's topic, and waits until the broker leads it. */
export const createTopic = (numPartitions = 1) => [
  {
    call: 'createTopics',
    version: 7,
    body: { topics: [{ name: topic, numPartitions, replicationFactor: 1 }], timeoutMs: 10_000 },
    save: { topic: 'topics.0.topicId' },
    omit: ['configs'],
  },
  {
    call: 'listOffsets',
    version: 7,
    body: { replicaId: -1, topics: [{ name: topic, partitions: [{ partitionIndex: numPartitions - 1, timestamp: -1 }] }] },
    until: { path: 'topics.0.partitions.0.errorCode', is: 0 },
  },
]

export const deleteTopic = () => [
  { call: 'deleteTopics', version: 6, body: { topics: [{ name: topic }], timeoutMs: 10_000 } },
  {
    call: 'metadata',
    version: 12,
    body: { topics: [{ name: topic }], allowAutoTopicCreation: false },
    until: { path: 'topics.0.errorCode', not: 0 },
    omit: ['brokers', 'clusterId'],
  },
]

const jobs = (count) => Array.from({ length: count }, () => ({ value: Buffer.from('job') }))

/** Appends one batch. @param {number} count @param {Parameters<typeof buildBatch>[0]} [options] */
export function produce(count, index = 0, options = {}) {
  const records = buildBatch({ timestamp: Date.now(), ...options }, jobs(count))
  return {
    call: 'produce',
    version: 9,
    body: { acks: -1, timeoutMs: 10_000, topicData: [{ name: topic, partitionData: [{ index, records }] }] },
  }
}

const producer = { omit: ['producerId', 'producerEpoch'], save: { producerId: 'producerId', producerEpoch: 'producerEpoch' } }
const untilAccepted = { until: { path: 'errorCode', is: 0 } }

/** Opens a transaction with one batch in partition 0. @param {number} count */
export function beginTransaction(count) {
  const records = ({ producerId, producerEpoch }) =>
    buildBatch({ timestamp: Date.now(), producerId, producerEpoch, baseSequence: 0, isTransactional: true }, jobs(count))
  const topicData = [{ name: topic, partitionData: [{ index: 0, records }] }]
  return [
    { call: 'findCoordinator', version: 3, body: { key: '@', keyType: 1 }, ...untilAccepted },
    { call: 'initProducerId', version: 4, body: { transactionalId: '@', transactionTimeoutMs: 60_000 }, ...producer, ...untilAccepted },
    { call: 'produce', version: 12, body: { transactionalId: '@', acks: -1, timeoutMs: 10_000, topicData } },
  ]
}

/** Ends the transaction, and waits for its marker. @param {boolean} committed @param {number} endOffset after the marker */
export const endTransaction = (committed, endOffset) => [
  {
    call: 'endTxn',
    version: 5,
    body: { transactionalId: '@', producerId: '$producerId', producerEpoch: '$producerEpoch', committed },
    ...producer,
  },
  {
    call: 'listOffsets',
    version: 7,
    body: { replicaId: -1, isolationLevel: 1, topics: [{ name: topic, partitions: [{ partitionIndex: 0, timestamp: -1 }] }] },
    until: { path: 'topics.0.partitions.0.offset', is: endOffset },
  },
]

/** @param {number} offset the new log start offset */
export const deleteRecords = (offset) => ({
  call: 'deleteRecords',
  version: 2,
  body: { topics: [{ name: topic, partitions: [{ partitionIndex: 0, offset }] }], timeoutMs: 10_000 },
})

/**
 * A topic with batches in partition 0, and a group that reads it from the earliest offset.
 * @param {number[]} batches the record count of each @param {Record<string, string | number>} [settings] of the group
 */
export const queue = (batches, settings = {}, partitions = 1) => [
  ...createTopic(partitions),
  ...configure({ 'share.auto.offset.reset': 'earliest', ...settings }),
  ...batches.map((count) => produce(count)),
  ...member(topic),
]

/** @typedef {[first: number, last: number, ...types: number[]]} Acknowledgement */

/** The `topics` field for one partition. @param {Acknowledgement[]} [acknowledgements] */
export const partition = (acknowledgements = [], partitionIndex = 0, topicId = '$topic') => [
  {
    topicId,
    partitions: [
      {
        partitionIndex,
        acknowledgementBatches: acknowledgements.map(([firstOffset, lastOffset, ...acknowledgeTypes]) => ({
          firstOffset,
          lastOffset,
          acknowledgeTypes,
        })),
      },
    ],
  },
]

/** Builds the requests of one member's share session, on its own connection. A request that names its epoch does not advance the count. */
export class Session {
  /** @param {string} memberId */
  constructor(memberId, version = 2) {
    this.memberId = memberId
    this.version = version
    this.epoch = 0
  }

  /** @param {string} call @param {any} body @param {any} step */
  request(call, body, step) {
    const shareSessionEpoch = body.shareSessionEpoch ?? this.epoch++
    // Odradek's messages name the offset or the rule, and Kafka often sends none.
    const omit = ['errorMessage', 'acknowledgeErrorMessage', ...(step.omit ?? [])]
    const identity = { groupId: '@', memberId: this.memberId, shareSessionEpoch }
    return { call, version: this.version, on: `session-${this.memberId}`, body: { ...identity, ...body }, ...step, omit }
  }

  /** The first ShareFetch of a session, for partition 0. @param {object} [body] @param {object} [step] */
  open(body = {}, step = {}) {
    this.epoch = 0
    return this.fetch({ topics: partition(), ...body }, step)
  }

  /** @param {object} [body] @param {object} [step] */
  fetch(body = {}, step = {}) {
    const limits = { maxWaitMs: 4000, minBytes: 1, maxBytes: 1_000_000, maxRecords: 500, batchSize: 500 }
    return this.request('shareFetch', { ...limits, ...body }, step)
  }

  /** @param {Acknowledgement[]} acknowledgements @param {object} [body] @param {object} [step] */
  acknowledge(acknowledgements, body = {}, step = {}) {
    return this.request('shareAcknowledge', { topics: partition(acknowledgements), ...body }, step)
  }

  /** @param {Acknowledgement[]} [acknowledgements] */
  close(acknowledgements = []) {
    return this.acknowledge(acknowledgements, { shareSessionEpoch: -1, ...(acknowledgements.length === 0 && { topics: [] }) })
  }

  disconnect() {
    return { disconnect: `session-${this.memberId}` }
  }
}

/** A sequence with the sessions of members 'a' and 'b'. @param {string} name @param {(a: Session, b: Session) => any[]} steps */
export const sequence = (name, steps) => ({ name, steps: steps(new Session('a'), new Session('b')) })

/** @param {object} [group] @param {object} [step] */
export const describeOffsets = (group = {}, step = {}) => ({
  call: 'describeShareGroupOffsets',
  version: 1,
  body: { groups: [{ groupId: '@', topics: [{ topicName: topic, partitions: [0] }], ...group }] },
  ...step,
})

/** @param {Record<number, number>} offsets by partition */
export const alterOffsets = (offsets, topicName = topic, groupId = '@') => ({
  call: 'alterShareGroupOffsets',
  version: 0,
  body: {
    groupId,
    topics: [
      { topicName, partitions: Object.entries(offsets).map(([index, startOffset]) => ({ partitionIndex: Number(index), startOffset })) },
    ],
  },
})

export const deleteOffsets = (names = [topic], groupId = '@') => ({
  call: 'deleteShareGroupOffsets',
  version: 0,
  body: { groupId, topics: names.map((topicName) => ({ topicName })) },
})

/**
 * Compares only the lag. Kafka stores the start offset from before an acknowledgement, and Odradek the one after it.
 * @param {object} [group] @param {object} [step]
 */
export const describeLag = (group = {}, step = {}) => describeOffsets(group, { omit: ['startOffset'], ...step })
