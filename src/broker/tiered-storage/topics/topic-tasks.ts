import { chunked } from '../../../base/grouped.ts'
import { limiterPerKind } from '../../../base/log-rate-limiter.ts'
import { keysOf, type ObjectStore, StoreError } from '../../../base/object-store.ts'
import { type Millis, NEVER, type Uuid } from '../../../base/units.ts'
import { remoteDeletionsOf, tieredTopics } from '../../../metadata/tiered-topics.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import type { TieredTopicHealth } from '../../../protocol/health-fields.ts'
import type { BrokerContext } from '../../context/broker-context.ts'
import { type ControllerChannel, NoControllerError } from '../../channels/controller-channel.ts'
import { RepeatingTask } from '../../scheduling/repeating-task.ts'
import type { BucketOwner } from '../ownership/bucket-owner.ts'
import { FolderDeleter } from './folder-deleter.ts'
import { TopicObjectWriter } from './topic-object-writer.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'identity' | 'view' | 'settings' | 'retention'>

const concurrentTopicsMax = 8
const warningIntervalMs: Millis = 60_000
const clusterFolder = /^[\w-]+\/$/
const namedClustersMax = 5

/**
 * The work of tiered storage that concerns whole topics. The active broker with the lowest id does it. Two brokers may overlap
 * during a failover, so every step can be repeated.
 */
export class TopicTasks {
  private readonly context: Context
  private readonly store: ObjectStore
  private readonly owner: BucketOwner
  private readonly deleter: FolderDeleter
  private readonly writeTask: RepeatingTask
  private readonly tasks: readonly RepeatingTask[]
  private readonly warnings = limiterPerKind(warningIntervalMs)
  /** The ids of purged topics whose deletion has not started. */
  private purged: Uuid[] = []
  private writer: TopicObjectWriter | null = null
  private isWriterStale = false
  private isStopped = false

  constructor(context: Context, store: ObjectStore, owner: BucketOwner, controller: ControllerChannel) {
    this.context = context
    this.store = store
    this.owner = owner
    this.deleter = new FolderDeleter(context, store, owner, controller)
    this.writeTask = new RepeatingTask(context.ports, 'Writing topic objects', () => this.writeTopicObjects())
    this.tasks = [
      this.writeTask,
      new RepeatingTask(context.ports, 'Deleting remote folders', () => this.deleteFolders()),
      new RepeatingTask(context.ports, 'Listing the clusters in the store', () => this.warnAboutOtherClusters()),
    ]
    for (const task of this.tasks) task.wake()
  }

  stop(): void {
    this.isStopped = true
    for (const task of this.tasks) task.stop()
    this.writer?.close()
  }

  /** Forgets the stored topic objects, which a take-over replaces. */
  reload(): void {
    this.isWriterStale = true
    this.writeTask.wake()
  }

  problems(): TieredTopicHealth[] {
    return this.writer?.problems() ?? []
  }

  /** Ends the time in which a deleted topic can be restored. */
  purge(topicId: Uuid): void {
    if (remoteDeletionsOf(this.context.view.image).some((it) => it.ownerId === topicId)) this.purged.push(topicId)
  }

  private get intervalMs(): Millis {
    return this.context.view.config.tieredStorage.taskIntervalMs
  }

  private get isResponsible(): boolean {
    const { brokers } = this.context.view.image
    const active = Array.from(brokers.all(), (it) => it.id).filter((id) => brokers.isActive(id))
    return !this.isStopped && this.owner.mayWrite && !this.context.view.isSuspended && Math.min(...active) === this.context.config.nodeId
  }

  private async writeTopicObjects(): Promise<Millis> {
    const topics = this.isResponsible ? tieredTopics(this.context.view.image) : []
    if (topics.length === 0 || this.isWriterStale) {
      this.writer?.close()
      this.writer = null
      this.isWriterStale = false
    }
    if (topics.length === 0) return this.intervalMs
    const writer = (this.writer ??= new TopicObjectWriter(this.context, this.store))
    const offsets = await writer.readOffsets(topics)
    if (offsets.problem !== null) this.warn('read the group offsets of', 'tiered topics', offsets.problem)
    await this.forEach(topics, (name) =>
      this.attempt('store the settings and group offsets of topic', name, writer.maybeWrite(name, offsets)),
    )
    return this.intervalMs
  }

  private async deleteFolders(): Promise<Millis> {
    const action = 'delete the remote objects of topic'
    const deletions = remoteDeletionsOf(this.context.view.image)
    const purged = deletions.filter((it) => !it.isStarted && this.purged.includes(it.ownerId))
    this.purged = purged.map((it) => it.ownerId)
    this.deleter.retainOnly(deletions)
    await Promise.all(purged.map((it) => this.attempt(action, it.topic, this.deleter.report(it, 'start'))))
    await this.forEach(deletions, (it) => this.attempt(action, it.topic, this.deleter.advance(it)))
    return this.intervalMs
  }

  private async warnAboutOtherClusters(): Promise<Millis> {
    const { ports, identity } = this.context
    const { url } = this.store
    const keys = this.isResponsible ? await this.attempt('list', url, keysOf(this.store, '', { isShallow: true })) : null
    if (keys === null) return this.intervalMs
    const others = keys.filter((key) => clusterFolder.test(key) && key !== `${identity.clusterId}/`)
    if (others.length > 0) {
      const message =
        `${url} also has ${others.length} other folder(s), probably of other clusters: ${others.slice(0, namedClustersMax).join(', ')}. ` +
        'This cluster neither reads nor deletes them. Delete the folder of a cluster that you no longer need.'
      ports.log.write('warn', 'remote-other-cluster', message)
    }
    return NEVER
  }

  private async forEach<T>(items: readonly T[], work: (item: T) => Promise<unknown>): Promise<void> {
    for (const chunk of chunked(items, concurrentTopicsMax)) if (this.isResponsible) await Promise.all(chunk.map(work))
  }

  /** Resolves with null after a failure, which affects no other topic. */
  private async attempt<T>(action: string, subject: string, work: Promise<T>): Promise<T | null> {
    try {
      return await work
    } catch (error) {
      if (error instanceof StoreError || error instanceof AdminError || error instanceof NoControllerError)
        this.warn(action, subject, error.message)
      else this.context.ports.containedErrors.report('task', `Failed to ${action} ${subject}; retries continue`, error)
      return null
    }
  }

  private warn(action: string, subject: string, reason: string): void {
    const { clock, log } = this.context.ports
    if (this.isStopped || !this.warnings(action).admit(clock.mono())) return
    log.write('warn', 'remote-topic-task-failed', `Failed to ${action} ${subject}; retries continue: ${reason}`)
  }
}
