import { DiskError } from '../../base/ports.ts'
import { Prng } from '../../base/prng.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import { createTopic } from '../cluster-requests.ts'
import { ClusterWorld } from '../cluster-world.ts'
import { examine } from '../history/judge.ts'
import { HistoryRecorder } from '../history/recorder.ts'
import { plainLink } from '../network-links.ts'
import { drawBrokerSettings, drawLosslessTopicSettings } from './boundary-settings.ts'
import type { ClientWorld } from './clients/client.ts'
import { Damages } from './damages.ts'
import { Digest } from './digest.ts'
import { EnsembleJudge } from './ensemble-judge.ts'
import type { EnsembleOptions } from './ensemble-options.ts'
import type { FaultKind, PlannedFault } from './fault-kinds.ts'
import { Faults } from './faults.ts'
import { Nodes } from './nodes.ts'
import { type CampaignOptions, hasSilentFaults } from './options.ts'
import { PowerPermission } from './permission.ts'
import { placesOf, Population } from './clients/population.ts'
import { behind, dispensable, obstacles } from './progress.ts'
import { drain } from './clients/reader.ts'
import { QuorumJudge } from './quorum-judge.ts'
import { ReplicaJudge } from './replica-judge.ts'
import { Story } from './story.ts'
import { hold, Violation } from './violation.ts'
import { Weather } from './weather.ts'

const topic = 'campaign'
/** The cluster must recover within this time after the faults end. */
const healMsMax: Millis = 30_000
/** Time limit for the clients to finish their operations. */
const quietMsMax: Millis = 30_000
/** Interval between invariant checks while no fault begins or ends. */
const lookMs: Millis = 250
/** Interval between checks for processes that have exited. */
const tickMs: Millis = 10

export interface RunReport {
  readonly seed: number
  readonly digest: string
  readonly simulatedMs: Millis
  readonly events: number
  readonly faults: ReadonlyMap<FaultKind, number>
  readonly acknowledged: number
  readonly operations: number
  readonly healedMs: Millis
}

/** One run of the cluster simulation: a cluster, its clients and its faults. */
export class CampaignRun {
  readonly story: Story
  private readonly options: CampaignOptions
  private readonly plan: readonly PlannedFault[]
  private readonly world: ClusterWorld
  private readonly weather: Weather
  private readonly damages: Damages
  private readonly nodes: Nodes
  private readonly permission: PowerPermission
  private readonly faults: Faults
  private readonly replicaJudge: ReplicaJudge
  private readonly quorumJudge: QuorumJudge | EnsembleJudge
  private readonly recorder: HistoryRecorder
  private readonly digest = new Digest()
  private readonly prng: Prng
  private readonly of: ClientWorld
  private readonly population: Population
  private uncaught: Error | null = null
  private nextLook = 0
  private healedMs = 0

  constructor(options: CampaignOptions, plan: readonly PlannedFault[]) {
    this.options = options
    this.plan = plan
    this.prng = new Prng(options.seed + 11_000_027)
    this.story = new Story(() => this.world.clock.mono())
    this.world = this.makeWorld()
    this.weather = new Weather(this.world.network, { ...plainLink, jitterMs: options.jitterMs })
    this.recorder = new HistoryRecorder((line) => this.digest.add(this.world.clock.mono(), line))
    const clients = placesOf(options)
    this.damages = new Damages(this.world)
    this.nodes = new Nodes(this.world, this.weather, this.story, clients, this.damages)
    this.permission = new PowerPermission(this.world, this.nodes, this.damages, options.durable)
    const { world, weather, nodes, story, prng, permission, damages } = this
    this.faults = new Faults({ world, weather, nodes, story, prng, permission, damages, clients, topic })
    this.replicaJudge = new ReplicaJudge(world, damages)
    this.quorumJudge = world.ensemble === null ? new QuorumJudge(world) : new EnsembleJudge(world, world.ensemble)
    this.of = { world, recorder: this.recorder, story, seed: options.seed, topic, partitions: options.partitions, topicId: null }
    this.population = new Population(options, this.of)
  }

  private makeWorld(): ClusterWorld {
    const { options } = this
    const { ensemble } = options
    const agreed =
      ensemble === null
        ? ({ quorum: 'kraft' } as const)
        : ({ quorum: 'zookeeper', ensemble: { ...ensemble, size: ensemble.servers } } as const)
    const world = new ClusterWorld(options.nodes, options.seed, propertiesOf(options), {
      network: { latencyMs: options.latencyMs, pieceBytesMax: options.pieceBytesMax, seed: options.seed },
      rateOf: (id) => options.clockRates.get(id) ?? 1,
      onLine: (line) => this.story.onLine(line),
      survivesCrashes: true,
      longAppends: { fromBytes: options.longAppendBytes, pieceBytes: Math.ceil(options.longAppendBytes / 4) },
      // Seeds that split small appends into slices also apply metadata one record at a time.
      metadataPerTurn: options.longAppendBytes < 1_000_000 ? 1 : 200,
      ...agreed,
    })
    for (const node of world.nodes.values()) {
      node.disk.syncsLate = true
      if (options.diskDelayMs > 0) node.diskDelayMs = () => this.prng.fraction() * options.diskDelayMs
    }
    world.network.onDelivered = (from, to, bytes) => this.digest.add(world.clock.mono(), `${from}>${to}`, bytes)
    return world
  }

  /** @throws Violation */
  async run(): Promise<RunReport> {
    const { world, options } = this
    await world.startAll(20_000)
    const settings = options.hasBoundarySettings ? drawLosslessTopicSettings(new Prng(options.seed + 17_000_023)) : {}
    this.story.tell(
      'campaign',
      `broker settings ${JSON.stringify(boundaryPropertiesOf(options))}, topic settings ${JSON.stringify(settings)}`,
      true,
    )
    this.of.topicId = await createTopic(
      world,
      topic,
      options.replicationFactor,
      { ...settings, 'min.insync.replicas': '2' },
      options.partitions,
    )
    this.story.tell('campaign', `${options.nodes} nodes are serving; faults begin`)
    this.population.start()
    await this.faultsPhase()
    await this.healPhase()
    await this.quietPhase()
    return this.report()
  }

  /** Handles an uncaught error. As in production, a disk error crashes the node that owns the disk; any other error fails the run. */
  onUncaught(error: unknown): void {
    const found = error instanceof DiskError ? /^\/(?:data|metadata)\/(\d+)/.exec(error.path)?.[1] : undefined
    const reason = error instanceof Error ? error : new Error(String(error))
    if (found === undefined) {
      this.uncaught ??= reason
      return
    }
    const life = this.nodes.lifeOf(Number(found))
    if (life !== null) life.failure ??= reason.stack ?? reason.message
  }

  private report(): RunReport {
    const { clock } = this.world
    return {
      seed: this.options.seed,
      digest: this.digest.text,
      simulatedMs: clock.mono(),
      events: clock.events,
      faults: this.faults.counts,
      acknowledged: this.population.acknowledged,
      operations: this.recorder.history.size,
      healedMs: this.healedMs,
    }
  }

  private look(): void {
    this.replicaJudge.look()
    this.quorumJudge.look((id) => this.nodes.isStopping(id))
  }

  // --- Faults ---

  private async faultsPhase(): Promise<void> {
    const { clock } = this.world
    const begin = clock.mono()
    for (const planned of this.plan) {
      await this.passUntil(begin + planned.at)
      if (this.faults.count < this.options.faultsAtOnceMax && this.faults.begin(planned)) this.look()
    }
    await this.passUntil(begin + this.options.faultsMs)
  }

  /** Advances time, ends expired faults and handles processes that have exited. */
  private async passUntil(time: Millis): Promise<void> {
    const { clock } = this.world
    while (clock.mono() < time) {
      await clock.advance(Math.min(tickMs, time - clock.mono()))
      if (this.uncaught !== null) throw this.uncaught
      const isDue = this.faults.nextEnd <= clock.mono()
      this.nodes.look()
      this.faults.endDue()
      if (!isDue && clock.mono() < this.nextLook) continue
      this.nextLook = clock.mono() + lookMs
      this.look()
    }
  }

  // --- Recovery ---

  private async healPhase(): Promise<void> {
    this.story.tell('campaign', 'faults end')
    this.population.settle()
    const away = this.options.healsInTwoSteps ? this.whoStaysAway() : null
    this.faults.endAll()
    if (away !== null) {
      this.story.tell('fault', `node ${away} stays down; the others must make progress without it`)
      this.nodes.kill(away)
      await this.demandProgress(this.nodes.ids.filter((id) => id !== away))
    }
    this.startAll(null)
    this.story.tell('campaign', 'all nodes are started')
    await this.demandProgress(this.nodes.ids)
  }

  private whoStaysAway(): NodeId | null {
    if (this.world.activeController() === null) return null
    const found = dispensable(this.world, this.permission.untrusted)
    return found.length === 0 ? null : this.prng.pick(found)
  }

  private startAll(but: NodeId | null): void {
    for (const id of this.nodes.ids) if (id !== but && this.nodes.lifeOf(id) === null && !this.nodes.isStopping(id)) this.nodes.start(id)
  }

  /** A failed log directory stays offline until the next start. Restarts such nodes, as an operator would after repairing the disk. */
  private restartCrippled(alive: readonly NodeId[]): void {
    const { nodes, world, story } = this
    for (const id of alive) {
      const known = world.image().brokers.byId(id)?.logDirs.length ?? Infinity
      if (nodes.lifeOf(id)?.started !== true || nodes.isStopping(id) || known >= world.node(id).config.logDirs.length) continue
      story.tell('cluster', `restarting node ${id}, which has an offline log directory`)
      nodes.kill(id)
      nodes.start(id)
    }
  }

  /** REP-15: the live nodes recover. @throws Violation that lists the stalled parts */
  private async demandProgress(alive: readonly NodeId[]): Promise<void> {
    const { clock } = this.world
    const begin = clock.mono()
    const acknowledged = this.population.acknowledged
    const [away = null] = this.nodes.ids.filter((id) => !alive.includes(id))
    await this.untilNothingIsStuck(() => {
      this.startAll(away)
      this.restartCrippled(alive)
      const silence = this.population.acknowledged > acknowledged ? [] : ['no produce has succeeded']
      return [
        ...obstacles(this.world, alive),
        ...(away === null ? this.damages.describe() : []),
        ...silence,
        ...this.population.obstacles(),
      ]
    })
    this.healedMs = Math.max(this.healedMs, clock.mono() - begin)
    this.story.tell('campaign', `recovered after ${(clock.mono() - begin).toFixed(0)} ms`)
  }

  /** @throws Violation */
  private async untilNothingIsStuck(look: () => readonly string[]): Promise<void> {
    const { clock } = this.world
    const begin = clock.mono()
    for (let stuck = look(); stuck.length > 0; stuck = look()) {
      hold(
        clock.mono() - begin < healMsMax,
        'REP-15',
        () => `not recovered after ${healMsMax / 1000} s without faults:\n  ${stuck.join('\n  ')}`,
      )
      await this.passUntil(clock.mono() + 50)
    }
  }

  // --- Final checks ---

  private async quietPhase(): Promise<void> {
    const { world } = this
    await world.run(this.population.stop(), quietMsMax)
    // A disconnected follower stays in the ISR for a long time, so the cluster can look healthy before TCP has retransmitted.
    await this.passUntil(world.network.links.passableAt(world.clock.mono()) + 1_500)
    await world.run(drain(this.of, 'drain'), quietMsMax)
    // Faults can take effect after the cluster looked healthy: an isolated node gets fenced, or a controlled shutdown completes.
    await this.untilNothingIsStuck(() => {
      this.startAll(null)
      this.restartCrippled(this.nodes.ids)
      const untold = this.quorumJudge instanceof EnsembleJudge ? this.quorumJudge.untold() : []
      return [...obstacles(world, this.nodes.ids), ...behind(world), ...untold, ...this.damages.describe()]
    })
    this.replicaJudge.lookAtEnd()
    if (this.quorumJudge instanceof EnsembleJudge) this.quorumJudge.lookAtEnd()
    else this.quorumJudge.look((id) => this.nodes.isStopping(id))
    this.judgeHistory()
  }

  private judgeHistory(): void {
    const verdict = examine(this.recorder.history)
    const [first] = verdict.errors
    if (first === undefined) return
    const counts = [...verdict.errorCounts].map(([kind, count]) => `${count} ${kind}`).join(', ')
    throw new Violation(first.kind, `${counts}; first anomaly: ${JSON.stringify(first, null, 1).slice(0, 3_000)}`)
  }
}

/** A starting node waits this long for ZooKeeper. It then exits and is restarted. */
const reachMs: Millis = 6_000

/** Segments of a few dozen batches, so that rolls are frequent: a roll must also make the new file names durable. */
const durableProperties = {
  'log.flush.interval.messages': '1',
  'log.index.interval.bytes': '0',
  'log.index.size.max.bytes': '512',
}

/** The scrubber must find corruption that no client reads in time. Small segments put most data into closed segments. */
const silentProperties = {
  'odradek.log.scrub.bytes.per.second': '100000000',
  'log.flush.offset.checkpoint.interval.ms': '1000',
  'log.index.interval.bytes': '0',
  'log.index.size.max.bytes': '512',
}

function ensembleProperties({ sessionMs }: EnsembleOptions): Record<string, string> {
  return { 'zookeeper.session.timeout.ms': String(sessionMs), 'zookeeper.connection.timeout.ms': String(reachMs) }
}

function boundaryPropertiesOf({ hasBoundarySettings, seed }: CampaignOptions): Record<string, string> {
  return hasBoundarySettings ? drawBrokerSettings(new Prng(seed + 19_000_013)) : {}
}

function propertiesOf(options: CampaignOptions): Record<string, string> {
  const apart: Record<string, string> = options.metadataApart ? { 'metadata.log.dir': '/metadata/%id' } : {}
  const agreed: Record<string, string> = options.ensemble === null ? {} : ensembleProperties(options.ensemble)
  return {
    'metadata.log.max.record.bytes.between.snapshots': String(options.snapshotBytes),
    'replica.fetch.response.max.bytes': String(options.replicaFetchBytes),
    'log.dirs': Array.from({ length: options.logDirs }, (_unused, at) => `/data/%id/${at}`).join(','),
    'offsets.topic.num.partitions': '1',
    'min.insync.replicas': '2',
    'group.initial.rebalance.delay.ms': '100',
    'group.min.session.timeout.ms': '1000',
    'group.consumer.min.session.timeout.ms': '1000',
    'group.consumer.session.timeout.ms': '2000',
    'group.consumer.min.heartbeat.interval.ms': '200',
    'group.consumer.heartbeat.interval.ms': '400',
    ...(hasSilentFaults(options) ? { ...silentProperties, 'odradek.log.scrub.interval.ms': String(options.scrubMs) } : {}),
    ...boundaryPropertiesOf(options),
    ...(options.durable ? durableProperties : {}),
    ...apart,
    ...agreed,
  }
}
