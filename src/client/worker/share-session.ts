import { unreachable } from '../../base/assert.ts'
import { OdradekError } from '../../base/odradek-error.ts'
import { offsetCount, type OffsetRange } from '../../base/offset-ranges.ts'
import type { Clock } from '../../base/ports.ts'
import { type Millis, NEVER, type NodeId, type Offset, partitionName, type Timestamp } from '../../base/units.ts'
import { type AdminError, brokerError, check, isBrokerUnavailable } from '../../network/client/admin-error.ts'
import type { Endpoint } from '../../network/client/connections.ts'
import type { ClusterView } from '../../network/client/cluster-view.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { ErrorCode, isRetriable } from '../../protocol/errors.ts'
import type { ShareFetchResponse } from '../../protocol/messages/share-fetch.ts'
import { dueTimesField } from '../../protocol/queues/queue-fields.ts'
import { queueRateLimitField } from '../../protocol/queues/rate-limit-fields.ts'
import { ClaimResult, claimResultsField, suspectRequestField, suspectStatusField, workerClaimsField } from '../../protocol/share-claims.ts'
import { idlePollsField, workerPollMs } from '../../protocol/share-polls.ts'
import { queueFeaturesField, unstartedField } from '../../protocol/share-returns.ts'
import type { Retries } from '../consumer/retries.ts'
import type { AssignedPartition } from '../consumer/types.ts'
import {
  batchesOf,
  byPartition,
  byTopic,
  compatibleOutcomes,
  isAboutOneJob,
  nextRequest,
  type PartitionResult,
  releaseFieldsOf,
  resultsOf,
} from './acknowledgements.ts'
import { type AcquiredRecord, AcquiredRecords } from './acquired-records.ts'
import { assertMayHold, classifyDelivery, type DeliveryFacts, distinctRanges } from './delivery.ts'
import type { DetachedJobs, JobHooks } from './detached-jobs.ts'
import { firstDueTimeOf, HeldJob, type JobPartition, lockLost, placeOf } from './held-job.ts'
import { deadJobError, isFatal, withinErrorLimit, withJobErrors } from './job-errors.ts'
import { missingQueuePauseMs, QueueCheck, type QueueWarnings } from './queue-check.ts'
import { SessionEpochs, type Ticket } from './session-epochs.ts'
import { type SpareConnection, SpareConnections } from './spare-connections.ts'

export interface SessionHooks extends JobHooks {
  readonly queueWarnings: QueueWarnings
  readonly detached: DetachedJobs
  /** Resolves when the broker may get a fetch. */
  readonly beforeOpen: (id: NodeId) => Promise<void>
  /** Called after every fetch, also an empty one. */
  readonly onJobs: (session: ShareSession, jobs: readonly HeldJob[]) => void
  /** The session now holds a job that was detached. */
  readonly onClaimed: (session: ShareSession, job: HeldJob) => void
  /** The job is running again, because its leader would ignore its `notBeforeMs`. */
  readonly onReopened: (session: ShareSession, job: HeldJob) => void
  readonly hasRunningJobs: () => boolean
  /** Takes the process's permit for a fetch that asks for a suspect. */
  readonly takesSuspect: (session: ShareSession) => boolean
  /** The worker wants jobs and has none, and all its sessions are idle. */
  readonly isIdle: () => boolean
  readonly onError: (error: OdradekError) => void
  readonly warn: (error: OdradekError) => void
  /** The session may have something to send, or has ended. */
  readonly onChange: () => void
}

interface Partition extends JobPartition {
  /** The latest delivery of each offset that is not over. */
  jobs: Map<Offset, HeldJob>
  /** The new jobs since `jobs` was last copied. */
  addedCount: number
  readonly records: AcquiredRecords
  /** The offsets that were finished for good during the current fetch, whose response may be older than that. */
  confirmed: Set<Offset>
}

type FetchedPartition = ShareFetchResponse['responses'][number]['partitions'][number]

/** The lock of each offset in a response. */
interface Lock {
  /** When the request was sent. */
  readonly lockedAt: Millis
  readonly lockMs: Millis
}

/** An offset that a fetch has acquired. */
interface Delivery extends DeliveryFacts {
  readonly offset: Offset
  readonly found: AcquiredRecord | Error | null
  readonly detached: HeldJob | undefined
}

interface FetchFailure {
  readonly error: AdminError
  readonly errorCode: number
}

const recordLimitMode = 1
const closingEpoch = -1
const needs = { version: 2, feature: 'the record limit and the lock renewal of share groups (Kafka 4.2)' }
/** A lock counts from the request, so a job that ends an idle poll has lost up to `lockShare` of its first lock. */
const idlePoll = { maxMs: 5_000, lockShare: 1 / 6 }
/** The delay that a poll may add to an outcome, if they cannot be in flight together. */
const serialPollMs: Millis = 50
const responseBytesMax = 4 * 1024 * 1024
/** A busy worker does not fetch, so only a renewal shows it that a lock is lost. */
const renewalMsMax: Millis = 1_000
/** While jobs run, no poll and no pause between renewals is longer, so that a claim reaches a new leader within its window of 500 ms. */
const claimDelayMsMax: Millis = 250
const claimRetryMs: Millis = 20
/** The slots of a fetch whose broker is silent for this long go to other brokers. */
const reservationMs: Millis = 250
const errorPauseMs = { someFailed: 20, starting: 100 }
/** The errors of a partition whose state the group coordinator has not initialized yet. */
const startingCodes: ReadonlySet<number> = new Set([
  ErrorCode.INVALID_REQUEST,
  ErrorCode.UNKNOWN_SERVER_ERROR,
  ErrorCode.GROUP_ID_NOT_FOUND,
  ErrorCode.FENCED_STATE_EPOCH,
])
const movedCodes: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_TOPIC_ID,
])

/**
 * One share session with one broker, and the locks that it holds (decision 0169).
 *
 *   preparing → new → open → ended        any → ended, after a failed request; the worker then creates another session
 *
 * Invariants:
 * 1. Fetches and renewals use the main connection, whose end releases the locks. A poll ends before the next renewal is due.
 * 2. Outcomes use a spare connection, so they wait for no poll, and no fetch waits for their replication. Kafka drops the records of a
 *    fetch if a later request arrives meanwhile. There, one request is in flight, a fetch carries outcomes, and polls are short while jobs run.
 * 3. An outcome is sent only under a lock that is valid by the local clock, and again only if the broker has certainly not applied it.
 * 4. Each session has its own member id, so a late request of an earlier session changes no lock of this one.
 * 5. If the broker knows claims, a started job is detached when it leaves the session before its lock ends. Otherwise it is lost.
 * 6. An idle poll starts only while the worker is idle, and is ended as soon as it is not. Its response is always read.
 */
export class ShareSession {
  state: 'preparing' | 'new' | 'open' | 'ended' = 'preparing'
  readonly id: NodeId
  readonly endpoint: Endpoint
  readonly queue: QueueCheck
  /** The last fetch got fewer jobs than it asked for, so the next one is a long poll. */
  isDrained = false
  fetchedAt: Millis = -Infinity
  /** The broker has back-off, and takes an unstarted job back without counting the attempt. */
  hasQueueFeatures = false
  /** The broker has reported that the group has `share.auto.offset.reset=earliest`. */
  startsAtEarliest = false
  /** The queue's rate limit. */
  jobsPerMsMax = Infinity
  /** After a failure: the pause before the next session. */
  pauseMs: Millis = 0
  readonly memberId: string
  /** The earlier sessions with this broker, whose locks the first request releases. */
  formerMemberIds: readonly string[] = []
  private readonly view: ClusterView
  private readonly clock: Clock
  private readonly groupId: string
  private readonly retries: Retries
  private readonly hooks: SessionHooks
  private readonly epochs = new SessionEpochs()
  private readonly spares: SpareConnections
  /** The connection of the outcomes in flight. */
  private spare: SpareConnection | null = null
  private isOpeningSpare = false
  /** These two are keyed by topic id and partition. `registered` is the broker's view. */
  private readonly partitions = new Map<string, Partition>()
  private registered: ReadonlyMap<string, Partition> = new Map()
  private outbox: HeldJob[] = []
  private acknowledging: readonly HeldJob[] | null = null
  private isMainBusy = false
  private reservation = { count: 0, until: -Infinity }
  private fetchNotBefore: Millis = -Infinity
  private waitMs = workerPollMs
  /** Zero if the broker cannot end an idle poll early. */
  private idlePollMs: Millis = 0
  /** The last fetch was a poll of full length without jobs or errors. */
  private wasEmpty = false
  /** Since the last fetch was sent. */
  private hasChangedPartitions = false
  /** An idle poll is in flight, and no request has followed it. */
  private hasIdlePoll = false
  private renewalMs = renewalMsMax
  private mayRenew = true
  private knowsClaims = false
  private hasWaitingSuspects = false
  private hasAbandoned = false
  private claimNotBefore: Millis = -Infinity
  /** No lock needs a renewal, or expires, before these times. */
  private renewAt: Millis = NEVER
  private expiryAt: Millis = NEVER

  constructor(view: ClusterView, groupId: string, id: NodeId, endpoint: Endpoint, retries: Retries, hooks: SessionHooks) {
    this.view = view
    this.clock = view.client.ports.clock
    this.groupId = groupId
    this.memberId = view.client.randomUuid()
    this.id = id
    this.endpoint = endpoint
    this.retries = retries
    this.hooks = hooks
    this.queue = new QueueCheck(view, hooks.queueWarnings)
    this.spares = SpareConnections.join(view, id, endpoint)
    this.inBackground(this.prepare())
  }

  get hasPartitions(): boolean {
    return this.partitions.size > 0
  }

  get isFetching(): boolean {
    return this.isMainBusy && !this.isEnded
  }

  /** No request is in flight, and no outcome is unsent. */
  get isQuiet(): boolean {
    return !this.isMainBusy && !this.hasOutcomes
  }

  /** An outcome is unsent or unconfirmed. */
  get hasOutcomes(): boolean {
    return this.acknowledging !== null || this.outbox.length > 0
  }

  get isIdle(): boolean {
    return this.wasEmpty && !this.hasChangedPartitions && !this.hasOutcomes
  }

  /** The next time after `now` at which the session may have something to do. */
  deadline(now: Millis): Millis {
    const times = [this.renewAt, this.expiryAt, this.fetchNotBefore, this.claimNotBefore, this.epochs.notBefore, this.reservation.until]
    return times.reduce((least, it) => (it > now && it < least ? it : least), NEVER)
  }

  /** The jobs that a fetch in flight is expected to bring. */
  reserved(now: Millis): number {
    return now < this.reservation.until ? this.reservation.count : 0
  }

  setPartitions(wanted: readonly AssignedPartition[]): void {
    const byKey = new Map(wanted.map((it) => [partitionName(it.topicId, it.partition), it]))
    for (const [key, partition] of this.partitions) {
      if (byKey.has(key)) continue
      this.partitions.delete(key)
      this.hasChangedPartitions = true
      this.detachAll(partition, 'the partition has another leader or was deleted')
    }
    for (const [key, it] of byKey) {
      if (this.partitions.has(key)) continue
      this.partitions.set(key, { ...it, key, jobs: new Map(), addedCount: 0, records: new AcquiredRecords(it), confirmed: new Set() })
      this.hasChangedPartitions = true
    }
  }

  mayFetch(now: Millis): boolean {
    return now >= this.fetchNotBefore && this.isMainFree(now)
  }

  /** Claims the detached jobs of this session's partitions, with a fetch for no records. */
  maybeClaim(now: Millis): void {
    if (this.hooks.detached.size === 0 || now < this.claimNotBefore || !this.isMainFree(now)) return
    const claims = this.hooks.detached.all().filter((it) => this.partitionOf(it) !== undefined)
    if (claims.length > 0) this.onMain(this.requestJobs(0, 0, [], now, claims))
  }

  fetch(maxRecords: number, now: Millis): void {
    if (this.queue.isStale(now)) return this.onMain(this.describeQueue())
    if (!this.queue.mayAcquire) return this.onMain(this.requestJobs(0, 0, [], now))
    this.fetchedAt = now
    if (!this.isDrained) this.reservation = { count: maxRecords, until: now + reservationMs }
    const outcomes = this.hasQueueFeatures ? [] : this.takeOutcomes()
    const waitMs = this.isDrained && outcomes.length === 0 ? this.pollMs(now) : 0
    this.onMain(this.requestJobs(maxRecords, waitMs, outcomes, now))
  }

  /** Ends an idle poll with an empty renewal. That follows the poll on its connection, and so cannot overtake it. */
  maybeEndIdlePoll(): void {
    if (!this.hasIdlePoll || (this.isIdle && this.hooks.isIdle())) return
    this.hasIdlePoll = false
    this.inBackground(this.send([], this.connection))
  }

  /** Records the job's outcome, unless its lock is lost. */
  finish(job: HeldJob, outcome: HeldJob['outcome'], error?: unknown): void {
    if (!job.isOpen) return
    job.returnsPermit = outcome === 'returned' && job.isUnstarted && this.jobsPerMsMax < Infinity
    job.state = 'finished'
    job.outcome = outcome
    job.error = error
    // Without the queue, the broker would drop the job.
    if (this.queue.isMissing && this.hasQueueFeatures && isFatal(job, this.queue.status)) job.outcome = 'returned'
    if (job.holder !== null) this.outbox.push(job)
  }

  /** Leaves a running job as a crash would. `close` then only ends the connection. */
  abandon(job: HeldJob): void {
    this.hasAbandoned = true
    this.hooks.detached.lose(job)
    this.lose(job, 'the worker has closed, possibly because of this job')
  }

  /** Gives up the expired locks, and sends the renewals that are due. */
  maintainLocks(now: Millis): void {
    const mayRenew = now >= this.renewAt && !this.isMainBusy && this.maySend(now)
    if (!mayRenew && now < this.expiryAt) return
    const due: HeldJob[] = []
    this.expiryAt = NEVER
    this.renewAt = NEVER
    for (const job of [...this.partitions.values()].flatMap((it) => [...it.jobs.values()])) {
      if (now >= job.expiresAt) this.lose(job, 'it expired before the broker renewed it')
      else if (job.state !== 'sent') this.watchLock(job)
      if (job.isOpen && now >= job.lockedAt + this.renewalMs / 2) due.push(job)
    }
    for (const job of due) job.releaseResponse()
    if (mayRenew && now >= this.renewAt) this.onMain(this.renew(nextRequest(due), now))
  }

  maybeAcknowledge(now: Millis): void {
    if (this.outbox.length === 0 || this.acknowledging !== null || !this.maySend(now)) return
    // An epoch that waited for a login would make the broker refuse the session's later requests.
    const spare = this.spares.take()
    if (spare === null) return this.openSpare()
    const jobs = this.takeOutcomes()
    if (jobs.length > 0) this.inBackground(this.sendOutcomes(jobs, spare))
    else this.spares.putBack(spare)
  }

  /** Releases the remaining locks. Call it when the session is quiet. */
  close(): void {
    if (this.state !== 'open' || this.hasAbandoned) return this.end('the worker has closed its session')
    const { groupId, memberId } = this
    const body = { groupId, memberId, shareSessionEpoch: closingEpoch, topics: [], ...(this.knowsClaims && unstartedField.write({})) }
    const closed = this.view.toLeader(this.id, [], clientApis.shareAcknowledge, body, { connection: this.connection })
    this.onMain(closed.then(() => this.end('the worker has closed its session')))
  }

  /** `reason` completes "The lock was lost: ". */
  end(reason: string): void {
    if (this.state === 'ended') return
    this.state = 'ended'
    this.view.client.connections.drop(this.endpoint, this.connection)
    if (this.spare !== null) this.spares.drop(this.spare)
    this.spares.leave()
    for (const job of this.acknowledging ?? []) this.detachSent(job, reason)
    for (const partition of this.partitions.values()) this.detachAll(partition, reason)
    this.hooks.onChange()
  }

  private get isEnded(): boolean {
    return this.state === 'ended'
  }

  private isMainFree(now: Millis): boolean {
    return (this.state === 'new' || this.state === 'open') && this.hasPartitions && !this.isMainBusy && this.maySend(now)
  }

  private maySend(now: Millis): boolean {
    return this.hasQueueFeatures ? this.epochs.mayTake(now) : this.epochs.isIdle
  }

  /** The name of the main connection. */
  private get connection(): string {
    return `${this.memberId} main`
  }

  private pollMs(now: Millis): Millis {
    if (this.idlePollMs > workerPollMs && this.hooks.isIdle()) return this.idlePollMs
    const mayDelayOutcome = !this.hasQueueFeatures && [...this.partitions.values()].some((it) => it.jobs.size > 0)
    const claimMs = this.hooks.detached.size > 0 ? claimRetryMs : this.hooks.hasRunningJobs() ? claimDelayMsMax : NEVER
    return Math.max(0, Math.floor(Math.min(this.waitMs, claimMs, this.renewAt - now, mayDelayOutcome ? serialPollMs : NEVER)))
  }

  private openSpare(): void {
    if (this.isOpeningSpare) return
    this.isOpeningSpare = true
    this.inBackground(this.spares.open().then(() => void (this.isOpeningSpare = false)))
  }

  private async sendOutcomes(jobs: readonly HeldJob[], spare: SpareConnection): Promise<void> {
    this.spare = spare
    const result = await this.send(jobs, spare.name)
    this.spare = null
    this.spares.release(spare)
    this.onAcknowledged(result?.partitions ?? null)
  }

  private inBackground(work: Promise<unknown>): void {
    work.then(this.hooks.onChange, (error: unknown) => {
      if (this.isEnded) return
      this.pauseMs = this.retries.onFailure(error)
      if (isBrokerUnavailable(error)) this.spares.dropFree()
      this.end(`the session with broker ${this.id} failed`)
    })
  }

  private onMain(work: Promise<void>): void {
    this.isMainBusy = true
    this.inBackground(work.then(() => void (this.isMainBusy = false)))
  }

  /** Connects first, so that no slot is reserved for a dead broker, and no job is taken without a connection for its outcome. */
  private async prepare(): Promise<void> {
    const connected = this.view.toLeader(this.id, [], clientApis.metadata, { topics: [] }, { connection: this.connection })
    this.view.client.connections.keep(this.endpoint, this.connection)
    await Promise.all([connected, this.spares.prepare(), this.hooks.beforeOpen(this.id)])
    if (!this.isEnded) this.state = 'new'
  }

  private async describeQueue(): Promise<void> {
    await this.queue.describe({ id: this.id, connection: this.connection })
    this.pauseWithoutQueue()
  }

  private pauseWithoutQueue(): void {
    if (this.queue.isMissing) this.fetchNotBefore = this.clock.mono() + missingQueuePauseMs
  }

  /** Returns false if the broker has not applied the request. Throws if the session is unusable. */
  private isApplied(ticket: Ticket, response: Pick<ShareFetchResponse, 'errorCode' | 'errorMessage' | 'unknownTags'>): boolean {
    if (this.isEnded) return false
    // Kafka 4.4.0 also returns this code after it has applied a fetch's outcomes (ShareSessionContext.updateAndGenerateResponseData).
    // That needs a second request in flight, which only Odradek's brokers get. They check the epoch once, before anything else.
    if (response.errorCode === ErrorCode.INVALID_SHARE_SESSION_EPOCH && ticket.mayOvertake) {
      this.epochs.onOvertaken(ticket, this.clock.mono())
      return false
    }
    check(response.errorCode, `get jobs of group ${this.groupId} from broker ${this.id}`, response.errorMessage, response)
    this.epochs.onApplied(ticket)
    return true
  }

  private async requestJobs(
    maxRecords: number,
    waitMs: Millis,
    outcomes: readonly HeldJob[],
    sentAt: Millis,
    claims: readonly HeldJob[] = [],
  ): Promise<void> {
    const wanted = new Map(this.partitions)
    this.hasChangedPartitions = false
    // The response cannot be older than a confirmation from before the request.
    for (const it of wanted.values()) it.confirmed = new Set()
    const ticket = this.epochs.take()
    const body = {
      groupId: this.groupId,
      memberId: this.memberId,
      shareSessionEpoch: ticket.epoch,
      maxWaitMs: waitMs,
      minBytes: 1,
      maxBytes: responseBytesMax,
      maxRecords,
      batchSize: maxRecords,
      shareAcquireMode: recordLimitMode,
      ...this.topicFieldsOf(wanted, outcomes),
      ...this.workerFieldsOf(maxRecords, claims),
    }
    const fetched = this.view.toLeader(this.id, [], clientApis.shareFetch, this.queue.withQuery(body), {
      connection: this.connection,
      waitMs,
      needs,
    })
    this.hasIdlePoll = waitMs > workerPollMs
    if (this.hasIdlePoll) this.spares.probeDuring(fetched)
    const response = await fetched
    this.hasIdlePoll = this.wasEmpty = false
    this.reservation = { count: 0, until: -Infinity }
    const isApplied = this.isApplied(ticket, response)
    // The order is the broker's: outcomes, then claims, then new locks.
    if (outcomes.length > 0) this.onAcknowledged(isApplied ? resultsOf(outcomes, response.responses, acknowledgeErrorOf) : null)
    if (!isApplied) return
    this.state = 'open'
    this.registered = wanted
    const claimed = this.learnFeatures(response, maxRecords)
    const lock = { lockedAt: sentAt, lockMs: response.acquisitionLockTimeoutMs }
    this.onClaimResults(claims, claimed?.results ?? [], lock)
    const { jobs, failures, acquired } = this.onFetchedPartitions(response, lock)
    for (const range of claimed?.mustRunAlone ?? []) this.markSuspects(jobs, range)

    this.isDrained = acquired < maxRecords
    this.wasEmpty = acquired === 0 && failures.length === 0 && waitMs >= workerPollMs
    this.maybeFindAddedPartitions(response)
    // A login overlaps with the handler. After a failure, the outcome tries again.
    if (acquired > 0) this.spares.prepare().catch(() => {})
    // An idle worker keeps no batch in memory.
    if (acquired === 0 && waitMs > 0) for (const it of wanted.values()) it.records.clear()
    this.pace(failures, failures.length === wanted.size, acquired)
    this.pauseWithoutQueue()
    this.passOn(jobs)
  }

  /** Polls stay short until the view has the partitions, because another broker's metadata may be older than the leader's. */
  private maybeFindAddedPartitions(response: ShareFetchResponse): void {
    let known = 0
    for (const topic of new Set(Array.from(this.registered.values(), (it) => it.topic))) known += this.view.partitionCount(topic)
    if ((idlePollsField.read(response)?.partitionCount ?? 0) <= known) return
    this.wasEmpty = false
    this.view.invalidate()
  }

  private workerFieldsOf(maxRecords: number, claims: readonly HeldJob[]) {
    const takesOne = maxRecords > 0 && this.hasWaitingSuspects && this.hooks.takesSuspect(this)
    const suspects = suspectRequestField.write({ takesOne, runningClaim: claims.findIndex((it) => it.isSuspect) })
    return workerClaimsField.write(
      { formerMemberIds: this.state === 'new' ? this.formerMemberIds : [], claims: claims.map(claimOf) },
      suspects,
    )
  }

  /** The broker remembers the session's partitions, so a fetch names only the changed ones and those with outcomes. */
  private topicFieldsOf(wanted: ReadonlyMap<string, Partition>, outcomes: readonly HeldJob[]) {
    const added = missingIn(wanted, this.registered).map(({ topicId, partition }) => ({ topicId, partition, own: [] }))
    return {
      topics: byTopic([...added, ...byPartition(outcomes)], (it) => ({
        partitionIndex: it.partition,
        acknowledgementBatches: batchesOf(it.own, false),
      })),
      forgottenTopicsData: byTopic(missingIn(this.registered, wanted), (it) => it.partition),
    }
  }

  /** Returns the results of the claims, or null if the broker does not know claims. */
  private learnFeatures(response: ShareFetchResponse, maxRecords: number) {
    this.queue.onFetched(response)
    const features = queueFeaturesField.read(response)
    const rateLimit = queueRateLimitField.read(response)
    const claimed = features && claimResultsField.read(response)
    this.jobsPerMsMax = rateLimit === null ? Infinity : rateLimit.max / rateLimit.perMs
    this.hasQueueFeatures = features !== null
    this.startsAtEarliest = features?.startsAtEarliest === true
    this.knowsClaims = claimed !== null
    // The leader looks at its partitions only in a fetch for records.
    if (maxRecords > 0) this.hasWaitingSuspects = suspectStatusField.read(response)?.areWaiting === true
    const idlePollMs = Math.min(idlePoll.maxMs, Math.floor(response.acquisitionLockTimeoutMs * idlePoll.lockShare))
    this.idlePollMs = idlePollsField.read(response) === null ? 0 : idlePollMs
    return claimed
  }

  /** A missing or unknown result counts as a refusal, because the job may have another holder. */
  private onClaimResults(claims: readonly HeldJob[], results: readonly number[], lock: Lock): void {
    for (const [at, job] of claims.entries()) {
      const result = results[at]
      if (result === ClaimResult.GRANTED) this.attach(job, lock)
      else if (result === ClaimResult.UNDECIDED) this.claimNotBefore = this.clock.mono() + claimRetryMs
      else this.hooks.detached.lose(job)
    }
  }

  /** `acquired` counts offsets, including those that start no job. */
  private onFetchedPartitions(response: ShareFetchResponse, lock: Lock) {
    const jobs: HeldJob[] = []
    const failures: FetchFailure[] = []
    let acquired = 0
    for (const { topicId, partitions } of response.responses) {
      for (const fetched of partitions) {
        const partition = this.partitions.get(partitionName(topicId, fetched.partitionIndex))
        if (partition === undefined) continue
        if (fetched.errorCode === ErrorCode.NONE) acquired += this.acquire(partition, fetched, lock, jobs)
        else failures.push(this.onFetchFailed(partition, fetched, response.nodeEndpoints))
      }
    }
    return { jobs, failures, acquired }
  }

  private onFetchFailed(partition: Partition, fetched: FetchedPartition, endpoints: ShareFetchResponse['nodeEndpoints']): FetchFailure {
    const { errorCode, errorMessage } = fetched
    this.onPartitionError(partition, fetched, endpoints)
    // The broker has led in an earlier epoch too. Its locks from then are gone, and their offsets may hold other records.
    if (errorCode === ErrorCode.FENCED_LEADER_EPOCH && this.knowsClaims) {
      this.detachAll(partition, 'the partition has a new leader epoch')
      // An outcome in flight also needs a claim before it is sent again.
      partition.jobs.clear()
    }
    const action = `get jobs of ${partitionName(partition.topic, partition.partition)}`
    return { errorCode, error: brokerError(errorCode, action, errorMessage, fetched) }
  }

  private markSuspects(jobs: readonly HeldJob[], range: OffsetRange & Omit<AssignedPartition, 'topic'>): void {
    const partition = this.partitions.get(partitionName(range.topicId, range.partition))
    for (const job of jobs) {
      const isInRange = job.offset >= range.firstOffset && job.offset <= range.lastOffset
      if (isInRange && job.at === partition) job.isSuspect = true
    }
  }

  /** Without the queue, the broker would drop a job that fails, so no job starts. */
  private passOn(jobs: readonly HeldJob[]): void {
    const mayStart = !this.queue.isMissing || !this.hasQueueFeatures
    if (!mayStart) for (const job of jobs) this.finish(job, 'returned')
    this.hooks.onJobs(this, mayStart ? jobs : [])
  }

  /** A partition's error lasts for a whole poll, so the polls are short while one may end soon. */
  private pace(failures: readonly FetchFailure[], haveAllFailed: boolean, acquired: number): void {
    const isExpected = (it: { readonly errorCode: number }): boolean => startingCodes.has(it.errorCode) || isRetriable(it.errorCode)
    const failure = failures.find((it) => !isExpected(it)) ?? failures[0]
    this.waitMs = workerPollMs
    if (failure === undefined) return this.retries.onSuccess()
    const backoffMs = this.retries.onFailure(failure.error, isExpected(failure))
    const pauseMs = isExpected(failure) ? Math.min(backoffMs, errorPauseMs.starting) : backoffMs
    this.waitMs = Math.min(workerPollMs, pauseMs)
    if (acquired === 0) this.fetchNotBefore = this.clock.mono() + (haveAllFailed ? pauseMs : errorPauseMs.someFailed)
  }

  /** Adds the jobs that may start to `jobs`, and returns the number of acquired offsets. */
  private acquire(partition: Partition, fetched: FetchedPartition, lock: Lock, jobs: HeldJob[]): number {
    if (fetched.acquiredRecords.length === 0) return 0
    this.setRenewalMs(lock.lockMs)
    maybeCopyJobs(partition)
    const detachedJobs = this.hooks.detached.all()
    const read = partition.records.reader(fetched.records ?? Buffer.alloc(0))
    const dueTimeOf = dueTimesIn(fetched)
    const ranges = distinctRanges(fetched.acquiredRecords)
    let reported: Error | null = null
    for (const { firstOffset, lastOffset, deliveryCount } of ranges) {
      for (let offset = firstOffset; offset <= lastOffset; offset += 1) {
        const earlier = partition.jobs.get(offset)
        if (earlier !== undefined) this.lose(earlier, 'the broker has delivered the job again')
        const found = read(offset)
        const detached = jobAt(detachedJobs, partition, offset)
        const delivery = { offset, deliveryCount, found, detached, isConfirmed: partition.confirmed.has(offset) }
        const job = this.onDelivery(partition, delivery, lock)
        if (job === null) continue
        if (job.record !== null) {
          job.dueAt = dueTimeOf(job.record)
          jobs.push(job)
        }
        // The offsets of a batch share one error.
        if (found instanceof Error && found !== reported) {
          reported = found
          this.hooks.onError(unreadableBatch(job, found))
        }
      }
    }
    return offsetCount(ranges)
  }

  /** Acts by the rule in `delivery.ts`. Returns the offset's new job, if it gets one. */
  private onDelivery(partition: Partition, delivery: Delivery, lock: Lock): HeldJob | null {
    const situation = classifyDelivery(delivery)
    let job: HeldJob
    switch (situation) {
      case 'already-finished':
        return null
      case 'same-attempt':
        if (this.continueDetached(delivery, lock)) return null
        job = this.hold(partition, delivery, lock)
        break
      case 'new-attempt':
        job = this.hold(partition, delivery, lock)
        break
      case 'no-record':
        job = this.hold(partition, delivery, lock)
        this.finish(job, 'gap', null)
        break
      case 'unreadable':
        job = this.hold(partition, delivery, lock)
        this.finish(job, 'retried', delivery.found)
        break
      default:
        return unreachable(situation)
    }
    assertMayHold(delivery, job)
    return job
  }

  /** False if the detached job has ended meanwhile, or the outcome of another delivery of its offset is in flight. */
  private continueDetached(delivery: Delivery, lock: Lock): boolean {
    const { detached } = delivery
    if (detached === undefined) return false
    assertMayHold(delivery, detached)
    return this.attach(detached, lock)
  }

  /** Gives the offset's lock to a new job, which ends the detached one. */
  private hold(partition: Partition, { offset, deliveryCount, found, detached }: Delivery, { lockedAt, lockMs }: Lock): HeldJob {
    if (detached !== undefined) this.hooks.detached.lose(detached)
    const job = new HeldJob(partition, offset, deliveryCount, found instanceof Error ? null : found, lockedAt, lockMs)
    job.holder = this.memberId
    partition.jobs.set(offset, job)
    partition.addedCount += 1
    this.watchLock(job)
    return job
  }

  private onPartitionError(
    partition: Partition,
    { errorCode, currentLeader }: Pick<FetchedPartition, 'errorCode' | 'currentLeader'>,
    endpoints: ShareFetchResponse['nodeEndpoints'],
  ): void {
    const hasMoved = movedCodes.has(errorCode)
    if (hasMoved && !this.view.onLeaderHint(partition, currentLeader, endpoints)) this.view.invalidate()
    if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) this.view.invalidate()
  }

  private async renew(jobs: readonly HeldJob[], sentAt: Millis): Promise<void> {
    const result = await this.send(jobs, this.connection)
    if (result === null) return
    for (const { own, error } of result.partitions) {
      if (error?.reason === 'renewal-disabled') {
        this.mayRenew = false
        const text = `Group ${this.groupId} does not allow renewing locks, so a job that outlasts share.record.lock.duration.ms runs again.`
        this.hooks.warn(new OdradekError('RENEWAL_DISABLED', text, { cause: error }))
      } else if (error === null) {
        for (const job of own) Object.assign(job, { needsOwnRequest: false, lockedAt: sentAt, expiresAt: sentAt + result.lockMs })
        this.setRenewalMs(result.lockMs)
      } else if (isAboutOneJob(error) || error.code === 'UNKNOWN_TOPIC_OR_PARTITION') {
        for (const job of own) {
          if (own.length > 1 && isAboutOneJob(error)) job.needsOwnRequest = true
          else if (job.isOpen) this.detach(job, 'the broker no longer holds it for this worker')
        }
      } else {
        // A leader that cannot confirm its role may still have the locks. They last until the partition moves or they expire.
        for (const job of own) job.lockedAt = sentAt
      }
    }
    this.expiryAt = -Infinity
  }

  /** The jobs for the next request. The caller reports its result to `onAcknowledged`. */
  private takeOutcomes(): readonly HeldJob[] {
    if (this.acknowledging !== null || this.outbox.length === 0) return []
    for (const job of this.outbox.splice(0)) if (job.state === 'finished') this.adaptToLeader(job)
    const finished = this.outbox.filter((it) => it.state === 'finished')
    const jobs = withinErrorLimit(nextRequest(compatibleOutcomes(finished)), this.queue.status)
    for (const job of jobs) job.state = 'sent'
    this.outbox = finished.filter((it) => it.state === 'finished')
    if (jobs.length > 0) this.acknowledging = jobs
    return jobs
  }

  /** Returns the job to the outbox, with an outcome that this leader understands. The job may have finished under another leader. */
  private adaptToLeader(job: HeldJob): void {
    if (job.notBeforeMs !== null && !this.queue.takesNotBefore(job.at.topic)) {
      Object.assign(job, { state: 'running', notBeforeMs: null })
      this.watchLock(job)
      return this.hooks.onReopened(this, job)
    }
    if (job.attempt > job.deliveryCount && isFatal(job, this.queue.status) && !this.queue.countsCopiedAttempts(job.record))
      job.outcome = 'rejected'
    this.outbox.push(job)
  }

  /** Null means that the broker has not applied the request. */
  private onAcknowledged(results: readonly PartitionResult[] | null): void {
    if (this.isEnded) return
    const jobs = this.acknowledging ?? []
    this.acknowledging = null
    if (results === null) return this.sendAgain(jobs)
    for (const { own, error } of results) {
      if (error !== null && isAboutOneJob(error) && own.length > 1) {
        for (const job of own) job.needsOwnRequest = true
        this.sendAgain(own)
      } else if (error?.code === 'NOT_LEADER_OR_FOLLOWER') {
        for (const job of own) this.detachSent(job, 'the partition has another leader')
      } else {
        for (const job of own) this.settle(job, error)
      }
    }
  }

  private sendAgain(jobs: readonly HeldJob[]): void {
    this.outbox = [...jobs, ...this.outbox]
    for (const job of jobs) {
      job.state = 'finished'
      if (this.partitionOf(job)?.jobs.get(job.offset) !== job) this.detach(job, 'the job has moved')
      else this.watchLock(job)
    }
  }

  /** Sends renewals on the main connection, or outcomes on a spare one. Null if the broker has not applied the request. */
  private async send(jobs: readonly HeldJob[], connection: string) {
    const { groupId, memberId } = this
    const isRenewAck = connection === this.connection
    const topics = byTopic(byPartition(jobs), ({ partition, own }) => ({
      partitionIndex: partition,
      acknowledgementBatches: batchesOf(own, isRenewAck),
    }))
    const ticket = this.epochs.take()
    const body = this.queue.withQuery({
      groupId,
      memberId,
      shareSessionEpoch: ticket.epoch,
      isRenewAck,
      topics,
      ...withJobErrors(jobs, this.queue.status, releaseFieldsOf(jobs)),
    })
    const response = await this.view.toLeader(this.id, [], clientApis.shareAcknowledge, body, { connection, needs })
    if (!this.isApplied(ticket, response)) return null
    this.queue.onResponse(response)
    for (const { topicId, partitions } of response.responses) {
      for (const it of partitions) {
        const partition = this.partitions.get(partitionName(topicId, it.partitionIndex))
        if (partition !== undefined) this.onPartitionError(partition, it, response.nodeEndpoints)
      }
    }
    return {
      partitions: resultsOf(jobs, response.responses, (it) => [it.errorCode, it.errorMessage]),
      lockMs: response.acquisitionLockTimeoutMs,
    }
  }

  private partitionOf({ at }: HeldJob): Partition | undefined {
    return this.partitions.get(at.key)
  }

  private setRenewalMs(lockMs: Millis): void {
    this.renewalMs = Math.min(this.knowsClaims ? claimDelayMsMax : renewalMsMax, lockMs / 3)
  }

  private watchLock(job: HeldJob): void {
    this.expiryAt = Math.min(this.expiryAt, job.expiresAt)
    if (job.isOpen && this.mayRenew) this.renewAt = Math.min(this.renewAt, job.lockedAt + this.renewalMs)
  }

  private settle(job: HeldJob, error: OdradekError | null): void {
    const partition = this.partitionOf(job)
    const latest = partition?.jobs.get(job.offset)
    job.state = 'over'
    if (latest === job) partition?.jobs.delete(job.offset)
    if (error === null && (job.outcome === 'completed' || job.outcome === 'delayed' || job.outcome === 'rejected')) {
      // The broker may have delivered the offset again while the outcome was on its way.
      if (this.isMainBusy) partition?.confirmed.add(job.offset)
      if (latest !== job && latest !== undefined) this.lose(latest, 'an earlier attempt has finished the job')
    }
    this.hooks.onSettled(job, error)
    if (error === null && isFatal(job, this.queue.status)) this.hooks.onError(deadJobError(job, placeOf(job), this.queue.status))
  }

  /** The response decides about a job that has been sent. */
  private lose(job: HeldJob, reason: string): void {
    if (job.state === 'sent' || job.state === 'over') return
    if (job.state === 'finished') return this.settle(job, lockLost(job, reason))
    const wasRunning = job.state === 'running'
    job.state = 'over'
    this.partitionOf(job)?.jobs.delete(job.offset)
    if (wasRunning) this.hooks.onLost(job, lockLost(job, reason))
  }

  private detach(job: HeldJob, reason: string): void {
    if (job.holder !== this.memberId) return
    const jobs = this.partitionOf(job)?.jobs
    const isLatest = (jobs?.get(job.offset) ?? job) === job
    if (!this.knowsClaims || !isLatest || !job.needsClaim) return this.lose(job, reason)
    jobs?.delete(job.offset)
    if (job.state === 'finished') this.outbox = this.outbox.filter((it) => it !== job)
    this.hooks.detached.add(job, reason)
  }

  /** The broker may have applied the outcome. It then refuses the claim. */
  private detachSent(job: HeldJob, reason: string): void {
    job.state = 'finished'
    this.detach(job, reason)
  }

  private detachAll(partition: Partition, reason: string): void {
    for (const job of [...partition.jobs.values()]) this.detach(job, reason)
  }

  /** Returns false if the session cannot take the job: its partition has moved on, a later delivery has replaced it, or it is over. */
  private attach(job: HeldJob, { lockedAt, lockMs }: Lock): boolean {
    const at = this.partitionOf(job)
    if (at?.jobs.has(job.offset) === true) this.hooks.detached.lose(job)
    if (at === undefined || !this.hooks.detached.take(job)) return false
    Object.assign(job, { at, holder: this.memberId, needsOwnRequest: false, lockedAt, expiresAt: lockedAt + lockMs })
    at.jobs.set(job.offset, job)
    this.setRenewalMs(lockMs)
    this.watchLock(job)
    if (job.state === 'finished') this.outbox.push(job)
    this.hooks.onClaimed(this, job)
    return true
  }
}

/** A long-lived Map would keep its deleted jobs until a full garbage collection (see `LinkedList`). Two new jobs pay for one copied job. */
function maybeCopyJobs(partition: Partition): void {
  if (partition.addedCount < 2 * partition.jobs.size) return
  partition.jobs = new Map(partition.jobs)
  partition.addedCount = 0
}

function missingIn(all: ReadonlyMap<string, Partition>, other: ReadonlyMap<string, Partition>): Partition[] {
  return [...all].flatMap(([key, it]) => (other.has(key) ? [] : it))
}

function jobAt(jobs: readonly HeldJob[], partition: Partition, offset: Offset): HeldJob | undefined {
  for (const job of jobs) if (job.isAt(partition, offset)) return job
  return undefined
}

function acknowledgeErrorOf({ acknowledgeErrorCode, acknowledgeErrorMessage }: FetchedPartition) {
  return [acknowledgeErrorCode, acknowledgeErrorMessage] as const
}

/** The broker states the due times of the jobs that have waited for a retry. */
function dueTimesIn(fetched: FetchedPartition): (record: AcquiredRecord) => Timestamp {
  const dueTimes = dueTimesField.read(fetched)
  const waitedUntil = dueTimes && new Map(dueTimes.jobs.map((it) => [it.offset, it.dueAt]))
  return (record) => waitedUntil?.get(record.offset) ?? firstDueTimeOf(record, dueTimes?.delayMs ?? 0)
}

function unreadableBatch(job: HeldJob, cause: Error): OdradekError {
  const text = `Cannot read the batch with ${placeOf(job)} (attempt ${job.deliveryCount}): ${cause.message}. Its jobs count as failed.`
  return new OdradekError('CORRUPT_MESSAGE', text, { cause })
}

function claimOf({ at: { topicId, partition }, offset, deliveryCount, record }: HeldJob) {
  return { topicId, partition, offset, deliveryCount, leaderEpoch: record?.leaderEpoch ?? -1, runsAlone: false }
}
