import { isOutOfFiles } from '../../base/ports.ts'
import { sleep } from '../../base/time-slices.ts'
import type { Millis } from '../../base/units.ts'
import type { LogPorts } from '../options.ts'
import { replayJournal } from './replay.ts'
import { corruptFileName, findJournal, renameJournal, type SetAsideJournal, setAsideJournals, setJournalAside } from './files.ts'
import type { MarkedLogs } from './marked-logs.ts'
import { clearReplay } from './version-guard.ts'

const retryMs: Millis = 200
const setAsideMs: Millis = 7 * 24 * 3_600_000

/**
 * A broker's replay of one log directory. Damage must reach the controller, however often the broker restarts before it registers. Until
 * then the directory keeps `version=J`, and the journal has a name that every start takes for damage.
 */
export class JournalRecovery {
  /** Valid after `replay`. */
  setAside: readonly SetAsideJournal[] = []
  private readonly ports: LogPorts
  private readonly directory: string
  private readonly isAbandoned: () => boolean
  private unreported: string | null = null
  private clearing: Promise<void> | null = null

  constructor(ports: LogPorts, directory: string, isAbandoned: () => boolean) {
    this.ports = ports
    this.directory = directory
    this.isAbandoned = isAbandoned
  }

  /** Why acknowledged records may be missing. Null after `onRegistered`. */
  get damage(): string | null {
    return this.unreported
  }

  /** Rejects with DiskError or DirectoryProblem. No log may be loaded then. */
  replay(logs: MarkedLogs): Promise<void> {
    const { ports, directory } = this
    const { disk } = ports
    return this.withRetries(async () => {
      const { damage } = await replayJournal(ports, directory, this.isAbandoned, logs)
      this.setAside = setAsideJournals(disk, directory)
      if (damage === null || this.isAbandoned()) return
      this.unreported = damage
      ports.log.write(
        'error',
        'journal-corrupt',
        `The journal of ${directory} is corrupt: ${damage}. Acknowledged records may be missing here, and a partition without another replica can lose them. Check the disk, or whether this directory is an incomplete copy.`,
      )
      // Loading changes the segments, so the entries must never overwrite them again.
      const path = findJournal(disk, directory)
      if (path !== undefined) renameJournal(disk, directory, path, corruptFileName)
      await disk.syncDirectory(directory)
    })
  }

  /** Rejects with DiskError. */
  async onRegistered(): Promise<void> {
    if (this.unreported === null) return
    this.clearing ??= this.withRetries(() => this.setDamagedAside())
    await this.clearing
    this.unreported = null
  }

  private async setDamagedAside(): Promise<void> {
    const { directory } = this
    const { clock, disk } = this.ports
    const path = `${directory}/${corruptFileName}`
    await clearReplay(disk, directory)
    if (this.isAbandoned() || !disk.exists(path)) return
    const since = clock.wall()
    if (disk.sizeOf(path) === 0) disk.remove(path)
    else this.setAside = [...this.setAside, { path: setJournalAside(disk, directory, path, since), since }]
    await disk.syncDirectory(directory)
  }

  /** Throws DiskError. */
  removeExpired(): void {
    const { clock, disk, log } = this.ports
    for (const expired of this.setAside.filter((it) => clock.wall() - it.since > setAsideMs)) {
      disk.remove(expired.path)
      this.setAside = this.setAside.filter((it) => it !== expired)
      log.write('info', 'journal-discarded', `Deleted ${expired.path}, seven days after it was set aside.`)
    }
  }

  /** Waits for the write of `onRegistered`, if there is one. Rejects with DiskError. */
  async close(): Promise<void> {
    await this.clearing
  }

  private async withRetries(work: () => Promise<void>): Promise<void> {
    while (!this.isAbandoned()) {
      try {
        return await work()
      } catch (error) {
        if (!isOutOfFiles(error)) throw error
        await sleep(this.ports.clock, retryMs)
      }
    }
  }
}
