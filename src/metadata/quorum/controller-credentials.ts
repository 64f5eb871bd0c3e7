import { type Disk, DiskError } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import type { ClusterImage } from '../image.ts'
import { decodeRecord } from '../record-frame.ts'
import { SecurityImage } from '../security-image.ts'
import { recordTypes } from '../record-types.ts'
import type { UserScramCredentialRecord } from '../records/security.ts'
import { MalformedError } from '../../protocol/reader.ts'
import { readBootstrap } from './bootstrap.ts'
import { batchesIn, eachValueOf } from './metadata-batch.ts'
import { metadataTopic } from './metadata-log.ts'
import { readStoredBatches } from './stored-batches.ts'

/** A record's second byte is its type, for all types below 128. */
const typeAtByte = 1
const scramTypes: ReadonlySet<number | undefined> = new Set([
  recordTypes.userScramCredential.apiKey,
  recordTypes.removeUserScramCredential.apiKey,
])

interface ReplayProgress {
  readonly image: ClusterImage
  readonly committedOffset: Offset
}

/**
 * The SCRAM credentials of a controller listener. Voters must authenticate each other before the quorum has a leader, and so before any
 * record is known to be committed. Until the image contains the log that the voter started with, the credentials come from its files.
 */
export class ControllerCredentials {
  private readonly disk: Disk
  private readonly metadataLogDir: string | null
  private readonly replay: ReplayProgress
  private log: { readonly logEndOffset: Offset } | null = null
  private endOffsetAtStart: Offset = Infinity
  private stored: SecurityImage | null = null

  /** `metadataLogDir` is null over ZooKeeper, where the active controller loads the metadata without other nodes. */
  constructor(disk: Disk, metadataLogDir: string | null, replay: ReplayProgress) {
    this.disk = disk
    this.metadataLogDir = metadataLogDir
    this.replay = replay
  }

  onLogOpened(log: { readonly logEndOffset: Offset }): void {
    this.log = log
    this.endOffsetAtStart = log.logEndOffset
  }

  /** A newer record may change a credential. The files are needed again whenever the image is rebuilt. */
  onCommitted(lastOffset: Offset): void {
    if (lastOffset >= this.endOffsetAtStart) this.stored = null
  }

  lookUp(user: string, mechanism: number): UserScramCredentialRecord | undefined {
    const { image, committedOffset } = this.replay
    // The log may have been truncated since the start.
    const needed = Math.min(this.endOffsetAtStart, this.log?.logEndOffset ?? Infinity)
    if (this.metadataLogDir === null || (image.features.isBootstrapped && committedOffset >= needed))
      return image.security.scramCredential(user, mechanism)
    try {
      this.stored ??= readStoredCredentials(this.disk, this.metadataLogDir)
    } catch (error) {
      // The voter reports or repairs a corrupt log when it opens the log. Until then nobody can log in.
      if (!(error instanceof MalformedError) && !(error instanceof DiskError)) throw error
    }
    return this.stored?.scramCredential(user, mechanism)
  }
}

/** The bootstrap records count only while the log has no metadata records. @throws DiskError, MalformedError */
function readStoredCredentials(disk: Disk, metadataLogDir: string): SecurityImage {
  const credentials = new SecurityImage()
  let recordCount = 0
  const apply = (value: Buffer): void => {
    recordCount += 1
    if (!scramTypes.has(value[typeAtByte])) return
    // The copy keeps a credential from holding a whole chunk of the file in memory.
    const { type, message } = decodeRecord(Buffer.from(value))
    if (type === 'userScramCredential') credentials.setScram(message)
    else if (type === 'removeUserScramCredential') credentials.removeScram(message)
  }
  readStoredBatches(disk, `${metadataLogDir}/${metadataTopic}-0`, (bytes) => {
    for (const batch of batchesIn(bytes)) for (const value of eachValueOf(batch)) apply(value)
  })
  if (recordCount === 0) for (const value of readBootstrap(disk, metadataLogDir) ?? []) apply(value)
  return credentials
}
