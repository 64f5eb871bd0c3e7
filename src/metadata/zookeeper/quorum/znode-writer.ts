import { backoffMs } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/ports.ts'
import { paths } from '../znodes/paths.ts'
import { bytesOf, type StoredLog, storedLogText } from '../znodes/stored-log.ts'
import type { ZnodeChange } from '../znodes/znode-tree.ts'
import { explain } from '../client/advice.ts'
import { isTransient, type ZooKeeper, ZooKeeperError, type ZooKeeperErrorCode, type ZooKeeperOperation } from '../client/zookeeper.ts'
import { isLatestElection } from './election.ts'
import { requestBackoff } from './retry.ts'
import { afterRejection, planMulti, type PlannedMulti, requestBytesOf, type Step, type ZnodeBatch } from './write-plan.ts'

/** The initial limit for the operations of one multi: half of the default `jute.maxbuffer`. */
const multiBytesMax = 512 * 1024
/** Larger znodes are rejected without being sent, whatever the servers' `jute.maxbuffer` is. */
const znodeBytesMax = 900 * 1024
/** The loss of a request up to this size is never blamed on `jute.maxbuffer`. */
const harmlessRequestBytes = 1024
/** A request counts as too large after so many consecutive connections were lost with it. */
const lossesMax = 3
/** The maximum number of multis in flight. */
const inFlightMax = 32
/** No further multi is sent while so many operations are in flight. The session's pings wait behind them. */
const inFlightOperationsMax = 1_000

/**
 * These errors mean that the session has ended, or that another controller or program changed the znodes. A program's write causes one only
 * before the controller has read it. The next controller reads it with all other znodes.
 */
const deposingCodes: readonly ZooKeeperErrorCode[] = [
  'badVersion',
  'nodeExists',
  'noNode',
  'notEmpty',
  'sessionExpired',
  'authFailed',
  'authRequired',
]

export interface WriteProblem {
  readonly cause: ZooKeeperErrorCode | 'tooLarge'
  /** Names the znode, the cause and the remedy. */
  readonly message: string
}

export interface WriterEvents {
  /** The writer has stopped, because another controller may be writing. */
  onDeposed(why: string): void
  /** The oldest uncommitted batch was rejected and has left no trace. All later batches are dropped with it. The writer accepts new ones. */
  onRejected(problem: WriteProblem): void
  /** A write is delayed and will be retried. */
  onDelayed(problem: WriteProblem): void
}

export interface WriterStart {
  /** The version of `/controller_epoch` after this controller's election. */
  readonly epochVersion: number
  /** The version of `/odradek/log`. */
  readonly logVersion: number
  readonly stored: StoredLog
}

interface QueuedBatch extends ZnodeBatch {
  readonly onCommitted: () => void
  /** The next multi to send. */
  step: Step
}

interface SentMulti extends PlannedMulti {
  readonly batch: QueuedBatch
  readonly from: Step
  readonly bytes: number
  /** The version that `/odradek/log` has after it. */
  readonly versionAfter: number
  error: ZooKeeperError | null
}

/**
 * The only writer of the znodes for one controller epoch.
 *
 * 1. Each multi checks the version of `/controller_epoch`, and sets `/odradek/log` on condition of the version that the previous multi
 *    produces. So no multi is executed after another controller's election (ZK-1), twice, or after a failed predecessor.
 * 2. Multis are pipelined. After a failure the writer waits for all responses and reads the version of `/odradek/log` behind a `sync`,
 *    which shows which multis were executed. It plans the others again.
 * 3. A batch that is too large for one multi is first written to the journal. From the multi in which `/odradek/log` names the journal,
 *    readers apply the journal over the znodes. The batch is reported as committed only when it is fully applied, so until then it can be
 *    undone.
 * 4. A server closes the connection on a request above its `jute.maxbuffer`, and does not publish that limit. When the same multi is lost
 *    repeatedly while the reads of rule 2 succeed, the writer halves its multis. A single change that is lost repeatedly is rejected.
 * 5. A busy server delays a batch. A quota, an ACL or any other error rejects it. Only a conflict or the end of the session stops the
 *    writer.
 */
export class ZnodeWriter {
  private readonly zk: ZooKeeper
  private readonly clock: Clock
  private readonly epochVersion: number
  private readonly events: WriterEvents
  /** The version of `/odradek/log` after the last multi that is known to be executed. */
  private logVersion: number
  /** `/odradek/log` after the last queued batch. */
  private stored: StoredLog
  /** Batches with multis that are not sent yet. */
  private queue: QueuedBatch[] = []
  private inFlight: SentMulti[] = []
  private pendingResponses = 0
  /** The limit for `inFlight`. It is 1 after a failure, so that the next failure identifies its multi. */
  private window = inFlightMax
  private bytesMax = multiBytesMax
  /** Since the last executed multi: all failures, lost connections, and lost connections with a single change. */
  private failures = { all: 0, losses: 0, singleLosses: 0 }
  /** Batches rejected since the last commit. */
  private rejections = 0
  /** The rejected batch whose traces are being removed. */
  private abandoned: { readonly batch: QueuedBatch; readonly problem: WriteProblem } | null = null
  private state: 'writing' | 'recovering' | 'stopped' = 'writing'

  constructor(zk: ZooKeeper, clock: Clock, start: WriterStart, events: WriterEvents) {
    this.zk = zk
    this.clock = clock
    this.epochVersion = start.epochVersion
    this.logVersion = start.logVersion
    this.stored = { ...start.stored, journal: 0 }
    this.events = events
  }

  get isIdle(): boolean {
    return this.queue.length === 0 && this.inFlight.length === 0
  }

  stop(): void {
    this.state = 'stopped'
    this.queue = []
  }

  /** `onCommitted` is called once the changes are fully applied and can never be undone. */
  write(changes: readonly ZnodeChange[], after: StoredLog, onCommitted: () => void): void {
    this.queue.push({ changes, before: this.stored, after, inherited: null, onCommitted, step: { phase: 'start' } })
    this.stored = after
    this.pump()
  }

  /** Applies the `pieces` journal znodes that an earlier controller committed, and deletes all of `journal`. Call it before any `write`. */
  finishJournal(changes: readonly ZnodeChange[], pieces: number, journal: readonly string[], onApplied = (): void => {}): void {
    const { stored } = this
    this.queue.push({
      changes,
      before: stored,
      after: stored,
      inherited: journal,
      onCommitted: onApplied,
      step: { phase: 'apply', at: 0, pieces },
    })
    this.pump()
  }

  private hasCapacity(): boolean {
    return this.inFlight.length < this.window && this.inFlight.reduce((sum, it) => sum + it.operations.length, 0) < inFlightOperationsMax
  }

  private pump(): void {
    while (this.state === 'writing' && this.hasCapacity()) {
      const [batch] = this.queue
      // The batches behind an abandoned one depend on it
      if (batch === undefined || (this.abandoned !== null && this.abandoned.batch !== batch)) return
      const from = batch.step
      const { chrootBytes } = this.zk
      const planned = planMulti(batch, from, { bytesMax: this.bytesMax, chrootBytes })
      batch.step = planned.next
      if (planned.next.phase === 'done') this.queue.shift()
      const text = storedLogText(planned.stored)
      const guards = [
        { path: paths.controllerEpoch, text: null },
        { path: paths.log, text },
      ]
      const bytes = requestBytesOf(guards, chrootBytes) + requestBytesOf(planned.operations, chrootBytes)
      const multi = { ...planned, batch, from, bytes, versionAfter: this.logVersion + this.inFlight.length + 1, error: null }
      this.inFlight.push(multi)
      this.pendingResponses += 1
      this.send(multi, Buffer.from(text)).then(
        () => this.onResponse(multi, null),
        (error: unknown) => {
          if (!(error instanceof ZooKeeperError)) throw error
          this.onResponse(multi, error)
        },
      )
    }
  }

  private send(multi: SentMulti, data: Buffer): Promise<unknown> {
    // The client fails a request above its own limit in the same way
    if (multi.bytes > znodeBytesMax && multi.changes.some((it) => bytesOf(it) > znodeBytesMax))
      return Promise.reject(new ZooKeeperError('badArguments', ''))
    return this.zk.multi([
      { op: 'check', path: paths.controllerEpoch, version: this.epochVersion },
      { op: 'set', path: paths.log, data, version: multi.versionAfter - 1 },
      ...multi.operations.map(operationOf),
    ])
  }

  private onResponse(multi: SentMulti, error: ZooKeeperError | null): void {
    this.pendingResponses -= 1
    if (this.isStopped()) return
    multi.error = error
    if (error === null) this.executedUpTo(multi.versionAfter)
    else this.state = 'recovering'
    if (this.isStopped()) return
    if (this.state === 'writing') return this.pump()
    if (this.pendingResponses > 0) return
    // Later multis fail because the first one did, so only its error counts
    const first = this.inFlight[0]?.error
    if (first !== undefined && first !== null && deposingCodes.includes(first.code)) this.depose(first.message)
    else void this.readVersion(1)
  }

  private isStopped(): boolean {
    return this.state === 'stopped'
  }

  private executedUpTo(version: number): void {
    for (let first = this.inFlight[0]; first !== undefined && first.versionAfter <= version; first = this.inFlight[0]) {
      if (this.isStopped()) return
      this.inFlight.shift()
      this.logVersion = first.versionAfter
      this.failures = { all: 0, losses: 0, singleLosses: 0 }
      this.window = Math.min(inFlightMax, this.window * 2)
      if (first.completes) {
        this.rejections = 0
        first.batch.onCommitted()
      }
      if (first.next.phase === 'done' && this.abandoned?.batch === first.batch) this.reportRejection()
    }
  }

  private depose(why: string): void {
    this.stop()
    this.events.onDeposed(why)
  }

  /** Rule 2. */
  private async readVersion(attempt: number): Promise<void> {
    try {
      await this.zk.sync(paths.log)
      // A successor's writes raise the same version, so it counts this writer's multis only while there is no successor.
      const [{ stat }, isLatest] = await Promise.all([this.zk.get(paths.log), isLatestElection(this.zk, this.epochVersion)])
      if (this.isStopped()) return
      if (isLatest) this.onVersion(stat.version)
      else this.depose('another controller was elected')
    } catch (error) {
      if (!(error instanceof ZooKeeperError)) throw error
      if (this.isStopped()) return
      if (isTransient(error.code)) this.events.onDelayed({ cause: error.code, message: explain(error) })
      else if (error.code !== 'connectionLoss') return this.depose(explain(error))
      this.clock.after(backoffMs(requestBackoff, attempt - 1), () => this.isStopped() || void this.readVersion(attempt + 1))
    }
  }

  private onVersion(version: number): void {
    if (version < this.logVersion) return this.depose(`${paths.log} went back to version ${version}`)
    if (version > this.logVersion + this.inFlight.length)
      return this.depose(`version ${version} of ${paths.log} was written by another controller`)
    const suspect = this.inFlight[0]
    this.executedUpTo(version)
    if (this.isStopped()) return
    const failed = this.inFlight[0] === suspect ? suspect : undefined
    this.rewind()
    if (failed === undefined || failed.error === null) return this.resume()
    this.failures.all += 1
    const problem = this.diagnose(failed, failed.error)
    if (problem === null) return this.resume()
    const step = problem.cause !== 'tooLarge' && isTransient(problem.cause) ? null : afterRejection(failed.batch, failed.from)
    if (step !== null) return this.abandon(failed.batch, step, problem)
    this.events.onDelayed(problem)
    this.clock.after(backoffMs(requestBackoff, this.failures.all - 1), () => this.resume())
  }

  /** Returns the multis that were not executed to the queue. */
  private rewind(): void {
    for (const { batch, from } of this.inFlight.reverse()) {
      batch.step = from
      if (this.queue[0] !== batch) this.queue.unshift(batch)
    }
    this.inFlight = []
    this.window = 1
  }

  private resume(): void {
    if (this.isStopped()) return
    this.state = 'writing'
    this.pump()
  }

  /** Why a multi was not executed. Null if it should simply be planned again. */
  private diagnose({ bytes, changes }: SentMulti, error: ZooKeeperError): WriteProblem | null {
    const [first] = changes
    const isRefusedLocally = error.code === 'badArguments' && error.at === -1
    if (error.code !== 'connectionLoss' && !isRefusedLocally) return { cause: error.code, message: explain(error) }
    if (first === undefined || bytes <= harmlessRequestBytes) return null
    if (changes.length === 1) {
      this.failures.singleLosses += 1
      if (isRefusedLocally) return tooLarge(first, `The limit for one znode is ${znodeBytesMax} bytes`)
      if (this.failures.singleLosses < lossesMax) return null
      return tooLarge(first, `ZooKeeper closes the connection on a request of about ${bytes} bytes. Raise jute.maxbuffer on all servers`)
    }
    this.failures.losses += 1
    if (!isRefusedLocally && this.failures.losses < lossesMax) return null
    this.bytesMax = Math.floor(Math.min(this.bytesMax, bytes) / 2)
    const message = `ZooKeeper closes the connection on a request of about ${bytes} bytes, probably because of jute.maxbuffer. Sending smaller requests`
    this.events.onDelayed({ cause: 'tooLarge', message })
    return null
  }

  private abandon(batch: QueuedBatch, step: Step, problem: WriteProblem): void {
    batch.step = step
    this.abandoned = { batch, problem }
    if (step.phase === 'done') {
      this.queue.shift()
      this.reportRejection()
    }
    this.resume()
  }

  /** The pause paces a controller that keeps proposing a change which ZooKeeper keeps rejecting. Nothing is sent while `abandoned` is set. */
  private reportRejection(): void {
    this.rejections += 1
    this.clock.after(backoffMs(requestBackoff, this.rejections - 1), () => {
      const { abandoned } = this
      if (this.isStopped() || abandoned === null) return
      this.abandoned = null
      this.queue = []
      this.stored = abandoned.batch.before
      this.failures = { all: 0, losses: 0, singleLosses: 0 }
      this.events.onRejected(abandoned.problem)
    })
  }
}

function tooLarge({ path, text }: ZnodeChange, detail: string): WriteProblem {
  return { cause: 'tooLarge', message: `znode ${path} (${Buffer.byteLength(text ?? '')} bytes) is too large. ${detail}` }
}

export function operationOf({ path, text, previous, version = -1 }: ZnodeChange): ZooKeeperOperation {
  if (text === null) return { op: 'delete', path, version }
  const data = Buffer.from(text)
  return previous === null ? { op: 'create', path, data, mode: 'persistent' } : { op: 'set', path, data, version }
}
