import { isOutOfFiles, isOutOfSpace } from '../../base/ports.ts'
import { type Millis, type Offset, partitionName } from '../../base/units.ts'
import { placed, readOffsets } from '../checkpointed-offsets.ts'
import { type CheckpointedOffset, formatOffsets } from '../checkpoints.ts'
import type { HighWatermarkOf } from './directory-options.ts'
import type { LogPorts } from '../options.ts'
import type { PartitionLog } from '../partition-log.ts'
import type { CorruptLog } from './stray-logs.ts'

const fileNames = {
  recoveryPoints: 'recovery-point-offset-checkpoint',
  logStarts: 'log-start-offset-checkpoint',
  highWatermarks: 'replication-offset-checkpoint',
} as const

export type Checkpoint = keyof typeof fileNames

/** A file that says what is true is written again after so long: a disk that takes nothing any more shows on an idle broker too. */
const rewriteAfterMs: Millis = 60_000

const all = ['recoveryPoints', 'logStarts', 'highWatermarks'] as const satisfies readonly Checkpoint[]

/** An offset for each log; null: what is stored of it stays. */
interface Said {
  readonly logs: readonly PartitionLog[]
  readonly offsets: readonly (Offset | null)[]
}

interface Due {
  readonly checkpoint: Checkpoint
  readonly said: Said
}

/**
 * The checkpoint files of one log directory that speak of all its logs, by `topic-partition`.
 *
 * Invariants:
 * 1. A stored recovery point is never above what its log has on stable storage. It is therefore written only after flushes, and
 *    lowered before a truncation or a removal takes effect. Only that of a refused log may be, which does not open as it is.
 * 2. What is stored of a log stays for as long as the log is there, also where it did not open: by its recovery point the next start tells again what is rot, or
 *    lost, from a torn end.
 */
export class DirectoryCheckpoints {
  private readonly ports: LogPorts
  private readonly directory: string
  private readonly isThere: (name: string) => boolean
  /** What the files say. */
  private stored: Record<Checkpoint, Map<string, CheckpointedOffset>> = {
    recoveryPoints: new Map(),
    logStarts: new Map(),
    highWatermarks: new Map(),
  }
  /** What was last written, durably; nothing while it is being written. */
  private readonly written = new Map<Checkpoint, Said & { readonly at: Millis }>()
  /** Counts lowered recovery points, so that a write under way notices that it has become wrong. */
  private lowerings = 0

  /** `isThere`: the directory holds a log of that name, open or not. */
  constructor(ports: LogPorts, directory: string, isThere: (name: string) => boolean) {
    this.ports = ports
    this.isThere = isThere
    this.directory = directory
  }

  /** At the start of the directory. Throws DiskError. */
  load(): void {
    this.stored = {
      recoveryPoints: readOffsets(this.ports, this.pathOf('recoveryPoints')),
      logStarts: readOffsets(this.ports, this.pathOf('logStarts')),
      highWatermarks: readOffsets(this.ports, this.pathOf('highWatermarks')),
    }
  }

  offsetOf(checkpoint: Checkpoint, name: string): Offset | undefined {
    return this.stored[checkpoint].get(name)?.offset
  }

  /** All three say what is now, durably. Rejects with DiskError. */
  async write(logs: readonly PartitionLog[], highWatermarkOf: HighWatermarkOf): Promise<void> {
    const { lowerings } = this
    const due = [
      ...this.takeUp('recoveryPoints', logs, (log) => log.recoveryPoint),
      ...this.takeUp('logStarts', logs, (log) => log.logStartOffset),
      ...this.takeUp('highWatermarks', logs, highWatermarkOf),
    ]
    for (const { checkpoint, said } of due) {
      const at = this.ports.clock.mono()
      await this.ports.disk.replaceSmall(this.pathOf(checkpoint), this.textOf(checkpoint))
      if (this.lowerings === lowerings) this.written.set(checkpoint, { ...said, at })
    }
    if (this.lowerings !== lowerings) this.writeNow('recoveryPoints')
  }

  /** What is to be written, if it is not in the file already: at rest nothing is put into words, which with thousands of partitions was most of what a broker did then. */
  private takeUp(checkpoint: Checkpoint, logs: readonly PartitionLog[], offsetOf: HighWatermarkOf): readonly Due[] {
    const said = { logs, offsets: logs.map(offsetOf) }
    const last = this.written.get(checkpoint)
    if (last !== undefined && saysTheSame(last, said) && this.ports.clock.mono() - last.at < rewriteAfterMs) return []
    this.written.delete(checkpoint)
    const stored = this.stored[checkpoint]
    for (const name of stored.keys()) if (!this.isThere(name)) stored.delete(name)
    logs.forEach((log, at) => {
      const offset = said.offsets[at] ?? null
      if (offset !== null && stored.get(log.name)?.offset !== offset) stored.set(log.name, placed(log, offset))
    })
    return [{ checkpoint, said }]
  }

  /**
   * Logs were refused for what no process leaves that dies. A start after a loss of power could not know that any more, and would cut it as a torn end: it is to
   * find it below the recovery point, durably from now on; where there is no room, or no file to open, from the next checkpoint on. Throws DiskError.
   */
  noteRefused(refused: readonly CorruptLog[]): void {
    for (const { at, error } of refused) {
      const name = partitionName(at.topic, at.partition)
      const offset = Math.max(this.offsetOf('recoveryPoints', name) ?? 0, error.soundUntil + 1)
      this.stored.recoveryPoints.set(name, { ...at, offset })
    }
    try {
      if (refused.length > 0) this.writeNow('recoveryPoints')
    } catch (error) {
      if (!isOutOfSpace(error) && !isOutOfFiles(error)) throw error
    }
  }

  /** A stored recovery point above `recoveryPoint` would make the next start take a truncation for a loss. Throws DiskError. */
  lowerRecoveryPoint(name: string, recoveryPoint: Offset): void {
    const known = this.stored.recoveryPoints.get(name)
    if (known === undefined || known.offset <= recoveryPoint) return
    this.stored.recoveryPoints.set(name, { ...known, offset: recoveryPoint })
    this.lowerings += 1
    this.writeNow('recoveryPoints')
  }

  /** What is stored of a removed partition must not be taken for that of a new one of the same name. Throws DiskError. */
  drop(name: string): void {
    for (const checkpoint of all) {
      if ((this.offsetOf(checkpoint, name) ?? 0) === 0) continue
      for (const other of [...this.stored[checkpoint].keys()])
        if (other === name || !this.isThere(other)) this.stored[checkpoint].delete(other)
      this.lowerings += 1
      this.writeNow(checkpoint)
    }
  }

  private writeNow(checkpoint: Checkpoint): void {
    this.written.delete(checkpoint)
    this.ports.disk.replaceSmallSync(this.pathOf(checkpoint), this.textOf(checkpoint))
  }

  private textOf(checkpoint: Checkpoint): string {
    return formatOffsets([...this.stored[checkpoint].values()])
  }

  private pathOf(checkpoint: Checkpoint): string {
    return `${this.directory}/${fileNames[checkpoint]}`
  }
}

function saysTheSame(one: Said, other: Said): boolean {
  if (one.logs.length !== other.logs.length) return false
  return one.logs.every((log, at) => log === other.logs[at] && one.offsets[at] === other.offsets[at])
}
