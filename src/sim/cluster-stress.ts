import { assert } from '../base/assert.ts'
import { Prng } from '../base/prng.ts'
import { type Millis, type NodeId, partitionName, type TopicPartition } from '../base/units.ts'
import { createTopic, textsOf } from './cluster-requests.ts'
import { ClusterWorld } from './cluster-world.ts'

export interface StressOptions {
  /** Duration of the fault phase, in simulated time. */
  readonly faultsMs: Millis
  readonly partitions: number
}

export interface StressReport {
  readonly acknowledged: number
  readonly unknown: number
  readonly faults: readonly string[]
  /** Simulated time from the end of the faults until the cluster recovered. */
  readonly healedMs: Millis
}

const nodeCount = 3
const topic = 'stressed'
const healMsMax: Millis = 60_000
const produceTimeoutMs: Millis = 8_000
const pauseBetweenFaultsMs = { least: 20, most: 1_800 }

/** The outcomes of one producer's sends. */
interface SendOutcomes {
  readonly at: TopicPartition
  readonly acknowledged: string[]
  readonly unknown: Set<string>
}

/**
 * Kills, powers off, pauses, stops and starts nodes while clients produce with acks=all and idempotence. After recovery, checks that each
 * acknowledged value is read exactly once and in order, that no other value is read twice, and that all replicas are byte-identical.
 */
export class ClusterStress {
  private readonly world: ClusterWorld
  private readonly options: StressOptions
  private readonly prng: Prng
  private readonly outcomes: SendOutcomes[]
  private readonly faults: string[] = []
  private readonly frozen = new Set<NodeId>()
  /** The node that lost power and may have lost records, while the cluster may still rely on it. */
  private suspect: NodeId | null = null
  private producing = true

  constructor(seed: number, options: StressOptions) {
    this.world = new ClusterWorld(nodeCount, seed, { 'odradek.broker.stall.exclusion.max.ms': '10000' })
    this.options = options
    this.prng = new Prng(seed + 1_000_003)
    this.outcomes = Array.from({ length: options.partitions }, (_unused, partition) => ({
      at: { topic, partition },
      acknowledged: [],
      unknown: new Set<string>(),
    }))
  }

  async run(): Promise<StressReport> {
    const { world } = this
    await world.startAll()
    await createTopic(world, topic, nodeCount, { 'min.insync.replicas': '2' }, this.options.partitions)
    const producers = Promise.all(this.outcomes.map((it) => this.produce(it)))
    const end = world.clock.mono() + this.options.faultsMs
    while (world.clock.mono() < end) {
      await world.clock.advance(this.prng.between(pauseBetweenFaultsMs.least, pauseBetweenFaultsMs.most))
      await this.fault()
      this.checkProcesses()
    }
    const healedMs = await this.heal()
    this.producing = false
    await world.run(producers, healMsMax)
    await world.clock.advance(1_500)
    await this.check()
    const acknowledged = this.outcomes.reduce((sum, it) => sum + it.acknowledged.length, 0)
    const unknown = this.outcomes.reduce((sum, it) => sum + it.unknown.size, 0)
    return { acknowledged, unknown, faults: this.faults, healedMs }
  }

  describe(): string {
    return [...this.faults, this.world.describe()].join('\n')
  }

  private async produce({ at, acknowledged, unknown }: SendOutcomes): Promise<void> {
    const client = this.world.client(`producer-${at.partition}`)
    for (let n = 0; this.producing; n += 1) {
      const text = `${at.partition}-${n}`
      try {
        await client.produce(at, [{ value: Buffer.from(text) }], { timeoutMs: produceTimeoutMs })
        acknowledged.push(text)
      } catch {
        unknown.add(text)
      }
      await new Promise<void>((resolve) => void this.world.clock.after(this.prng.between(0, 30), resolve))
    }
    client.close()
  }

  private async fault(): Promise<void> {
    const id = this.prng.between(1, nodeCount)
    const { incarnation } = this.world.node(id)
    if (incarnation === null) return this.note(`start ${id}`, () => void this.world.start(id))
    if (this.frozen.has(id)) return this.note(`thaw ${id}`, () => this.thaw(id))
    switch (this.prng.between(0, 5)) {
      case 0:
      case 1:
        return this.note(`kill ${id}`, () => this.world.kill(id))
      case 2:
        if (this.mayLosePower(id)) return this.note(`power off ${id}`, () => this.powerOff(id))
        return this.note(`kill ${id}`, () => this.world.kill(id))
      case 3:
      case 4:
        return this.note(`freeze ${id}`, () => this.freeze(id))
      default:
        if (!incarnation.started || this.frozen.size > 0) return
        this.note(`stop ${id}`, () => {})
        return this.world.stop(id, 25_000)
    }
  }

  private note(what: string, run: () => void): void {
    this.faults.push(`${this.world.clock.mono().toFixed(0)} ${what}`)
    run()
  }

  /** One node at a time may lose unflushed data, whatever happens to the others. See `DataLossPolicy`. */
  private mayLosePower(id: NodeId): boolean {
    return !this.hasSuspect() || this.suspect === id
  }

  private powerOff(id: NodeId): void {
    this.suspect = id
    this.world.kill(id, true)
  }

  /** Another node may lose power once the suspect has registered again and every partition has two replicas in the ISR or ELR. */
  private hasSuspect(): boolean {
    const { suspect, world } = this
    if (suspect === null || world.activeController() === null) return suspect !== null
    const isSafe = [...world.image().topics.all()].every(({ partitions }) =>
      partitions.every((it) => it === undefined || it.isr.length + it.eligibleLeaderReplicas.length >= 2),
    )
    if (world.node(suspect).incarnation?.started === true && isSafe) this.suspect = null
    return this.suspect !== null
  }

  private freeze(id: NodeId): void {
    this.frozen.add(id)
    this.world.freeze(id)
  }

  private thaw(id: NodeId): void {
    this.frozen.delete(id)
    this.world.thaw(id)
  }

  private checkProcesses(): void {
    for (const { id, incarnation } of this.world.nodes.values()) {
      assert(incarnation === null || incarnation.failure === null, `node ${id} failed: ${incarnation?.failure ?? ''}`)
    }
  }

  private async heal(): Promise<Millis> {
    const { world } = this
    for (const id of [...this.frozen]) this.thaw(id)
    for (const [id, node] of world.nodes) if (node.incarnation === null) world.start(id)
    const whole = (): boolean =>
      world.activeController() !== null &&
      this.outcomes.every(({ at }) => {
        const state = world.partition(at.topic, at.partition)
        return state !== undefined && state.leader >= 0 && state.isr.length === nodeCount
      })
    const served = await world.untilAllServe(healMsMax)
    return served + (await world.until(whole, healMsMax))
  }

  private async check(): Promise<void> {
    for (const outcomes of this.outcomes) {
      const { at } = outcomes
      const highWatermark = this.checkOrder(outcomes, await this.readAll(at))
      const replicas = [...this.world.nodes.keys()].map((id) => this.world.bytesOf(id, at.topic, at.partition, highWatermark))
      const [first] = replicas
      assert(first !== undefined && first.length > 0, 'the first replica has data')
      for (const bytes of replicas) assert(bytes.equals(first), `the replicas of ${partitionName(at.topic, at.partition)} differ`)
    }
  }

  private async readAll(at: TopicPartition): Promise<readonly string[]> {
    const client = this.world.client('reader')
    const seen: string[] = []
    for (;;) {
      const { records, highWatermark } = await this.world.run(client.fetch(at, seen.length, { timeoutMs: 10_000, maxWaitMs: 100 }))
      assert(
        records.length > 0 || highWatermark === seen.length,
        `the fetch at offset ${seen.length} is empty, below high watermark ${highWatermark}`,
      )
      if (records.length === 0) break
      seen.push(...textsOf(records))
    }
    client.close()
    return seen
  }

  /** Returns the number of values. */
  private checkOrder({ at, acknowledged, unknown }: SendOutcomes, seen: readonly string[]): number {
    const name = partitionName(at.topic, at.partition)
    const twice = seen.find((text, index) => seen.indexOf(text) !== index)
    assert(twice === undefined, `${name}: ${twice ?? ''} is duplicated`)
    const known = new Set(acknowledged)
    const unexpected = seen.find((text) => !known.has(text) && !unknown.has(text))
    assert(unexpected === undefined, `${name}: ${unexpected ?? ''} was never produced`)
    const kept = seen.filter((text) => known.has(text))
    const wrong = acknowledged.findIndex((text, index) => kept[index] !== text)
    assert(wrong < 0, `${name}: acknowledged value ${wrong} should be ${acknowledged[wrong] ?? ''}, but is ${kept[wrong] ?? 'missing'}`)
    return seen.length
  }
}
