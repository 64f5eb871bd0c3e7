import { type Backoff, backoffMs } from '../../base/backoff.ts'
import { BoundedCache } from '../../base/bounded-cache.ts'
import { messageOf, printable, truncated } from '../../base/log-text.ts'
import type { Ports } from '../../base/ports.ts'
import { sleep, yieldToEventLoop } from '../../base/time-slices.ts'
import type { Millis, Offset } from '../../base/units.ts'
import { inMebibytes } from '../../config/memory-plan.ts'
import type { Dropped } from '../../coordinators/schemas/dropped.ts'
import type { SchemaRecord } from '../../coordinators/schemas/records.ts'
import { type RecordText, RegistryState } from '../../coordinators/schemas/registry-state.ts'
import { ErrorCode, isRetriable } from '../../protocol/errors.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import { takeBatches } from '../coordinators/log-loading.ts'
import { RestError } from './rest-error.ts'
import type { SyncResponse } from './schemas-leader.ts'
import { reasonOf, type SchemasTopic } from './schemas-topic.ts'

export interface Decision<Result> {
  readonly records: readonly SchemaRecord[]
  readonly result: Result
}

/** It can run several times. `newId` keeps returning one id, unless an import has taken it. */
export type Decide<Result> = (state: RegistryState, newId: () => Promise<number>) => Decision<Result> | Promise<Decision<Result>>

/** The replay of one generation of the log, up to `offset`. */
interface Replay {
  readonly generation: string
  readonly state: RegistryState
  offset: Offset
}

/** An append that may have been stored, although it was not acknowledged. */
interface Attempt {
  readonly offset: Offset
  readonly texts: readonly RecordText[]
  readonly onStored: () => void
}

const noTopic = ''
const noBatch = Buffer.alloc(0)
const retryBackoff: Backoff = { firstMs: 5, maxMs: 100 }
/** The time without progress. */
const readTimeoutMs: Millis = 5_000
const writeTimeoutMs: Millis = 20_000
const decompressedBytesMax = 8 * 1024 * 1024
const droppedCharsMax = 2_000
const loggedCharsMax = 2 * 1024 * 1024

/**
 * This broker's copy of the registry (decision 0150). The methods reject with RestError.
 *
 *  1. `read` returns a state with every write that any broker acknowledged before the call.
 *  2. A decision is appended only directly after the records on which it is based. Otherwise it is made again.
 *  3. At most one decision of a write is stored, and the write returns that decision's result.
 */
export class SchemaStore {
  private readonly ports: Pick<Ports, 'clock' | 'log'>
  private readonly topic: SchemasTopic
  private readonly bytesMax: number
  private readonly stopped: AbortSignal
  private complete = newReplay(noTopic)
  /** The same as `complete`, except while a new generation loads. */
  private latest = this.complete
  private readonly loggedEntries = new WeakSet<Dropped>()
  /** Each election reloads the topic, and must not repeat the warnings. */
  private readonly loggedMessages = new BoundedCache<string, true>(loggedCharsMax)
  private attempts: Attempt[] = []
  private runningRead: Promise<unknown> = Promise.resolve()
  private nextRead: Promise<RegistryState> | null = null
  private lastWrite: Promise<unknown> = Promise.resolve()

  constructor(ports: SchemaStore['ports'], topic: SchemasTopic, bytesMax: number, stopped: AbortSignal) {
    this.ports = ports
    this.topic = topic
    this.bytesMax = bytesMax
    this.stopped = stopped
  }

  /** It may be outdated. */
  get cached(): RegistryState {
    return this.complete.state
  }

  /** Concurrent callers share one round trip, but not one that began before their call. */
  read(): Promise<RegistryState> {
    if (this.nextRead !== null) return this.nextRead
    this.nextRead = this.runningRead.then(() => {
      this.nextRead = null
      return this.catchUp()
    })
    this.runningRead = this.nextRead.catch(() => {})
    return this.nextRead
  }

  /** One broker's writes run in order, so that they conflict only with those of other brokers. */
  write<Result>(decide: Decide<Result>): Promise<Decision<Result>> {
    const deadline = this.ports.clock.mono() + writeTimeoutMs
    const written = this.lastWrite.then(() => this.decideAndAppend(decide, deadline)).finally(() => (this.attempts = []))
    this.lastWrite = written.catch(() => {})
    return written
  }

  private async decideAndAppend<Result>(decide: Decide<Result>, deadline: Millis): Promise<Decision<Result>> {
    const { clock } = this.ports
    const stored: Decision<Result>[] = []
    let reservedId: number | null = null
    for (let failures = 0, conflicts = 0; clock.mono() < deadline;) {
      await this.read()
      if (stored[0] !== undefined) return stored[0]
      this.topic.requireWritable()
      // Concurrent reads can advance the state during the decision. The append then fails, because it has this position.
      const { generation, offset, state } = this.complete
      const decision = await decide(state, async () => {
        // Ids without the topic would look like a loss of schemas.
        if (generation === noTopic) await this.topic.create()
        if (reservedId === null || state.withId(reservedId).length > 0) reservedId = await this.topic.newId(state.highestId)
        return reservedId
      })
      const texts = decision.records.flatMap((it) => state.textsOf(it))
      if (texts.length === 0) return decision
      if (generation === noTopic) {
        await this.topic.create()
        continue
      }
      await this.admit(state, decision.records)
      const records = texts.map(({ key, value }) => ({ key: Buffer.from(key), value: value === null ? null : Buffer.from(value) }))
      this.attempts.push({ offset, texts, onStored: () => stored.push(decision) })
      const response = await this.topic.sync({ generation, offset, conflicts, batch: buildBatch({ timestamp: clock.wall() }, records) })
      if (response.errorCode === ErrorCode.NONE) return decision
      if (response.errorCode === ErrorCode.INVALID_UPDATE_VERSION) {
        this.attempts.pop()
        conflicts += 1
      } else await this.awaitRetry(response, (failures += 1), deadline)
    }
    throw new RestError('unavailable', `The change did not complete within ${writeTimeoutMs / 1000} s. It may still take effect.`)
  }

  private async admit(state: RegistryState, records: readonly SchemaRecord[]): Promise<void> {
    const ids = records.flatMap((it) => (it.keytype === 'SCHEMA' && it.value?.deleted === false ? it.value.id : []))
    const addsSubject = records.some(({ subject, value }) => subject !== null && value !== null && state.versionsOf(subject).length === 0)
    if (state.bytes >= this.bytesMax && (ids.length > 0 || addsSubject))
      throw new RestError('notPermitted', `The registry is full (${inMebibytes(this.bytesMax)}). Delete unused schemas permanently.`)
    await this.topic.markIdsUsed(Math.max(state.highestId, ...ids))
  }

  private async catchUp(): Promise<RegistryState> {
    const { highestId } = this.cached
    for (;;) {
      const response = await this.fetch()
      const generation = response?.generation ?? noTopic
      if (generation !== this.latest.generation) this.latest = newReplay(generation)
      if (response !== null) this.replay(response)
      if (response === null || response.nextOffset >= response.highWatermark) break
      await yieldToEventLoop(this.ports.clock)
    }
    this.complete = this.latest
    this.logDropped()
    // Clients now learn ids that a mirror link or another registry wrote. Reads do not wait for the controller; the next write does.
    if (this.cached.highestId > highestId) this.topic.markIdsUsed(this.cached.highestId).catch(() => {})
    return this.cached
  }

  /** Null if the topic does not exist. */
  private async fetch(): Promise<SyncResponse | null> {
    const deadline = this.ports.clock.mono() + readTimeoutMs
    const { generation, offset } = this.latest
    for (let failures = 0; await this.topic.exists(); failures += 1) {
      const response = await this.topic.sync({ generation, offset, conflicts: 0, batch: noBatch })
      if (response.errorCode === ErrorCode.NONE) return response
      await this.awaitRetry(response, failures, deadline)
    }
    return null
  }

  private async awaitRetry(response: SyncResponse, failures: number, deadline: Millis): Promise<void> {
    const { clock } = this.ports
    const message = `Cannot use the topic ${SCHEMAS_TOPIC}: ${reasonOf(response)}`
    if (response.errorCode === ErrorCode.MESSAGE_TOO_LARGE)
      throw new RestError('tooLarge', `The change exceeds max.message.bytes of the topic ${SCHEMAS_TOPIC}.`)
    if (!isRetriable(response.errorCode)) throw new RestError('storeFailed', message)
    await sleep(clock, backoffMs(retryBackoff, failures))
    if (this.stopped.aborted || clock.mono() >= deadline) throw new RestError('unavailable', message)
  }

  private replay({ batches, nextOffset }: SyncResponse): void {
    const { latest } = this
    takeBatches([batches], (header, bytes, at) => {
      // Only producers that bypass the registry, or brokers with more memory, can store this much.
      if (latest.state.bytes > 2 * this.bytesMax)
        throw new RestError(
          'storeFailed',
          `The topic ${SCHEMAS_TOPIC} has more than the ${inMebibytes(2 * this.bytesMax)} that this broker loads.`,
        )
      const texts = header.isControl ? [] : this.textsIn(bytes, at, header.baseOffset)
      for (const text of texts) latest.state.replay(text, header.baseOffset)
      this.attempts.find((it) => it.offset === header.baseOffset && JSON.stringify(it.texts) === JSON.stringify(texts))?.onStored()
      latest.offset = header.lastOffset + 1
    })
    latest.offset = nextOffset
  }

  private textsIn(bytes: Buffer, at: number, baseOffset: Offset): RecordText[] {
    try {
      return decodeRecords(bytes, at, decompressedBytesMax).map((it) => ({ key: String(it.key), value: it.value?.toString() ?? null }))
    } catch (error) {
      const owner = `the batch at offset ${baseOffset}`
      this.latest.state.setDropped(owner, { owner, reason: messageOf(error), isWholeRecord: true }, baseOffset)
      return []
    }
  }

  /** Runs after a complete read, because a later record can replace one that is not usable. */
  private logDropped(): void {
    const entries = [...this.cached.dropped.values()].filter((it) => !this.loggedEntries.has(it))
    for (const [owner, ofOwner] of Map.groupBy(entries, (it) => it.owner)) {
      const reasons = truncated(ofOwner.map((it) => it.reason).join('; '), droppedCharsMax)
      const message = printable(`The schema registry skips data of ${owner} in ${SCHEMAS_TOPIC}: ${reasons}.`)
      const offset = ofOwner.reduce((first, it) => Math.min(first, it.offset), Infinity)
      if (this.loggedMessages.get(message) === undefined) this.ports.log.write('warn', 'schema-record-skipped', message, { offset })
      this.loggedMessages.set(message, true, message.length)
    }
    for (const it of entries) this.loggedEntries.add(it)
  }
}

function newReplay(generation: string): Replay {
  return { generation, state: new RegistryState(), offset: 0 }
}
