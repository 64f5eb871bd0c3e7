import { keysOf, type ObjectStore, StoreError } from '../../../base/object-store.ts'
import { type Millis, NO_OFFSET, type Offset, type Timestamp } from '../../../base/units.ts'
import { interBrokerSecurity } from '../../../config/node-security.ts'
import {
  decodeTopicObject,
  encodeTopicObject,
  newestTopicObject,
  stillLostOffsets,
  topicFolder,
  type TopicObject,
  topicObjectKey,
  topicVersionKey,
  topicVersionsFolder,
} from '../../../log/remote/topic-object.ts'
import { remoteFolderOf } from '../../../metadata/tiered-topics.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import { clientIdOf } from '../../../protocol/senders.ts'
import type { BrokerContext } from '../../context/broker-context.ts'
import { readGroupOffsets } from '../../mirroring/sync/group-offsets.ts'
import { nextOffsets, type OffsetsSource } from './stored-offsets.ts'
import { configsToStore } from './topic-description.ts'
import { apis } from '../../../protocol/apis.ts'
import type { TieredTopicHealth } from '../../../protocol/health-fields.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'identity' | 'view' | 'settings'>

const describeOperationBit = 1 << 8
const requestTimeoutMs: Millis = 10_000
/** Stored objects are read again at this interval, which repairs one that was deleted, or replaced by a late write. */
const verifyIntervalMs: Millis = 3_600_000
const versionsKept = 3

interface Stored {
  readonly object: TopicObject | null
  /** `topic.json` has this version. */
  readonly isCurrent: boolean
  readonly versionKeys: readonly string[]
  readonly unconfirmed: ReadonlyMap<string, Offset>
}

export interface CommittedOffsets {
  readonly source: OffsetsSource
  readonly readAt: Timestamp
  readonly byTopic: ReadonlyMap<string, TopicObject['groupOffsets']>
  /** Why groups may be missing. Their stored offsets are then kept. */
  readonly problem: string | null
}

/** Writes the object of a tiered topic when its partition count, settings or group offsets have changed. */
export class TopicObjectWriter {
  private readonly context: Context
  private readonly store: ObjectStore
  private readonly client: AdminClient
  private readonly stored = new Map<string, Stored>()
  /** By topic id. Unlike `stored`, it outlasts a failed write. */
  private readonly losses = new Map<string, TieredTopicHealth>()
  private verifyAt: Millis = 0

  constructor(context: Context, store: ObjectStore) {
    const { ports, view, config } = context
    const own = view.interBrokerEndpoint(config.nodeId)
    this.context = context
    this.store = store
    this.client = new AdminClient(ports, {
      bootstrap: own === undefined ? [] : [own],
      security: interBrokerSecurity(config),
      clientId: clientIdOf('tieredStorage', config.nodeId),
      timeoutMs: requestTimeoutMs,
    })
  }

  close(): void {
    this.client.close()
  }

  /** The tiered topics with lost group offsets. */
  problems(): TieredTopicHealth[] {
    const { image } = this.context.view
    for (const [id, { name }] of this.losses)
      if (image.topics.byName(name)?.id !== id || remoteFolderOf(image, name) === null) this.losses.delete(id)
    return [...this.losses.values()]
  }

  async readOffsets(topics: readonly string[]): Promise<CommittedOffsets> {
    const offsetsTopic = () => this.context.view.image.topics.byName('__consumer_offsets')
    const coordinators = () => offsetsTopic()?.partitions.map((it) => (it === undefined || it.leader < 0 ? -1 : it.leaderEpoch)) ?? []
    const before = coordinators()
    const readAt = Math.floor(this.context.ports.clock.wall())
    const { offsets, error } = await this.readAllGroups(topics).catch((failure: unknown) => {
      if (!(failure instanceof AdminError)) throw failure
      return { offsets: [], error: failure }
    })
    // No broker lists the groups of a coordinator that is offline or moving.
    const isStable = !before.includes(-1) && before.join() === coordinators().join()
    return {
      readAt,
      source: {
        offsetsTopicId: offsetsTopic()?.id ?? '',
        uncleanEpochs: offsetsTopic()?.partitions.map((it) => it?.uncleanEpoch ?? -1) ?? [],
      },
      byTopic: Map.groupBy(offsets, (it) => it.topic),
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
    const path = topicFolder(identity.clusterId, folder)
    const stored = await this.storedIn(path)
    const before = stored.object
    const { unconfirmed, newlyLost, ...groups } = nextOffsets(before, {
      ...offsets,
      offsets: offsets.byTopic.get(name) ?? [],
      topicUncleanEpochs: topic.partitions.map((it) => it?.uncleanEpoch ?? -1),
      isComplete: offsets.problem === null,
      unconfirmedBefore: stored.unconfirmed,
      retentionMs: view.config.offsetsRetentionMs,
    })
    const object: TopicObject = {
      name,
      topicId: topic.id,
      partitionCount: topic.partitions.length,
      replicationFactor: first.replicas.length - first.addingReplicas.length,
      writtenAt: Math.max(offsets.readAt, (before?.writtenAt ?? 0) + 1),
      configs,
      ...groups,
    }
    const loss = this.lossOf(object)
    if (loss === null) this.losses.delete(topic.id)
    else this.losses.set(topic.id, loss)
    const bytes = encodeTopicObject(object)
    if (before !== null && stored.isCurrent && bytes.equals(encodeTopicObject({ ...before, writtenAt: object.writtenAt })))
      return void this.stored.set(path, { ...stored, unconfirmed })
    // A failed write leaves the stored objects unknown.
    this.stored.delete(path)
    const versionKey = topicVersionKey(path, object.writtenAt)
    await this.store.put(versionKey, bytes)
    await this.store.put(topicObjectKey(path), bytes)
    if (loss !== null && newlyLost.length > 0)
      ports.log.write('warn', 'remote-group-offsets-kept', `${loss.problem} One of the groups is ${newlyLost[0]}.`)
    const versionKeys = [...stored.versionKeys.filter((it) => it !== versionKey), versionKey]
    if (versionKeys.length > versionsKept) await this.store.delete(versionKeys.slice(0, -versionsKept))
    this.stored.set(path, { object, isCurrent: true, versionKeys: versionKeys.slice(-versionsKept), unconfirmed })
  }

  /** A group without an offset may skip records. One with an older offset only repeats some, and may have been rewound on purpose. */
  private lossOf(object: TopicObject): TieredTopicHealth | null {
    const { name } = object
    const lost = stillLostOffsets(object)
    if (lost.length === 0) return null
    const problem =
      `The cluster has lost offsets of ${new Set(lost.map((it) => it.group)).size} group(s) for topic ${name}. To list them and get them ` +
      `back, stop the consumers and run "odradek tiering restore ${name} --offsets-only --from ${this.store.url}".`
    return { name, problem, isUnsafe: lost.some((it) => it.staleOffset === NO_OFFSET), uploadLagBytes: 0, uploadLagMs: 0 }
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

  private async storedIn(folder: string): Promise<Stored> {
    const now = this.context.ports.clock.mono()
    if (now >= this.verifyAt) {
      this.stored.clear()
      this.verifyAt = now + verifyIntervalMs
    }
    const known = this.stored.get(folder)
    if (known !== undefined) return known
    const versionKeys = await keysOf(this.store, topicVersionsFolder(folder))
    const latest = await this.load(topicObjectKey(folder))
    const object = await newestTopicObject(latest, versionKeys, (key) => this.load(key))
    return { object, isCurrent: object === latest, versionKeys, unconfirmed: new Map() }
  }

  /** Null if the object is missing or unreadable. */
  private async load(key: string): Promise<TopicObject | null> {
    try {
      return decodeTopicObject(await this.store.get(key))
    } catch (error) {
      if (error instanceof StoreError && error.problem === 'no-object') return null
      throw error
    }
  }
}
