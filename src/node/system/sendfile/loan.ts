import type { Millis } from '../../../base/units.ts'
import type { SystemFile } from '../file.ts'

/** A deleted file stays open until its ranges have made no progress for this long. It also ends the wait for a range that was dropped. */
const idleMsMax: Millis = 30_000

/** Keeps a file's descriptor open while ranges of it are unsent, so that they outlast its deletion or replacement. */
export class Loan {
  private unsent = 0
  private readonly timer: NodeJS.Timeout
  private release: (() => void) | null

  constructor(file: SystemFile, onEnded: () => void) {
    const releaseFile = file.retain()
    this.release = () => {
      onEnded()
      releaseFile()
    }
    this.timer = setTimeout(() => this.end(), idleMsMax).unref()
  }

  onLent(): void {
    this.unsent += 1
    this.onProgress()
  }

  onProgress(): void {
    if (this.release !== null) this.timer.refresh()
  }

  onReturned(): void {
    this.unsent -= 1
    if (this.unsent === 0) this.end()
  }

  private end(): void {
    const { release } = this
    this.release = null
    clearTimeout(this.timer)
    release?.()
  }
}

/** The ranges of one file since its last truncation. */
export interface LentFile {
  readonly file: SystemFile
  /** The device and the inode. A log can open the file again under another name, and then truncate it. */
  readonly identity: string
  /** The highest end of any range. */
  lentUntil: number
  isTruncated: boolean
}
