// A backup location in simulated time, with runs that need no cluster.
import { sleep } from '../../base/time-slices.ts'
import { Prng } from '../../base/prng.ts'
import { hasSettled, ManualClock } from '../../sim/manual-clock.ts'
import { MemoryBucket } from '../../sim/tiered-storage/memory-bucket.ts'
import type { BackupTopic, Manifest } from './manifest.ts'
import { type BackupDeps, Repository } from './repository.ts'
import { BackupRun, type RunOptions } from './run.ts'
import { noSettings } from './settings-format.ts'

export const dayMs = 24 * 3_600_000
export const orders = { name: 'orders', topicId: 'b3JkZXJzLXRvcGljLWlkMA', replicationFactor: 3, configs: {}, inherited: {} }

export class Location {
  readonly clock = new ManualClock()
  readonly bucket = new MemoryBucket(this.clock)
  readonly store = this.bucket.open()
  readonly deps: BackupDeps
  readonly repository: Repository

  constructor(seed = 1) {
    this.deps = { ports: { clock: this.clock, entropy: new Prng(seed) }, sleep: (delayMs) => sleep(this.clock, delayMs) }
    this.repository = new Repository(this.store, this.deps)
  }

  async run<T>(work: Promise<T>, stepMs = 1_000): Promise<T> {
    const isSettled = hasSettled(work)
    while (!isSettled()) await this.clock.advance(stepMs)
    return work
  }

  start(options: Partial<RunOptions> = {}): Promise<BackupRun> {
    return BackupRun.start(this.repository, { clusterId: 'cluster', selection: null, ...options })
  }

  /** Adds one object of ten offsets to the previous copy, and drops all but the last `objectsMax`. */
  async copy(run: BackupRun, objectsMax = Infinity): Promise<BackupTopic[]> {
    const { endOffset: from = 0, objects: earlier = [] } = run.previous(orders, 0) ?? {}
    const objects = [...earlier, await run.putObject(Buffer.from(`${run.id} from ${from}`), from, from + 10)].slice(-objectsMax)
    const logStartOffset = objects[0]?.baseOffset ?? 0
    return [{ ...orders, partitions: [{ logStartOffset, endOffset: from + 10, objects, abortedMarkers: [], continuation: null }] }]
  }

  finish(run: BackupRun, topics: readonly BackupTopic[]): Promise<Manifest> {
    return run.finish({ cutAt: this.clock.wall(), copiedBytes: 0, topics, groupOffsets: [], settings: noSettings, omissions: [] })
  }

  async backUp(options: Partial<RunOptions> & { objectsMax?: number } = {}): Promise<Manifest> {
    const run = await this.run(this.start(options))
    return this.run(this.finish(run, await this.run(this.copy(run, options.objectsMax))))
  }
}
