import { Prng } from '../../base/prng.ts'
import { ringPosition } from '../../log/journal/format.ts'
import { journalFileName } from '../../log/journal/files.ts'
import type { JournalLimits } from '../../log/journal/types.ts'
import { defaultLogConfig, type LogConfig } from '../../log/log-config.ts'
import { type DiskCall, MemoryDisk } from '../memory-disk.ts'
import { newPartition, type Operation, operations, type Partition, PartitionWorkload } from './partition-workload.ts'
import { directoryPaths, StorageProcess } from './storage-process.ts'

const processesPerRun = 8
const stepsPerPartition = 40
const topics: Readonly<Record<string, Partial<LogConfig>>> = {
  plain: {},
  compacted: { cleanupCompact: true, cleanupDelete: false },
  tiered: { remoteStorageEnable: true },
}

/** A process crashes shortly after a disk change of one kind, so that rare kinds get their share of crashes. */
const triggers = ['any change', 'group', 'header', 'version', 'replay', 'truncation', 'removal', 'shutdown'] as const
type Trigger = (typeof triggers)[number]
const triggerChances = {
  'any change': 0.002,
  group: 0.04,
  header: 0.2,
  version: 0.4,
  replay: 0.3,
  truncation: 0.7,
  removal: 0.1,
  shutdown: 0.03,
}

/** Runs two log directories with small journals through crashes and failed disk calls. Returns the count of each event. Throws if an invariant fails. */
export async function simulateJournal(seed: number): Promise<ReadonlyMap<string, number>> {
  const simulation = new JournalSimulation(new Prng(seed))
  try {
    await simulation.run()
  } catch (error) {
    throw new Error(`seed ${seed}: ${String(error)}\nafter: ${simulation.crashes.join(', ')}`, { cause: error })
  }
  return simulation.counts
}

class JournalSimulation {
  readonly counts = new Map<string, number>()
  readonly crashes: string[] = []
  private readonly disk = new MemoryDisk()
  private readonly prng: Prng
  private readonly limits: JournalLimits
  private readonly partitions: readonly Partition[]
  private readonly operations: readonly Operation[]
  private phase: 'startup' | 'running' | 'shutdown' = 'startup'

  constructor(prng: Prng) {
    this.prng = prng
    this.limits = {
      capacityBytes: prng.pick([32, 64, 64, 256]) * 1024,
      capacityBytesMax: prng.pick([0, 0, 128]) * 1024,
      entryBytesMax: prng.pick([2_000, 6_000]),
      groupBytesMax: prng.pick([8_192, 16_384]),
      activationCommits: 0,
    }
    const config = { ...defaultLogConfig, segmentBytes: prng.pick([4_000, 8_000, 100_000]), indexIntervalBytes: 300 }
    this.partitions = Object.entries(topics).map(([topic, own]) => newPartition(topic, { ...config, ...own }, prng))
    this.operations = operations.filter((it) => prng.chance(it === 'truncate' || it === 'shrink' ? 0.8 : 0.4))
    for (const path of directoryPaths) this.disk.makeDirectory(path)
    this.disk.syncDirectoryNow('')
    this.disk.syncsLate = true
  }

  async run(): Promise<void> {
    const { disk, prng } = this
    for (let i = 0; i < processesPerRun; i++) {
      const trigger = i > 0 && prng.chance(0.2) ? 'replay' : prng.pick(triggers)
      const hasCrashed = await this.runProcess(trigger, trigger === 'replay' || trigger === 'shutdown' ? prng.below(12) : stepsPerPartition)
      const isPowerLoss = prng.chance(0.7)
      if (isPowerLoss) {
        disk.crash(prng)
        for (const { expected } of this.partitions) expected.onPowerLoss()
      } else disk.kill()
      const crash = `${isPowerLoss ? 'power loss' : 'kill'} at ${hasCrashed ? trigger : 'end'}`
      this.crashes.push(crash)
      this.count(crash)
    }
    await this.runProcess(null, 0)
  }

  private readonly count = (event: string): void => void this.counts.set(event, (this.counts.get(event) ?? 0) + 1)

  /** Returns whether the process crashed before it finished its work. */
  private async runProcess(trigger: Trigger | null, steps: number): Promise<boolean> {
    const { prng, partitions } = this
    const process = new StorageProcess(this.disk, prng)
    const workloads = partitions.map((it) => new PartitionWorkload(process, it, prng, this.count))
    this.watchDisk((change) => {
      if (change === trigger && prng.chance(triggerChances[change])) process.crashAfter(prng.between(1, prng.pick([2, 12])))
    })
    const failingPhase = trigger === null ? null : prng.pick(['startup', 'running', null, null, null])
    const onFailed = (call: DiskCall): void => {
      this.crashes.push(`failed ${call}`)
      this.count(`failed ${call}`)
    }
    this.phase = 'startup'
    if (failingPhase === 'startup') process.failOneCall(0.02, onFailed)
    await process.run(() => process.open(this.limits, (topic) => partitions.find((it) => it.topic === topic)?.config ?? defaultLogConfig))
    this.phase = 'running'
    await process.run(() => Promise.all(workloads.map((it) => it.recover())))
    if (failingPhase === 'running') process.failOneCall(0.005, onFailed)
    await process.run(() => Promise.all([...workloads.map((it) => it.run(steps, this.operations)), this.runLogTasks(process, steps)]))
    this.phase = 'shutdown'
    if (trigger === 'shutdown') await process.run(() => Promise.all(process.directories.map((it) => it.closeCleanly(() => null, 1))))
    return process.hasCrashed
  }

  private async runLogTasks(process: StorageProcess, steps: number): Promise<void> {
    const { prng } = this
    for (let step = 0; step < 4 * steps; step++) {
      const directory = prng.pick(process.directories)
      if (prng.chance(0.05)) await directory.flushRolled()
      if (prng.chance(0.05)) await directory.writeCheckpoints(() => null)
      if (prng.chance(0.05)) await directory.removeDeleted()
      if (prng.chance(0.01)) directory.retireJournal()
      await process.pause()
    }
  }

  private watchDisk(onChange: (change: Trigger) => void): void {
    const { disk } = this
    disk.onChange = (action, path) => {
      onChange(this.phase === 'shutdown' ? 'shutdown' : 'any change')
      if (action === 'rename' && path.endsWith('.journaled')) onChange('truncation')
      const isRemoval = action === 'remove' || action === 'rename' || action === 'truncate'
      if (isRemoval && this.phase === 'running' && /(\.log|\.journaled|-0)$/.test(path)) onChange('removal')
    }
    disk.misdirect = (path, position, content) => {
      if (path.endsWith('meta.properties')) onChange('version')
      else if (path.endsWith(journalFileName) && content.readUInt32BE(0) !== 0) onChange(position < ringPosition ? 'header' : 'group')
      else if (path.endsWith('.log') && this.phase === 'startup') {
        const before = Buffer.alloc(content.length)
        disk.fileAt(path)?.read(position, before)
        if (!before.equals(content)) this.count('restored entry')
        onChange('replay')
      }
      return null
    }
  }
}
