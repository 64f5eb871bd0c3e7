import { read, readSync } from 'node:fs'
import type { Socket } from 'node:net'
import type { FileRange, RangeVerification } from '../../../base/file-range.ts'
import { DiskError } from '../../../base/ports.ts'
import { runBlocking } from '../disk-errors.ts'
import type { KernelCalls } from './kernel-calls.ts'
import type { LentFile, Loan } from './loan.ts'

/** Takes about 0.2 ms. */
const callBytesMax = 1024 * 1024
/** Node reports that a socket has space again only by completing a write. A shorter write might still fit into the last packet. */
const waitingWriteBytes = 32 * 1024

export interface RangeSource {
  readonly calls: KernelCalls
  readonly lent: LentFile
  readonly loan: Loan
  readonly verification: RangeVerification
  onSent(socket: Socket, bytes: number): void
}

/** The descriptor is undocumented, and absent on Windows and after a close. */
export function descriptorOf(socket: Socket): number | null {
  const fd: unknown = Reflect.get(Object(Reflect.get(socket, '_handle')), 'fd')
  return typeof fd === 'number' && fd >= 0 ? fd : null
}

/** A file range and the progress of sending it. */
export class CachedRange implements FileRange {
  readonly kind = 'file-range'
  readonly length: number
  /** Bytes that were neither sent nor returned from `advance`. */
  remaining: number
  private readonly source: RangeSource
  private readonly position: number

  constructor(source: RangeSource, position: number, length: number) {
    this.source = source
    this.position = position
    this.length = this.remaining = length
  }

  /**
   * Sends the next part to a socket that has no pending write. Returns the bytes that must follow through the stream, which may be none.
   * Null means that the range is truncated, unreadable or corrupt, so the response cannot be completed.
   */
  advance(socket: Socket): Buffer | null | Promise<Buffer | null> {
    const { calls, lent, loan, verification } = this.source
    const file = lent.file.descriptor
    const target = descriptorOf(socket)
    if (file === null || target === null || lent.isTruncated) return null
    loan.onProgress()
    const from = this.position + this.length - this.remaining
    const length = Math.min(this.remaining, callBytesMax)
    if (!verification.isCurrent() || !calls.isCached(file, from, length)) return this.readAgain(file)
    try {
      return runBlocking('sendfile', lent.file.path, () => {
        const sent = calls.sendfile(target, file, from, length)
        this.source.onSent(socket, sent)
        const next = Buffer.allocUnsafe(Math.min(length - sent, waitingWriteBytes))
        this.remaining -= sent + next.length
        return readSync(file, next, 0, next.length, from + sent) === next.length ? next : null
      })
    } catch (error) {
      // The consumer's next fetch reads the file, and reports the error.
      if (error instanceof DiskError) return null
      throw error
    }
  }

  /** Call it once, when the range is sent or abandoned. */
  release(): void {
    this.source.loan.onReturned()
  }

  private async readAgain(file: number): Promise<Buffer | null> {
    const { lent, verification } = this.source
    const bytes = Buffer.allocUnsafe(this.length)
    const rest = bytes.subarray(this.length - this.remaining)
    this.remaining = 0
    const release = lent.file.retain()
    const isRead = await new Promise<boolean>((resolve) =>
      read(file, bytes, 0, bytes.length, this.position, (error, count) => resolve(error === null && count === bytes.length)),
    )
    release()
    return isRead && !lent.isTruncated && verification.repeat(bytes) ? rest : null
  }
}
