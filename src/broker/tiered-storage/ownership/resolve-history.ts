import { type ObjectStore, pagesOf, StoreError } from '../../../base/object-store.ts'
import { claimKey, listClaims, stampOf } from '../../../log/remote/claims.ts'
import { isInHistory } from '../../../log/remote/history-view.ts'
import {
  isKept,
  keyBefore,
  type LostHistory,
  parseObjectKey,
  partitionFolder,
  type RemoteSegment,
} from '../../../log/remote/object-names.ts'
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

interface Discarded {
  readonly names: readonly string[]
  /** An upper bound: segments can overlap. */
  readonly records: number
}

/** ResolveRemoteHistory (20051) runs `odradek tiering take-over` and `odradek tiering discard`. Both can be repeated. */
export async function resolveHistory(deps: Deps, { action, topic, validateOnly }: ResolveRequest): Promise<ResolveResponse> {
  const { image } = deps.broker.view
  const invalid = (errorMessage: string) => ({ errorCode: ErrorCode.INVALID_REQUEST, errorMessage, histories: [] })
  const resolved = (names: readonly string[], recordCount = 0) => ({
    errorCode: ErrorCode.NONE,
    histories: names.map((name) => ({ name })),
    recordCount,
  })
  if (!allNodesClaim(image)) return invalid('A registered node has no remote store, or runs Kafka. Configure, replace or unregister it.')
  try {
    if (action === 'take-over') return resolved([await deps.owner.takeOver({ validateOnly })].filter((it) => it !== null))
    if (action !== 'discard') return invalid('The action is unknown.')
    const conflict = deps.owner.conflictProblem()
    if (conflict !== null) return invalid(`${conflict}.`)
    if (topic === null) {
      const { names, records } = await discardDisplaced(deps, validateOnly)
      return resolved(names, records)
    }
    const folder = remoteFolderOf(image, topic)
    if (folder === null) return invalid(`There is no tiered topic ${topic}.`)
    const path = topicFolder(deps.broker.identity.clusterId, folder)
    const released: Discarded[] = []
    for (const partition of image.topics.byName(topic)?.partitions.keys() ?? [])
      released.push(await releaseMarkers(deps, partitionFolder(path, partition), `${topic}-${partition}`, validateOnly))
    return resolved(
      released.flatMap((it) => it.names),
      released.reduce((sum, it) => sum + it.records, 0),
    )
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage: error.message, histories: [] }
  }
}

async function discardDisplaced({ broker, store, owner }: Deps, validateOnly: boolean): Promise<Discarded> {
  const { clusterId } = broker.identity
  const ownership = await owner.update('check', '')
  const names = ownership.kept.map((it) => it.branch)
  if (names.length === 0) return { names, records: 0 }
  const isDisplaced = (key: string) => stampOf(key)?.branch !== ownership.branch && !isInHistory(key, ownership)
  const records = await countRecords(store, `${clusterId}/`, isDisplaced)
  if (validateOnly) return { names, records }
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
  for await (const objects of pagesOf(store, `${clusterId}/`)) await remove(objects.map((it) => it.key).filter(isDisplaced))
  await owner.update('discarded', ownership.branch)
  broker.ports.log.write('info', 'remote-history-discarded', `Deleted the objects of history ${names.join(', ')} from ${store.url}`)
  return { names, records }
}

async function countRecords(
  store: ObjectStore,
  prefix: string,
  selects: (key: string, segment: RemoteSegment) => boolean,
): Promise<number> {
  let records = 0
  for await (const objects of pagesOf(store, prefix)) {
    for (const { key } of objects) {
      const object = parseObjectKey(key)
      if (object?.kind === 'manifest' && selects(key, object.segment)) records += object.segment.endOffset - object.segment.startOffset
    }
  }
  return records
}

/** Lets the segments expire that a partition's markers protect. */
async function releaseMarkers(
  { broker, store, owner }: Deps,
  folder: string,
  partition: string,
  validateOnly: boolean,
): Promise<Discarded> {
  const owned = ownedStore(store, owner)
  const keys = new Set<string>()
  for await (const objects of pagesOf(owned, folder, { after: keyBefore(folder, Number.MAX_SAFE_INTEGER) }))
    for (const { key } of objects) keys.add(key)
  const markers = [...keys].map(parseObjectKey)
  const lost: LostHistory[] = markers.filter((it) => it?.kind === 'lost-history')
  const hasConflict = markers.some((it) => it?.kind === 'conflict')
  const isProtected = (_key: string, segment: RemoteSegment) => hasConflict || isKept(segment, lost)
  const records = hasConflict || lost.length > 0 ? await countRecords(owned, folder, isProtected) : 0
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
  return { names, records }
}
