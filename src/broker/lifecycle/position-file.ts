import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import { DiskError, type Ports, type Timer } from '../../base/ports.ts'
import { type Millis, NO_OFFSET, type Offset } from '../../base/units.ts'
import { withFile } from '../../base/with-file.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import { formatPosition, type TimelinePosition, parsePosition } from '../../metadata/timeline.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'

export const positionFileName = '.odradek_metadata_position'

/** Less than a sector, so a write is atomic. */
const fileBytes = 128
/** A burst of metadata shares one fsync. */
const syncDelayMs: Millis = 100
const warningIntervalMs: Millis = 60_000

/**
 * The position of the last metadata that the broker has acted on, in one log directory. It is written in place before the broker acts, so
 * it survives a crash of the process and needs no free space. The fsync follows in the background, and nothing waits for it. A position that
 * is missing or too old never causes a false conflict.
 */
export class PositionFile {
  /** The offset of the last position that this process has written. */
  writtenOffset: Offset = NO_OFFSET
  private readonly ports: Pick<Ports, 'clock' | 'disk' | 'log'>
  private readonly directory: LogDirectory
  private readonly path: string
  private readonly warnings = new LogRateLimiter(warningIntervalMs)
  private timer: Timer | null = null
  private syncing: Promise<void> | null = null
  private isDirty = false
  private isNameDurable = false
  private isClosed = false

  constructor(ports: Pick<Ports, 'clock' | 'disk' | 'log'>, directory: LogDirectory) {
    this.ports = ports
    this.directory = directory
    this.path = `${directory.path}/${positionFileName}`
  }

  /** Null if the file is missing or corrupt, or if the directory has no logs that other metadata could harm. */
  read(): TimelinePosition | null {
    const { logs, closed, corrupt } = this.directory
    if (logs.size + closed.size + corrupt.size === 0) return null
    const text = this.directory.readSmall(positionFileName)?.toString() ?? ''
    const position = parsePosition(text.split('\n')[0] ?? '')
    return position !== null && contentOf(position) === text ? position : null
  }

  write(position: TimelinePosition): void {
    if (this.isClosed || this.directory.failure !== null) return
    try {
      withFile(this.ports.disk, this.path, { create: true }, (file) => file.write(0, [Buffer.from(contentOf(position))]))
    } catch (error) {
      return this.onFailed(error)
    }
    this.writtenOffset = position.offset
    this.isDirty = true
    this.maybeScheduleSync()
  }

  /** Resolves when the last position is durable, or has failed to be. */
  async close(): Promise<void> {
    this.isClosed = true
    this.timer?.cancel()
    await this.syncing
    if (this.isDirty) await this.sync()
  }

  private maybeScheduleSync(): void {
    if (!this.isDirty || this.isClosed || this.syncing !== null) return
    this.timer ??= this.ports.clock.after(syncDelayMs, () => {
      this.timer = null
      this.syncing = this.sync().then(() => {
        this.syncing = null
        this.maybeScheduleSync()
      })
    })
  }

  private async sync(): Promise<void> {
    const { disk } = this.ports
    this.isDirty = false
    if (this.directory.failure !== null) return
    try {
      const file = disk.open(this.path, { create: false })
      await file.sync().finally(() => file.close())
      if (!this.isNameDurable) await disk.syncDirectory(this.directory.path)
      this.isNameDurable = true
    } catch (error) {
      this.onFailed(error)
    }
  }

  private onFailed(error: unknown): void {
    if (!(error instanceof DiskError)) throw error
    if (!this.warnings.admit(this.ports.clock.mono())) return
    const message = `Cannot write ${this.path}: ${error.message}. After a restart, this broker may not notice that recent metadata is lost.`
    this.ports.log.write('warn', 'metadata-position-failed', message)
  }
}

function contentOf(position: TimelinePosition): string {
  const line = formatPosition(position)
  return `${`${line}\n${crc32c(Buffer.from(line))}`.padEnd(fileBytes - 1)}\n`
}
