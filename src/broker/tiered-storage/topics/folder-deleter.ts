import { type ObjectPage, type ObjectStore, pagesOf, StoreError, uploadMaxMs } from '../../../base/object-store.ts'
import type { Millis, Timestamp, Uuid } from '../../../base/units.ts'
import { parseObjectKey } from '../../../log/remote/object-names.ts'
import { deletionMarkerKey, topicFolder } from '../../../log/remote/topic-object.ts'
import { recoveryOffsetOf } from '../../../metadata/quorum-recovery.ts'
import type { RemoteDeletion } from '../../../metadata/tiered-topics.ts'
import { check } from '../../../network/client/admin-error.ts'
import { apis } from '../../../protocol/apis.ts'
import type { BrokerContext } from '../../context/broker-context.ts'
import type { ControllerChannel } from '../../channels/controller-channel.ts'
import { expiredUntil } from '../../retention/agreed-limits.ts'
import type { BucketOwner } from '../ownership/bucket-owner.ts'

type Context = Pick<BrokerContext, 'ports' | 'identity' | 'view' | 'retention'>

const controllerTimeoutMs: Millis = 10_000

/**
 * Deletes the folders that the metadata lists. A deletion waits while `topic restore` can cancel it. Once started, it empties the folder
 * at doubling intervals, until every upload that was in progress has ended.
 */
export class FolderDeleter {
  private readonly context: Context
  private readonly store: ObjectStore
  private readonly owner: BucketOwner
  private readonly controller: ControllerChannel
  private readonly nextPassAt = new Map<Uuid, Timestamp>()

  constructor(context: Context, store: ObjectStore, owner: BucketOwner, controller: ControllerChannel) {
    this.context = context
    this.store = store
    this.owner = owner
    this.controller = controller
  }

  async advance(deletion: RemoteDeletion): Promise<void> {
    const { ports, view, identity } = this.context
    const { topic, topicId: folderId, isStarted, since } = deletion
    if (since < 0) return this.schedule(deletion)
    const now = ports.clock.wall()
    const ageMs = now - since
    if (!isStarted) return ageMs >= view.config.deletedTopicRetentionMs ? this.startIfAgreed(deletion) : undefined
    if (now < (this.nextPassAt.get(folderId) ?? 0)) return
    const folder = topicFolder(identity.clusterId, deletion)
    await this.owner.claim()
    if (this.owner.delaysDeletions) return
    if (!this.nextPassAt.has(folderId)) {
      await this.checkNoConflict(folder)
      await this.store.put(deletionMarkerKey(folder), Buffer.from(JSON.stringify({ deletedAt: since })))
    }
    const kept = this.owner.keptProblem()
    if (kept !== null) throw new StoreError('access-denied', kept)
    const count = await this.deleteObjects(folder)
    if (count > 0) ports.log.write('info', 'remote-topic-deleted', `Deleted ${count} remote object(s) of topic ${topic} from ${folder}`)
    this.nextPassAt.set(folderId, Math.min(now + ageMs, since + uploadMaxMs))
    if (ageMs >= uploadMaxMs) await this.report(deletion, 'finish')
  }

  /** A clock that is behind must not shorten the time in which the topic can be restored. */
  private async schedule(deletion: RemoteDeletion): Promise<void> {
    const agreed = await this.context.retention.clusterLimits()
    if (agreed !== null) await this.report(deletion, 'schedule', Math.max(agreed.now, this.context.ports.clock.wall()))
  }

  private async startIfAgreed(deletion: RemoteDeletion): Promise<void> {
    const agreed = await this.context.retention.clusterLimits()
    // Recovered metadata may lack the restore of the topic, until a broker returns its settings.
    if (agreed === null || recoveryOffsetOf(this.context.view.image) !== null) return
    if (deletion.since <= expiredUntil(agreed, 'deletedTopicRetentionMs')) await this.report(deletion, 'start')
  }

  retainOnly(deletions: readonly RemoteDeletion[]): void {
    const pending = new Set(deletions.map((it) => it.topicId))
    for (const id of this.nextPassAt.keys()) if (!pending.has(id)) this.nextPassAt.delete(id)
  }

  async report(
    { topicId: folderId, ownerId }: RemoteDeletion,
    step: 'schedule' | 'start' | 'finish',
    now = this.context.ports.clock.wall(),
  ): Promise<void> {
    const api = apis.updateRemoteDeletion
    const request = { folderId, ownerId, step, timestamp: Math.floor(now) }
    const response = await this.controller.request(api, api.versionMax, request, {
      timeoutMs: controllerTimeoutMs,
      errorOf: (it) => it.errorCode,
    })
    check(response.errorCode, `${step} the deletion`)
  }

  private async checkNoConflict(folder: string): Promise<void> {
    for await (const objects of this.pagesOf(folder)) {
      const marker = objects.find((it) => parseObjectKey(it.key)?.kind === 'conflict')
      if (marker !== undefined)
        throw new StoreError(
          'access-denied',
          `Another cluster with the same cluster id uses them. To delete them anyway, delete ${marker.key}`,
        )
    }
  }

  private async deleteObjects(folder: string): Promise<number> {
    let count = 0
    for await (const objects of this.pagesOf(folder)) {
      if (objects.length > 0) await this.store.delete(objects.map((it) => it.key))
      count += objects.length
    }
    return count
  }

  /** Leaves out the deletion marker. */
  private async *pagesOf(folder: string): AsyncGenerator<ObjectPage['objects']> {
    for await (const objects of pagesOf(this.store, folder)) yield objects.filter((it) => it.key !== deletionMarkerKey(folder))
  }
}
