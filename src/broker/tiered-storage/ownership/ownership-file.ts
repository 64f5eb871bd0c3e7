import { DiskError, type Ports } from '../../../base/ports.ts'
import type { LogDirectory } from '../../../log/log-directory.ts'
import { verifiedLine, withChecksum } from '../../../log/remote/claims.ts'
import { hasLaterClaims, type Ownership, parseOwnership } from '../../../metadata/bucket-ownership.ts'

const fileName = '.odradek_remote_claim'

/**
 * The latest claim that the logs in one directory may depend on. Metadata that has gone back in time lacks it, and would take those logs'
 * remote segments for another history's.
 */
export class OwnershipFile {
  stored = parseOwnership('')
  private readonly disk: Ports['disk']
  private readonly path: string
  private writing: Promise<void> | null = null
  private hasWaiter = false

  constructor(disk: Ports['disk'], directory: Pick<LogDirectory, 'path' | 'readSmall'>) {
    this.disk = disk
    this.path = `${directory.path}/${fileName}`
    const content = directory.readSmall(fileName)
    if (content !== null) this.stored = parseOwnership(verifiedLine(content))
  }

  /** Starts a write unless one is in progress. The next call repeats a failed write. */
  maybeWrite(ownership: Ownership): void {
    if (hasLaterClaims(ownership, this.stored) || ownership.generation > this.stored.generation)
      this.writing ??= this.replace(ownership).finally(() => (this.writing = null))
  }

  /** Resolves when the file has these claims, or the write has failed. Resolves at once while an earlier call waits for a hung disk. */
  async write(ownership: Ownership): Promise<void> {
    if (this.hasWaiter) return
    this.hasWaiter = true
    try {
      await this.writing
      this.maybeWrite(ownership)
      await this.writing
    } finally {
      this.hasWaiter = false
    }
  }

  private async replace(ownership: Ownership): Promise<void> {
    try {
      await this.disk.replaceSmall(this.path, withChecksum(JSON.stringify(ownership)))
      this.stored = ownership
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
    }
  }
}
