// Carries out a plan in bounded waves (decision 0051). The cluster holds the started moves; only this object knows the pending ones.
//
// A move is pending → active → ended, or goes from pending to skipped.
//
//  1. A move's throttle is written before the move starts, and every poll restores the parts that another command has removed.
//  2. A pending move starts only if its partition has the planned replicas and a leader, and its targets are running.
//  3. No move starts after one was seen cancelled.
//  4. Any request may fail: `follow` can be called again, and continues.
//  5. A drain adds moves until its brokers are empty. Unless it is cancelled, it never ends normally with a replica left.
//     A detached drain cannot add moves later, so it starts with the brokers' maintenance.
import { type Backoff, backoffMs } from '../../base/backoff.ts'
import { type Millis, NO_NODE, type NodeId, partitionName } from '../../base/units.ts'
import { added, type Move } from '../../controller/state/balancer/planner.ts'
import { defaultWaveLimits, type Transfer, Wave, type WaveLimits } from '../../controller/state/balancer/wave.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, hasCode, isBrokerUnavailable } from '../../network/client/admin-error.ts'
import { describeCluster } from '../cluster.ts'
import { type ClusterState, isUp } from '../health/cluster-state.ts'
import { describeTopics, nameOf } from '../topics.ts'
import { type Drain, nextDrainMoves, prepareDetachedDrain } from './drain-replicas.ts'
import { isSameSet, targetOf } from './plan-file.ts'
import { electPreferredLeaders, listReassignments, reassign, type Reassignment } from './reassignments.ts'
import { measureMoves, metadataDelayMs, watchReassignments } from './rebalance.ts'
import { distinctEntries, fitsThrottleLists, missingThrottle, ownRate, type ThrottleEntry, throttleFor } from './throttle-changes.ts'
import { applySteps, maybeReleaseThrottles, readThrottles } from './throttles.ts'

export interface Progress {
  readonly partitionsDone: number
  readonly partitionsTotal: number
  readonly bytesCopied: number
  readonly bytesTotal: number
}

export interface Finished extends Progress {
  readonly leadersElected: number
  readonly ratesLeft: readonly NodeId[]
  /** Partitions that ended on other replicas, because their move was cancelled, replaced or skipped. */
  readonly notMoved: readonly string[]
}

export interface MoverOptions {
  readonly fresh: readonly Move[]
  /** Moves that another command has started. The throttle covers them too. */
  readonly ongoing?: readonly Move[]
  readonly bytesPerSecond?: number | undefined
  /** Starts all moves as soon as the throttle's lists can hold them, because no process will start later waves. */
  readonly detach?: boolean | undefined
  readonly limits?: WaveLimits
  /** After the plan, `follow` also moves the replicas that these brokers have got meanwhile. */
  readonly drain?: Drain | undefined
}

/** By partition name. */
type Assignments = ReadonlyMap<string, { readonly leader: NodeId | null; readonly replicas: readonly NodeId[] }>

const pollBackoff: Backoff = { firstMs: 50, maxMs: 1000 }
/** Well below the time for which `watchReassignments` waits for the next wave. */
const pendingPollMsMax: Millis = 250

export class Mover {
  moves: readonly Move[]
  /** The reason by partition name. */
  readonly skipped = new Map<string, string>()
  pending: readonly Move[]
  /** Brokers on which the operator's own rate applies. */
  keptRates: readonly NodeId[] = []
  /** Whether another process went on to start moves after the ongoing ones. */
  hasOtherMover = false
  private readonly options: MoverOptions
  private active: readonly Move[]
  private bytesPerSecond: number | undefined
  private entries: readonly ThrottleEntry[] = []
  private leadersElected = 0
  private drainRounds = 0
  private readonly bytesByName: Map<string, number>

  constructor(options: MoverOptions) {
    this.options = options
    this.pending = options.fresh
    this.active = options.ongoing ?? []
    this.moves = [...this.active, ...this.pending]
    this.bytesByName = new Map(this.moves.map((it) => [nameOf(it), it.bytes]))
  }

  /** Whether this object may start further moves, which would be lost with it. */
  get hasFurtherMoves(): boolean {
    return this.pending.length > 0 || this.options.drain !== undefined
  }

  /** Starts the first wave. If the controller refuses a move, the rest of the wave continues. */
  async start(client: AdminClient, state: ClusterState): Promise<void> {
    const { bytesPerSecond, detach = false, drain } = this.options
    if (detach && drain !== undefined) this.add(await prepareDetachedDrain(client, drain, this.moves))
    const running = state.brokers.filter(isUp).map((it) => it.id)
    this.bytesPerSecond = bytesPerSecond
    const planned = this.pending.length
    const wave = this.nextWave(this.pending, new Map(state.partitions.map((it) => [nameOf(it), it])), running)
    try {
      if (bytesPerSecond !== undefined) await this.setRate(client, state, bytesPerSecond, wave)
      const errors = await this.startWave(client, wave)
      const [first] = errors.values()
      if (first !== undefined)
        throw new AdminError(first.code, `${first.message} ${wave.length - errors.size} of ${planned} moves have started.`)
    } catch (error) {
      // The first error is the one to report, and the next command removes what is left.
      await maybeReleaseThrottles(client, this.entries).catch(() => {})
      throw error
    }
  }

  /** Throttles the active moves, `others` and all later waves. */
  async setRate(client: AdminClient, state: ClusterState, bytesPerSecond: number, others: readonly Move[]): Promise<void> {
    const current = await readThrottles(
      client,
      state.brokers.filter(isUp).map((it) => it.id),
    )
    const { steps, entries, keptRates } = throttleFor([...this.active, ...others], bytesPerSecond, current, this.pending)
    this.bytesPerSecond = bytesPerSecond
    this.keptRates = keptRates
    this.entries = distinctEntries([...this.entries, ...entries])
    await applySteps(client, steps)
  }

  /** Returns when no move is pending. */
  async startRest(client: AdminClient, onProgress: (progress: Progress) => void): Promise<void> {
    await this.pollUntil(client, onProgress, () => this.pending.length === 0)
    if (this.bytesPerSecond === undefined) return
    // Until the moves had started, a concurrent command could take their throttle for a leftover.
    await client.sleep(pendingPollMsMax)
    await this.keepThrottle(client, this.active, await runningBrokers(client))
  }

  /** Starts the later waves, waits until the moves are over, removes their throttles and elects their preferred leaders. */
  async follow(client: AdminClient, onProgress: (progress: Progress) => void): Promise<Finished> {
    const { drain } = this.options
    for (;;) {
      const finished = await this.finishMoves(client, onProgress)
      if (drain === undefined || finished.notMoved.length > 0) return finished
      const moves = await nextDrainMoves(client, drain, this.drainRounds, () => onProgress(finished))
      if (moves.length === 0) return finished
      this.drainRounds += 1
      this.add(moves)
    }
  }

  private add(moves: readonly Move[]): void {
    const names = new Set(moves.map(nameOf))
    this.moves = [...this.moves.filter((it) => !names.has(nameOf(it))), ...moves]
    this.pending = [...this.pending, ...moves]
    for (const it of moves) this.bytesByName.set(nameOf(it), it.bytes)
  }

  private async finishMoves(client: AdminClient, onProgress: (progress: Progress) => void): Promise<Finished> {
    await this.pollUntil(client, onProgress, () => this.pending.length + this.active.length === 0)
    // The process that started the moves may have more waves, and reads a changed rate from the throttle.
    if (this.options.fresh.length === 0 && this.moves.length > 0)
      for await (const ongoing of watchReassignments(client)) this.hasOtherMover ||= ongoing.length > 0
    const started = this.moves.filter((it) => !this.skipped.has(nameOf(it)))
    const { leadersElected, ratesLeft } = await maybeReleaseThrottles(client, this.entries)
    this.leadersElected += leadersElected + (await electPreferredLeaders(client, started))
    const assignments = await readAssignments(client, started)
    const notMoved = this.moves.filter((it) => !isComplete(it, assignments)).map(nameOf)
    return { ...(await this.measure(client, [])), leadersElected: this.leadersElected, ratesLeft, notMoved }
  }

  private cancelPending(): void {
    for (const move of this.pending) this.skipped.set(nameOf(move), 'the plan was cancelled')
    this.pending = []
  }

  private async pollUntil(client: AdminClient, onProgress: (progress: Progress) => void, isDone: () => boolean): Promise<void> {
    for (let polls = 0; !isDone(); polls += 1) {
      const ongoing = new Map((await listReassignments(client)).map((it) => [nameOf(it), it]))
      const pendingBefore = this.pending.length
      await this.advance(client, ongoing).catch((error: unknown) => {
        // One broker is down and not fenced yet. If the whole cluster is down, the next poll fails.
        if (!isOutage(error)) throw error
      })
      if (isDone()) return
      if (this.pending.length < pendingBefore) polls = 0
      onProgress(
        await this.measure(
          client,
          this.active.flatMap((it) => ongoing.get(nameOf(it)) ?? []),
        ),
      )
      await client.sleep(Math.min(backoffMs(pollBackoff, polls), this.pending.length > 0 ? pendingPollMsMax : Infinity))
    }
  }

  private async advance(client: AdminClient, ongoing: ReadonlyMap<string, Reassignment>): Promise<void> {
    const ended = this.active.filter((it) => !ongoing.has(nameOf(it)))
    const running = await runningBrokers(client)
    const mayHaveCapacity = ended.length > 0 || this.active.every((it) => stoppedTarget(it, running) !== undefined)
    const assignments = this.pending.length > 0 && mayHaveCapacity ? await readAssignments(client, ended) : null
    this.active = this.active.filter((it) => ongoing.has(nameOf(it)))
    if (assignments !== null && ended.some((it) => isReverted(it, assignments))) this.cancelPending()
    const wave = assignments === null ? [] : this.nextWave(this.reviewPending(ongoing, assignments, running), assignments, running)
    if (this.pending.length + this.active.length === 0) return
    if (this.bytesPerSecond !== undefined || wave.length > 0) await this.keepThrottle(client, [...this.active, ...wave], running)
    await this.startWave(client, wave)
    if (ended.length === 0 || this.entries.length === 0) return
    const released = await maybeReleaseThrottles(client, this.entries, { keepRates: true })
    this.entries = released.kept
    this.leadersElected += released.leadersElected
  }

  /** Returns the pending moves that can start. The others wait while any move makes progress, because a broker may only be restarting. */
  private reviewPending(ongoing: ReadonlyMap<string, Reassignment>, assignments: Assignments, running: readonly NodeId[]): Move[] {
    // Another run of the same plan has started these, or a request whose response was lost.
    this.activate(
      this.pending.filter((move) => {
        const reassignment = ongoing.get(nameOf(move))
        return reassignment === undefined ? isComplete(move, assignments) : targetOf(reassignment).join() === move.to.join()
      }),
    )
    const obstacleOf = (move: Move): string | null => {
      const { leader = null, replicas = [] } = assignments.get(nameOf(move)) ?? {}
      if (ongoing.has(nameOf(move)) || !isSameSet(replicas, move.from)) return 'the replicas have changed since the plan was computed'
      const stopped = stoppedTarget(move, running)
      if (stopped !== undefined) return `broker ${stopped} is not running`
      return leader === null ? 'there is no leader to copy from' : null
    }
    const ready = this.pending.filter((it) => obstacleOf(it) === null)
    if (ready.length === 0 && this.active.length === 0) {
      for (const move of this.pending) this.skipped.set(nameOf(move), obstacleOf(move) ?? '')
      this.pending = []
    }
    return ready
  }

  private nextWave(ready: readonly Move[], assignments: Assignments, running: readonly NodeId[]): readonly Move[] {
    const { detach = false, limits = defaultWaveLimits } = this.options
    if (detach && (this.bytesPerSecond === undefined || fitsThrottleLists([...this.active, ...ready], this.entries))) return ready
    const transferOf = (move: Move): Transfer => {
      const targets = added(move.from, move.to)
      return { source: assignments.get(nameOf(move))?.leader ?? NO_NODE, targets, bytes: move.bytes / Math.max(1, targets.length) }
    }
    // A move to a stopped broker copies nothing, and must not block the other moves of its source.
    const wave = new Wave(this.active.filter((it) => stoppedTarget(it, running) === undefined).map(transferOf), limits)
    return ready.filter((it) => wave.admit(transferOf(it)))
  }

  private async startWave(client: AdminClient, wave: readonly Move[]): Promise<Map<string, AdminError>> {
    const errors = await reassign(client, wave, { keepFactor: wave.every((it) => it.to.length === it.from.length) })
    for (const [name, { code }] of errors) this.skipped.set(name, `the controller refused it with ${code}`)
    this.pending = this.pending.filter((it) => !errors.has(nameOf(it)))
    this.activate(wave.filter((it) => !errors.has(nameOf(it))))
    return errors
  }

  private activate(moves: readonly Move[]): void {
    const started = new Set(moves)
    this.active = [...this.active, ...moves]
    this.pending = this.pending.filter((it) => !started.has(it))
  }

  /** Writes the missing parts of the throttle. A rate that another command has set for this plan replaces this mover's. */
  private async keepThrottle(client: AdminClient, moves: readonly Move[], running: readonly NodeId[]): Promise<void> {
    try {
      const current = await readThrottles(client, running, [...new Set(this.moves.map((it) => it.topic))])
      this.bytesPerSecond = ownRate(current) ?? this.bytesPerSecond
      if (this.bytesPerSecond === undefined) return
      const { steps, entries } = missingThrottle(moves, this.bytesPerSecond, current)
      await applySteps(client, steps)
      this.entries = distinctEntries([...this.entries, ...entries])
    } catch (error) {
      // A user who asked for no throttle needs no rights on configs.
      const isDenied = hasCode(error, 'TOPIC_AUTHORIZATION_FAILED', 'CLUSTER_AUTHORIZATION_FAILED')
      if (!isDenied || this.options.bytesPerSecond !== undefined) throw error
    }
  }

  private async measure(client: AdminClient, ongoing: readonly Reassignment[]): Promise<Progress> {
    const measured = await measureMoves(client, ongoing)
    for (const it of measured) this.bytesByName.set(nameOf(it), it.bytesTotal)
    const bytesOf = (moves: readonly Move[]): number => moves.reduce((sum, it) => sum + (this.bytesByName.get(nameOf(it)) ?? 0), 0)
    const left = [...this.active, ...this.pending]
    const bytesTotal = bytesOf(this.moves)
    const bytesCopied = bytesTotal - bytesOf(left) + measured.reduce((sum, it) => sum + it.bytesCopied, 0)
    return { partitionsDone: this.moves.length - left.length, partitionsTotal: this.moves.length, bytesCopied, bytesTotal }
  }
}

export function isOutage(error: unknown): boolean {
  return isBrokerUnavailable(error) || hasCode(error, 'NOT_CONTROLLER')
}

function stoppedTarget({ from, to }: Move, running: readonly NodeId[]): NodeId | undefined {
  return added(from, to).find((id) => !running.includes(id))
}

/** The move of a deleted partition counts as complete. */
function isComplete(move: Move, assignments: Assignments): boolean {
  return (assignments.get(nameOf(move))?.replicas ?? move.to).join() === move.to.join()
}

function isReverted(move: Move, assignments: Assignments): boolean {
  return !isSameSet(move.from, move.to) && isSameSet(move.from, assignments.get(nameOf(move))?.replicas ?? [])
}

async function runningBrokers(client: AdminClient): Promise<NodeId[]> {
  return (await describeCluster(client)).brokers.filter((it) => !it.isFenced).map((it) => it.id)
}

/** Gives the broker's metadata time to show the `ended` moves as complete. */
function readAssignments(client: AdminClient, ended: readonly Move[]): Promise<Assignments> {
  const read = async (): Promise<Assignments> => {
    const topics = await describeTopics(client, null)
    return new Map(topics.flatMap(({ name, partitions }) => partitions.map((it) => [partitionName(name, it.partition), it])))
  }
  return client.retrying({ timeoutMs: metadataDelayMs }, read, (assignments) => !ended.every((it) => isComplete(it, assignments)))
}
