import type { Millis } from '../../../base/units.ts'
import type { ClientEvent, Job } from '../../../client/types.ts'
import { RejectJob } from '../../../client/worker/reject-job.ts'
import type { ApplicationProcess, SupervisorContext } from '../../client/context.ts'
import { type Program, Supervisor } from '../../client/supervisor.ts'
import { checkRule, Violation } from '../../violation.ts'
import type { BrokerObserver } from './broker-observer.ts'
import { type Delivery, keyOf, type Position } from './checker.ts'
import { lockDurationMs, shareGroup, type ShareOptions } from './options.ts'
import type { Acquisition } from './queue-checker.ts'

/** A slow handler needs several renewals. */
const slowHandlerMsMax: Millis = 3 * lockDurationMs
const stepMs: Millis = 100
/** A worker that cannot reach the leader knows only from its own clock that a lock has ended. */
const signalMsMax: Millis = lockDurationMs + 3 * stepMs
/** These jobs fail several times in a row, also after the faults, so their back-offs double and some reach the delivery limit. */
const repeatedFailures = { every: 16, attempts: 3 }

const settledAs = { accept: 'completed', release: 'retried', reject: 'rejected' }

export interface WorkerContext extends SupervisorContext {
  readonly options: ShareOptions
  readonly observer: BrokerObserver
}

/** A program that calls `client.work()`. Each run of its handler is a delivery for the checker. */
export class Worker implements Program {
  readonly supervisor: Supervisor
  readonly deliveries: Delivery[] = []
  wasReady = false
  private readonly context: WorkerContext
  private readonly started = new Set<Acquisition>()
  /** The runs that have ended and wait for their `job-settled` event, by process and record. */
  private readonly ended = new Map<string, Delivery[]>()

  constructor(name: string, context: WorkerContext) {
    this.context = context
    this.supervisor = new Supervisor(name, context, this)
  }

  start(process: ApplicationProcess): Promise<void> {
    const { topic, options } = this.context
    const { concurrency } = options
    const running = new Set<string>()
    const worker = process.client.work({ group: shareGroup, topics: [topic], concurrency }, async (job) => {
      if (running.has(keyOf(job))) this.fail(process.name, job, 'starts while the worker still runs it')
      running.add(keyOf(job))
      try {
        await this.run(process, job, running.size)
      } finally {
        running.delete(keyOf(job))
      }
    })
    worker.ready.then(
      () => (this.wasReady = true),
      (error: unknown) => checkRule(process.isClosing, 'Q-10', () => `the worker of ${process.name} cannot start: ${String(error)}`),
    )
    return Promise.resolve()
  }

  onEvent(process: string, event: ClientEvent): void {
    const { world, journal } = this.context
    if (event.type === 'job-lost') journal.count('lost locks')
    if (event.type !== 'job-settled') return
    journal.count(event.confirmed ? `${event.outcome} jobs` : 'unconfirmed acknowledgements')
    if (event.outcome === 'returned') return
    const runs = this.ended.get(`${process}: ${keyOf(event)}`) ?? []
    const at = runs.findLastIndex((it) => it.deliveryCount === event.attempt && settledAs[it.outcome?.type ?? 'accept'] === event.outcome)
    const [run] = at < 0 ? [] : runs.splice(at, 1)
    if (run === undefined || run.outcome === null)
      return this.fail(process, event, `is reported as ${event.outcome}, which no handler has decided`)
    const { outcome, firstEpoch } = run
    if (event.confirmed) outcome.confirmed = { sentAt: outcome.sentAt, receivedAt: world.clock.mono(), firstEpoch, lastEpoch: Infinity }
  }

  private async run(process: ApplicationProcess, job: Job, running: number): Promise<void> {
    const { world, observer, options, journal } = this.context
    const { name, prng } = process
    if (running > options.concurrency) this.fail(name, job, `is one of ${running} running jobs; the concurrency is ${options.concurrency}`)
    const acquisition = observer.acquisitionsOf(job).findLast((it) => it.consumer === name && it.deliveryCount === job.attempt)
    if (acquisition === undefined || this.started.has(acquisition)) return this.fail(name, job, 'runs without a new delivery')
    this.started.add(acquisition)
    // The worker's requests are not visible here, so the checker does not know how long the lock certainly lasts.
    const lock = { session: { aliveAt: 0 }, lockedUntil: 0 }
    const delivery: Delivery = { ...acquisition, ...lock, value: String(job.value), startedAt: world.clock.mono(), outcome: null }
    this.deliveries.push(delivery)

    if (process.fails() && prng.chance(0.1)) await this.runSlowly(process, job, acquisition)
    else if (prng.chance(0.3)) await process.sleep(prng.below(10))
    const failsAgain = job.offset % repeatedFailures.every === 0 && job.attempt <= repeatedFailures.attempts
    const type = failsAgain ? 'release' : process.fails() ? prng.pick(['release', 'release', 'release', 'reject'] as const) : 'accept'
    if (job.signal.aborted) journal.count('aborted handlers')
    else {
      delivery.outcome = { type, sentAt: world.clock.mono(), confirmed: null }
      this.ended.getOrInsert(`${name}: ${keyOf(job)}`, []).push(delivery)
    }
    if (type !== 'accept') throw type === 'reject' ? new RejectJob('the job is bad') : new Error('the handler fails')
  }

  /** Counts steps, because no signal can fire while the process is frozen. Half of the handlers ignore their signal. */
  private async runSlowly(process: ApplicationProcess, job: Job, own: Acquisition): Promise<void> {
    const { observer, journal } = this.context
    const { name, prng } = process
    const obeysSignal = prng.chance(0.5)
    const durationMs = prng.below(slowHandlerMsMax)
    let lostMs = 0
    for (let ms = 0; ms < durationMs && !(obeysSignal && job.signal.aborted); ms += stepMs) {
      await process.sleep(stepMs)
      const grantedAt = own.workerLock?.grantedAt ?? own.receivedAt
      lostMs = !job.signal.aborted && observer.acquisitionsOf(job).some((it) => it.sentAt > grantedAt) ? lostMs + stepMs : 0
      if (lostMs > signalMsMax) return this.fail(name, job, `was delivered again ${lostMs} ms ago, but its signal has not fired`)
    }
    if (durationMs > lockDurationMs && !job.signal.aborted) journal.count('handlers that outlasted a lock duration')
  }

  /** The worker would catch an exception, so the violation is an unhandled rejection, which fails the run. */
  private fail(process: string, job: Position, problem: string): void {
    void Promise.reject(new Violation('Q-10', `${process}: ${keyOf(job)} ${problem}`))
  }
}
