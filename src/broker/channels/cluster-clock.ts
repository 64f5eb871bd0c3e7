import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import type { Log } from '../../base/ports.ts'
import { type Millis, NEVER, type NodeId, type Timestamp } from '../../base/units.ts'
import { PeerError } from '../../network/client/peer.ts'
import { apis } from '../../protocol/apis.ts'
import { brokerTimeField } from '../../protocol/queues/queue-fields.ts'
import { RepeatingTask, type TaskPorts } from '../scheduling/repeating-task.ts'
import type { BrokerChannel } from './broker-channel.ts'

interface ClusterClockDeps {
  readonly ports: TaskPorts & { readonly log: Log }
  readonly channel: Pick<BrokerChannel, 'request' | 'close'>
  /** The other unfenced brokers. Call `update` after they have changed. */
  peers(): readonly NodeId[]
}

/** Another broker's clock showed `time` between two readings of this broker's monotonic clock. */
interface Sample {
  readonly time: Timestamp
  readonly sentAt: Millis
  readonly receivedAt: Millis
  /** The requests that have failed since. An age limit would drop all samples when this process stalls. */
  readonly failures: number
}

const peersMax = 4
const intervalMs: Millis = 1_000
const timeoutMs: Millis = 1_000
const failuresMax = 3
/** The monotonic clock may run fast or slow by this share. */
const rateError = 1 / 32
/** A smaller step or error of the wall clock is outvoted too, but causes no extra round and no warning. */
const toleranceMs: Millis = 1_000
const warnings = { afterRounds: 10, intervalMs: 600_000 }

/**
 * The time of delayed jobs: the median of the wall clocks of this broker and a few others (decision 0188). A delay starts at `latest` and
 * ends by `earliest`, so a tie makes no job early. Both equal the local clock while it agrees with the majority, or has the only vote.
 */
export class ClusterClock {
  private readonly deps: ClusterClockDeps
  private readonly task: RepeatingTask
  private readonly limiter = new LogRateLimiter(warnings.intervalMs)
  /** The brokers to ask, or null while the clock is not needed. */
  private peers: readonly NodeId[] | null = null
  /** Null until the first round has ended. */
  private samples: ReadonlyMap<NodeId, Sample> | null = null
  /** The wall clock minus the monotonic clock, before the samples were taken. */
  private wallOffsetMs: Millis = 0
  private wrongRounds = 0

  constructor(deps: ClusterClockDeps) {
    this.deps = deps
    this.task = new RepeatingTask(deps.ports, "Reading the other brokers' clocks", () => this.runRound())
  }

  /** No request is sent unless the clock is needed. New peers are asked at once, because they can change the majority. */
  update(isNeeded: boolean): void {
    const peers = isNeeded ? this.deps.peers().slice(0, peersMax) : null
    if (peers?.join() !== this.peers?.join()) this.task.wake()
    this.peers = peers
  }

  /** A test has moved the clocks of all brokers. */
  skipTime(): void {
    if (this.samples !== null) this.samples = new Map()
  }

  stop(): void {
    this.task.stop()
    this.deps.channel.close()
  }

  /** False before the first round. Also false after a step of the local clock, until a round shows whether the others have stepped too. */
  isConfirmed(): boolean {
    const { clock } = this.deps.ports
    if (this.samples === null) return false
    if (Math.abs(clock.wall() - clock.mono() - this.wallOffsetMs) <= toleranceMs || this.errorMs() === 0) return true
    this.task.wake()
    return false
  }

  earliest(): Timestamp {
    const wall = this.deps.ports.clock.wall()
    return wall + this.correctionMs(wall, 'lower')
  }

  latest(): Timestamp {
    const wall = this.deps.ports.clock.wall()
    return wall + Math.max(this.correctionMs(wall, 'upper'), this.isConfirmed() ? -Infinity : 0)
  }

  /** Positive if the local clock is behind. */
  private errorMs(): Millis {
    const wall = this.deps.ports.clock.wall()
    return this.correctionMs(wall, 'lower') || this.correctionMs(wall, 'upper')
  }

  private correctionMs(wall: Timestamp, bound: 'lower' | 'upper'): Millis {
    const now = this.deps.ports.clock.mono()
    const votes = [0]
    for (const { time, sentAt, receivedAt } of this.samples?.values() ?? []) {
      const lower = Math.floor(time + (now - receivedAt) * (1 - rateError) - wall)
      const upper = Math.ceil(time + 1 + (now - sentAt) * (1 + rateError) - wall)
      votes.push(lower <= 0 && upper >= 0 ? 0 : { lower, upper }[bound])
    }
    return votes.sort((a, b) => a - b)[Math.floor((bound === 'lower' ? votes.length - 1 : votes.length) / 2)] ?? 0
  }

  private async runRound(): Promise<Millis> {
    const { clock } = this.deps.ports
    if (this.peers === null) {
      this.samples = null
      return NEVER
    }
    const [before, wallOffsetMs] = [this.samples, clock.wall() - clock.mono()]
    const samples = new Map<NodeId, Sample>()
    const read = async (id: NodeId): Promise<void> => {
      const last = before?.get(id)
      const sample = (await this.sample(id)) ?? (last && { ...last, failures: last.failures + 1 })
      if (sample !== undefined && sample.failures <= failuresMax) samples.set(id, sample)
    }
    await Promise.all(this.peers.map(read))
    // These samples may precede a `skipTime`.
    if (this.samples !== before) return 0
    this.samples = samples
    this.wallOffsetMs = wallOffsetMs
    this.maybeWarn([...samples.keys()])
    return intervalMs
  }

  /** Null if the broker does not respond, or runs Kafka. */
  private async sample(id: NodeId): Promise<Sample | null> {
    const { clock } = this.deps.ports
    const sentAt = clock.mono()
    const request = { includeClusterAuthorizedOperations: false, ...brokerTimeField.write({ now: 0 }) }
    try {
      const field = brokerTimeField.read(await this.deps.channel.request(id, apis.describeCluster, request, { timeoutMs }))
      const receivedAt = clock.mono()
      // After a stall of this process, the bounds would be too far apart.
      return field === null || receivedAt - sentAt > timeoutMs ? null : { time: field.now, sentAt, receivedAt, failures: 0 }
    } catch (error) {
      if (!(error instanceof PeerError)) throw error
      return null
    }
  }

  private maybeWarn(peers: readonly NodeId[]): void {
    const { clock, log } = this.deps.ports
    const errorMs = this.errorMs()
    const ms = Math.abs(errorMs)
    this.wrongRounds = ms > toleranceMs ? this.wrongRounds + 1 : 0
    if (this.wrongRounds < warnings.afterRounds || !this.limiter.admit(clock.mono())) return
    const message =
      `This broker's clock is ${Math.round(ms / 1_000)} s ${errorMs < 0 ? 'ahead of' : 'behind'} the clocks of other brokers ` +
      `(${peers.toSorted((a, b) => a - b).join()}). Delayed jobs are on time only while most clocks are right. Synchronize the clocks.`
    log.write('warn', 'broker-clock-skew', message, { ms })
  }
}
