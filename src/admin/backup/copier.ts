// Fetches partitions from their leaders, and uploads their batches. fetch-progress.ts decides when to wait and when to give up.
import { unreachable } from '../../base/assert.ts'
import { backoffMs } from '../../base/backoff.ts'
import { BytePacer } from '../../base/concurrency/byte-pacer.ts'
import { freeMemory } from '../../base/free-memory.ts'
import { chunked } from '../../base/grouped.ts'
import { sum } from '../../base/lists.ts'
import { type Millis, NO_UUID, partitionName, type Timestamp } from '../../base/units.ts'
import { neverCompacted } from '../../log/compaction/compaction-state.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, brokerError, isRetriableError } from '../../network/client/admin-error.ts'
import { earliestTimestamp, listOffsets, possiblyRemote } from '../../network/client/offsets.ts'
import { ClusterView, type Leader, unavailability } from '../../network/client/cluster-view.ts'
import { apis } from '../../protocol/apis.ts'
import { compactionStateField } from '../../protocol/compaction-state.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { FetchResponse } from '../../protocol/messages/fetch.ts'
import { realId } from '../../network/client/stand-in-ids.ts'
import { classifyFetch, classifyResult, fetchWaitMsMax, type Step } from './fetch-progress.ts'
import { packed } from './packs.ts'
import type { Fetched, FetchOutcome, PartitionCopy, Target } from './partition-copy.ts'
import type { BackupRun } from './run.ts'
import type { UnreadablePartitions } from './unreadable.ts'

export interface Job {
  readonly copy: PartitionCopy
  readonly target: Target
}

export interface CopierOptions {
  readonly clusterId: string
  /** 0 means no limit. */
  readonly bytesPerSecond: number
  readonly waitMsMax: Millis
  readonly upload: BackupRun['putPieces']
  readonly unreadable: UnreadablePartitions
  onProgress(): void
  onWaiting(reason: string): void
}

/** The jobs of one connection that have yet to end, with the number of fetches since each one last advanced. */
type OpenJobs = Map<Job, number>

interface Route {
  readonly job: Job
  readonly leader: Leader
}

type PartitionResult = FetchResponse['responses'][number]['partitions'][number]

/** One fetch response, with its partitions by name or by topic id. */
interface Received extends Pick<Fetched, 'sentAt' | 'receivedAt'> {
  readonly results: ReadonlyMap<string, PartitionResult>
  readonly responseBytes: number
  readonly throttleTimeMs: Millis
}

type Effect = Step & {
  readonly job: Job
  /** The copies of a response start again together, with one request for their log start offsets. */
  readonly needsRestart?: boolean
}

// Memory is bounded by `connections` responses, as much again in partial objects, `uploadingBytesMax` and `parkedBytesMax`.
const connections = 4
/** The size of a fetch and of an object. With its headers, a response fits a pooled block of 8 MiB. */
const objectBytesMax = 8_000_000
/** A response of this size becomes an object without being copied. */
const objectBytesMin = 3_000_000
const uploadingBytesMax = 40_000_000
const uploadsMax = 16
/** Small remainders wait for the next pass, so that a run adds one object to such a partition instead of one for each pass. */
const parkedBytesMax = 16_000_000
/** Partitions with fewer offsets to copy share their fetches. */
const smallOffsetsMax = 10_000
const partitionsPerFetchMax = 100
/** A throttled fetch covers this much time, and unused rate is kept as long. */
const burstMs: Millis = 500
const fetchWaitMsMin: Millis = 500
const quietWaitMs: Millis = 2_000
/** For one partition in one pass, unless its log start offset rises. A batch with a corrupt leader epoch would restart it forever. */
const restartsMax = 8
const retryBackoff = { firstMs: 25, maxMs: 1_000 }
/** Fetch has `lastFetchedEpoch` and tagged fields from this version on, and topic names up to it. */
const epochsAndNamesVersion = 12
const compactionRequest = compactionStateField.write(neverCompacted)

/** Runs one pass at a time. */
export class Copier {
  copiedBytes = 0
  storedObjects = 0
  private readonly client: AdminClient
  private readonly options: CopierOptions
  private readonly pacer: BytePacer
  private readonly view: ClusterView
  private readonly uploads = new Set<Promise<void>>()
  private uploadingBytes = 0
  private readonly parked = new Map<PartitionCopy, number>()
  private parkedBytes = 0
  /** Large responses that have been processed. At most one piece is a view of each, because smaller parts are copied. */
  private readonly processed = new WeakSet<ArrayBufferLike>()
  private readonly restarts = new WeakMap<Job, number>()
  private receivedRecordsAt: Millis = -Infinity
  private failure: { readonly error: unknown } | null = null
  private voidReason: string | null = null
  /** One wait in a pass covers all the partitions of a stopped broker. */
  private hasAwaitedLeader = false

  constructor(client: AdminClient, options: CopierOptions) {
    this.client = client
    this.options = options
    this.pacer = new BytePacer(options.bytesPerSecond, burstMs)
    this.view = new ClusterView(client)
  }

  /** Returns the reason why the targets of a cut cannot be reached, or null. Uploads may still be in progress. */
  async copy(jobs: readonly Job[]): Promise<string | null> {
    this.voidReason = null
    this.hasAwaitedLeader = false
    for (const job of jobs) if (!job.copy.begin(job.target) && job.target.isCut) return `${job.copy.name} has lost records or its leader`
    const open = jobs.filter(({ copy, target }) => !copy.maybeComplete(target))
    if (open.length === 0) return null
    for (const topic of new Set(open.map((it) => it.copy.topic))) this.view.watch(topic)
    await this.view.refresh()
    const isSmall = ({ copy, target }: Job): boolean => target.endOffset - copy.position <= smallOffsetsMax
    const small = open.filter(isSmall)
    const sizeMax = Math.min(partitionsPerFetchMax, Math.ceil(small.length / connections))
    const groups = [
      ...open.filter((it) => !isSmall(it)).map((it) => [it]),
      ...[...Map.groupBy(small, (it) => this.view.leaderOf(it.copy).id).values()].flatMap((own) => [...chunked(own, sizeMax)]),
    ].values()
    const work = async (connection: string): Promise<void> => {
      for (const group of groups) await this.copyGroup(group, connection)
    }
    await Promise.all(Array.from({ length: connections }, (_, at) => work(`backup-${at}`).catch(this.fail)))
    if (this.failure !== null) throw this.failure.error
    return this.voidReason
  }

  /** Stores the batches that are still in memory. */
  async flush(copies: Iterable<PartitionCopy>): Promise<void> {
    await this.upload(copies)
    await this.settle()
    if (this.failure !== null) throw this.failure.error
  }

  /** Counts other transfers against the throttle. */
  async pace(bytes: number): Promise<void> {
    this.charge(bytes)
    await this.client.sleep(this.pacer.delayMs(this.now))
  }

  async settle(): Promise<void> {
    await Promise.all(this.uploads)
  }

  /** Repeats a step through an outage. The client's own retries last only for its timeout. */
  async patiently<T>(step: () => Promise<T>): Promise<T> {
    const since = this.now
    for (let count = 0; ; count += 1) {
      try {
        return await step()
      } catch (error) {
        await this.waitAfter(error, since, count)
      }
    }
  }

  private get now(): Millis {
    return this.client.ports.clock.mono()
  }

  private readonly fail = (error: unknown): void => {
    this.failure ??= { error }
  }

  private async waitAfter(error: unknown, since: Millis, count: number): Promise<void> {
    if (!(error instanceof AdminError) || !isTemporary(error)) throw error
    if (this.now - since >= this.options.waitMsMax) throw error
    if (this.now - since >= quietWaitMs) this.options.onWaiting(error.message)
    await this.client.sleep(backoffMs(retryBackoff, count))
  }

  private async copyGroup(jobs: readonly Job[], connection: string): Promise<void> {
    const open: OpenJobs = new Map(jobs.map((it) => [it, 0]))
    let [advancedAt, failures] = [this.now, 0]
    while (open.size > 0 && this.failure === null && this.voidReason === null) {
      const problem = await this.fetchOnce(open, connection, advancedAt)
      for (const job of open.keys()) if (job.copy.maybeComplete(job.target)) await this.park(job, open)
      const isFull = sum(open.keys(), (it) => it.copy.pendingBytes) >= objectBytesMin
      if (isFull) await this.upload(Array.from(open.keys(), (it) => it.copy))
      const delayMs = this.pacer.delayMs(this.now)
      if (delayMs > 0) await this.client.sleep(delayMs)
      if (problem === null) {
        ;[advancedAt, failures] = [this.now, 0]
      } else {
        await this.waitAfter(problem, advancedAt, failures++)
        await this.view.refresh()
      }
    }
  }

  /** Returns the cause if no job has advanced. */
  private async fetchOnce(open: OpenJobs, connection: string, advancedAt: Millis): Promise<AdminError | null> {
    const stalledMs = this.now - advancedAt
    checkSameCluster(this.options.clusterId, this.view.clusterId)
    for (const job of open.keys()) await this.maybeDropUnroutable(job, open, stalledMs)

    const routes = [...open.keys()].map((job) => ({ job, leader: this.view.leaderOf(job.copy) }))
    const usable = routes.filter(({ job, leader }) => leader.id >= 0 && leader.epoch >= job.target.leaderEpoch)
    const [first] = usable
    if (first === undefined) return routes[0] === undefined ? null : leaderError(routes[0])
    const own = usable.filter((it) => it.leader.id === first.leader.id)

    const { clock } = this.client.ports
    const sentAt = clock.wall()
    const response = await this.fetch(first.leader, own, open, connection, stalledMs).catch((error: unknown) => {
      if (isRetriableError(error)) return error
      throw error
    })
    if (response instanceof AdminError) return response
    if (response.errorCode !== ErrorCode.NONE) return readError(first.job, response.errorCode)
    return this.onResponse(first.job, own, receivedOf(response, sentAt, clock.wall()), open, advancedAt)
  }

  /** An error that concerns the whole fetch names the partition of `first`. */
  private async onResponse(
    first: Job,
    routes: readonly Route[],
    received: Received,
    open: OpenJobs,
    advancedAt: Millis,
  ): Promise<AdminError | null> {
    const { results, responseBytes, throttleTimeMs } = received
    const isThrottled = throttleTimeMs > 0
    this.charge(responseBytes)
    const sinceRecordsMs = this.now - this.receivedRecordsAt

    const effects: Effect[] = []
    for (const route of routes) effects.push(await this.onResult(route, received, open, advancedAt))
    for (const { records } of results.values()) if (records !== null && records.length >= objectBytesMin) this.processed.add(records.buffer)
    const invalid = effects.filter((it) => it.needsRestart).map((it) => it.job)
    if (invalid.length > 0) await this.restart(invalid, open)
    this.options.onProgress()
    // A broker that enforces a quota reads no further request for this time (KIP-219).
    if (isThrottled) await this.client.sleep(throttleTimeMs)

    const situation = classifyFetch({
      steps: effects,
      isThrottled,
      sinceRecordsMs,
      stalledMs: this.now - advancedAt,
      waitMsMax: this.options.waitMsMax,
    })
    switch (situation.kind) {
      case 'advancing':
      case 'sharing-quota':
        return null
      case 'failing':
        return situation.cause
      case 'throttled':
        return readError(first, ErrorCode.THROTTLING_QUOTA_EXCEEDED, "this client's consumer_byte_rate is exceeded")
      case 'silent':
        return silenceError(first)
      case 'silent-too-long':
        for (const { job } of routes) await this.maybeOmit(job, open, silenceError(first), Infinity)
        return null
      default:
        return unreachable(situation)
    }
  }

  private async onResult({ job, leader }: Route, received: Received, open: OpenJobs, advancedAt: Millis): Promise<Effect> {
    const { copy } = job
    const { results, responseBytes, throttleTimeMs, sentAt, receivedAt } = received
    const fetches = (open.get(job) ?? 0) + 1
    open.set(job, fetches)
    const result = results.get(partitionName(copy.topicId, copy.partition)) ?? results.get(copy.name)
    if (result === undefined) return this.silent(job)

    const { errorCode, highWatermark } = result
    const hasDivergingEpoch = result.divergingEpoch.epoch >= 0
    const situation = classifyResult({ errorCode, hasDivergingEpoch, fetches, responseBytes, isThrottled: throttleTimeMs > 0 })
    switch (situation) {
      case 'position-invalid':
        return { job, kind: 'advanced', needsRestart: true }
      case 'error': {
        const cause = readError(job, errorCode)
        if (!isTemporary(cause)) throw cause
        const isOmitted = await this.maybeOmit(job, open, cause, this.now - advancedAt)
        return isOmitted ? { job, kind: 'advanced' } : { job, kind: 'failed', cause }
      }
      case 'readable':
      case 'exhausted-if-local': {
        const records = result.records ?? Buffer.alloc(0)
        const fetched = { records, highWatermark, compaction: compactionStateField.read(result), leader, sentAt, receivedAt }
        return this.onOutcome(job, open, await this.offer(job, fetched, situation === 'exhausted-if-local'))
      }
      default:
        return unreachable(situation)
    }
  }

  /** Passes a partition's result to its copy. */
  private async offer({ copy, target }: Job, fetched: Fetched, isExhaustedIfLocal: boolean): Promise<FetchOutcome | AdminError> {
    if (copy.pendingBytes + fetched.records.length > objectBytesMax) await this.upload([copy])
    const before = copy.pendingBytes
    const outcome = outcomeOf(() => copy.onFetched(target, fetched))
    this.copiedBytes += copy.pendingBytes - before
    if (outcome !== 'empty' || !isExhaustedIfLocal) return outcome
    return (await this.readsLocally(copy, fetched.leader)) ? outcomeOf(() => copy.onExhausted(target, fetched)) : outcome
  }

  private async onOutcome(job: Job, open: OpenJobs, outcome: FetchOutcome | AdminError): Promise<Effect> {
    if (outcome instanceof AdminError) {
      await this.maybeOmit(job, open, outcome, Infinity)
      return { job, kind: 'advanced' }
    }
    switch (outcome) {
      case 'advanced':
        open.set(job, 0)
        return { job, kind: 'advanced' }
      case 'invalid':
        return { job, kind: 'advanced', needsRestart: true }
      case 'changed':
        await this.giveUp(job, open, 'was compacted or truncated')
        return { job, kind: 'advanced' }
      case 'empty':
        return this.silent(job)
      default:
        return unreachable(outcome)
    }
  }

  private silent(job: Job): Effect {
    return { job, kind: 'silent', wasAwaited: this.options.unreadable.hasAwaited(job.copy) }
  }

  /** Ends the job of a partition that is deleted, or has been offline for too long. */
  private async maybeDropUnroutable(job: Job, open: OpenJobs, stalledMs: Millis): Promise<void> {
    const { copy, target } = job
    if (this.isDeleted(copy)) {
      target.deletedTopics?.add(copy.topic)
      return target.deletedTopics ? this.park(job, open) : this.giveUp(job, open, 'was deleted')
    }
    const { id, errorCode } = this.view.leaderOf(copy)
    if (id >= 0 || (errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.LEADER_NOT_AVAILABLE)) return
    const failedMs = this.hasAwaitedLeader ? Infinity : stalledMs
    if (await this.maybeOmit(job, open, readError(job, ErrorCode.LEADER_NOT_AVAILABLE), failedMs)) this.hasAwaitedLeader = true
  }

  private async maybeOmit(job: Job, open: OpenJobs, cause: AdminError, failedMs: Millis): Promise<boolean> {
    if (!this.options.unreadable.maybeAdd(job.copy, cause.message, failedMs)) return false
    await this.giveUp(job, open, 'became unreadable')
    return true
  }

  private fetch({ id }: Leader, routes: readonly Route[], open: OpenJobs, connection: string, stalledMs: Millis): Promise<FetchResponse> {
    // A response that timed out may have been too large for the network.
    const sizeBytes = stalledMs < this.client.options.timeoutMs ? objectBytesMax : objectBytesMax / 32
    const maxBytes = Math.ceil(Math.min(sizeBytes, this.pacer.burstBytes / connections))
    const waitMs = Math.ceil(Math.min(fetchWaitMsMax, Math.max(fetchWaitMsMin, stalledMs)))
    const body = (version: number) => ({
      maxWaitMs: waitMs,
      minBytes: 1,
      maxBytes,
      topics: Array.from(
        Map.groupBy(routes, (it) => it.job.copy.topic),
        ([topic, own]) => ({
          topic,
          topicId: own[0]?.job.copy.topicId ?? NO_UUID,
          partitions: own.map(({ job, leader }) => ({
            partition: job.copy.partition,
            currentLeaderEpoch: leader.epoch,
            ...job.copy.nextFetch(leader.epoch, maxBytes, open.get(job) !== 0),
            ...(version >= epochsAndNamesVersion ? compactionRequest : { lastFetchedEpoch: -1 }),
          })),
        }),
      ),
    })
    const copies = routes.map((it) => it.job.copy)
    const byName = copies.some((it) => it.topicId === NO_UUID) && { versionMax: epochsAndNamesVersion }
    return this.view.toLeader(id, copies, apis.fetch, body, { connection, waitMs, ...byName })
  }

  /** An empty response to a remote read may only mean that the store is slow. */
  private async readsLocally(copy: PartitionCopy, leader: Fetched['leader']): Promise<boolean> {
    const position = { topic: copy.topic, partition: copy.partition, offset: copy.nextFetch(leader.epoch, 0, true).fetchOffset }
    if ((await this.patiently(() => possiblyRemote(this.client, [position]))).size > 0) return false
    // Each replica has its own local log start offset.
    await this.view.refresh()
    return this.view.leaderOf(copy).epoch === leader.epoch
  }

  private isDeleted({ topic, topicId }: PartitionCopy): boolean {
    const known = this.view.topic(topic)
    if (known === undefined) return false
    return known.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION || (realId(known.id) !== '' && known.id !== topicId)
  }

  /** The log has diverged from the copies, has overtaken them, or may lack their tombstones. Their records are useless in each case. */
  private async restart(jobs: readonly Job[], open: OpenJobs): Promise<void> {
    const partitions = jobs.map(({ copy: { topic, partition } }) => ({ topic, partition }))
    const starts = await this.patiently(() => listOffsets(this.client, partitions, earliestTimestamp))
    for (const [at, job] of jobs.entries()) {
      const { copy, target } = job
      const start = starts[at]?.offset ?? copy.logStartOffset
      const isStuck = copy.isEmpty && start <= copy.logStartOffset
      const restarts = start > copy.logStartOffset ? 0 : (this.restarts.get(job) ?? 0) + 1
      if (restarts > restartsMax) {
        const cause = readError(job, ErrorCode.OFFSET_OUT_OF_RANGE, 'the log keeps diverging from the copied records')
        await this.maybeOmit(job, open, cause, Infinity)
        continue
      }
      this.restarts.set(job, restarts)
      const isAccepted = target.acceptsDeletion === true && start > copy.position
      copy.restart(isAccepted ? Math.min(start, target.endOffset) : start)
      if (!isAccepted && (isStuck || target.isCut)) await this.giveUp(job, open, 'has deleted records')
    }
  }

  /** The next pass has a new target. */
  private async giveUp(job: Job, open: OpenJobs, event: string): Promise<void> {
    if (job.target.isCut) this.voidReason ??= `${job.copy.name} ${event} before its last records were copied`
    await this.park(job, open)
  }

  private async park(job: Job, open: OpenJobs): Promise<void> {
    const { copy } = job
    open.delete(job)
    this.parkedBytes += copy.pendingBytes - (this.parked.get(copy) ?? 0)
    this.parked.set(copy, copy.pendingBytes)
    if (copy.pendingBytes >= objectBytesMin) await this.upload([copy])
    if (this.parkedBytes > parkedBytesMax) await this.upload(this.parked.keys())
  }

  /** Resolves when the uploads have begun, so that the next fetch overlaps with them. */
  private async upload(copies: Iterable<PartitionCopy>): Promise<void> {
    const pending = [...copies].filter((it) => it.pendingBytes > 0)
    for (const group of packed(pending, (it) => it.pendingBytes)) await this.uploadObject(group)
  }

  private async uploadObject(copies: readonly PartitionCopy[]): Promise<void> {
    while (this.uploads.size >= uploadsMax || this.uploadingBytes >= uploadingBytesMax) await Promise.race(this.uploads)
    if (this.failure !== null) throw this.failure.error
    for (const copy of copies) {
      this.parkedBytes -= this.parked.get(copy) ?? 0
      this.parked.delete(copy)
    }
    const taken = copies.flatMap((it) => it.takePending() ?? [])
    if (taken.length === 0) return
    const sizeBytes = sum(taken, (it) => it.bytes.length)
    this.uploadingBytes += sizeBytes
    const upload = this.options
      .upload(taken.map(({ piece, bytes }) => ({ piece, bytes, baseOffset: piece.baseOffset, nextOffset: piece.nextOffset })))
      .then((stored) => {
        for (const [{ piece }, object] of stored) piece.object = object
        this.storedObjects += 1
        // Otherwise every few responses cause a full garbage collection.
        for (const { bytes } of taken) if (this.processed.has(bytes.buffer)) freeMemory(Buffer.from(bytes.buffer))
      }, this.fail)
      .finally(() => {
        this.uploadingBytes -= sizeBytes
        this.uploads.delete(upload)
      })
    this.uploads.add(upload)
  }

  private charge(bytes: number): void {
    if (bytes > 0) this.receivedRecordsAt = this.now
    this.pacer.charge(this.now, bytes)
  }
}

function receivedOf({ responses, throttleTimeMs }: FetchResponse, sentAt: Timestamp, receivedAt: Timestamp): Received {
  const results = new Map(
    responses.flatMap(({ topic, topicId, partitions }) =>
      partitions.map((it) => [partitionName(topic || topicId, it.partitionIndex), it] as const),
    ),
  )
  return { results, responseBytes: sum(results.values(), (it) => it.records?.length ?? 0), throttleTimeMs, sentAt, receivedAt }
}

/** An error of a copy concerns only its partition, and waiting does not help. */
function outcomeOf(step: () => FetchOutcome): FetchOutcome | AdminError {
  try {
    return step()
  } catch (error) {
    if (error instanceof AdminError) return error
    throw error
  }
}

/** Kafka reports a failed remote read as UNKNOWN_SERVER_ERROR. */
function isTemporary(error: AdminError): boolean {
  return error.code === 'UNKNOWN_SERVER_ERROR' || isRetriableError(error)
}

function readError({ copy }: Job, code: number, detail = unavailability(code)): AdminError {
  return brokerError(code, `read ${copy.name} at offset ${copy.position}`, detail)
}

function leaderError({ job, leader }: Route): AdminError {
  return readError(job, leader.errorCode || ErrorCode.LEADER_NOT_AVAILABLE)
}

function silenceError(job: Job): AdminError {
  return readError(job, ErrorCode.REQUEST_TIMED_OUT, 'the leader returns no records, although its log continues')
}

/** `current` is null until a broker has responded. */
export function checkSameCluster(expected: string, current: string | null): void {
  if (current !== null && current !== expected)
    throw new AdminError('INCONSISTENT_CLUSTER_ID', `The address now leads to another cluster, ${current}. Run the backup again.`)
}
