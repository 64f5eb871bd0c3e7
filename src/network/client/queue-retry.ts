// The offsets that `queue retry` commits. Tools and brokers both read them, to count the dead jobs.
import type { Epoch, Offset } from '../../base/units.ts'
import type { ReadEpoch } from './read-epochs.ts'

/** Parses the metadata of a committed offset. */
export function epochsIn(metadata: string): ReadEpoch[] {
  return [...metadata.matchAll(/epoch (\d{1,9}) from (\d+)/g)].map(([, epoch, offset]) => ({
    epoch: Number(epoch),
    offset: Number(offset),
  }))
}

/**
 * The offset up to which the log still is the one that the retry read (KIP-279). It is 0 if the two have no known epoch in common.
 * `endOf` returns null if the log lacks the epoch.
 */
export async function commonEnd(
  committed: Offset,
  epochs: readonly ReadEpoch[],
  endOf: (epoch: Epoch) => Offset | null | Promise<Offset | null>,
): Promise<Offset> {
  if (epochs.length === 0) return committed
  let readEnd = committed
  for (const { epoch, offset } of epochs.toReversed()) {
    const end = await endOf(epoch)
    if (end !== null) return Math.min(readEnd, end)
    readEnd = Math.min(readEnd, offset)
  }
  return 0
}
