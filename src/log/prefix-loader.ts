import { NO_EPOCH } from '../base/units.ts'
import type { EpochStart } from './leader-epoch-cache.ts'
import { createPrefixMarker, decodePrefix, type LogPrefix, prefixFileName, removePrefixFiles } from './log-prefix.ts'
import type { LogPorts, PartitionLogOptions } from './options.ts'
import { CorruptLogError } from './outcomes.ts'
import type { ProducerSnapshots } from './producers/producer-snapshots.ts'
import { Segment } from './segments/segment.ts'

/** The other files of the log, before recovery. */
interface StoredLog {
  readonly segments: Segment[]
  readonly epochs: readonly EpochStart[] | null
  readonly snapshots: ProducerSnapshots
}

/**
 * Reads the prefix file, and completes the local deletion or the follower rebuild that wrote it. Returns null if the log start offset has
 * passed the prefix. Throws CorruptLogError, DiskError.
 */
export function loadPrefix(ports: LogPorts, options: PartitionLogOptions, stored: StoredLog): LogPrefix | null {
  const { disk, clock } = ports
  const { segments, snapshots } = stored
  const path = `${options.directory}/${prefixFileName}`
  const prefix = (disk.exists(path) ? decodePrefix(disk.readSmall(path)) : null) ?? rebuildPrefix(ports, path, stored)
  const { endOffset } = prefix
  while ((segments[0]?.baseOffset ?? Infinity) < endOffset) segments.shift()?.remove(disk)
  snapshots.removeBelow(endOffset)
  if (segments.length === 0) segments.push(Segment.create(options.shared.files, options.directory, endOffset, clock.wall(), true))
  if (Math.max(options.logStartOffset, prefix.logStartOffset) >= endOffset) {
    removePrefixFiles(disk, options.directory)
    return null
  }
  createPrefixMarker(disk, options.directory)
  return prefix
}

/** The epoch checkpoint and the first snapshot hold the same state, although they are not fsynced. The scrubber rewrites the file. */
function rebuildPrefix({ log }: LogPorts, path: string, { segments, epochs, snapshots }: StoredLog): LogPrefix {
  const endOffset = segments[0]?.baseOffset ?? 0
  const snapshot = snapshots.readNewest(endOffset)
  if (epochs?.[0] === undefined || epochs[0].startOffset >= endOffset || snapshot?.offset !== endOffset) {
    const reason = 'the file is missing or corrupt, and so are the remote leader epochs or the first producer snapshot'
    throw new CorruptLogError(path, 0, endOffset, reason)
  }
  log.write(
    'warn',
    'checkpoint-unreadable',
    `${path} is missing or corrupt. Using the leader epoch checkpoint and the producer snapshot instead.`,
  )
  return {
    logStartOffset: epochs[0].startOffset,
    endOffset,
    epochs: epochs.filter((it) => it.startOffset < endOffset),
    producerSnapshot: snapshot.bytes,
  }
}

/** The epochs of the prefix, followed by the later ones of the epoch checkpoint, which may be stale or lost. */
export function withPrefixEpochs(prefix: LogPrefix | null, checkpointed: readonly EpochStart[]): readonly EpochStart[] {
  if (prefix === null) return checkpointed
  const lastEpoch = prefix.epochs.at(-1)?.epoch ?? NO_EPOCH
  return [...prefix.epochs, ...checkpointed.filter((it) => it.startOffset >= prefix.endOffset && it.epoch > lastEpoch)]
}
