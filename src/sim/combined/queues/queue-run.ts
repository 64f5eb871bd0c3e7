import { createBackup } from '../../../admin/backup/create.ts'
import { planBackupRestore } from '../../../admin/backup/restore-plan.ts'
import { runBackupRestore } from '../../../admin/backup/restore.ts'
import { failback, planFailback } from '../../../admin/mirrors/failback.ts'
import { createLink } from '../../../admin/mirrors/links.ts'
import { alterMirror } from '../../../admin/mirrors/requests.ts'
import { failover, promote } from '../../../admin/mirrors/switch-over.ts'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { describeQueue } from '../../../admin/queues/describe-queue.ts'
import { Settings } from '../../../admin/queues/queue.ts'
import { sleep } from '../../../base/time-slices.ts'
import type { Millis, NodeId } from '../../../base/units.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import { prngFor } from '../../campaign/clients/client.ts'
import { between, NetworkFaults } from '../../campaign/network-faults.ts'
import { Driver } from '../../scenario/driver.ts'
import { type RunReport, RunTracker } from '../../scenario/run-tracker.ts'
import { bootstrapServersOf, Sites } from '../../scenario/sites.ts'
import { checkRule } from '../../violation.ts'
import { eventually, replicaOn } from '../context.ts'
import { SenderProcess, workerPlace, WorkerProcess } from './application.ts'
import type { QueueContext } from './context.ts'
import { JobChecker, type JobKind } from './job-checker.ts'
import { LogObserver } from './log-observer.ts'
import { deadLetterTopic, lockDurationMs, queueName, type QueueRunOptions, type Step, timerTopic } from './options.ts'
import { Site } from './site.ts'

/** A link copies the progress of groups every 2 s, so it has everything that is older than this. */
const mirrorLagMsMax: Millis = 2_500
const pauseTakesMsMax: Millis = 1_000
/** The observer sees a committed record within this time. */
const observationMsMax: Millis = 300
/** Ends a run in which a call of the client or a command never returns. */
const runMsMax: Millis = 300_000
const queueTopics = [queueName, deadLetterTopic, timerTopic]
/** The failing job keeps the start offset below the finished ones. */
const jobsWithBackoff: readonly JobKind[] = ['failing', 'quick', 'quick', 'quick']

/** One seed's scenario: a queue and its application go through a list of steps, and must then finish every job. */
export class QueueRun {
  readonly tracker: RunTracker
  private readonly context: QueueContext
  private readonly driver: Driver
  private primary: Site
  /** Mirrors the primary. */
  private standby: Site | null = null
  /** Null while no site is the primary. */
  private observer: LogObserver | null = null
  private sender: SenderProcess | null = null
  private workers: WorkerProcess[] = []
  private settings: readonly string[] = []
  private siteCount = 0
  private workerCount = 0

  constructor(options: QueueRunOptions) {
    const sites = new Sites(options.seed)
    this.tracker = new RunTracker(options.seed, sites)
    this.driver = new Driver(this.tracker, () => {
      checkRule(this.now < runMsMax, 'J-1', () => 'the last step does not end')
      this.observer?.observe()
    })
    this.context = {
      options,
      sites,
      networkFaults: new NetworkFaults(sites.network),
      eventLog: this.tracker.eventLog,
      prng: prngFor(options.seed, 'queue run'),
      checker: new JobChecker(sites.clock, options.queue),
      count: this.tracker.count,
      countCommit: this.tracker.countCommit,
      fail: this.tracker.fail,
    }
    this.primary = this.addSite()
  }

  /** @throws Violation */
  async run(): Promise<RunReport> {
    const { checker } = this.context
    await this.driver.run(this.runSteps())
    const healedAt = this.now
    await this.driver.run(this.drain())
    return this.tracker.report({
      outcomes: new Map([['dead jobs', checker.dead.size]]),
      acknowledged: [...checker.jobs.values()].filter((it) => it.storedAt !== null).length,
      operations: checker.jobs.size,
      healedMs: this.now - healedAt,
    })
  }

  private async runSteps(): Promise<void> {
    const { options, prng } = this.context
    await this.primary.start()
    await this.primary.command('queue create', (client) => createQueue(client, { name: queueName, lockDurationMs, ...options.queue }))
    this.settings = await this.readSettings()
    await this.becomePrimary(this.primary)
    this.restartApplication()
    for (const step of options.steps) {
      await this.sleep(prng.between(300, 900))
      this.tracker.onStep(step)
      await this.steps[step]()
    }
  }

  private readonly steps: Readonly<Record<Step, () => Promise<void>>> = {
    promotion: () => this.promote(false),
    redirect: () => this.promote(true),
    failover: () => this.failOver(),
    restore: () => this.restore(),
    uncleanElection: () => this.electUncleanly(1),
    uncleanReturn: () => this.electUncleanly(2),
    deploy: async () => {
      await this.startJobs(['long', 'quick'])
      const closed = this.closeWorkers()
      this.startWorkers()
      await closed
    },
    workerCrash: async () => {
      await this.startJobs(['long', 'quick'])
      this.killWorkers()
      this.startWorkers()
    },
    leaderMove: async () => {
      await this.startJobs(['long', 'quick'])
      await this.primary.moveLeader()
    },
    brokerRestart: async () => {
      const [leader] = await this.primary.moveLeader()
      await this.startJobs(['long', 'quick'])
      await this.primary.stop(leader)
      await this.primary.start()
      await this.primary.untilInSync()
    },
    reset: async () => {
      await this.startJobs(['long', 'quick'])
      for (const place of this.primary.nodes.places) this.context.sites.network.reset(workerPlace, place, () => true)
    },
    busyHandlers: async () => {
      await this.startJobs(Array.from({ length: this.context.options.concurrency }, () => 'busy'))
      await this.sleep(lockDurationMs)
    },
  }

  private async promote(redirects: boolean): Promise<void> {
    const { checker } = this.context
    const [source, target] = [this.primary, await this.mirror()]
    await this.sender?.sendDelayed()
    await this.startJobs([...jobsWithBackoff, 'long'])
    const moves = this.workers.map((it) => it.moves)
    // The workers go on, so the outcomes during the command can miss the last copy.
    checker.keepsOutcomes = false
    checker.forgetOutcomes(this.now)
    this.observer = null
    await eventually(target.world, 'M-10', async () => {
      try {
        await target.command('mirror promote', (client) => promote(client, source.name, { redirects }))
        return null
      } catch (error) {
        // After a failback, the mirror lacks the jobs that it had deleted as the primary, until its source has deleted them too.
        if (!(error instanceof AdminError) || !error.message.includes('(records-missing)')) throw error
        this.context.count('postponed promotions')
        return error.message
      }
    })
    if (!redirects) await this.closeWorkers()
    await this.becomePrimary(target)
    if (!redirects) this.restartApplication()
    await this.failBack(source)
    // The next step may kill the old site, and only that site can redirect a client.
    const haveMoved = () => this.workers.every((it, at) => it.moves !== moves[at])
    if (redirects) await eventually(target.world, 'J-1', () => (haveMoved() ? null : 'a worker has not followed the redirect'))
    checker.keepsOutcomes = true
  }

  private async failOver(): Promise<void> {
    const { networkFaults, prng, options, checker } = this.context
    const [source, target] = [this.primary, await this.mirror()]
    await this.sender?.sendDelayed()
    await this.startJobs(jobsWithBackoff)
    const copiedAt = this.now
    await this.sleep(mirrorLagMsMax)
    let missingFrom = Infinity
    if (options.jobDelayMsMax > 0) {
      // Progress waits for the next copy while a move is under way.
      await this.sleep(mirrorLagMsMax)
      const paused = prng.pick([null, queueName, queueName, timerTopic])
      if (paused === queueName) missingFrom = this.now + pauseTakesMsMax
      if (paused !== null) await this.delayMirror(target, paused)
    }
    const reconnect = networkFaults.begin(between(source.nodes.places, target.nodes.places, { blocked: true }))
    await this.sleep(prng.pick([0, 800]))
    this.losePrimary(copiedAt, missingFrom)
    checker.onFailover()
    reconnect()
    await target.command('mirror failover', (client) => failover(client, source.name))
    await this.becomePrimary(target)
    this.restartApplication()
    await source.start()
    await this.failBack(source)
  }

  /** Jobs move to a topic that the mirror no longer copies, while the other topics and the offsets go on. */
  private async delayMirror(site: Site, name: string): Promise<void> {
    await site.command('mirror pause', (client) => alterMirror(client, { operation: 'pause', link: this.primary.name, topics: [{ name }] }))
    await this.sleep(2 * mirrorLagMsMax)
  }

  /** The sender must be paused. */
  private async awaitDelayedJobs(): Promise<void> {
    const { checker, options } = this.context
    if (options.jobDelayMsMax === 0) return
    await this.sleep(Math.max(0, ...[...checker.jobs.values()].map((it) => it.dueAt - this.now)))
    await eventually(this.primary.world, 'J-1', async () => {
      const { delayed } = await this.primary.command('queue describe', (it) => describeQueue(it, queueName))
      const names = checker.unfinished.filter((it) => it.isDelayed || it.kind === 'postponed').map((it) => it.name)
      return delayed === 0 && names.length === 0 ? null : `${delayed} jobs are delayed, and these are unfinished: ${names.join(', ')}`
    })
  }

  /** Resolves with the standby site, once it has had time to copy the queue. */
  private async mirror(): Promise<Site> {
    if (this.standby !== null) return this.standby
    const { name, world } = this.primary
    const site = (this.standby = this.addSite())
    const topics = [queueName, deadLetterTopic]
    await site.start()
    await site.command('mirror create', (client) => createLink(client, name, { bootstrapServers: bootstrapServersOf(world), topics }))
    await eventually(world, 'M-10', () => (queueTopics.every((it) => replicaOn(site.world, 1, it)) ? null : 'a mirror topic is missing'))
    return site
  }

  private async failBack(site: Site): Promise<void> {
    const { name, world } = this.primary
    const address = { bootstrapServers: bootstrapServersOf(world) }
    await site.command('mirror failback', async (client) => failback(client, await planFailback(client, name, address)))
    this.standby = site
  }

  private async restore(): Promise<void> {
    const { sites, prng } = this.context
    const store = this.primary.world.bucket.open(sites.clock, null, 'file:///backups')
    await this.sender?.sendDelayed()
    await this.startJobs(jobsWithBackoff)
    const copiedAt = this.now
    await this.primary.command('backup create', (client) => createBackup(client, store, {}))
    const missingFrom = this.now + observationMsMax
    await this.sleep(prng.pick([0, 800]))
    this.losePrimary(copiedAt, missingFrom)
    this.dropStandby()
    const site = this.addSite()
    await site.start()
    // The queue brings its other topics.
    const { failed } = await site.command('backup restore', async (client) =>
      runBackupRestore(client, store, await planBackupRestore(client, store, { topics: [queueName] }), {}),
    )
    checkRule(failed.length === 0, 'B-7', () => `the restore fails: ${JSON.stringify(failed)}`)
    await this.becomePrimary(site)
    this.restartApplication()
  }

  /** Each election chooses the replica that lacks the last leader's jobs. Those jobs have run or not, as drawn. */
  private async electUncleanly(elections: number): Promise<void> {
    const { primary } = this
    const { checker, prng } = this.context
    // A mirror stops at a divergence of its source, and a lost marker leaves a transaction open. Both need an operator.
    this.dropStandby()
    await this.sender?.pause()
    await this.awaitDelayedJobs()
    let [leader, follower]: readonly [NodeId, NodeId] = await primary.moveLeader()
    const copiedAt = this.now
    await primary.stop(follower)
    checker.keepsOutcomes = false
    checker.forgetOutcomes(0)
    for (let left = elections; left > 0; left -= 1) {
      if (prng.chance(left === 2 ? 0.7 : 0.2)) await this.closeWorkers()
      await this.startJobs(Array.from({ length: prng.between(2, 8) }, () => prng.pick(['quick', 'quick', 'quick', 'flaky', 'long'])))
      checker.onInterruption()
      await primary.stop(leader)
      checker.forgetJobs(copiedAt)
      ;[leader, follower] = [follower, leader]
      await primary.start([leader])
      await primary.elect('unclean', leader)
      if (this.workers.length === 0) this.startWorkers()
    }
    this.restartSender()
    await this.startJobs(['quick'])
    await primary.start()
    await primary.untilInSync()
    checker.keepsOutcomes = true
  }

  /** The site fails with its application. Its copy has everything from before `copiedAt`, and no job from `missingFrom` on. */
  private losePrimary(copiedAt: Millis, missingFrom: Millis): void {
    this.observer = null
    this.primary.kill()
    this.sender?.host.kill()
    this.context.checker.forgetMoves(missingFrom)
    this.context.checker.forgetJobs(copiedAt)
    this.context.checker.forgetOutcomes(copiedAt)
    this.killWorkers()
  }

  private dropStandby(): void {
    this.standby?.kill()
    this.standby = null
  }

  /** J-7 */
  private async becomePrimary(site: Site): Promise<void> {
    const { checker, options } = this.context
    this.primary = site
    checker.dead.clear()
    this.observer = new LogObserver(site.world, checker, options)
    const settings = await this.readSettings()
    const missing = this.settings.filter((it) => !settings.includes(it))
    checkRule(missing.length === 0, 'J-7', () => `${site.name} lacks ${missing.join(', ')}`)
  }

  private readSettings(): Promise<string[]> {
    return this.primary.command('config describe', async (client) => {
      const read = async (type: 'topic' | 'group', name: string) => {
        const settings = await Settings.of(client, type, name)
        return settings.ownKeys.map((key) => `${key}=${settings.get(key)} of ${type} ${name}`)
      }
      return (await Promise.all([read('group', queueName), ...queueTopics.map((it) => read('topic', it))])).flat()
    })
  }

  /** J-1, and the second half of J-2. */
  private async drain(): Promise<void> {
    const { primary } = this
    const { world } = primary
    const { checker, options } = this.context
    await this.sender?.pause()
    this.dropStandby()
    await this.awaitDelayedJobs()
    await eventually(world, 'J-1', () => {
      const names = checker.unfinished.map((it) => it.name)
      return names.length === 0 ? null : `these have neither succeeded nor a dead letter: ${names.join(', ')}`
    })
    for (let partition = 0; partition < options.queue.partitions; partition += 1) {
      await eventually(world, 'J-2', () => {
        const log = replicaOn(world, world.leaderOf(queueName, partition), queueName, partition)?.log
        const isEmpty = log !== undefined && log.logStartOffset === log.logEndOffset
        return isEmpty ? null : `partition ${partition} still has offsets ${log?.logStartOffset} to ${log?.logEndOffset}`
      })
    }
    const { waiting, delayed, running, archiving, lost } = await primary.command('queue describe', (it) => describeQueue(it, queueName))
    const counts = { waiting, delayed, running, archiving, lost }
    const isIdle = Object.values(counts).every((it) => it === 0)
    checkRule(isIdle, 'J-1', () => `all jobs are finished, but the queue reports ${JSON.stringify(counts)}`)
  }

  /** Resolves when idle workers would have taken the jobs. */
  private async startJobs(kinds: readonly JobKind[]): Promise<void> {
    await this.sender?.send(kinds)
    await this.sleep(this.context.options.queue.delayMs + this.context.prng.between(20, 400))
  }

  private restartApplication(): void {
    this.restartSender()
    this.startWorkers()
  }

  private restartSender(): void {
    this.sender?.host.kill()
    this.sender = new SenderProcess(this.context, this.primary.world)
  }

  private startWorkers(): void {
    const start = () => new WorkerProcess(this.context, this.primary.world, `worker-${(this.workerCount += 1)}`)
    this.workers = Array.from({ length: this.context.options.workers }, start)
  }

  private async closeWorkers(): Promise<void> {
    const timeoutMs = this.context.prng.pick([300, 300, 5_000])
    await Promise.all(this.workers.splice(0).map((it) => it.close(timeoutMs)))
  }

  private killWorkers(): void {
    this.context.checker.onInterruption()
    for (const it of this.workers.splice(0)) it.host.kill()
  }

  private addSite(): Site {
    return new Site(this.context, `site-${(this.siteCount += 1)}`)
  }

  private sleep(durationMs: Millis): Promise<void> {
    return sleep(this.context.sites.clock, durationMs)
  }

  private get now(): Millis {
    return this.context.sites.clock.mono()
  }
}
