import assert from 'node:assert/strict'
import { Prng } from '../../base/prng.ts'
import type { Offset } from '../../base/units.ts'
import { batchHeaders } from '../../protocol/records/batch-header.ts'
import { buildTestBatch, readAll, silentLog, FixedClock } from '../../sim/log-world.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import { defaultLogConfig, type LogConfig } from '../log-config.ts'
import { LogDirectory } from '../log-directory.ts'
import { OpenFiles } from '../open-files.ts'
import type { PartitionLog } from '../partition-log.ts'
import { producerAppendOf } from '../producers/producer-append.ts'
import { ProducerState } from '../producers/producer-state.ts'
import { TailBudget } from '../tail.ts'

const identity = { clusterId: 'cluster', nodeId: 1, directoryId: 'DirectoryIdDirectoryIA' }
const isShort = process.env['ODRADEK_TIER'] === 'integration'
/** The number of random power failures simulated at each crash point. */
export const powerSeeds = Number(process.env['CRASH_SEEDS'] ?? (isShort ? 1 : 3))
/** After every n-th crash point, recovery is also crashed at each of its own points. */
export const recoveryStride = Number(process.env['CRASH_STRIDE'] ?? (isShort ? 24 : 6))

export const topicId = 'AbCdEfGhIjKlMnOpQrStUv'
export const otherTopicId = 'BcDeFgHiJkLmNoPqRsTuVw'

export interface ExpectedBatch {
  readonly base: Offset
  readonly end: Offset
  readonly epoch: number
  readonly bytes: Buffer
}

/**
 * The expected content of one partition. After a crash the log may be any prefix of one of `versions` that reaches `durable`. A truncation
 * adds a version, because a power failure may undo it.
 */
export class ExpectedLog {
  versions: (readonly ExpectedBatch[])[] = [[]]
  /** The newest version survives a process crash up to this offset. */
  acknowledged: Offset = 0
  /** The newest version survives a power failure up to this offset. */
  durable: Offset = 0
  /** The lower and upper bounds of the log start offset after a crash. */
  startDurable: Offset = 0
  startAtMost: Offset = 0
  /** False once deletion has begun: the log may then be present or absent. */
  mustExist = true
  epoch = 1
  private readonly sequences = new Map<number, number>()

  get batches(): readonly ExpectedBatch[] {
    return this.versions.at(-1) ?? []
  }

  get end(): Offset {
    return this.batches.at(-1)?.end ?? this.startAtMost
  }

  append(
    log: PartitionLog,
    spec: {
      readonly records?: number
      readonly valueBytes?: number
      readonly producerId?: number
      readonly timestamp?: number
      /** Writes the batch in chunks of this size. */
      readonly chunkBytes?: number
    },
  ): void {
    const { records = 2, valueBytes = 60, producerId, timestamp = 1_000_000, chunkBytes = Infinity } = spec
    const baseSequence = this.sequences.get(producerId ?? -1) ?? 0
    const bytes = buildTestBatch({
      records,
      valueBytes,
      timestamp,
      ...(producerId === undefined ? {} : { producerId, baseSequence }),
      fill: this.end & 0xff,
    })
    while (!log.writeChunkAsLeader(bytes, this.epoch, timestamp, chunkBytes));
    const base = log.logEndOffset
    const batch = { base, end: base + records, epoch: this.epoch, bytes: stamped(bytes, base, this.epoch) }
    this.versions = [...this.versions.slice(0, -1), [...this.batches, batch]]
    const outcome = log.appendAsLeader(bytes, this.epoch, timestamp)
    assert.equal(outcome.kind, 'appended', JSON.stringify(outcome))
    if (producerId !== undefined) this.sequences.set(producerId, baseSequence + records)
    assert.ok(bytes.equals(batch.bytes))
    this.acknowledged = this.end
  }

  /** Call this before truncating the log. */
  truncates(offset: Offset): void {
    this.versions = [...this.versions, this.batches.filter((batch) => batch.end <= offset)]
    this.durable = Math.min(this.durable, this.end)
    this.acknowledged = Math.min(this.acknowledged, this.end)
    this.epoch += 1
    this.sequences.clear()
  }

  /** Call this before `truncateFullyAndStartAt(offset)`. */
  restartsAt(offset: Offset): void {
    this.truncates(-1)
    this.durable = 0
    this.acknowledged = 0
    this.startAtMost = Math.max(this.startAtMost, offset)
  }

  flushed(log: PartitionLog): void {
    assert.equal(log.flushedOffset, log.logEndOffset)
    this.durable = this.end
    this.versions = [this.batches]
  }
}

/** Returns a copy with the base offset and leader epoch that the log assigns. */
function stamped(bytes: Buffer, base: Offset, epoch: number): Buffer {
  const copy = Buffer.from(bytes)
  copy.writeBigInt64BE(BigInt(base), 0)
  copy.writeInt32BE(epoch, 12)
  return copy
}

/** A log directory on an in-memory disk that can be crashed and reopened. */
export class CrashWorld {
  readonly disk = new MemoryDisk()
  readonly clock = new FixedClock()
  readonly known = new Map<string, ExpectedLog>()
  readonly config: LogConfig
  private readonly configs = new Map<string, LogConfig>()
  private current: LogDirectory | null = null

  constructor(config: Partial<LogConfig>, configs: Readonly<Record<string, Partial<LogConfig>>> = {}) {
    this.config = { ...defaultLogConfig, segmentBytes: 2500, indexIntervalBytes: 200, ...config }
    for (const [topic, own] of Object.entries(configs)) this.configs.set(topic, { ...this.config, ...own })
    this.disk.makeDirectory('data')
    void this.disk.syncDirectory('')
  }

  get directory(): LogDirectory {
    assert.ok(this.current !== null)
    return this.current
  }

  configOf(topic: string): LogConfig {
    return this.configs.get(topic) ?? this.config
  }

  /** Rejects with DiskError if a scheduled crash interrupts the startup. */
  async open(): Promise<LogDirectory> {
    const directory = LogDirectory.open(
      { clock: this.clock, disk: this.disk, log: silentLog },
      {
        path: 'data',
        shared: { files: new OpenFiles(this.disk, 6), tail: new TailBudget({ tailBytesMax: 0, tailBytesPerLogMax: 0 }, this.disk) },
        producerIdExpirationMs: 86_400_000,
        openConcurrency: 2,
      },
    )
    directory.format(identity)
    const { failed } = await directory.openAll((topic) => this.configOf(topic))
    for (const { error } of failed) throw error
    this.current = directory
    return directory
  }

  async create(topic: string, id = topicId): Promise<PartitionLog> {
    const log = await this.directory.create(topic, 0, id, this.configOf(topic))
    return log
  }

  log(topic: string): PartitionLog {
    const log = this.directory.logs.get(`${topic}-0`)
    assert.ok(log !== undefined, `${topic}-0 is open`)
    return log
  }

  knownOf(topic: string): ExpectedLog {
    const known = this.known.get(topic) ?? new ExpectedLog()
    this.known.set(topic, known)
    return known
  }

  append(topic: string, spec: Parameters<ExpectedLog['append']>[1] = {}): void {
    this.knownOf(topic).append(this.log(topic), spec)
  }

  async flush(topic: string): Promise<void> {
    const log = this.log(topic)
    await log.flush()
    this.knownOf(topic).flushed(log)
  }

  /** Writes the checkpoint files, and records which log start offsets are now durable. */
  async checkpoint(): Promise<void> {
    const starts = [...this.known].map(([topic, known]) => [known, this.directory.logs.get(`${topic}-0`)?.logStartOffset] as const)
    await this.directory.writeCheckpoints((log) => log.flushedOffset)
    for (const [known, start] of starts) if (start !== undefined) known.startDurable = Math.max(known.startDurable, start)
  }

  /** Simulates a process crash or, with a seed, a power failure. */
  crash(seed: number | null): void {
    if (seed === null) this.disk.kill()
    else this.disk.crash(new Prng(seed))
    this.current = null
  }
}

/** Checks the invariants of a partition that was opened after a crash (S-1, S-3, S-9). */
export async function checkLog(log: PartitionLog, known: ExpectedLog, isProcessCrash: boolean): Promise<void> {
  const content = await readAll(log)
  const batches = [...batchHeaders(content)]
  assert.ok(log.logStartOffset >= known.startDurable, `log start offset ${log.logStartOffset} is below the durable ${known.startDurable}`)
  assert.ok(
    log.logStartOffset <= Math.max(known.startAtMost, known.startDurable),
    `log start offset ${log.logStartOffset} is above ${known.startAtMost}`,
  )
  const floor = isProcessCrash ? known.acknowledged : known.durable
  assert.ok(log.logEndOffset >= floor, `log end offset ${log.logEndOffset} is below the guaranteed ${floor}`)
  assert.ok(
    known.versions.some((version) => isPrefixOf(log, content, version)),
    `${log.logStartOffset} to ${log.logEndOffset} (${batches.length} batches) matches none of ${known.versions.length} versions`,
  )
  checkDerivedState(log, content)
}

/** Whether the content equals the version, from the batch that holds the log start offset up to a batch boundary. */
function isPrefixOf(log: PartitionLog, content: Buffer, version: readonly ExpectedBatch[]): boolean {
  const kept = version.filter((batch) => batch.end > log.logStartOffset && batch.end <= log.logEndOffset)
  const expected = Buffer.concat(kept.map((batch) => batch.bytes))
  return content.equals(expected) && (kept.length > 0 ? kept.at(-1)?.end === log.logEndOffset : log.logStartOffset === log.logEndOffset)
}

/**
 * Checks that the leader epochs match the batches, even if a crash has moved the log start offset back. If no batches were deleted, also
 * checks that the producer state matches them.
 */
function checkDerivedState(log: PartitionLog, content: Buffer): void {
  const producers = new ProducerState(86_400_000)
  const from = log.logStartOffset
  const epochs: { epoch: number; startOffset: Offset }[] = []
  for (const { at, header } of batchHeaders(content)) {
    const appended = producerAppendOf(header, content.subarray(at, at + header.sizeBytes))
    if (appended !== null) producers.apply(appended)
    if (header.lastOffset < from || epochs.at(-1)?.epoch === header.leaderEpoch) continue
    epochs.push({ epoch: header.leaderEpoch, startOffset: Math.max(header.baseOffset, from) })
  }
  if (content.length > 0) assert.deepEqual(log.describe()['epochs'], epochs)
  if (log.logStartOffset > 0) return
  const sorted = (list: ReturnType<PartitionLog['describeProducers']>): unknown => [...list].sort((a, b) => a.producerId - b.producerId)
  assert.deepEqual(sorted(log.describeProducers()), sorted(producers.describe()))
}
