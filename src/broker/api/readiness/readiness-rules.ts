import { NO_UUID } from '../../../base/units.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { isFrozen } from '../../../metadata/timeline.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import type { ApiName } from '../../../protocol/apis.ts'
import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from '../../../protocol/internal-topics.ts'
import type { HandlerRequest } from '../../../network/server/handlers.ts'
import { partitionOfKey } from '../../../protocol/partition-of-key.ts'
import type { MetadataView } from '../../metadata/metadata-view.ts'
import type { HostedPartitions } from '../../replicas/hosted-partitions.ts'

/**
 * The reason to delay a request, or null.
 *
 *   unknown   It names a topic or partition that this broker's metadata lacks.
 *   loading   This broker is the leader, but has yet to open the log or to load the coordinator's state. Or no broker is unfenced yet.
 */
export type Delay = 'unknown' | 'loading' | null
export type ReadinessRules = { readonly [Name in ApiName]?: (request: HandlerRequest<Name>) => Delay }

interface Coordinator {
  isLoading(partition: number): boolean
}

export interface ReadinessDeps {
  readonly view: MetadataView
  readonly hosted: HostedPartitions
  readonly groups: Coordinator
  readonly transactions: Coordinator
}

type Topics = readonly { readonly name: string; readonly partitions: readonly { readonly partitionIndex: number }[] }[]

/** For each API, the topics, leader partitions and coordinators that a request needs. Fetch has no rule, because every client retries it. */
export function readinessRules({ view, hosted, groups, transactions }: ReadinessDeps): ReadinessRules {
  const byName = (name: string): TopicImage | undefined => view.image.topics.byName(name)
  const topic = ({ name }: { readonly name: string | null }): Delay => (name !== null && byName(name) === undefined ? 'unknown' : null)
  const leader = (image: TopicImage | undefined, index: number): Delay => {
    const state = image?.partitions[index]
    if (state === undefined) return 'unknown'
    return hosted.hasQueuedOpens && state.leader === view.config.nodeId && hosted.get(state.topicId, index) === undefined ? 'loading' : null
  }
  const leaders = ({ topics }: { readonly topics: Topics }): Delay =>
    anyDelay(topics, ({ name, partitions }) => anyDelay(partitions, (it) => leader(byName(name), it.partitionIndex)))
  const coordinated = (coordinator: Coordinator, image: TopicImage | undefined, key: string): Delay => {
    if (image === undefined) return 'unknown'
    const index = partitionOfKey(key, image.partitions.length)
    return coordinator.isLoading(index) ? 'loading' : leader(image, index)
  }
  const groupById = (groupId: string): Delay => coordinated(groups, byName(OFFSETS_TOPIC), groupId)
  const group = ({ groupId }: { readonly groupId: string }): Delay => groupById(groupId)
  const transaction = ({ transactionalId }: { readonly transactionalId: string | null }): Delay =>
    transactionalId === null || transactionalId === '' ? null : coordinated(transactions, byName(TRANSACTIONS_TOPIC), transactionalId)
  // The startup gate opens one heartbeat before the controller unfences this broker.
  let hasSeenBroker = false
  const firstBroker = (): Delay => {
    hasSeenBroker ||= [...view.image.brokers.all()].some((it) => !it.fenced)
    return hasSeenBroker || view.blockReason !== null || isFrozen(view.image) ? null : 'loading'
  }

  return {
    describeCluster: firstBroker,
    metadata: ({ topics }) => firstBroker() ?? anyDelay(topics ?? [], (it) => (it.topicId === NO_UUID ? topic(it) : null)),
    describeConfigs: ({ resources }) =>
      anyDelay(resources, (it) => (it.resourceType === ResourceType.TOPIC ? topic({ name: it.resourceName }) : null)),
    produce: ({ topicData }) =>
      anyDelay(topicData, ({ name, topicId, partitionData }) => {
        const image = topicId === NO_UUID ? byName(name) : view.image.topics.byId(topicId)
        return anyDelay(partitionData, (it) => leader(image, it.index))
      }),
    listOffsets: leaders,
    deleteRecords: leaders,
    describeSharePartitions: leaders,
    joinGroup: group,
    consumerGroupHeartbeat: group,
    offsetCommit: group,
    offsetDelete: group,
    offsetFetch: (request) => (request.groups.length === 0 ? group(request) : anyDelay(request.groups, group)),
    txnOffsetCommit: group,
    describeGroups: (request) => anyDelay(request.groups, groupById),
    deleteGroups: (request) => anyDelay(request.groupsNames, groupById),
    listGroups: () => (byName(OFFSETS_TOPIC)?.partitions.some((_, index) => groups.isLoading(index)) === true ? 'loading' : null),
    initProducerId: transaction,
    // The batched requests of brokers leave these fields empty.
    addPartitionsToTxn: (request) =>
      anyDelay(request.v3AndBelowTopics, topic) ?? transaction({ transactionalId: request.v3AndBelowTransactionalId }),
    addOffsetsToTxn: transaction,
    endTxn: transaction,
  }
}

/** 'loading' takes precedence, so that a topic that does not exist cannot end the wait for another one. */
function anyDelay<T>(items: readonly T[], delayOf: (item: T) => Delay): Delay {
  let delay: Delay = null
  for (const item of items) {
    delay = delayOf(item) ?? delay
    if (delay === 'loading') break
  }
  return delay
}
