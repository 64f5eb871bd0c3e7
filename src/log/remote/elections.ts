// After an unclean election, the leader stores its leader epochs as `<partition>/election.<leader epoch>`. Until that leader uploads a
// record of its own, only this object shows which uploaded records the partition has dropped.
import { type ObjectStore, StoreError } from '../../base/object-store.ts'
import { type Epoch, NO_EPOCH } from '../../base/units.ts'
import { parseStruct } from '../../protocol/json-struct.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { int32, int64, type StructOf, structs } from '../../protocol/schema.ts'
import type { History } from './chain.ts'
import type { RemoteSegment } from './object-names.ts'

export interface Election {
  /** The partition's folder. */
  readonly folder: string
  readonly leaderEpoch: Epoch
}

/** The last entry of `epochs` is the writer's. It is above `uncleanEpoch` if the elected leader left the write to a successor. */
const fields = { crc: int64('0+'), uncleanEpoch: int32('0+'), epochs: structs('0+', { epoch: int32('0+'), startOffset: int64('0+') }) }

const checksumOf = (uncleanEpoch: Epoch, epochs: History['epochs']): number => crc32c(Buffer.from(JSON.stringify([uncleanEpoch, epochs])))

export function electionKey({ folder, leaderEpoch }: Election): string {
  return `${folder}election.${String(leaderEpoch).padStart(10, '0')}`
}

/** In the order of the listing, which is that of the epochs. */
export function electionsIn(objects: readonly { readonly key: string }[]): Election[] {
  return objects.flatMap(({ key }) => {
    const [, folder, epoch] = /^(.*\/)election\.(\d{10})$/.exec(key) ?? []
    return folder === undefined ? [] : { folder, leaderEpoch: Number(epoch) }
  })
}

export async function storeElection(store: ObjectStore, election: Election, log: History, uncleanEpoch: Epoch): Promise<void> {
  const { leaderEpoch: epoch } = election
  const startOffset = log.epochs.find((it) => it.epoch >= epoch)?.startOffset ?? log.logEndOffset
  const epochs = [...log.epochs.filter((it) => it.startOffset < startOffset), { epoch, startOffset }]
  await store.put(electionKey(election), Buffer.from(JSON.stringify({ crc: checksumOf(uncleanEpoch, epochs), uncleanEpoch, epochs })))
}

/** The leader's log at its election. Rejects with StoreError. */
export async function loadElection(store: ObjectStore, election: Election): Promise<History & { readonly uncleanEpoch: Epoch }> {
  const key = electionKey(election)
  const {
    crc,
    uncleanEpoch = NO_EPOCH,
    epochs = [],
  } = (parseStruct(fields, (await store.get(key)).toString()) as StructOf<typeof fields> | null) ?? {}
  const own = epochs.at(-1)
  if (own?.epoch !== election.leaderEpoch || crc !== checksumOf(uncleanEpoch, epochs)) throw new StoreError('corrupt', `${key} is corrupt`)
  return { uncleanEpoch, epochs, logStartOffset: 0, logEndOffset: own.startOffset }
}

/** The epoch counts first, because an unclean election can leave a longer, abandoned history. */
export function newestFirst(a: RemoteSegment, b: RemoteSegment): number {
  return b.lastEpoch - a.lastEpoch || b.endOffset - a.endOffset || b.uploaderEpoch - a.uploaderEpoch
}

/**
 * The election that defines the partition's history, or null if the newest segment does. It is `unknown` if a marker shows that a later
 * leader dropped records, but no object says which.
 */
export function decidingElection(
  newest: RemoteSegment | undefined,
  elections: readonly Election[],
  lostHistories: readonly { readonly beforeEpoch: Epoch }[],
): Election | 'unknown' | null {
  const uploadedEpoch = newest?.lastEpoch ?? NO_EPOCH
  const election = elections.findLast((it) => it.leaderEpoch > uploadedEpoch) ?? null
  return lostHistories.some((it) => it.beforeEpoch > (election?.leaderEpoch ?? uploadedEpoch)) ? 'unknown' : election
}

/** Whether the history has the segment's last record, and therefore all earlier ones. */
export function hasWholeSegment({ epochs, logEndOffset }: History, { endOffset, lastEpoch }: RemoteSegment): boolean {
  return endOffset <= logEndOffset && (epochs.findLast((it) => it.startOffset < endOffset)?.epoch ?? NO_EPOCH) === lastEpoch
}
