import { DiskError, type Ports } from '../../../base/ports.ts'
import { verifiedLine, withChecksum } from '../../../log/remote/claims.ts'
import { isAhead } from '../../../log/remote/lineage.ts'
import { type Ownership, parseOwnership } from '../../../metadata/bucket-ownership.ts'

const fileName = '.odradek_remote_claim'

/**
 * The latest claim that the logs in one directory may depend on. Metadata that has gone back in time lacks it, and would take those logs'
 * remote segments for another history's. Nothing waits for a write, because every log directory of the cluster has such a file.
 */
export class OwnershipFile {
  stored = parseOwnership('')
  private readonly disk: Ports['disk']
  private readonly path: string
  private isWriting = false

  constructor(disk: Ports['disk'], directory: string) {
    this.disk = disk
    this.path = `${directory}/${fileName}`
    try {
      if (disk.exists(this.path))
        this.stored = parseOwnership(verifiedLine(disk.descriptors.waitingIfShort(() => disk.readSmall(this.path))))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
    }
  }

  /** The next call repeats a failed write. */
  async maybeWrite(ownership: Ownership): Promise<void> {
    if (this.isWriting || !(isAhead(ownership, this.stored) || ownership.generation > this.stored.generation)) return
    this.isWriting = true
    try {
      await this.disk.replaceSmall(this.path, withChecksum(JSON.stringify(ownership)))
      this.stored = ownership
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
    } finally {
      this.isWriting = false
    }
  }
}
