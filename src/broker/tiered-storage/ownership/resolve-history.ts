import { type ObjectStore, pagesOf, StoreError } from '../../../base/object-store.ts'
import { claimKey, listClaims, stampOf } from '../../../log/remote/claims.ts'
import { isInHistory } from '../../../log/remote/history-view.ts'
import { keyBefore, parseObjectKey, partitionFolder } from '../../../log/remote/object-names.ts'
import { topicFolder } from '../../../log/remote/topic-object.ts'
import { allNodesClaim, remoteFolderOf } from '../../../metadata/tiered-topics.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { resolveRemoteHistoryRequest, resolveRemoteHistoryResponse } from '../../../protocol/messages/bucket-ownership.ts'
import type { Draft, Message } from '../../../protocol/schema.ts'
import type { BrokerContext } from '../../context/broker-context.ts'
import type { BucketOwner } from './bucket-owner.ts'
import { ownedStore } from './owned-store.ts'

export type ResolveRequest = Message<typeof resolveRemoteHistoryRequest>
export type ResolveResponse = Draft<typeof resolveRemoteHistoryResponse>

interface Deps {
  readonly broker: Pick<BrokerContext, 'ports' | 'identity' | 'view'>
  /** Has the objects of all histories. */
  readonly store: ObjectStore
  readonly owner: BucketOwner
}

/** ResolveRemoteHistory (20051) runs `odradek tiering take-over` and `odradek tiering discard`. Both can be repeated. */
export async function resolveHistory(deps: Deps, { action, topic, validateOnly }: ResolveRequest): Promise<ResolveResponse> {
  const { image } = deps.broker.view
  const invalid = (errorMessage: string) => ({ errorCode: ErrorCode.INVALID_REQUEST, errorMessage, histories: [] })
  const resolved = (names: readonly string[]) => ({ errorCode: ErrorCode.NONE, histories: names.map((name) => ({ name })) })
  if (!allNodesClaim(image)) return invalid('A registered node has no remote store, or runs an earlier release. Upgrade or unregister it.')
  try {
    if (action === 'take-over') return resolved([await deps.owner.takeOver({ validateOnly })].filter((it) => it !== null))
    if (action !== 'discard') return invalid('The action is unknown.')
    const conflict = deps.owner.conflictProblem()
    if (conflict !== null) return invalid(`${conflict}.`)
    if (topic === null) return resolved(await discardDisplaced(deps, validateOnly))
    const folder = remoteFolderOf(image, topic)
    if (folder === null) return invalid(`There is no tiered topic ${topic}.`)
    const path = topicFolder(deps.broker.identity.clusterId, folder)
    const names: string[] = []
    for (const partition of image.topics.byName(topic)?.partitions.keys() ?? [])
      names.push(...(await releaseMarkers(deps, partitionFolder(path, partition), `${topic}-${partition}`, validateOnly)))
    return resolved(names)
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage: error.message, histories: [] }
  }
}

async function discardDisplaced({ broker, store, owner }: Deps, validateOnly: boolean): Promise<string[]> {
  const { clusterId } = broker.identity
  const ownership = await owner.update('check', '')
  const names = ownership.kept.map((it) => it.branch)
  if (validateOnly || names.length === 0) return names
  const remove = async (keys: readonly string[]): Promise<void> => {
    if (keys.length === 0) return
    // The claim follows the listing, so no key is from a later owner.
    if ((await owner.claim())?.branch !== ownership.branch)
      throw new StoreError('unavailable', 'The owner has changed. Repeat the command.')
    await store.delete(keys)
  }
  // Without its claims, a partly deleted history cannot be selected for a restore.
  await remove(
    (await listClaims(store, clusterId)).filter((it) => it.generation < ownership.generation).map((it) => claimKey(clusterId, it)),
  )
  const isDisplaced = (key: string) => stampOf(key)?.branch !== ownership.branch && !isInHistory(key, ownership)
  for await (const objects of pagesOf(store, `${clusterId}/`)) await remove(objects.map((it) => it.key).filter(isDisplaced))
  await owner.update('discarded', ownership.branch)
  broker.ports.log.write('info', 'remote-history-discarded', `Deleted the objects of history ${names.join(', ')} from ${store.url}`)
  return names
}

/** Lets the segments expire that a partition's markers protect. */
async function releaseMarkers({ broker, store, owner }: Deps, folder: string, partition: string, validateOnly: boolean): Promise<string[]> {
  const owned = ownedStore(store, owner)
  const keys = new Set<string>()
  for await (const objects of pagesOf(owned, folder, { after: keyBefore(folder, Number.MAX_SAFE_INTEGER) }))
    for (const { key } of objects) keys.add(key)
  const names: string[] = []
  for (const key of keys) {
    const marker = parseObjectKey(key)
    const isLost = marker?.kind === 'lost-history' && !marker.isReleased
    if (!isLost && marker?.kind !== 'conflict') continue
    if (owner.ownership.kept.length > 0) throw new StoreError('access-denied', 'First run "odradek tiering discard" without a topic.')
    names.push(isLost ? `${partition} before leader epoch ${marker.beforeEpoch}` : `${partition} of a copy of the cluster`)
    if (validateOnly) continue
    if (isLost) await owned.put(`${key}.released`, Buffer.alloc(0))
    await owned.delete([key])
    broker.ports.log.write('info', 'remote-history-discarded', `Released ${key}, so its segments can expire`)
  }
  return names
}
