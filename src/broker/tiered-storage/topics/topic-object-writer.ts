import { grouped } from '../../../base/grouped.ts'
import { type ObjectStore, StoreError } from '../../../base/object-store.ts'
import type { Millis } from '../../../base/units.ts'
import { interBrokerSecurity } from '../../../config/client-security.ts'
import { decodeTopicObject, encodeTopicObject, topicFolder, type TopicObject, topicObjectKey } from '../../../log/remote/topic-object.ts'
import { remoteFolderOf } from '../../../metadata/tiered-topics.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import type { BrokerContext } from '../../context/broker-context.ts'
import { readGroupOffsets } from '../../mirroring/sync/group-offsets.ts'
import { configsToStore, mergeOffsets } from './topic-description.ts'
import { apis } from '../../../protocol/apis.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'identity' | 'view' | 'settings'>

const describeOperationBit = 1 << 8
const requestTimeoutMs: Millis = 10_000
/** Stored objects are read again at this interval, which repairs one that was deleted, or replaced by a late write. */
const verifyIntervalMs: Millis = 3_600_000

export interface CommittedOffsets {
  readonly byTopic: ReadonlyMap<string, TopicObject['groupOffsets']>
  /** Why groups may be missing. Their stored offsets are then kept. */
  readonly problem: string | null
}

/** Writes the object of a tiered topic when its partition count, settings or group offsets have changed. */
export class TopicObjectWriter {
  private readonly context: Context
  private readonly store: ObjectStore
  private readonly client: AdminClient
  private readonly stored = new Map<string, TopicObject>()
  private verifyAt: Millis = 0

  constructor(context: Context, store: ObjectStore) {
    const { ports, view, config } = context
    const own = view.interBrokerEndpoint(config.nodeId)
    this.context = context
    this.store = store
    this.client = new AdminClient(ports, {
      bootstrap: own === undefined ? [] : [own],
      security: interBrokerSecurity(config),
      clientId: `broker-${config.nodeId}-tiered-storage`,
      timeoutMs: requestTimeoutMs,
    })
  }

  close(): void {
    this.client.close()
  }

  async readOffsets(topics: readonly string[]): Promise<CommittedOffsets> {
    const coordinators = () => this.context.view.image.topics.byName('__consumer_offsets')?.partitions.map((it) => it?.leader ?? -1) ?? []
    const before = coordinators()
    const { offsets, error } = await this.readAllGroups(topics).catch((failure: unknown) => {
      if (!(failure instanceof AdminError)) throw failure
      return { offsets: [], error: failure }
    })
    // No broker lists the groups of a coordinator that is offline or moving.
    const isStable = !before.includes(-1) && before.join() === coordinators().join()
    return {
      byTopic: grouped(offsets, (it) => it.topic),
      problem: error?.message ?? (isStable ? null : 'a group coordinator is not available'),
    }
  }

  async maybeWrite(name: string, offsets: CommittedOffsets): Promise<void> {
    const { ports, view, identity } = this.context
    const topic = view.image.topics.byName(name)
    const folder = remoteFolderOf(view.image, name)
    const first = topic?.partitions[0]
    if (topic === undefined || folder === null || first === undefined) return
    const configs = configsToStore(view.image.configs.ofTopic(name), this.context.settings.ofBroker())
    const key = topicObjectKey(topicFolder(identity.clusterId, folder))
    const before = await this.storedObject(key)
    const kept = offsets.problem === null ? [] : (before?.groupOffsets ?? [])
    const object: TopicObject = {
      name,
      topicId: topic.id,
      partitionCount: topic.partitions.length,
      replicationFactor: first.replicas.length - first.addingReplicas.length,
      writtenAt: Math.floor(ports.clock.wall()),
      configs,
      groupOffsets: mergeOffsets([...kept, ...(offsets.byTopic.get(name) ?? [])]),
    }
    const bytes = encodeTopicObject(object)
    // A failed write leaves the stored object unknown.
    this.stored.delete(key)
    if (before === null || !bytes.equals(encodeTopicObject({ ...before, writtenAt: object.writtenAt }))) await this.store.put(key, bytes)
    this.stored.set(key, object)
  }

  private async readAllGroups(topics: readonly string[]): ReturnType<typeof readGroupOffsets> {
    // Without this right, ListGroups leaves out groups and reports no error.
    const { clusterAuthorizedOperations } = await this.client.toAny(apis.describeCluster, { includeClusterAuthorizedOperations: true })
    if ((clusterAuthorizedOperations & describeOperationBit) === 0)
      throw new AdminError('CLUSTER_AUTHORIZATION_FAILED', "the brokers' principal may not list all groups; add it to super.users")
    return readGroupOffsets(
      this.client,
      topics.map((name) => ({ name })),
      { selects: () => true },
    )
  }

  /** Null if the object is missing or unreadable. */
  private async storedObject(key: string): Promise<TopicObject | null> {
    const now = this.context.ports.clock.mono()
    if (now >= this.verifyAt) {
      this.stored.clear()
      this.verifyAt = now + verifyIntervalMs
    }
    try {
      return this.stored.get(key) ?? decodeTopicObject(await this.store.get(key))
    } catch (error) {
      if (error instanceof StoreError && error.problem === 'no-object') return null
      throw error
    }
  }
}
