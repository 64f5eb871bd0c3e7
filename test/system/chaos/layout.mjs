// Assigns roles to nodes at the start of a round, so that a fault affects only the role it targets.
//   apart      one node leads all partitions, another is the active controller, and the third (`follower`) coordinates the group
//   together   the active controller leads all partitions (`both`); another node coordinates the group
//   spread     every node leads a third of the partitions
import { until } from '../../rig/processes.mjs'
import { offsetsPartition } from '../../rig/raw-groups.mjs'

export const partitionCount = 3
export const offsetsTopic = '__consumer_offsets'

/** @typedef {Awaited<ReturnType<typeof import('../../rig/cluster.mjs').startCluster>>} Cluster */
/** @typedef {Cluster['nodes'][number]} Node */
/** @typedef {'apart' | 'together' | 'spread'} Layout */
/** @typedef {{ group: string, roles: Record<string, Node> }} Placement */

/** Waits until all nodes are ready and the offsets topic has preferred leaders and full ISRs. @param {Cluster} cluster */
export async function waitUntilStable(cluster) {
  await cluster.waitReady()
  await until('the preferred replicas are the leaders', async () => {
    await cluster.ask('electLeaders', 2, { electionType: 0, topicPartitions: null, timeoutMs: 5000 })
    return (
      (await topicExists(cluster)) === false ||
      (await cluster.partitions(offsetsTopic)).every(({ leader, replicas }) => leader === replicas[0])
    )
  })
  if (await topicExists(cluster)) await cluster.waitInSync(offsetsTopic)
}

/** @param {Cluster} cluster */
async function topicExists(cluster) {
  const response = await cluster.ask('metadata', 12, { topics: [{ name: offsetsTopic }], allowAutoTopicCreation: false })
  return response.topics[0].errorCode === 0
}

/** Creates __consumer_offsets, which the first FindCoordinator request triggers. @param {Cluster} cluster */
export async function createOffsetsTopic(cluster) {
  await until('__consumer_offsets exists', async () => {
    await cluster.ask('findCoordinator', 4, { keyType: 0, coordinatorKeys: ['any'] })
    return topicExists(cluster)
  })
  await cluster.waitInSync(offsetsTopic)
}

/**
 * Creates the topics and assigns the roles.
 * @param {Cluster} cluster
 * @param {Layout} layout
 * @param {readonly string[]} topics
 * @returns {Promise<Placement>}
 */
export async function applyLayout(cluster, layout, topics) {
  const controller = await cluster.activeController()
  const rest = cluster.nodes.filter((node) => node !== controller)
  const leader = layout === 'apart' ? rest[0] : controller
  const follower = rest.at(-1)
  if (leader === undefined || follower === undefined) throw new Error('too few nodes')
  const ids = cluster.nodes.map(({ id }) => id)
  const assignments = Array.from({ length: partitionCount }, (_, partitionIndex) => {
    const first = layout === 'spread' ? ids[partitionIndex % ids.length] : leader.id
    return { partitionIndex, brokerIds: [first, ...ids.filter((id) => id !== first)] }
  })
  const response = await cluster.ask('createTopics', 7, {
    topics: topics.map((name) => ({ name, numPartitions: -1, replicationFactor: -1, assignments, configs: [] })),
    timeoutMs: 10_000,
  })
  for (const { name, errorCode, errorMessage } of response.topics)
    if (errorCode !== 0) throw new Error(`creating topic ${name} failed with error ${errorCode}: ${errorMessage}`)
  await cluster.waitInSync(...topics)
  const group = await groupCoordinatedBy(cluster, follower.id)
  return { group, roles: { leader, controller, follower, both: controller, coordinator: follower } }
}

/**
 * Finds a group id that the given node coordinates.
 * @param {Cluster} cluster
 * @param {number} id
 * @param {string} [name] the prefix of the group id
 */
export async function groupCoordinatedBy(cluster, id, name = 'chaos') {
  const partitions = await cluster.partitions(offsetsTopic)
  for (let number = 0; ; number += 1) {
    const group = `${name}-${id}-${number}`
    if (partitions[offsetsPartition(group, partitions.length)]?.leader === id) return group
  }
}

/** @param {Cluster} cluster @param {readonly string[]} topics */
export async function remove(cluster, topics) {
  await cluster.ask('deleteTopics', 5, { topicNames: topics, timeoutMs: 5000 })
}

/**
 * The quorum epoch and the sum of the topic's leader epochs. The difference between two readings counts the elections.
 * @param {Cluster} cluster
 * @param {string} topic
 */
export async function epochs(cluster, topic) {
  const body = { topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }] }
  const response = await cluster.ask('describeQuorum', 1, body)
  const partitions = await cluster.partitions(topic)
  return { quorum: response.topics[0].partitions[0].leaderEpoch, leaders: partitions.reduce((sum, { epoch }) => sum + epoch, 0) }
}
