// Raw requests that configure, fill and consume a share group's queue on Odradek or Kafka.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { ErrorCode, recordsOf } from '../../rig/build.mjs'
import { until } from '../../rig/cluster.mjs'
import { coordinatorOf } from '../../rig/raw-groups.mjs'
import { ask, connect } from '../../rig/wire.mjs'

export const resourceTypes = { topic: 2, broker: 4, group: 32 }
export const acknowledgeTypes = { accept: 1, release: 2, reject: 3 }
export const smallCoordinators = {
  'offsets.topic.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
  'share.coordinator.state.topic.replication.factor': 1,
  'share.coordinator.state.topic.min.isr': 1,
}

export const errorName = (code) => Object.keys(ErrorCode).find((name) => ErrorCode[name] === code)

export async function describeConfigs({ port }, type, resourceName, configurationKeys) {
  const resources = [{ resourceType: resourceTypes[type], resourceName, configurationKeys }]
  const { results } = await ask(port, 'describeConfigs', 4, { resources, includeSynonyms: true })
  return results[0].configs.toSorted((a, b) => (a.name < b.name ? -1 : 1))
}

export async function alterConfigs(cluster, type, resourceName, settings, { validateOnly = false, configOperation = 0 } = {}) {
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value, configOperation }))
  const resources = [{ resourceType: resourceTypes[type], resourceName, configs }]
  const [{ errorCode, errorMessage }] = (await cluster.ask('incrementalAlterConfigs', 1, { resources, validateOnly })).responses
  return errorCode === 0 ? 'NONE' : `${errorName(errorCode)}: ${errorMessage}`
}

/** Resolves when every running broker has applied the settings. */
export async function configure(cluster, type, name, settings) {
  assert.equal(await alterConfigs(cluster, type, name, settings), 'NONE')
  for (const node of cluster.responsive) {
    await until(`${name} is configured`, async () => {
      const found = await describeConfigs(node, type, name, Object.keys(settings))
      return found.length > 0 && found.every((it) => it.value === settings[it.name])
    })
  }
}

/** The committed records of a partition. */
export async function readPartition(cluster, topic, partition) {
  const topics = [{ topic, partitions: [{ partition, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }]
  const { responses } = await ask((await cluster.leaderOf(topic, partition)).port, 'fetch', 12, { maxWaitMs: 0, minBytes: 0, topics })
  return recordsOf(responses[0].partitions[0].records ?? Buffer.alloc(0))
}

/** The stored start offset and the lag. */
export async function progressOf(cluster, groupId, topicName, partition) {
  const { groups } = await ask((await coordinatorOf(cluster, groupId)).port, 'describeShareGroupOffsets', 1, {
    groups: [{ groupId, topics: [{ topicName, partitions: [partition] }] }],
  })
  return groups[0].topics[0]?.partitions[0]
}

/** Joins a group and opens a share session for one partition. */
export async function openConsumer(cluster, groupId, topic, partitionIndex) {
  const memberId = randomBytes(16).toString('base64url')
  let memberEpoch = 0
  const topicId = await until(`${groupId} has an assignment`, async () => {
    const { port } = await coordinatorOf(cluster, groupId)
    const response = await ask(port, 'shareGroupHeartbeat', 1, { groupId, memberId, memberEpoch, subscribedTopicNames: [topic] })
    if (response.errorCode !== 0) throw new Error(errorName(response.errorCode))
    memberEpoch = response.memberEpoch
    return response.assignment?.topicPartitions[0]?.topicId ?? false
  })
  const wire = await connect((await cluster.leaderOf(topic, partitionIndex)).port)
  let epoch = 0
  const call = async (api, body, acknowledgementBatches) => {
    const topics = [{ topicId, partitions: [{ partitionIndex, acknowledgementBatches }] }]
    const response = await wire.call(api, 1, { groupId, memberId, shareSessionEpoch: epoch++, topics, ...body })
    assert.equal(errorName(response.errorCode), 'NONE')
    return response.responses[0]?.partitions[0]
  }
  const fetch = async () =>
    (await call('shareFetch', { maxWaitMs: 100, minBytes: 1, maxRecords: 100, batchSize: 100 }, []))?.acquiredRecords ?? []
  return {
    fetch,
    acquire: () => until(`${groupId} acquires records`, () => fetch().then((acquired) => acquired.length > 0 && acquired)),
    /** @param {number} firstOffset @param {(keyof typeof acknowledgeTypes)[]} types one for each offset */
    async acknowledge(firstOffset, types) {
      const batch = { firstOffset, lastOffset: firstOffset + types.length - 1, acknowledgeTypes: types.map((it) => acknowledgeTypes[it]) }
      assert.equal(errorName((await call('shareAcknowledge', {}, [batch])).errorCode), 'NONE')
    },
    close: () => wire.close(),
  }
}
