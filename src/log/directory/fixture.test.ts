import type { Clock, DiskError } from '../../base/ports.ts'
import { silentLog, FixedClock } from '../../sim/log-world.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import { defaultLogConfig } from '../log-config.ts'
import { LogDirectory, type LogDirectoryOptions } from '../log-directory.ts'
import { OpenFiles } from '../open-files.ts'
import { TailBudget } from '../tail.ts'

export const topicId = 'AbCdEfGhIjKlMnOpQrStUv'
export const config = { ...defaultLogConfig, segmentBytes: 4096 }

/** A log directory on an in-memory disk that can be reopened. */
export class World {
  readonly disk: MemoryDisk
  readonly files: OpenFiles
  offline: DiskError | null = null

  constructor(disk = new MemoryDisk()) {
    this.disk = disk
    this.files = new OpenFiles(disk, 50)
    this.disk.makeDirectory('data')
    void this.disk.syncDirectory('')
  }

  open(options: Partial<LogDirectoryOptions> = {}, clock: Clock = new FixedClock()): LogDirectory {
    return LogDirectory.open(
      { clock, disk: this.disk, log: silentLog },
      {
        path: 'data',
        shared: { files: this.files, tail: new TailBudget({ tailBytesMax: 1 << 20, tailBytesPerLogMax: 1 << 18 }, this.disk) },
        producerIdExpirationMs: 86_400_000,
        openConcurrency: 4,
        onOffline: (error) => (this.offline = error),
        ...options,
      },
    )
  }

  async opened(): Promise<LogDirectory> {
    const directory = this.open()
    await directory.openAll(() => config)
    return directory
  }
}
