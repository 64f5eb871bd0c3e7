// The readable part of an encrypted manifest: the ids, times, sizes and checksums that `list`, `verify` and `prune` need without the
// passphrase. It has the shape of a manifest, with hidden names, no settings, and 0 for each offset. Pure.
//
// Each field is named here, and none is copied with a spread, so that a new field of the manifest is secret by default.
import { hiddenSelection, isHiddenName } from './hidden-names.ts'
import type { BackupObject, BackupPartition, Manifest } from './manifest.ts'
import type { RecordCipher } from './record-cipher.ts'
import { noSettings } from './settings-format.ts'
import { omissionsOf } from './stored-omissions.ts'
import { retryOffsetsOf, trimmedTopicsOf } from './trimming.ts'

/** Follows "is worse than another backup, because". */
const hiddenReason = 'of a loss whose description is encrypted'

export function outlineOf(manifest: Manifest, cipher: RecordCipher): Manifest {
  // After a change of the key, a manifest carries drops of which it knows only the hidden name.
  const hide = (name: string): string => (isHiddenName(name) ? name : cipher.hideName(name))
  const kinds = omissionsOf(manifest).map((it) => it.kind)
  const trimmed = new Set([...trimmedTopicsOf(manifest), ...retryOffsetsOf(manifest).map((it) => it.topic)])
  return {
    isOutline: true,
    version: manifest.version,
    id: manifest.id,
    clusterId: manifest.clusterId,
    startedAt: manifest.startedAt,
    cutAt: manifest.cutAt,
    selection: hiddenSelection(manifest.selection),
    copiedBytes: manifest.copiedBytes,
    followsId: manifest.followsId,
    worseThan: manifest.worseThan?.map(({ id, isUnrelated, lastedMs }) => ({ id, reason: hiddenReason, isUnrelated, lastedMs })),
    isFull: manifest.isFull,
    encryption: manifest.encryption,
    topics: manifest.topics.map(({ name, topicId, partitions }) => ({
      name: hide(name),
      topicId,
      replicationFactor: 1,
      configs: {},
      inherited: {},
      partitions: partitions.map(partitionOutline),
    })),
    groupOffsets: [],
    settings: noSettings,
    omissions: kinds,
    omissionDetails: kinds.map((kind) => ({ kind })),
    excluded: manifest.excluded?.map(hide),
    trimmed: [...trimmed].map(hide),
    formerTopics: manifest.formerTopics?.map(({ name, topicId, backupId }) => ({ name: hide(name), topicId, backupId })),
    drops: manifest.drops?.map(({ name, topicId, clusterId, kind, holderId, foundIn, foundAt, earlierHolderIds }) => ({
      name: hide(name),
      topicId,
      clusterId,
      kind,
      holderId,
      foundIn,
      foundAt,
      earlierHolderIds,
    })),
  }
}

function partitionOutline({ objects, isUnreadable }: BackupPartition): BackupPartition {
  return { logStartOffset: 0, endOffset: 0, objects: objects.map(objectOutline), abortedMarkers: [], continuation: null, isUnreadable }
}

function objectOutline({ key, sizeBytes, sha256, pack }: BackupObject): BackupObject {
  return { key, sizeBytes, sha256, baseOffset: 0, nextOffset: 0, pack }
}
