// Writes and reads the three objects of a segment. Every downloaded byte is verified. All functions reject with StoreError.
import type { Int64 } from '../../base/int64.ts'
import { type ObjectRange, type ObjectStore, StoreError, type StreamedBody } from '../../base/object-store.ts'
import { NO_EPOCH, type Offset, type Timestamp } from '../../base/units.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { EpochStart } from '../leader-epoch-cache.ts'
import type { AbortedTransaction } from '../outcomes.ts'
import { decodeManifest, encodeManifest, type Manifest } from './manifest.ts'
import { dataKey, indexesKey, manifestKey, type RemoteSegment, type Upload } from './object-names.ts'
import { type Chunk, ChunkBuilder, encodeIndexes, SegmentIndexes } from './segment-indexes.ts'

/** The size of one ranged request, unless a single batch is larger. */
export const downloadBytesMax = 4 * 1024 * 1024

export interface SegmentSource extends Upload {
  /** The base offset of the next segment. */
  readonly endOffset: Offset
  readonly data: StreamedBody
  readonly epochs: readonly EpochStart[]
  readonly aborted: readonly AbortedTransaction[]
  readonly producerSnapshot: Buffer
  /** The last arrival of a record, if it is known. */
  readonly arrivedAt?: Timestamp | null
  /** By the broker's clock. */
  readonly uploadedAt?: Timestamp
  /** Set if an earlier attempt has stored the data object. */
  readonly storedChunks?: readonly Chunk[] | undefined
  /** Wraps each pass of the store over the data. It may divide and delay the pieces. */
  readonly pace?: (pieces: AsyncIterable<Buffer>) => AsyncIterable<Buffer>
  /** Called before the manifest is written. It throws to abandon the upload. */
  beforeCommit?(): void
}

export async function uploadSegment(store: ObjectStore, source: SegmentSource): Promise<RemoteSegment> {
  const { folder, startOffset, uploaderEpoch, id, endOffset, data, producerSnapshot } = source
  const chunks = source.storedChunks ?? (await uploadData(store, source))
  const indexes = encodeIndexes(chunks, source.aborted)
  await store.put(indexesKey(source), Buffer.concat([indexes, producerSnapshot]))
  const epochs = source.epochs.filter((it) => it.startOffset < endOffset)
  const segment: RemoteSegment = {
    folder,
    startOffset,
    uploaderEpoch,
    id,
    endOffset,
    lastEpoch: epochs.at(-1)?.epoch ?? NO_EPOCH,
    sizeBytes: data.sizeBytes,
    indexesBytes: indexes.length + producerSnapshot.length,
    maxTimestamp: chunks.reduce<Int64>((max, it) => (it.maxTimestamp > max ? it.maxTimestamp : max), -1),
  }
  const manifest = {
    epochs,
    snapshotPosition: indexes.length,
    indexesCrc: crc32c(indexes),
    snapshotCrc: crc32c(producerSnapshot),
    arrivedAt: Math.ceil(source.arrivedAt ?? -1),
    uploadedAt: Math.ceil(source.uploadedAt ?? -1),
  }
  source.beforeCommit?.()
  await store.put(manifestKey(segment), encodeManifest(segment, manifest))
  return segment
}

async function uploadData(store: ObjectStore, source: SegmentSource): Promise<readonly Chunk[]> {
  const { sizeBytes } = source.data
  const { pace = (pieces) => pieces } = source
  let chunks: readonly Chunk[] = []
  async function* indexed(): AsyncIterable<Buffer> {
    const builder = new ChunkBuilder()
    let bytesLeft = sizeBytes
    for await (const piece of source.data.chunks()) {
      builder.add(piece)
      bytesLeft -= piece.length
      if (bytesLeft === 0) chunks = builder.finish()
      yield piece
    }
  }
  await store.put(dataKey(source), { sizeBytes, chunks: () => pace(chunks.length === 0 ? indexed() : source.data.chunks()) })
  if (sizeBytes > 0 && chunks.length === 0) throw new StoreError('corrupt', `${dataKey(source)} was acknowledged before it was complete`)
  return chunks
}

export async function loadManifest(store: ObjectStore, segment: RemoteSegment): Promise<Manifest> {
  const key = manifestKey(segment)
  const manifest = decodeManifest(segment, await store.get(key))
  if (manifest === 'unknown-version') throw new StoreError('unavailable', `${key} has a newer format; upgrade Odradek`)
  if (manifest === 'corrupt') throw checksumError(key, 0)
  return manifest
}

type DownloadTarget = Pick<ObjectRange, 'into' | 'signal'>

export async function loadIndexes(store: ObjectStore, segment: RemoteSegment, target?: DownloadTarget): Promise<SegmentIndexes> {
  const { snapshotPosition, indexesCrc } = await loadManifest(store, segment)
  return new SegmentIndexes(await getVerified(store, indexesKey(segment), 0, snapshotPosition, indexesCrc, target))
}

/** Checks the whole indexes object with one request. */
export async function verifyIndexes(store: ObjectStore, segment: RemoteSegment, manifest: Manifest): Promise<SegmentIndexes> {
  const { snapshotPosition, indexesCrc, snapshotCrc } = manifest
  const key = indexesKey(segment)
  const bytes = await store.get(key, { start: 0, length: segment.indexesBytes })
  if (crc32c(bytes.subarray(0, snapshotPosition)) !== indexesCrc) throw checksumError(key, 0)
  if (crc32c(bytes.subarray(snapshotPosition)) !== snapshotCrc) throw checksumError(key, snapshotPosition)
  return new SegmentIndexes(bytes.subarray(0, snapshotPosition))
}

/** The producer state at the segment's end, for `decodeProducers`. */
export function loadProducerSnapshot(store: ObjectStore, segment: RemoteSegment, manifest: Manifest): Promise<Buffer> {
  return getVerified(store, indexesKey(segment), manifest.snapshotPosition, segment.indexesBytes, manifest.snapshotCrc)
}

/** Downloads consecutive chunks with one request. The result ends before the first corrupt chunk, and has at least one chunk. */
export async function loadChunks(
  store: ObjectStore,
  segment: RemoteSegment,
  chunks: readonly Chunk[],
  target?: DownloadTarget,
): Promise<Buffer[]> {
  const start = chunks[0]?.position ?? 0
  const bytes = await store.get(dataKey(segment), { ...target, start, length: chunks.reduce((sum, it) => sum + it.sizeBytes, 0) })
  const verified: Buffer[] = []
  for (const { position, sizeBytes, crc } of chunks) {
    const chunk = bytes.subarray(position - start, position - start + sizeBytes)
    if (crc32c(chunk) !== crc) break
    verified.push(chunk)
  }
  if (verified.length === 0) throw checksumError(dataKey(segment), start)
  return verified
}

async function getVerified(
  store: ObjectStore,
  key: string,
  start: number,
  end: number,
  crc: number,
  target?: DownloadTarget,
): Promise<Buffer> {
  const bytes = await store.get(key, { ...target, start, length: end - start })
  if (crc32c(bytes) !== crc) throw checksumError(key, start)
  return bytes
}

function checksumError(key: string, position: number): StoreError {
  return new StoreError('corrupt', `${key} is corrupt: the bytes from position ${position} do not match their checksum`)
}
