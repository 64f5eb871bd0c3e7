import { messageOf } from '../../base/log-text.ts'
import { type Millis, NEVER, type Offset } from '../../base/units.ts'
import { FatalError } from '../../base/containment.ts'
import type { Log } from '../../base/ports.ts'
import { sleep } from '../../base/time-slices.ts'
import { RepeatingTask, type TaskPorts } from '../scheduling/repeating-task.ts'
import type { PartitionRole } from '../replication/partition-replica.ts'
import type { CoordinatorKind } from './coordinated-partition.ts'
import { takeBatches } from './log-loading.ts'
import { type SizedStateMachine, type StandbyLog, StandbyState } from './standby-state.ts'

/** A standby's view of its replica. `HostedPartition` implements it. */
export interface StandbyReplica {
  readonly name: string
  readonly replica: { readonly role: PartitionRole; readonly isInSyncFollower: boolean; readonly highWatermark: Offset }
  readonly log: StandbyLog
}

export interface StandbysOptions<Command, Rec, Reply> extends Pick<CoordinatorKind<Command, Rec, Reply>, 'records'> {
  readonly ports: TaskPorts & { readonly log: Log }
  /** `odradek.coordinator.standby.min.bytes`; -1 disables standbys. */
  readonly logBytesMin: number
  create(): SizedStateMachine<Command, Rec, Reply>
  /** The limit on the estimated memory of all standbys together. */
  bytesMax(): number
}

interface Standby<Command, Rec, Reply> {
  readonly hosted: StandbyReplica
  state: StandbyState<Command, Rec, Reply> | null
  retryAt: Millis
}

/** About a thousand offset commits, or a few milliseconds of replay. */
const chunkBytes = 64 * 1024
/** Limits replay to a third of the event loop's time. */
const pausePerReplayTime = 2
/** Standbys poll, so that many commits share one read. */
const pollMs: Millis = 500
const retryMs: Millis = 600_000

/**
 * Replays one coordinator's topic on its in-sync followers, so that a new leader loads only the last records (decision 0012).
 *
 *  1. A standby replays only records below the high watermark, and serves no requests.
 *  2. Its state is checked against the log before every chunk and when it is taken.
 *  3. A standby is optional. After any problem its state is discarded, and a new leader loads the whole log.
 */
export class Standbys<Command, Rec, Reply> {
  private readonly options: StandbysOptions<Command, Rec, Reply>
  private readonly standbys = new Map<StandbyReplica, Standby<Command, Rec, Reply>>()
  private readonly task: RepeatingTask

  constructor(options: StandbysOptions<Command, Rec, Reply>) {
    this.options = options
    this.task = new RepeatingTask(options.ports, 'Standby replay of a coordinator', () => this.runRound())
  }

  /** Call this when a replica starts to follow a leader, or its high watermark changes. */
  onTouched(hosted: StandbyReplica): void {
    const { logBytesMin } = this.options
    if (logBytesMin < 0 || hosted.replica.role !== 'follower' || this.standbys.has(hosted) || hosted.log.sizeBytes < logBytesMin) return
    this.standbys.set(hosted, { hosted, state: null, retryAt: 0 })
    this.task.wake(pollMs)
  }

  /** Ends the standby of a replica that has become the leader. Returns null if it has no usable state. */
  take(hosted: StandbyReplica): StandbyState<Command, Rec, Reply> | null {
    const state = this.validStateOf(hosted)
    this.standbys.delete(hosted)
    return state
  }

  stop(): void {
    this.task.stop()
    this.standbys.clear()
  }

  private validStateOf(hosted: StandbyReplica): StandbyState<Command, Rec, Reply> | null {
    const state = this.standbys.get(hosted)?.state
    return state?.canContinueWith(hosted.log) === true ? state : null
  }

  /** Replays one chunk per partition, so that a long log does not delay the others. Returns the delay until the next round. */
  private async runRound(): Promise<Millis> {
    let isBehind = false
    for (const standby of this.standbys.values()) {
      try {
        if (await this.advance(standby)) isBehind = true
      } catch (error) {
        if (error instanceof FatalError) throw error
        this.suspend(standby, messageOf(error))
      }
    }
    if (isBehind) return 0
    return this.standbys.size > 0 ? pollMs : NEVER
  }

  /** Returns true if more records are ready to replay. */
  private async advance(standby: Standby<Command, Rec, Reply>): Promise<boolean> {
    const { clock } = this.options.ports
    const { hosted } = standby
    const { replica, log } = hosted
    if (replica.role === 'none') this.standbys.delete(hosted)
    standby.state = this.validStateOf(hosted)
    if (!replica.isInSyncFollower || clock.mono() < standby.retryAt) return false
    const state = (standby.state ??= new StandbyState(this.options.create(), log))
    const { highWatermark } = replica
    if (state.nextOffset >= highWatermark || !(await this.replayChunk(standby, state))) return false
    return state.nextOffset < highWatermark
  }

  /** Returns false if nothing was replayed. */
  private async replayChunk(standby: Standby<Command, Rec, Reply>, state: StandbyState<Command, Rec, Reply>): Promise<boolean> {
    const { options } = this
    const { clock } = options.ports
    const { hosted } = standby
    const outcome = await hosted.log.read(state.nextOffset, chunkBytes, hosted.replica.highWatermark, true)
    if (outcome.kind !== 'read' || outcome.sizeBytes === 0 || this.validStateOf(hosted) !== state) return false
    const started = clock.mono()
    // After an error, nobody may take a state that holds part of a batch.
    standby.state = null
    takeBatches(outcome.records, (header, bytes, at) => state.replay(header, options.records(header, bytes, at)))
    standby.state = state
    if (this.usedBytes() > options.bytesMax()) this.suspend(standby, `standbys exceed the state limit of ${options.bytesMax()} bytes`)
    // A pause of the whole process also counts as replay time, hence the upper limit.
    await sleep(clock, Math.min(pollMs, Math.ceil((clock.mono() - started) * pausePerReplayTime)))
    return true
  }

  private usedBytes(): number {
    let bytes = 0
    for (const { state } of this.standbys.values()) bytes += state?.estimateBytes() ?? 0
    return bytes
  }

  private suspend(standby: Standby<Command, Rec, Reply>, reason: string): void {
    const { clock, log } = this.options.ports
    const { hosted } = standby
    standby.state = null
    standby.retryAt = clock.mono() + retryMs
    // A read is expected to fail if its replica was removed or the broker has stopped.
    if (hosted.replica.role !== 'follower' || this.task.isStopped) return
    log.write(
      'warn',
      'coordinator-standby-suspended',
      `${hosted.name}: Suspended standby replay for ${retryMs} ms (${reason}). If this broker becomes the coordinator, it loads the whole partition.`,
    )
  }
}
