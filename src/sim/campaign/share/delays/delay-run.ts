import { createQueue } from '../../../../admin/queues/create-queue.ts'
import { describeQueue } from '../../../../admin/queues/describe-queue.ts'
import { setQueuePaused } from '../../../../admin/queues/pause-queue.ts'
import { purgeQueue } from '../../../../admin/queues/purge-queue.ts'
import { sleep } from '../../../../base/time-slices.ts'
import type { Millis } from '../../../../base/units.ts'
import type { Client } from '../../../../client/types.ts'
import type { AdminClient } from '../../../../network/client/admin-client.ts'
import type { Handlers } from '../../../../network/server/handlers.ts'
import { timerTopicOf } from '../../../../protocol/queues/job-timers.ts'
import { eventually, replicaOn } from '../../../combined/context.ts'
import { Driver } from '../../../scenario/driver.ts'
import { type RunReport, RunTracker } from '../../../scenario/run-tracker.ts'
import { Sites } from '../../../scenario/sites.ts'
import { SkewedClock } from '../../../skewed-clock.ts'
import { checkRule, Violation } from '../../../violation.ts'
import { prngFor } from '../../clients/client.ts'
import { CorruptionTracker } from '../../corruption-tracker.ts'
import { DataLossPolicy } from '../../data-loss-policy.ts'
import type { FaultKind } from '../../fault-kinds.ts'
import { Faults } from '../../faults.ts'
import { NetworkFaults } from '../../network-faults.ts'
import { Nodes } from '../../nodes.ts'
import { obstacles } from '../../progress.ts'
import { applicationPlace, type AppProcess, type DelayContext, keepSending, sendJobs, startProcess, startWorker } from './application.ts'
import { DelayChecker } from './checker.ts'
import {
  backoffMs,
  dayMs,
  delayMsMax,
  type DelayRunOptions,
  lockDurationMs,
  type MoveRequest,
  propertiesOf,
  queueName,
  type Step,
} from './options.ts'

/** Ends a run in which a call of the client or a command never returns. */
const runMsMax: Millis = 300_000
/** The time in which movers take over partitions, or learn the brokers' time: a few heartbeats. */
const rebalanceMs: Millis = 3_000
/** A lost mover holds up delayed jobs until its session ends, and ordinary jobs until its transaction times out. */
const lostMoverMs = { delayed: 7_000, ordinary: 3_000 }
/** After node faults, clients back off and transactions have longer timeouts. */
const recoveryMs: Millis = 15_000
const laterFaultKinds: readonly FaultKind[] = ['kill', 'killAll', 'stop', 'freeze', 'isolate', 'isolateFromClients', 'resets']

/** One seed's scenario: a queue with delayed jobs goes through a list of steps, and must then finish every job. */
export class DelayRun {
  readonly tracker: RunTracker
  private readonly context: DelayContext
  private readonly driver: Driver
  private readonly nodes: Nodes
  private readonly faults: Faults
  private readonly workers = new Set<AppProcess>()
  private onMoveRequest: ((request: MoveRequest, worker: AppProcess) => void) | null = null
  private workerCount = 0

  constructor(options: DelayRunOptions) {
    const sites = new Sites(options.seed)
    this.tracker = new RunTracker(options.seed, sites)
    const { eventLog, fail } = this.tracker
    const world = sites.add('site', {
      nodes: options.nodes,
      quorum: options.quorum,
      properties: propertiesOf(options),
      wrapHandlers: (it) => this.watchMoves(it),
      onLine: (line) => {
        eventLog.onLine(line)
        if (line.event === 'share-records-lost') fail(new Violation('Q-15', `a broker reports a loss: ${line.message}`))
      },
    })
    const clock = new SkewedClock(sites.clock, 1)
    const prng = prngFor(options.seed, 'delay run')
    const checker = new DelayChecker(clock, this.tracker.count)
    this.context = { options, world, clock, eventLog, prng, checker, fail }
    const [networkFaults, corruption, clients] = [new NetworkFaults(sites.network), new CorruptionTracker(world), [applicationPlace]]
    const nodes = (this.nodes = new Nodes(world, networkFaults, eventLog, clients, corruption))
    const lossPolicy = new DataLossPolicy(world, nodes, corruption, false)
    this.faults = new Faults({ world, networkFaults, nodes, eventLog, prng, lossPolicy, corruption, clients, topic: queueName })
    this.driver = new Driver(this.tracker, () => {
      checkRule(this.now < runMsMax, 'Q-11', () => 'the last step does not end')
      nodes.reapExited()
      this.faults.endDue()
    })
  }

  /** @throws Violation */
  async run(): Promise<RunReport> {
    const { checker } = this.context
    await this.driver.run(this.runSteps())
    const healedAt = this.now
    await this.driver.run(this.drain())
    return this.tracker.report({
      faults: this.faults.counts,
      acknowledged: [...checker.jobs.values()].filter((it) => it.acknowledgedAt !== null).length,
      operations: checker.jobs.size,
      healedMs: this.now - healedAt,
    })
  }

  private async runSteps(): Promise<void> {
    const { context } = this
    const { options, prng, clock } = context
    await this.startNodes()
    const queue = {
      name: queueName,
      partitions: options.partitions,
      lockDurationMs,
      backoffMs,
      maxBackoffMs: backoffMs,
      keepFinishedMs: 500,
    }
    await this.command((it) => createQueue(it, queue))
    await this.startWorkers()
    const sender = await startProcess(context, 'sender', clock)
    const stop = new AbortController()
    const sending = keepSending(context, sender, stop.signal).catch(context.fail)
    await this.sleep(rebalanceMs)
    for (const step of options.steps) {
      await this.sleep(prng.below(1_500))
      // Each step meets jobs that move during it, and jobs that outlast it.
      await sendJobs(context, sender.client, [prng.below(1_000), prng.between(1_000, 3_000), 20 * dayMs, 40 * dayMs])
      this.tracker.onStep(step)
      await this.steps[step](sender.client)
    }
    stop.abort()
    await Promise.all([sending, sendJobs(context, sender.client, [null, prng.below(1_000)])])
  }

  private readonly steps: Readonly<Record<Step, (sender: Client) => Promise<void>>> = {
    deploy: async () => {
      await this.untilMove()
      await Promise.all([this.closeWorkers(), this.startWorkers()])
    },
    moverCrash: () => this.loseMover((host) => host.kill()),
    moverFreeze: () =>
      this.loseMover((host) => {
        host.freeze()
        // It returns within its transaction, after the transaction's timeout, or after the end of its session.
        this.context.clock.after(this.context.prng.pick([1_000, 4_000, 7_500]), () => {
          this.context.checker.excuseLateness(rebalanceMs, 0)
          host.thaw()
        })
      }),
    nodeFaults: () => this.context.checker.duringOutage(recoveryMs, () => this.failNodes()),
    pause: (sender) => this.context.checker.duringOutage(0, () => this.pause(sender)),
    purge: async () => {
      const { checker, clock } = this.context
      await this.untilMove()
      const startedAt = clock.wall()
      await checker.duringOutage(rebalanceMs, () => this.command((it) => purgeQueue(it, queueName)))
      checker.onPurged(startedAt)
    },
    absence: () =>
      this.context.checker.duringOutage(rebalanceMs, async () => {
        await this.closeWorkers()
        this.jumpClocks(31 * dayMs)
        // Expiry and retention each run several times.
        await this.sleep(3_000)
        await this.startWorkers()
      }),
  }

  private async loseMover(interrupt: (host: AppProcess['host']) => void): Promise<void> {
    const { checker } = this.context
    const worker = await this.untilMove()
    this.tracker.eventLog.record('fault', `${worker.name} stops at ${this.context.options.interruptedAt}`)
    interrupt(worker.host)
    checker.hadFault = true
    checker.excuseLateness(lostMoverMs.delayed, lostMoverMs.ordinary)
    if (worker.host.isDead) this.workers.delete(worker)
    await this.startWorkers(1)
    await this.until('Q-11', () => (worker.host.isStopped && !worker.host.isDead ? [`${worker.name} is frozen`] : []))
  }

  /** The first fault kills a node during a move. */
  private async failNodes(): Promise<void> {
    const { prng, checker } = this.context
    await this.untilMove()
    checker.hadFault = true
    for (const [number, kind] of (['kill', prng.pick(laterFaultKinds)] as const).entries()) {
      const target = { kind: 'node', id: prng.pick(this.nodes.ids) } as const
      this.faults.begin({ number, kind, target, at: 0, forMs: prng.between(100, 3_000), amount: prng.fraction() })
      await this.sleep(prng.between(200, 2_500))
    }
    this.faults.endAll()
    await this.startNodes()
  }

  private async pause(sender: Client): Promise<void> {
    const { checker, clock } = this.context
    await this.command((it) => setQueuePaused(it, queueName, true))
    checker.pausedAt = clock.wall()
    await this.sleep(10)
    await sendJobs(this.context, sender, [null, 200])
    await this.sleep(lockDurationMs)
    checker.pausedAt = Infinity
    await this.command((it) => setQueuePaused(it, queueName, false))
  }

  /** Lets the longest delay pass. Once the queue is empty, a handler has seen each of its records, so Q-11 has counted them all. */
  private async drain(): Promise<void> {
    const { checker, world } = this.context
    const unfinished = (): string[] => checker.overdue.map((it) => `${it.name} has not succeeded`)
    await this.until('Q-11', unfinished)
    this.jumpClocks(delayMsMax)
    await this.until('Q-11', unfinished)
    await eventually(world, 'Q-11', async () => {
      const { waiting, delayed, running, dead, lost } = await this.command((it) => describeQueue(it, queueName))
      const counts = { waiting, delayed, running, dead, lost }
      return Object.values(counts).every((it) => it === 0) ? null : `all jobs are finished, but the queue reports ${JSON.stringify(counts)}`
    })
    const timers = timerTopicOf(queueName)
    const hasDeleted = (): boolean => (replicaOn(world, world.leaderOf(timers, 0), timers)?.log.logStartOffset ?? 0) > 0
    await this.until('Q-11', () => (hasDeleted() ? [] : ['no moved record was deleted']))
  }

  /** Only the wall clocks jump, because a simulated month of heartbeats would take hours. */
  private jumpClocks(byMs: Millis): void {
    const { world, clock, checker } = this.context
    this.tracker.eventLog.record('campaign', `${byMs / dayMs} days pass`)
    for (const it of [clock, ...[...world.nodes.values()].map((node) => node.clock)]) it.wallShiftMs += byMs
    checker.onClockJump(byMs)
    checker.excuseLateness(rebalanceMs)
  }

  private watchMoves(handlers: Handlers): Handlers {
    const { produce, txnOffsetCommit, endTxn } = handlers
    if (produce === undefined || txnOffsetCommit === undefined || endTxn === undefined) return handlers
    const report = (request: MoveRequest, clientId: string): void => {
      for (const worker of this.workers) if (worker.name === clientId) this.onMoveRequest?.(request, worker)
    }
    return {
      ...handlers,
      produce: (request, context) => {
        if (request.transactionalId !== null) report('produce', context.clientId)
        return produce(request, context)
      },
      txnOffsetCommit: (request, context) => {
        report('txnOffsetCommit', context.clientId)
        return txnOffsetCommit(request, context)
      },
      endTxn: (request, context) => {
        report('endTxn', context.clientId)
        if (request.committed) this.tracker.countCommit()
        return endTxn(request, context)
      },
    }
  }

  /** Resolves with a worker that waits for a response within a move. */
  private untilMove(): Promise<AppProcess> {
    return new Promise((resolve) => {
      this.onMoveRequest = (request, worker) => {
        if (request === this.context.options.interruptedAt) resolve(worker)
      }
    })
  }

  private startNodes(): Promise<void> {
    const { nodes } = this
    return this.until('REP-15', () => {
      for (const id of nodes.ids) nodes.start(id)
      return nodes.allServe ? obstacles(this.context.world, nodes.ids) : ['a node does not serve']
    })
  }

  private async startWorkers(count = this.context.options.workers): Promise<void> {
    this.context.checker.excuseLateness(rebalanceMs)
    const start = async () => this.workers.add(await startWorker(this.context, `worker-${(this.workerCount += 1)}`))
    await Promise.all(Array.from({ length: count }, start))
  }

  private async closeWorkers(): Promise<void> {
    const closed = [...this.workers].map(({ client, host }) => client.close().then(() => host.kill()))
    this.workers.clear()
    await Promise.all(closed)
  }

  private command<T>(run: (client: AdminClient) => Promise<T>): Promise<T> {
    const client = this.context.world.admin('operator', 30_000)
    return run(client).finally(client.close)
  }

  private until(rule: string, listObstacles: () => readonly string[]): Promise<void> {
    return eventually(this.context.world, rule, () => listObstacles().join('; ') || null)
  }

  private sleep(durationMs: Millis): Promise<void> {
    return sleep(this.context.clock, durationMs)
  }

  private get now(): Millis {
    return this.context.clock.mono()
  }
}
