import type { Prng } from '../../base/prng.ts'
import type { Uuid } from '../../base/units.ts'
import type { GroupTopic, GroupTopics } from '../../coordinators/groups/state.ts'
import { type PartitionKey, partitionKey, splitKey } from './shadow.ts'

export interface SimulatedTopic {
  readonly name: string
  readonly id: Uuid
  readonly partitionCount: number
}

const noRacks: readonly string[] = []

/** One broker's view of the topics. Updates reach each broker after its own delay, and are applied in version order. */
export class TopicsView implements GroupTopics {
  private byNames: ReadonlyMap<string, SimulatedTopic> = new Map()
  private version = 0

  /** Applies an update and returns the names of the changed topics. A stale update changes nothing. */
  learn(version: number, topics: ReadonlyMap<string, SimulatedTopic>): ReadonlySet<string> {
    const changed = new Set<string>()
    if (version <= this.version) return changed
    for (const name of new Set([...this.byNames.keys(), ...topics.keys()])) {
      const [before, after] = [this.byNames.get(name), topics.get(name)]
      if (before?.id !== after?.id || before?.partitionCount !== after?.partitionCount) changed.add(name)
    }
    this.version = version
    this.byNames = topics
    return changed
  }

  byName(name: string): GroupTopic | undefined {
    return asGroupTopic(this.byNames.get(name))
  }

  byId(id: Uuid): GroupTopic | undefined {
    for (const topic of this.byNames.values()) if (topic.id === id) return asGroupTopic(topic)
    return undefined
  }

  names(): Iterable<string> {
    return this.byNames.keys()
  }
}

function asGroupTopic(topic: SimulatedTopic | undefined): GroupTopic | undefined {
  return topic === undefined ? undefined : { ...topic, racks: () => noRacks }
}

/** The controller's topics. They are created, expanded, deleted, and recreated with a new id. */
export class SimulatedTopics {
  private topics: ReadonlyMap<string, SimulatedTopic> = new Map()
  version = 0
  /** Includes deleted topics, because records and assignments may still refer to them. */
  private readonly namesById = new Map<Uuid, string>()
  private readonly random: Prng

  constructor(random: Prng) {
    this.random = random
  }

  get current(): ReadonlyMap<string, SimulatedTopic> {
    return this.topics
  }

  /** Also works for a deleted topic. */
  nameOf(id: Uuid): string | undefined {
    return this.namesById.get(id)
  }

  /** Converts a key from topic name to the current topic id. Null if the topic does not exist. */
  byId(key: PartitionKey): PartitionKey | null {
    const { topic, partition } = splitKey(key)
    const id = this.topics.get(topic)?.id
    return id === undefined ? null : partitionKey(id, partition)
  }

  /** Converts a key from topic id to topic name, also for a deleted topic. */
  byName(key: PartitionKey): PartitionKey {
    const { topic, partition } = splitKey(key)
    return partitionKey(this.namesById.get(topic) ?? topic, partition)
  }

  create(name: string, partitionCount: number): void {
    const topic = { name, id: this.random.uuid(), partitionCount }
    this.namesById.set(topic.id, name)
    this.change((topics) => topics.set(name, topic))
  }

  grow(name: string, partitionCount: number): void {
    const topic = this.topics.get(name)
    if (topic !== undefined && topic.partitionCount < partitionCount)
      this.change((topics) => topics.set(name, { ...topic, partitionCount }))
  }

  remove(name: string): void {
    this.change((topics) => topics.delete(name))
  }

  private change(apply: (topics: Map<string, SimulatedTopic>) => void): void {
    const topics = new Map(this.topics)
    apply(topics)
    this.topics = topics
    this.version += 1
  }
}
