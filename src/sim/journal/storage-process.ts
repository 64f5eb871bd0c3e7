import assert from 'node:assert/strict'
import { DiskError } from '../../base/ports.ts'
import type { Prng } from '../../base/prng.ts'
import type { JournalLimits } from '../../log/journal/types.ts'
import type { LogConfig } from '../../log/log-config.ts'
import { LogDirectory } from '../../log/log-directory.ts'
import { OpenFiles } from '../../log/open-files.ts'
import { TailBudget } from '../../log/tail.ts'
import { failOneCall, stopFailingCalls } from '../call-faults.ts'
import { silentLog } from '../log-world.ts'
import { ManualClock } from '../manual-clock.ts'
import type { DiskCall, MemoryDisk } from '../memory-disk.ts'

export const directoryPaths = ['a', 'b'] as const

const runMsMax = 60_000

/** One process, from its start to its crash. It has its own clock, so none of its work continues after the crash. */
export class StorageProcess {
  readonly clock = new ManualClock()
  readonly directories: LogDirectory[] = []
  private readonly disk: MemoryDisk
  private readonly prng: Prng
  private readonly errors: unknown[] = []
  private crashAt = Infinity
  private tasks = 0
  private hasFailedCall = false

  constructor(disk: MemoryDisk, prng: Prng) {
    this.disk = disk
    this.prng = prng
    disk.completion = () => this.pause()
    stopFailingCalls(disk)
  }

  get hasCrashed(): boolean {
    return this.disk.changes >= this.crashAt
  }

  /** Crashes after this many further disk changes, unless an earlier crash is scheduled. */
  crashAfter(changes: number): void {
    this.crashAt = Math.min(this.crashAt, this.disk.changes + changes)
    this.disk.crashAfter(this.crashAt, this.prng.pick([0, 0, 1, 3]))
  }

  /** Fails one disk call. The process ends if the error reaches it, and otherwise continues as if the disk had worked. */
  failOneCall(rate: number, onFailed: (call: DiskCall) => void): void {
    failOneCall(this.disk, this.prng, rate, (call) => {
      this.hasFailedCall = true
      onFailed(call)
    })
  }

  /** Waits for a random time. The occasional long wait lets other work overtake a disk call. */
  pause(): Promise<void> {
    const delay = this.prng.fraction() * (this.prng.chance(0.05) ? 20 : 2)
    return new Promise((resolve) => this.clock.after(delay, () => (this.hasCrashed ? undefined : resolve())))
  }

  async open(journal: JournalLimits, configOf: (topic: string) => LogConfig): Promise<void> {
    const { clock, disk, prng } = this
    const shared = { files: new OpenFiles(disk, 16), tail: new TailBudget({ tailBytesMax: 0, tailBytesPerLogMax: 0 }, disk) }
    for (const path of directoryPaths) {
      const directory = LogDirectory.open(
        { clock, disk, log: silentLog, entropy: prng },
        { path, shared, journal, producerIdExpirationMs: 86_400_000, openConcurrency: 2, onOffline: this.onError },
      )
      directory.format({ clusterId: 'cluster', nodeId: 1, directoryId: prng.uuid() })
      const { failed } = await directory.openAll(configOf)
      for (const { error } of failed) throw error
      assert.equal(directory.journalDamage, null, `S-5: a torn journal was mistaken for a corrupt one: ${directory.journalDamage}`)
      await directory.markRunning(1)
      this.directories.push(directory)
    }
  }

  /** Tracks concurrent work. An error before the crash fails the run. */
  spawn(work: Promise<unknown>): Promise<unknown> {
    this.tasks += 1
    return work.catch(this.onError).finally(() => (this.tasks -= 1))
  }

  private readonly onError = (error: unknown): void => {
    if (this.hasCrashed) return
    if (this.hasFailedCall && error instanceof DiskError) this.crashAfter(0)
    else this.errors.push(error)
  }

  /** Advances time until the crash, or until `work` and everything that it has spawned have finished. */
  async run(work: () => Promise<unknown>): Promise<void> {
    if (this.hasCrashed) return
    void this.spawn(work())
    const deadline = this.clock.mono() + runMsMax
    while (this.tasks > 0 && !this.hasCrashed && this.errors.length === 0) {
      assert.ok(this.clock.mono() < deadline, `${this.tasks} operations hang`)
      await this.clock.advance(10)
    }
    for (const error of this.errors) throw error
  }
}
