// A member of a streams group over the raw test client. It has no background activity: the test triggers every request.
import { ErrorCode } from './build.mjs'
import { until } from './processes.mjs'
import { commitOnce, CoordinatorConnection } from './raw-groups.mjs'

const requestTimeoutMs = 40_000

/** The body of a StreamsGroupHeartbeat that joins with one stateful subtopology. @param {string} groupId @param {string} memberId @param {string} topic */
export function joinStreamsGroup(groupId, memberId, topic) {
  const subtopology = {
    subtopologyId: '0',
    sourceTopics: [topic],
    sourceTopicRegex: [],
    stateChangelogTopics: [{ name: `${groupId}-store-changelog`, partitions: 0, replicationFactor: 1, topicConfigs: [] }],
    repartitionSinkTopics: [],
    repartitionSourceTopics: [],
    copartitionGroups: [],
  }
  const tasks = { activeTasks: [], standbyTasks: [], warmupTasks: [] }
  const topology = { epoch: 0, subtopologies: [subtopology] }
  return { groupId, memberId, memberEpoch: 0, rebalanceTimeoutMs: 60_000, processId: `process-${memberId}`, topology, ...tasks }
}

export class StreamsMember {
  /** @param {import('./raw-groups.mjs').Cluster} cluster @param {string} groupId @param {{ memberId: string, topic: string }} options */
  constructor(cluster, groupId, { memberId, topic }) {
    this.link = new CoordinatorConnection(cluster, groupId, requestTimeoutMs)
    this.ids = { groupId, memberId }
    this.topic = topic
    this.epoch = 0
    /** @type {{ subtopologyId: string, partitions: number[] }[]} */
    this.activeTasks = []
  }

  /** The partitions of the active tasks. */
  get partitions() {
    return this.activeTasks.flatMap((it) => it.partitions)
  }

  /** Sends one heartbeat, and immediately adopts any new assignment. @returns {Promise<number>} the error code */
  async beat() {
    const { ids, epoch, activeTasks } = this
    const body =
      epoch === 0
        ? joinStreamsGroup(ids.groupId, ids.memberId, this.topic)
        : { ...ids, memberEpoch: epoch, activeTasks, standbyTasks: [], warmupTasks: [] }
    const response = await this.link.call('streamsGroupHeartbeat', 0, { ...body, endpointInformationEpoch: 0 })
    if (response.errorCode !== ErrorCode.NONE) return response.errorCode
    this.epoch = response.memberEpoch
    this.activeTasks = response.activeTasks ?? activeTasks
    return ErrorCode.NONE
  }

  async join() {
    await until(`${this.ids.memberId} is assigned a task`, async () => (await this.beat()) === 0 && this.partitions.length > 0)
  }

  /** Sends one OffsetCommit without retrying. @param {string} topic @param {Record<number, number>} offsets @returns {Promise<number>} */
  commit(topic, offsets) {
    return commitOnce(this.link, { memberId: this.ids.memberId, generationIdOrMemberEpoch: this.epoch }, topic, offsets, requestTimeoutMs)
  }

  close() {
    this.link.drop()
  }
}
