import { OdradekError } from '../../base/odradek-error.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { type Millis, NEVER, type NodeId } from '../../base/units.ts'
import { type ClusterView, isSameEndpoint, type ViewChange } from '../../network/client/cluster-view.ts'
import type { ConsumedRecord } from '../records/topic-record.ts'
import { withoutJobHeaders } from '../../protocol/queues/job-headers.ts'
import { formerMembersMax } from '../../protocol/share-claims.ts'
import { Member } from '../consumer/member.ts'
import { Retries } from '../consumer/retries.ts'
import { watchTopics } from '../consumer/topic-watch.ts'
import type { AssignedPartition } from '../consumer/types.ts'
import { LinkedList, type ListNode } from '../../base/linked-list.ts'
import { Wakeup } from '../../base/concurrency/wakeup.ts'
import type { Reporter } from '../events.ts'
import { type HandlerScope, HandlerSlot } from '../handler-scope.ts'
import { messageOf } from '../thrown-values.ts'
import { type AnyRecord, copyOf, isPromise, type MaybePromise } from '../values.ts'
import { DetachedJobs } from './detached-jobs.ts'
import { GroupStart } from './group-start.ts'
import { type HeldJob, placeOf, RunningJob } from './held-job.ts'
import { InitializedPartitions } from './initialized-partitions.ts'
import { missingQueuePauseMs, QueueCheck, QueueWarnings, type Subscription } from './queue-check.ts'
import { RateLimit } from './rate-limit.ts'
import { RejectJob } from './reject-job.ts'
import { RetryJob } from './retry-job.ts'
import { type SessionHooks, ShareSession } from './share-session.ts'
import type { SuspectPermit } from './suspect-permit.ts'
import { Suspects } from './suspects.ts'

export interface WorkerDeps {
  readonly view: ClusterView
  readonly reporter: Reporter
  readonly scope: HandlerScope
  readonly suspectPermit: SuspectPermit
  readonly decode: (record: ConsumedRecord, job: HeldJob) => MaybePromise<AnyRecord>
  readonly handler: (job: RunningJob) => unknown
}

export interface WorkerOptions extends Subscription {
  readonly concurrency: number
  readonly rateLimit: { readonly max: number; readonly perMs: Millis } | undefined
}

interface Entry {
  readonly job: HeldJob
  /** The latest session that has held the job. */
  session: ShareSession
  /** The end of its wait for a slot. The timer and the check use this one value, because a second calculation may round differently. */
  readonly returnAt: Millis
  /** The tracker's count when the job arrived. */
  readonly uncaughtCount: number | undefined
}

/** Beyond its free slots, a worker takes as many jobs as it has started and finished in this time. */
const aheadMs: Millis = 20
const aheadJobsMax = 256
/** A job that finds no slot in this time goes back to the broker, for another worker. */
const slotWaitMsMax: Millis = 500
/** A handler that runs this long and then ends on `job.closing` can resume its work through any number of deploys. */
const longJobMs: Millis = 300_000
/** The requests in flight to a broker that no longer leads a partition get this long. */
const retireMsMax: Millis = 1_000
/** After the handlers, `close` gives the last outcomes and the leave at least this long each. */
const closeStepMsMin: Millis = 1_000

const isRedelivered = ({ job }: Entry): boolean => job.deliveryCount > 1

/**
 * Runs the jobs of a share group (decision 0169). It keeps one session with each leader of its topics, and divides its slots among them.
 *
 *   starting → working (it has joined the group) → closing (it fetches no more) → closed
 *
 * Invariants:
 * 1. At most `concurrency` handlers run, including those whose lock is lost. One that has exceeded `timeout` no longer counts.
 * 2. A handler starts only under a valid lock, and its signal aborts when the lock is lost.
 * 3. A fetch is sent only while the worker has fewer jobs than it can run.
 * 4. A fetch names only partitions that the group coordinator has recorded as initialized.
 * 5. A job does not start while an earlier call for it, or for the job that it is a copy of, is overdue or has lost its lock.
 * 6. While the worker is paused or closing, it fetches no job, and starts none that it can return without using an attempt.
 * 7. The leader decides where a released job waits.
 *
 * Every input ends in `schedule`, and `step` then sends whatever is due.
 */
export class Worker {
  /** Rejects if the worker is closed before it has joined its group. */
  readonly ready: Promise<void>
  private readonly deps: WorkerDeps
  private readonly options: WorkerOptions
  private readonly clock: Clock
  private readonly wakeup: Wakeup
  private readonly member: Member
  private readonly groupStart: GroupStart
  private readonly initialized: InitializedPartitions
  private readonly rateLimit: RateLimit | undefined
  private readonly hooks: SessionHooks
  private readonly sessions = new Map<NodeId, ShareSession>()
  /** Sessions that are being closed, with the time limit for that. */
  private readonly retiring = new Map<ShareSession, Millis>()
  private readonly brokers = new Map<NodeId, { readonly retries: Retries; notBefore: Millis; memberIds: readonly string[] }>()
  private readonly warned = new Set<string>()
  private readonly cleanups: (() => void)[] = []
  private waiting: Entry[] = []
  private readonly running = new LinkedList<Entry>()
  /** The jobs in `running` whose lock is lost, by idempotency key. */
  private readonly lost = new Map<string, HeldJob>()
  /** The idempotency keys of the jobs whose call has exceeded `timeout` and still runs. */
  private readonly overdue = new Set<string>()
  private readonly detached = new DetachedJobs({
    onSettled: (job, error) => this.onSettled(job, error),
    onLost: (job, error) => this.onLost(job, error),
  })
  private readonly suspects: Suspects
  private pausedUntil: Millis = -Infinity
  private slots = 0
  private readonly quickJobs = { since: 0, current: 0, previous: 0 }
  private hasStarted = false
  private hasJoined = false
  /** `close` no longer waits for handlers. */
  private hasStopped = false
  /** The sessions are compared with the view at this time. */
  private reconcileAt: Millis = NEVER
  private isScheduled = false
  private timer: Timer | null = null
  private timerAt: Millis = NEVER
  private refusal: OdradekError | null = null
  private closing: Promise<void> | null = null

  constructor(deps: WorkerDeps, options: WorkerOptions) {
    const { view } = deps
    const { group, topics, rateLimit } = options
    const reporter: Reporter = { ...deps.reporter, onRefused: (it) => this.onRefused(it) }
    this.deps = { ...deps, reporter }
    this.options = options
    this.clock = view.client.ports.clock
    this.wakeup = new Wakeup(this.clock)
    this.groupStart = new GroupStart(view, group, topics, (it) => this.warn(it))
    this.initialized = new InitializedPartitions(view, group, reporter, () => this.reconcileSoon())
    this.suspects = new Suspects(deps.suspectPermit, (it) => this.warn(it))
    this.rateLimit = rateLimit && new RateLimit(rateLimit.max, rateLimit.perMs)
    // Locks belong to sessions, so they outlast the membership.
    this.member = new Member(
      view,
      reporter,
      { type: 'share', groupId: group, topics },
      { held: () => [], onTarget: () => this.onTarget(), onLost: () => {} },
    )
    this.hooks = {
      queueWarnings: new QueueWarnings(this.clock, options, (it) => this.warn(it)),
      detached: this.detached,
      onClaimed: (session, job) => {
        for (const it of [...this.running.toArray(), ...this.waiting]) if (it.job === job) it.session = session
      },
      onReopened: (session, job) => {
        const entry = { job, session, returnAt: NEVER, uncaughtCount: deps.scope.options.tracker?.uncaughtCount() }
        const node = this.running.add(entry)
        // The session is assembling a request, and must not start another one now.
        void Promise.resolve()
          .then(() => this.onThrown(entry, job.error))
          .then(() => this.onEnded(node))
      },
      hasRunningJobs: () => this.running.size > 0,
      takesSuspect: (session) => this.suspects.tryTake(session, this.clock.mono()),
      isIdle: () => this.isIdle(),
      beforeOpen: (id) => this.groupStart.checkBroker(id),
      onJobs: (session, jobs) => this.onJobs(session, jobs),
      onSettled: (job, error) => this.onSettled(job, error),
      onLost: (job, error) => this.onLost(job, error),
      onError: reporter.onError,
      warn: (it) => this.warnOnce(it),
      onChange: this.schedule,
    }
    this.cleanups.push(...topics.map((it) => view.watch(it)))
    this.cleanups.push(view.subscribe((it) => this.onViewChange(it)))
    this.ready = this.start()
    this.ready.catch(() => {})
  }

  /** Returns the unstarted jobs, gives running handlers `timeoutMs`, and leaves. Never rejects. */
  close(timeoutMs: Millis): Promise<void> {
    this.closing ??= this.shutDown(timeoutMs)
    for (const { job } of this.running.toArray()) job.onClosing()
    this.wakeup.notify()
    return this.closing
  }

  /** Never shortens a pause. */
  pause(durationMs: Millis = Infinity): void {
    this.pausedUntil = Math.max(this.pausedUntil, this.clock.mono() + durationMs)
    this.schedule()
  }

  resume(): void {
    this.pausedUntil = -Infinity
    this.schedule()
  }

  /** A job has left its handler, and its leader has not confirmed the outcome. */
  get hasUnstoredOutcomes(): boolean {
    return (
      this.running.some(({ job }) => job.isOpen && job.inCall === null) ||
      this.detached.all().some((it) => !it.isOpen) ||
      this.allSessions().some((it) => it.state !== 'ended' && it.hasOutcomes)
    )
  }

  private readonly isClosed = (): boolean => this.closing !== null

  private takesJobs(now: Millis): boolean {
    return !this.isClosed() && now >= this.pausedUntil
  }

  private async start(): Promise<void> {
    const { view, reporter } = this.deps
    void watchTopics(view, reporter, this.options.topics, this.wakeup, this.isClosed)
    void this.join()
    await this.wakeup.until(() => this.isClosed() || this.hasJoined || this.refusal !== null)
    if (!this.hasJoined) throw this.refusal ?? new OdradekError('CANCELLED', 'The worker was closed before it was ready.')
  }

  /** The worker wants jobs, and will need no session for a claim, a renewal or an outcome until it gets one. */
  private isIdle(): boolean {
    const hasJobs = this.running.size > 0 || this.waiting.length > 0 || this.detached.size > 0
    return !hasJobs && this.takesJobs(this.clock.mono()) && [...this.sessions.values()].every((it) => it.isIdle)
  }

  private onRefused(error: OdradekError): void {
    this.refusal = error
    this.wakeup.notify()
  }

  private async join(): Promise<void> {
    const retries = new Retries(this.clock, this.deps.reporter)
    while (!this.isClosed()) {
      const pauseMs = await this.prepareGroup().then(
        (isPrepared) => (isPrepared ? null : missingQueuePauseMs),
        (error: unknown) => (this.isClosed() ? 0 : retries.onFailure(error)),
      )
      if (pauseMs === null) break
      await this.wakeup.until(this.isClosed, pauseMs)
    }
    if (this.isClosed()) return
    this.hasStarted = true
    await this.member.run()
  }

  /** False while the queue is known to be missing, so that a mistyped name creates no group and no settings. */
  private async prepareGroup(): Promise<boolean> {
    const queue = new QueueCheck(this.deps.view, this.hooks.queueWarnings)
    if (this.options.needsQueue) await queue.describe(null)
    if (!queue.isMissing) await this.groupStart.prepare()
    return !queue.isMissing
  }

  /** The assignment only reveals new and initialized partitions. The worker fetches from all, so that none waits for a busy or dead member. */
  private onTarget(): void {
    const { view } = this.deps
    if (this.member.target?.some((it) => it.partition >= view.partitionCount(view.topicName(it.topicId) ?? '')) === true) view.invalidate()
    this.initialized.add(this.member.target ?? [])
    if (this.hasJoined) return
    this.hasJoined = true
    this.reconcile()
    this.wakeup.notify()
  }

  private onViewChange(change: ViewChange): void {
    if (change.type === 'cluster') {
      for (const it of this.allSessions()) it.end('the client has moved to another cluster')
      this.detached.loseIf(() => true)
      this.groupStart.onClusterChanged()
      this.initialized.clear()
      this.member.onClusterChanged()
    } else if (change.type === 'recreated') {
      if (!this.options.topics.includes(change.topic)) return
      this.groupStart.onRecreated(change.topic)
      // A heartbeat makes the coordinator initialize the new partitions.
      this.member.heartbeatNow()
    } else {
      this.reconcileSoon()
    }
  }

  private reconcileSoon(): void {
    this.reconcileAt = -Infinity
    this.schedule()
  }

  private allSessions(): ShareSession[] {
    return [...this.sessions.values(), ...this.retiring.keys()]
  }

  private partitionsByLeader(isWorking: boolean): ReadonlyMap<NodeId, readonly AssignedPartition[]> {
    const { view } = this.deps
    const all = this.options.topics.flatMap((topic) => {
      const { id: topicId = '', leaders = [] } = view.topic(topic) ?? {}
      return [...leaders.keys()].map((partition) => ({ topic, topicId, partition }))
    })
    const usable = isWorking ? this.initialized.select(all) : all
    // A heartbeat makes the coordinator initialize new partitions.
    if (usable.length < all.length) this.member.heartbeatNow()
    const byLeader = new Map<NodeId, AssignedPartition[]>()
    for (const it of usable) byLeader.getOrInsert(view.leaderOf(it).id, []).push(it)
    return byLeader
  }

  private reconcile(): void {
    const { view, reporter } = this.deps
    const now = this.clock.mono()
    const isWorking = this.hasJoined && !this.isClosed()
    const byLeader = this.partitionsByLeader(isWorking)
    this.reconcileAt = NEVER
    for (const [id, session] of this.sessions) {
      session.setPartitions(isSameEndpoint(view.endpointOf(id), session.endpoint) ? (byLeader.get(id) ?? []) : [])
      const broker = this.brokers.get(id)
      if (session.state === 'ended' && broker !== undefined) broker.notBefore = now + session.pauseMs
      if (session.state === 'ended' || !session.hasPartitions) this.retire(session, now + retireMsMax)
    }
    this.detached.loseIf(({ at }) => view.topic(at.topic)?.id !== at.topicId)
    const needsSessions = isWorking || (this.detached.size > 0 && !this.hasStopped)
    for (const [id, partitions] of needsSessions ? byLeader : []) {
      const endpoint = view.endpointOf(id)
      if (endpoint === undefined || this.sessions.has(id)) continue
      const broker = this.brokers.get(id) ?? { retries: new Retries(this.clock, reporter), notBefore: now, memberIds: [] }
      this.brokers.set(id, broker)
      if (now < broker.notBefore) {
        this.reconcileAt = Math.min(this.reconcileAt, broker.notBefore)
        continue
      }
      const session = new ShareSession(view, this.options.group, id, endpoint, broker.retries, this.hooks)
      session.formerMemberIds = broker.memberIds
      session.setPartitions(partitions)
      this.sessions.set(id, session)
    }
    for (const id of this.brokers.keys()) if (!byLeader.has(id)) this.brokers.delete(id)
  }

  private retire(session: ShareSession, until: Millis): void {
    const broker = this.brokers.get(session.id)
    if (broker !== undefined) broker.memberIds = [...broker.memberIds, session.memberId].slice(-formerMembersMax)
    this.sessions.delete(session.id)
    this.retiring.set(session, until)
  }

  /** The jobs that end in one event-loop iteration share their requests. */
  private readonly schedule = (): void => {
    if (this.isScheduled) return
    this.isScheduled = true
    this.clock.endOfIteration(() => {
      this.isScheduled = false
      this.step()
    })
  }

  private step(): void {
    const now = this.clock.mono()
    if (now >= this.reconcileAt || [...this.sessions.values()].some((it) => it.state === 'ended')) this.reconcile()
    const sessions = this.allSessions().filter((it) => it.state !== 'ended')
    this.detached.loseIf((it) => now >= it.expiresAt || this.hasStopped)
    for (const it of sessions) it.maintainLocks(now)
    this.suspects.update(this.hasSlot)
    this.returnSurplus(now)
    for (const it of sessions) it.maybeEndIdlePoll()
    for (const it of this.sessions.values()) it.maybeClaim(now)
    // Kafka picks a fetch's first partition by the epoch. If fetches and outcomes alternated strictly, half of the partitions would starve.
    const isFetchFirst = this.deps.view.client.ports.entropy.uint32() % 8 !== 0
    if (isFetchFirst) this.fetch(now)
    for (const it of sessions) it.maybeAcknowledge(now)
    if (!isFetchFirst) this.fetch(now)
    this.closeRetiring(now)
    const returnAt = this.waiting.find((it) => it.session.hasQueueFeatures)?.returnAt ?? NEVER
    const resumeAt = this.pausedUntil > now ? this.pausedUntil : NEVER
    const permitAt = this.rateLimit !== undefined && this.rateLimit.permits(now) <= this.waiting.length ? this.rateLimit.deadline : NEVER
    const jobsAt = Math.min(returnAt, resumeAt, permitAt, this.detached.deadline)
    this.stepAt(Math.min(this.reconcileAt, jobsAt, ...this.retiring.values(), ...sessions.map((it) => it.deadline(now))), now)
    if (this.isClosed() || this.overdue.size > 0) this.wakeup.notify()
    this.startJobs()
  }

  private readonly hasSlot = (job: HeldJob): boolean => this.running.some((it) => it.job === job)

  private closeRetiring(now: Millis): void {
    for (const [session, until] of this.retiring) {
      if (now >= until) session.end(`broker ${session.id} did not respond in time`)
      else if (session.state !== 'ended' && session.isQuiet) session.close()
      if (session.state === 'ended') this.retiring.delete(session)
    }
  }

  private stepAt(at: Millis, now: Millis): void {
    if (at >= this.timerAt) return
    this.timer?.cancel()
    this.timerAt = at
    this.timer = this.clock.after(Math.max(0, at - now), () => {
      this.timerAt = NEVER
      this.schedule()
    })
  }

  /** Other brokers would count the attempt, so their jobs keep waiting. */
  private returnSurplus(now: Millis): void {
    for (const it of this.isClosed() ? this.running.toArray() : [])
      if (it.job.state === 'decoding' && it.session.hasQueueFeatures) this.interrupt(it)
    for (const { job, session, returnAt } of this.waiting) {
      const isSurplus = !this.takesJobs(now) || now >= returnAt
      if (isSurplus && job.isUnstarted && session.hasQueueFeatures) session.finish(job, 'returned')
    }
    this.waiting = this.waiting.filter((it) => it.job.state === 'waiting')
  }

  /**
   * A broker with a backlog responds at once, so its fetch reserves slots, and such brokers take turns. A long poll reserves none, because it
   * may stay empty. It asks for its broker's share, so all polls together bring about as many jobs as the worker had free slots.
   */
  private fetch(now: Millis): void {
    if (!this.takesJobs(now)) return
    const { concurrency } = this.options
    const sessions = [...this.sessions.values()]
    // A job that waits for its earlier call will take that call's slot.
    const waiting = this.waiting.filter((it) => !this.isStillRunning(it.job))
    let free = Math.min(concurrency + this.jobsAhead(now) - this.running.size, this.rateLimit?.permits(now) ?? Infinity) - waiting.length
    if (free <= 0) return
    const candidates = sessions.filter((it) => it.mayFetch(now))
    const backlogged = candidates.filter((it) => !it.isDrained).sort((a, b) => (a.fetchedAt < b.fetchedAt ? -1 : 1))
    for (const it of candidates) if (it.isDrained) it.fetch(Math.ceil(Math.min(free, concurrency) / sessions.length), now)
    for (const it of sessions) free -= it.reserved(now)
    for (const [at, session] of backlogged.entries()) {
      const count = Math.ceil(free / (backlogged.length - at))
      if (count <= 0) return
      session.fetch(count, now)
      free -= count
    }
  }

  /** A retried job may have crashed its last worker. On Kafka, another crash would use attempts of the jobs that wait behind it. */
  private jobsAhead(now: Millis): number {
    let count = this.countQuickJobs(now, 0)
    // The queue's rate limit counts deliveries, so many jobs that wait here could start in a burst.
    for (const it of this.sessions.values()) count = Math.min(count, Math.floor(it.jobsPerMsMax * aheadMs))
    if (count === 0 || this.running.some(isRedelivered) || this.waiting.some(isRedelivered)) return 0
    return Math.min(count, [...this.sessions.values()].every((it) => it.hasQueueFeatures) ? aheadJobsMax : this.options.concurrency)
  }

  /** Adds to the count of quick jobs, and returns that of about the last `aheadMs`. */
  private countQuickJobs(now: Millis, added: number): number {
    const { quickJobs } = this
    if (now - quickJobs.since >= aheadMs) {
      quickJobs.previous = now - quickJobs.since < 2 * aheadMs ? quickJobs.current : 0
      quickJobs.current = 0
      quickJobs.since = now
    }
    quickJobs.current += added
    return Math.max(quickJobs.previous, quickJobs.current)
  }

  private onJobs(session: ShareSession, jobs: readonly HeldJob[]): void {
    if (!session.queue.isMissing) this.groupStart.onFetched(session.startsAtEarliest)
    if (!session.hasQueueFeatures && !this.warned.has('BACKOFF_UNSUPPORTED')) {
      const text = `Broker ${session.id} has no retry back-off, as in Kafka. A failed job of group ${this.options.group} is delivered again at once.`
      this.warnOnce(new OdradekError('BACKOFF_UNSUPPORTED', text))
    }
    const returnAt = this.clock.mono() + slotWaitMsMax
    const uncaughtCount = this.deps.scope.options.tracker?.uncaughtCount()
    this.suspects.onFetched(session, jobs)
    for (const job of jobs) if (job.isOpen) this.waiting.push({ job, session, returnAt, uncaughtCount })
    this.startJobs()
  }

  private startJobs(): void {
    while (this.slots < this.options.concurrency && this.hasPermit() && this.waiting.some(this.mayStart)) void this.runSlot()
  }

  private hasPermit(): boolean {
    return this.rateLimit === undefined || this.rateLimit.permits(this.clock.mono()) > 0
  }

  private isStillRunning(job: HeldJob): boolean {
    return this.lost.size > 0 && this.lost.has(job.idempotencyKey)
  }

  private isOverdue(job: HeldJob): boolean {
    return this.overdue.size > 0 && this.overdue.has(job.idempotencyKey)
  }

  private onTimeout(job: HeldJob, error: OdradekError, result: Promise<unknown>): void {
    const identity = job.idempotencyKey
    const onEnd = (): void => {
      this.overdue.delete(identity)
      this.wakeup.notify()
    }
    this.overdue.add(identity)
    result.then(onEnd, onEnd)
    job.abort(error)
  }

  /** Fails the attempt after another `timeout`, so that a job whose call never ends still dies. */
  private async awaitOverdueCall(entry: Entry): Promise<void> {
    const { job } = entry
    const { timeoutMs } = this.deps.scope.options
    await this.wakeup.until(() => !job.isOpen || !this.isOverdue(job), timeoutMs)
    if (!this.isOverdue(job)) return
    const text = `An earlier call for this job exceeded the timeout of ${timeoutMs} ms and still runs. End the call when job.signal aborts.`
    this.onFailure(entry, new OdradekError('HANDLER_TIMED_OUT', text))
  }

  private readonly mayStart = ({ job }: Entry): boolean => !this.isStillRunning(job)

  private takeWaiting(): Entry | undefined {
    const at = this.hasPermit() ? this.waiting.findIndex(this.mayStart) : -1
    return at < 0 ? undefined : this.waiting.splice(at, 1)[0]
  }

  private async runSlot(): Promise<void> {
    const { decode, handler, scope, reporter } = this.deps
    let job: HeldJob
    const slot = new HandlerSlot(scope, {
      place: () => placeOf(job),
      onTimeout: (error, result) => this.onTimeout(job, error, result),
      onError: reporter.onError,
    })
    const slotNode = scope.add(slot)
    this.slots += 1
    for (let entry = this.takeWaiting(); entry !== undefined; entry = this.takeWaiting()) {
      const taken = entry
      job = taken.job
      if (job.state !== 'waiting' || job.record === null) continue
      const record = copyOf(withoutJobHeaders(job.record))
      const call = (decoded: AnyRecord): unknown =>
        this.begin(taken, scope.budget.checkedAt) ? handler(new RunningJob(decoded, taken.job)) : undefined
      job.state = 'decoding'
      job.inCall = scope.inContext
      const node = this.running.add(entry)
      this.rateLimit?.reserve(job)
      if (this.isOverdue(job)) await this.awaitOverdueCall(entry)
      const mayStart = slot.mayStart()
      const takenAt = scope.budget.checkedAt
      if (!mayStart) await slot.untilStart()
      try {
        if (job.isOpen) {
          await slot.start(() => {
            const decoded = decode(record, taken.job)
            return isPromise(decoded) ? slot.afterDecoding(decoded, call) : call(decoded)
          })
        }
        job.inCall = null
        if (taken.job.state === 'running') entry.session.finish(job, 'completed')
      } catch (error) {
        job.inCall = null
        slot.end()
        this.onThrown(entry, error)
      }
      slot.end()
      this.onEnded(node)
      const now = this.clock.mono()
      if (now - takenAt < aheadMs) this.countQuickJobs(now, 1)
    }
    scope.remove(slotNode)
    this.slots -= 1
  }

  private onEnded(node: ListNode<Entry>): void {
    const { job } = node.value
    this.rateLimit?.release(job)
    this.running.remove(node)
    if (this.lost.size > 0 && this.lost.get(job.idempotencyKey) === job) this.lost.delete(job.idempotencyKey)
    this.schedule()
  }

  /** A broker without queue features would count a returned job's attempt, so a closing or paused worker still runs its jobs. */
  private begin({ job, session }: Entry, now: Millis): boolean {
    if (job.state !== 'decoding' || now >= job.expiresAt) return false
    if (!this.takesJobs(now) && session.hasQueueFeatures) session.finish(job, 'returned')
    else if (!this.hasStopped) job.state = 'running'
    if (this.isClosed()) job.onClosing()
    if (job.state === 'running' && this.rateLimit !== undefined) {
      this.rateLimit.onStart(job, this.clock.mono())
      this.schedule()
    }
    return job.state === 'running'
  }

  /**
   * The job may have caused the close, for example by a rejection or a failed health check, and must not do so for ever. The worker cannot
   * distinguish that from a deploy, so the leader counts the interruptions.
   */
  private interrupt({ job, session, uncaughtCount, returnAt }: Entry, error?: unknown): void {
    if (!session.hasQueueFeatures) return session.finish(job, 'retried', error)
    job.isInterrupted = !job.isInterruption(error) || this.clock.mono() < returnAt + longJobMs
    const hasCrashed = uncaughtCount !== this.deps.scope.options.tracker?.uncaughtCount()
    if (hasCrashed) session.abandon(job)
    else session.finish(job, 'returned')
  }

  private onThrown(entry: Entry, error: unknown): void {
    const { job, session } = entry
    if (!job.isOpen) return
    if (!(error instanceof RetryJob)) return this.onFailure(entry, error)
    if (!session.queue.takesNotBefore(job.at.topic)) return this.onFailure(entry, this.onRetryUnsupported(job, error))
    job.notBeforeMs = Math.ceil(error.afterMs)
    session.finish(job, 'delayed', error)
  }

  private onRetryUnsupported(job: HeldJob, cause: RetryJob): OdradekError {
    const { topic } = job.at
    const text = `RetryJob counts as a failed attempt, because group ${this.options.group} has no timer topic for ${topic}, or a broker runs Kafka.`
    const error = new OdradekError('DELAY_UNSUPPORTED', `${text} Run "odradek queue create ${topic}".`, { cause })
    this.warnOnce(error)
    return error
  }

  private onFailure(entry: Entry, error: unknown): void {
    const { job, session } = entry
    if (!job.isOpen) return
    if (job.isInterruption(error) && session.hasQueueFeatures) return this.interrupt(entry, error)
    const { at, offset, attempt } = job
    const isRejected = error instanceof RejectJob
    session.finish(job, isRejected ? 'rejected' : 'retried', error)
    this.deps.reporter.emit({ type: 'handler-failed', topic: at.topic, partition: at.partition, offset, attempt, error })
    const text = `The handler ${isRejected ? 'rejected' : 'failed for'} ${placeOf(job)} (attempt ${attempt}): ${messageOf(error).replace(/\.$/, '')}.`
    this.deps.reporter.onError(new OdradekError(isRejected ? 'JOB_REJECTED' : 'HANDLER_FAILED', text, { cause: error }))
  }

  private onSettled(job: HeldJob, error: OdradekError | null): void {
    const { offset, attempt, outcome } = job
    const { topic, partition } = job.at
    const { reporter } = this.deps
    // The application may keep the job, which must not keep a whole response.
    job.record = null
    if (outcome === 'gap') return
    reporter.emit({ type: 'job-settled', group: this.options.group, topic, partition, offset, attempt, outcome, confirmed: error === null })
    if (error?.code === 'TOPIC_AUTHORIZATION_FAILED') reporter.onError(error)
    else if (error !== null && outcome !== 'returned') {
      const text = `The broker did not confirm that ${placeOf(job)} was ${outcome}, so it may run again. ${error.message}`
      reporter.onError(new OdradekError('OUTCOME_UNCONFIRMED', text, { cause: error }))
    }
  }

  private onLost(job: HeldJob, error: OdradekError): void {
    const { at, offset, attempt } = job
    this.lost.set(job.idempotencyKey, job)
    job.record = null
    this.deps.reporter.onError(error)
    job.abort(error)
    this.deps.reporter.emit({
      type: 'job-lost',
      group: this.options.group,
      topic: at.topic,
      partition: at.partition,
      offset,
      attempt,
      error,
    })
  }

  private warn(error: OdradekError): void {
    this.deps.reporter.emit({ type: 'warning', error })
    this.deps.reporter.onError(error)
  }

  private warnOnce(error: OdradekError): void {
    if (!this.warned.has(error.code)) this.warn(error)
    this.warned.add(error.code)
  }

  private async shutDown(timeoutMs: Millis): Promise<void> {
    const { clock, wakeup } = this
    const deadline = clock.mono() + timeoutMs
    const remainingMs = (): Millis => Math.max(closeStepMsMin, deadline - clock.mono())
    const unfinished = (): Entry[] => this.running.toArray().filter((it) => it.job.state === 'running')
    this.initialized.stopPolling()
    this.schedule()
    const mayGetJobs = (it: ShareSession): boolean => !it.hasQueueFeatures && it.state === 'open' && it.isFetching
    const hasWork = (): boolean =>
      [...this.waiting, ...this.running.toArray()].some((it) => it.job.isOpen) || this.allSessions().some(mayGetJobs)
    await wakeup.until(() => !hasWork() && this.detached.size === 0, timeoutMs)
    this.hasStopped = true
    for (const entry of unfinished()) {
      const { job, session } = entry
      const effect = session.hasQueueFeatures ? 'The job goes back to the queue' : 'The attempt counts as failed'
      const text = `The handler for ${placeOf(job)} did not finish within ${timeoutMs} ms. ${effect}.`
      const error = new OdradekError('HANDLER_TIMED_OUT', text)
      this.interrupt(entry, error)
      job.abort(error)
      this.deps.reporter.onError(error)
    }
    const until = clock.mono() + remainingMs()
    for (const session of [...this.sessions.values()]) this.retire(session, until)
    this.schedule()
    await wakeup.until(() => this.retiring.size === 0)
    this.detached.loseIf(() => true)
    this.suspects.release()
    if (this.hasStarted) await this.member.leave(remainingMs())
    this.timer?.cancel()
    for (const cleanup of this.cleanups) cleanup()
  }
}
