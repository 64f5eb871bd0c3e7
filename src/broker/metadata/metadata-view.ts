import type { Clock } from '../../base/ports.ts'
import type { Millis, NodeId, Offset, Uuid } from '../../base/units.ts'
import { cordonedLogDirsOf } from '../../config/cordoned-log-dirs.ts'
import { mergeLayers } from '../../config/layers.ts'
import { reconfigured } from '../../config/parse-server-config.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { ClusterChanges } from '../../metadata/changes.ts'
import { ResourceType } from '../../metadata/configs-image.ts'
import { ClusterImage } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/record-types.ts'
import type { MetadataSnapshot } from '../../metadata/quorum/metadata-quorum.ts'
import { type AclLoader, aclLoaderFor } from '../../network/server/authorization/acl-loader.ts'
import { recoveryOffsetOf } from '../../metadata/quorum-recovery.ts'
import { type Site, siteOf } from '../../metadata/site.ts'
import { timelineResource } from '../../metadata/timeline.ts'
import type { TopicImage } from '../../metadata/topics-image.ts'
import { purgeTopicField } from '../../protocol/deleted-topics.ts'
import { DeletedTopics } from './deleted-topics.ts'

/** The last known metadata of a deleted topic. */
interface RemovedTopic {
  readonly topic: TopicImage
  readonly configs: readonly { readonly name: string; readonly value: string }[]
  /** False if a snapshot has skipped the topic's last changes. */
  readonly isFinal: boolean
  readonly isPurged: boolean
}

/** `changes` is null if a snapshot has replaced the image. */
type ChangeListener = (changes: ClusterChanges | null) => void

interface OffsetWaiter {
  readonly offset: Offset
  complete(applied: boolean): void
}

/** This broker's current view of the cluster. A snapshot replaces `image`, so callers must not keep it across an await. */
export class MetadataView {
  image = new ClusterImage()
  /** The offset of the last record in the image; -1 if there is none. */
  appliedOffset: Offset = -1
  /** No setting has changed after this offset. */
  configOffset: Offset = -1
  /**
   * Whether the image continues the timeline that this broker's disks knew. It is set before the replicas start, and with each snapshot.
   * `unknown`: there is no evidence, as after an upgrade. `broken`: an operator has accepted a loss of metadata.
   */
  continuity: 'proven' | 'unknown' | 'broken' = 'unknown'
  /** The broker must not act on the image: it is still loading, or in doubt. */
  isSuspended = true
  /** Why the broker is blocked, if it has rejected the metadata (`conflict`) or another broker has (`waiting`). */
  blockReason: 'conflict' | 'waiting' | null = null
  /** The static configuration, overlaid with the dynamic broker configuration. */
  config: ServerConfig
  /** The entries of `log.dirs` that accept no new replicas (`cordoned.log.dirs`). */
  cordonedLogDirs: readonly string[]
  readonly deletedTopics = new DeletedTopics()
  /** The deleted topics whose logs this broker has yet to remove. `DeletedLogs` clears it. */
  readonly removedTopics = new Map<Uuid, RemovedTopic>()
  /** Null without an authorizer. */
  readonly acls: AclLoader | null
  private readonly staticConfig: ServerConfig
  private readonly waiters = new Set<OffsetWaiter>()
  private readonly listeners = new Set<ChangeListener>()
  private cachedSite: Site | null = null

  constructor(staticConfig: ServerConfig) {
    this.staticConfig = staticConfig
    this.config = staticConfig
    this.acls = aclLoaderFor(staticConfig, () => this.image)
    this.cordonedLogDirs = cordonedLogDirsOf(staticConfig.staticConfig, staticConfig.logDirs)
  }

  get site(): Site {
    return (this.cachedSite ??= siteOf(this.image))
  }

  /** Applies one whole committed batch, which ends at `lastOffset`. */
  apply(lastOffset: Offset, records: readonly MetadataRecord[]): ClusterChanges {
    for (const record of records) {
      if (record.type === 'removeTopic')
        this.onRemoved(record.message.topicId, { isFinal: true, isPurged: purgeTopicField.read(record.message) !== null })
      this.image.apply(record)
      if (record.type === 'config' || record.type === 'producerIds' || record.type === 'removeTopic') this.cachedSite = null
    }
    this.acls?.apply(records)
    this.appliedOffset = lastOffset
    const changes = withoutTimeline(this.image.takeChanges())
    for (const { name } of changes.topicsDeleted.values()) this.deletedTopics.onDeleted(name, this.image.nextProducerId)
    if (changes.configs.length > 0) this.configOffset = lastOffset
    if (changes.configs.some((it) => it.type === ResourceType.BROKER)) this.reconfigure()
    this.notify(changes)
    return changes
  }

  /** `isRewind`: the snapshot is not a later state of the image, so the topics that it lacks were not deleted. */
  replaceWith(snapshot: MetadataSnapshot, image: ClusterImage, isRewind: boolean): void {
    if (isRewind) this.removedTopics.clear()
    else if (recoveryOffsetOf(image) === null) {
      for (const { id } of this.image.topics.all())
        if (image.topics.byId(id) === undefined) this.onRemoved(id, { isFinal: false, isPurged: false })
    }
    this.image = image
    this.cachedSite = null
    this.acls?.loadSnapshot(snapshot.batches())
    this.deletedTopics.onSnapshot(image.nextProducerId)
    this.appliedOffset = snapshot.endOffset - 1
    this.configOffset = this.appliedOffset
    this.reconfigure()
    this.notify(null)
  }

  /** The address at which other brokers reach a broker; undefined if it is not registered or has no such listener. */
  interBrokerEndpoint(brokerId: NodeId): { readonly host: string; readonly port: number } | undefined {
    return this.image.brokers.byId(brokerId)?.endpoints.find((it) => it.name === this.staticConfig.interBrokerListenerName)
  }

  /** Resolves with true once the image holds the record at `offset`, or with false after `timeoutMs`. */
  waitForOffset(clock: Clock, offset: Offset, timeoutMs: Millis): Promise<boolean> {
    if (offset <= this.appliedOffset) return Promise.resolve(true)
    return new Promise((resolve) => {
      const complete = (applied: boolean): void => {
        timer.cancel()
        this.waiters.delete(waiter)
        resolve(applied)
      }
      const waiter = { offset, complete }
      const timer = clock.after(timeoutMs, () => complete(false))
      this.waiters.add(waiter)
    })
  }

  /** Calls `listener` after each change of the image, before the hosted partitions see it. Returns a function that unsubscribes. */
  subscribe(listener: ChangeListener): () => void {
    this.listeners.add(listener)
    return () => void this.listeners.delete(listener)
  }

  /** Promises continue after the current call stack, so hosted partitions and groups have seen the change before any waiter runs. */
  private notify(changes: ClusterChanges | null): void {
    for (const listener of this.listeners) listener(changes)
    for (const waiter of this.waiters) if (waiter.offset <= this.appliedOffset) waiter.complete(true)
  }

  private onRemoved(id: Uuid, removal: Pick<RemovedTopic, 'isFinal' | 'isPurged'>): void {
    const topic = this.image.topics.byId(id)
    if (topic === undefined) return
    const configs = Array.from(this.image.configs.ofTopic(topic.name), ([name, value]) => ({ name, value }))
    this.removedTopics.set(id, { ...removal, topic, configs })
  }

  private reconfigure(): void {
    const { configs } = this.image
    const { staticConfig, nodeId, logDirs } = this.staticConfig
    const dynamicDefault = configs.clusterDefaults()
    const dynamicBroker = configs.of(ResourceType.BROKER, String(nodeId))
    this.config = reconfigured(this.staticConfig, dynamicDefault, dynamicBroker, this.config)
    this.cordonedLogDirs = cordonedLogDirsOf(mergeLayers({ staticConfig, dynamicDefault, dynamicBroker }), logDirs)
  }
}

/** The timeline changes with every controller failover, and a change of a broker config would reconfigure all replicas. */
function withoutTimeline(changes: ClusterChanges): ClusterChanges {
  const all = changes.configs
  const configs = all.filter(({ type, name }) => type !== timelineResource.type || name !== timelineResource.name)
  return configs.length === all.length ? changes : { ...changes, configs }
}
