import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import { quoted } from '../../base/log-text.ts'
import type { Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { isNotice, linkOf, type MirrorLink, type MirrorState } from '../../metadata/mirrors.ts'
import { type Finding, noCoordinator, promotionSettings } from '../../metadata/promotions.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import type { LinkCoordinatorStatus, PlannedPromotion } from '../../protocol/messages/mirrors.ts'
import type { MirrorContext } from './context.ts'
import { type CheckDeps, checkPromotion, failedCheck } from './promotion/check.ts'
import { liftAbandonedFences } from './promotion/fence.ts'
import { Promotion } from './promotion/promotion.ts'
import { fenceSource } from './redirect/fence-source.ts'
import { releaseAbandonedHold } from './redirect/hold-clients.ts'
import { SteerClients } from './redirect/steer-clients.ts'
import { isExpected, problemOf } from './source-error.ts'
import { syncAcls } from './sync/acl-sync.ts'
import { checkClusterId, readSource } from './sync/cluster-state.ts'
import { checkpointIntactTimes } from './sync/intact-checkpoints.ts'
import { topicsOfLink } from './sync/link-topics.ts'
import { findMissingRecords } from './sync/missing-records.ts'
import { OffsetSync } from './sync/offset-sync.ts'
import { keyOf, type LinkProblem, listProblems } from './sync/problems.ts'
import type { Round, SourceRound } from './sync/round.ts'
import { copyTransactionalIds } from './sync/source-transactions.ts'
import { recordStartedMirrors } from './sync/started-mirrors.ts'
import { syncTopics } from './sync/topic-sync.ts'
import { completeTruncations } from './sync/truncation.ts'

const syncPauseMs: Millis = 2_000
const comparePauseMs: Millis = 4_000
const aclPauseMs: Millis = 4_000
/** Short, because clients cannot write during a switch. */
const switchPauseMs: Millis = 200
const promotionPauseMs: Millis = 50
const oldSourcePauseMs: Millis = 1_000
const bugPauseMs: Millis = 30_000
const logIntervalMs: Millis = 300_000
const logLinesMax = 20

interface Job {
  readonly pauseMs: Millis
  readonly states: readonly MirrorState[]
  /** By default, a job runs while a topic is in one of its states. */
  readonly hasWork?: (round: Round) => boolean
  readonly run: (round: Round) => Promise<readonly LinkProblem[]>
}

interface SourceConnection {
  readonly address: string
  readonly client: Promise<AdminClient>
}

/**
 * Runs a link's periodic jobs, each at its own rate. Every round derives its work from the current state of both clusters, so another
 * broker can take over at any time. A job without work sleeps until the metadata changes.
 */
export class LinkCoordinator {
  private readonly context: MirrorContext
  private readonly linkName: string
  private readonly offsets = new OffsetSync()
  private readonly problems = new Map<Job, readonly LinkProblem[]>()
  private readonly checkDeps: CheckDeps = { offsets: this.offsets, problems: () => [...this.problems.values()].flat() }
  /** The jobs that wait for their next round. */
  private readonly timers = new Map<Job, Timer>()
  private readonly idleJobs = new Set<Job>()
  private readonly problemLog = new LogRateLimiter(logIntervalMs, logLinesMax)
  private readonly unsubscribe: () => void
  private connection: SourceConnection | null = null
  private contactAt: Millis | null = null
  private promotion: Promotion | null
  private linkState: string | undefined
  private isStopped = false

  constructor(context: MirrorContext, linkName: string) {
    this.context = context
    this.linkName = linkName
    for (const job of this.jobs()) this.schedule(job, 0)
    const inherited = this.roundOf({ states: ['promoting'] })
    this.promotion = inherited && new Promotion(inherited, this.checkDeps, { isInherited: true })
    this.linkState = linkOf(context.view.image, linkName)?.state
    this.unsubscribe = context.view.subscribe(() => this.onMetadataChanged())
  }

  /** Checks a promotion as if it had started. The caller has just reached the source over a new connection. */
  async check(planned: PlannedPromotion): Promise<Finding[]> {
    const round = this.roundOf({ states: ['mirroring', 'promoting', 'paused', 'failed', 'truncating'] })
    if (round === null) return [noCoordinator]
    const { topics: names, isSourceStopped } = planned
    const link: MirrorLink = { ...round.link, ...promotionSettings(planned), state: names.length === 0 ? 'promoting' : 'active' }
    const selected = round.topics.filter((it) => names.length === 0 || names.includes(it.name))
    const topics = selected.map((it) => ({ ...it, mirror: { ...it.mirror, isSourceStopped } }))
    try {
      return await checkPromotion(await this.withSource({ ...round, link, topics }, null), this.checkDeps)
    } catch (error) {
      // The shared client can still fail on a connection from an outage that has ended. The promotion needs that client, so it waits.
      if (problemOf(error).problem === 'source-unreachable' || hasCode(error, 'CANCELLED')) return failedCheck(error)
      throw error
    }
  }

  status(): LinkCoordinatorStatus {
    const ageOf = (at: Millis | null): Millis => (at === null ? -1 : Math.round(this.context.ports.clock.mono() - at))
    const problems = listProblems([...this.problems.values()].flat())
    return { contactAgeMs: ageOf(this.contactAt), offsetsAgeMs: ageOf(this.offsets.copiedAt), problems }
  }

  stop(): void {
    this.isStopped = true
    this.unsubscribe()
    for (const timer of this.timers.values()) timer.cancel()
    this.disconnect()
  }

  private jobs(): Job[] {
    const steering = new SteerClients()
    const fetching = ['mirroring', 'promoting'] as const
    return [
      {
        pauseMs: syncPauseMs,
        states: [...fetching, 'paused', 'failed'],
        hasWork: ({ link, topics }) => link.state === 'active' || topics.length > 0,
        run: async (round) => {
          const withSource = await this.withSource(round, null)
          const stillFenced = await liftAbandonedFences(withSource)
          if (stillFenced.length === 0) await releaseAbandonedHold(withSource)
          return [...stillFenced, ...(await syncTopics(withSource))]
        },
      },
      { pauseMs: syncPauseMs, states: fetching, run: async (round) => this.offsets.copy(await this.withSource(round)) },
      {
        pauseMs: syncPauseMs,
        states: ['mirroring'],
        run: async (round) => copyTransactionalIds(await this.withSource(round, [])).then(() => []),
      },
      {
        pauseMs: aclPauseMs,
        states: fetching,
        hasWork: ({ link, topics }) => link.syncsAcls && topics.length > 0,
        run: async (round) => syncAcls(await this.withSource(round, [])),
      },
      { pauseMs: syncPauseMs, states: fetching, run: checkpointIntactTimes },
      {
        pauseMs: syncPauseMs,
        states: fetching,
        hasWork: ({ topics }) => topics.some((it) => !it.mirror.hasStarted),
        run: recordStartedMirrors,
      },
      {
        pauseMs: comparePauseMs,
        states: [...fetching, 'paused'],
        // The leaders report unavailable partitions.
        run: async (round) => (await findMissingRecords(await this.withSource(round))).filter((it) => it.problem !== 'waiting'),
      },
      { pauseMs: promotionPauseMs, states: ['promoting'], run: (round) => this.promotionOf(round).advance(this.withSource(round, null)) },
      { pauseMs: switchPauseMs, states: ['promoting'], run: (round) => this.promotionOf(round).maybeCancel(round) },
      { pauseMs: switchPauseMs, states: ['truncating'], run: completeTruncations },
      {
        pauseMs: oldSourcePauseMs,
        states: ['stopped'],
        hasWork: ({ link }) => link.state === 'stopped' && (link.redirects || link.fencesSource),
        run: async (round) =>
          round.link.redirects ? steering.run(await this.withSource(round, [])) : fenceSource(await this.withSource(round)),
      },
    ]
  }

  private promotionOf(round: Round): Promotion {
    if (this.promotion?.covers(round.topics) !== true) this.promotion = new Promotion(round, this.checkDeps)
    return this.promotion
  }

  /** A new state of the link starts every job at once, because clients may be waiting for a fence to be lifted. */
  private onMetadataChanged(): void {
    const before = this.linkState
    this.linkState = linkOf(this.context.view.image, this.linkName)?.state
    for (const job of this.idleJobs) this.schedule(job, switchPauseMs)
    if (this.linkState !== before) for (const job of this.timers.keys()) this.schedule(job, 0)
  }

  private schedule(job: Job, delayMs: Millis): void {
    this.timers.get(job)?.cancel()
    this.idleJobs.delete(job)
    if (!this.isStopped)
      this.timers.set(
        job,
        this.context.ports.clock.after(delayMs, () => void this.runRound(job)),
      )
  }

  private async runRound(job: Job): Promise<void> {
    this.timers.delete(job)
    try {
      const round = this.roundOf(job)
      if (round === null) {
        this.problems.delete(job)
        this.idleJobs.add(job)
        return
      }
      this.report(job, await job.run(round))
    } catch (error) {
      if (this.isStopped) return
      if (!isExpected(error)) {
        this.context.ports.containedErrors.report('task', `Failed to synchronize link ${this.linkName}; retrying`, error)
        this.report(job, [{ topic: '', problem: 'local-error', detail: "An unexpected error occurred. See the broker's log." }])
        return this.schedule(job, bugPauseMs)
      }
      // Skipped topics and groups stay listed while the source is unreachable, so that a failover can name them.
      const skipped = this.problems.get(job)?.filter((it) => it.problem !== 'waiting' && (it.topic !== '' || it.group)) ?? []
      // CANCELLED means that another job has closed the connection, and reports the reason.
      if (!hasCode(error, 'CANCELLED')) this.report(job, [{ topic: '', ...problemOf(error) }, ...skipped])
    }
    this.schedule(job, job.pauseMs)
  }

  /** Null if the job has no work. */
  private roundOf(job: Pick<Job, 'states' | 'hasWork'>): Round | null {
    const { context, linkName } = this
    const link = linkOf(context.view.image, linkName)
    if (link === null) return null
    const round = { context, link, topics: topicsOfLink(context.view.image, linkName).filter((it) => job.states.includes(it.mirror.state)) }
    return (job.hasWork?.(round) ?? round.topics.length > 0) ? round : null
  }

  /** Logs a problem only if it lasts for two rounds, because every leader change causes brief ones. */
  private report(job: Job, problems: readonly LinkProblem[]): void {
    const { clock, log } = this.context.ports
    const earlier = new Set(this.problems.get(job)?.map(keyOf))
    this.problems.set(job, problems)
    for (const it of problems) {
      // OffsetSync logs the groups that it skips.
      if (it.problem === 'group-skipped' || isNotice(it.problem)) continue
      if (it.problem === 'waiting' || !earlier.has(keyOf(it)) || !this.problemLog.admit(clock.mono(), keyOf(it))) continue
      const subject = it.group ? ` group ${quoted(it.group)}` : it.topic && ` topic ${it.topic}`
      const message = `Link ${this.linkName} cannot synchronize${subject} (${it.problem}): ${it.detail}`
      log.write('warn', 'mirror-sync-failed', message, { link: this.linkName, topic: it.topic, problem: it.problem })
    }
  }

  /** After a refusal, the next round reads the credentials again. */
  private async withSource(round: Round, names: readonly string[] | null = round.topics.map((it) => it.name)): Promise<SourceRound> {
    const connection = this.connect(round.link)
    try {
      const client = await connection.client
      const source = await readSource(client, names)
      checkClusterId(round.link, source)
      this.contactAt = this.context.ports.clock.mono()
      return { ...round, client, source, shareGroups: this.offsets.shareGroups }
    } catch (error) {
      // An unreachable source keeps its client, which knows brokers beyond the bootstrap servers.
      if (this.connection === connection && !hasCode(error, 'UNREACHABLE', 'REQUEST_TIMED_OUT')) this.disconnect()
      throw error
    }
  }

  private connect(link: MirrorLink): SourceConnection {
    const address = JSON.stringify([link.bootstrapServers, link.credentials])
    if (this.connection?.address !== address) this.disconnect()
    return (this.connection ??= { address, client: this.context.connect(link) })
  }

  private disconnect(): void {
    // The round that awaits the client reports a failure to connect.
    this.connection?.client.then(
      (it) => it.close(),
      () => {},
    )
    this.connection = null
  }
}
