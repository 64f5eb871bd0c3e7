import type { LogPorts } from '../options.ts'
import { type Offset, partitionName } from '../../base/units.ts'
import { CheckpointError, type CheckpointedOffset, formatOffsets, parseOffsets } from '../checkpoints.ts'

const fileName = 'cleaner-offset-checkpoint'

/**
 * The cleaned offset of each log in a log directory (LogCleanerManager.allCleanerCheckpoints). An entry must never be too high: if a dirty
 * range counted as clean, a tombstone could be removed before the value that it deletes. An entry is therefore lowered durably before a
 * truncation, dropped before another log reuses the name, and raised only after the cleaned segments are durable.
 */
export class CleanerCheckpoint {
  private readonly ports: LogPorts
  private readonly path: string
  private readonly hasLog: (name: string) => boolean
  private readonly entries = new Map<string, CheckpointedOffset>()
  private writing: Promise<void> = Promise.resolve()
  /** The write that has not started yet. It covers every entry that is raised until then. */
  private queued: Promise<void> | null = null
  private changes = 0

  /** `hasLog` reports whether the directory holds a log of that name, open or not. Other entries are left out of the file. */
  constructor(ports: LogPorts, directory: string, hasLog: (name: string) => boolean) {
    this.ports = ports
    this.hasLog = hasLog
    this.path = `${directory}/${fileName}`
  }

  /** Reads the file at startup. Throws DiskError. */
  load(): void {
    const { disk, log } = this.ports
    this.entries.clear()
    if (!disk.exists(this.path)) return
    try {
      for (const entry of parseOffsets(disk.readSmall(this.path).toString()))
        this.entries.set(partitionName(entry.topic, entry.partition), entry)
    } catch (error) {
      if (!(error instanceof CheckpointError)) throw error
      log.write(
        'warn',
        'checkpoint-unreadable',
        `Cannot parse ${this.path}: ${error.message}. Treating all logs in this directory as dirty.`,
      )
    }
  }

  /** Returns null if no part of the log is known to be clean. */
  offsetOf(name: string): Offset | null {
    return this.entries.get(name)?.offset ?? null
  }

  /** Records the result of a cleaning pass. The entry is durable when the promise resolves. Rejects with DiskError. */
  raise(entry: CheckpointedOffset): Promise<void> {
    this.entries.set(partitionName(entry.topic, entry.partition), entry)
    this.queued ??= this.writing.then(() => this.write())
    this.writing = this.queued.catch(() => undefined)
    return this.queued
  }

  /** Call this before a truncation. Throws DiskError. */
  lower(name: string, offset: Offset): void {
    const known = this.entries.get(name)
    if (known === undefined || known.offset <= offset) return
    this.entries.set(name, { ...known, offset })
    this.writeNow()
  }

  /** Call this before another log reuses the name. Throws DiskError. */
  drop(name: string): void {
    if (this.entries.delete(name)) this.writeNow()
  }

  private async write(): Promise<void> {
    const { changes } = this
    this.queued = null
    await this.ports.disk.replaceSmall(this.path, this.text())
    // This write may have overwritten an entry that was lowered in the meantime.
    if (this.changes !== changes) this.writeNow()
  }

  private writeNow(): void {
    this.changes += 1
    this.ports.disk.replaceSmallSync(this.path, this.text())
  }

  private text(): string {
    return formatOffsets([...this.entries].filter(([name]) => this.hasLog(name)).map(([, entry]) => entry))
  }
}
