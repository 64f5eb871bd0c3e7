import type { NodeId, Uuid } from '../../base/units.ts'
import { internalTopics } from '../../protocol/internal-topics.ts'
import type { PartitionImage } from '../../metadata/partition-image.ts'
import type { BrokerState, ClusterHost } from '../host/cluster-host.ts'
import type { ClusterEvent, ClusterEventFields, ClusterEventType } from '../types.ts'
import { describePartition } from './cluster-view.ts'

type Change = { [Type in ClusterEventType]: { type: Type } & ClusterEventFields[Type] }[ClusterEventType]

interface BrokerSnapshot {
  readonly state: BrokerState
  readonly isIsolated: boolean
  readonly isFenced: boolean
}

interface TopicSnapshot {
  readonly name: string
  readonly partitions: readonly (PartitionImage | undefined)[]
}

interface Snapshot {
  readonly brokers: ReadonlyMap<NodeId, BrokerSnapshot>
  readonly controller: NodeId | null
  readonly topics: ReadonlyMap<Uuid, TopicSnapshot>
}

/** Derives events by comparing snapshots of the cluster, so a change has the same event whether a call, `heal()` or a client caused it. */
export class EventSource {
  private readonly host: ClusterHost
  private readonly send: (events: readonly ClusterEvent[]) => void
  private snapshot: Snapshot
  private count = 0
  /** The number of events up to and including the latest of each type. */
  private readonly countAtLatest = new Map<ClusterEventType, number>()
  private latest: Change | null = null

  constructor(host: ClusterHost, send: (events: readonly ClusterEvent[]) => void) {
    this.host = host
    this.send = send
    this.snapshot = takeSnapshot(host, null)
  }

  /** Sends the events since the last call. */
  update(): void {
    const before = this.snapshot
    this.snapshot = takeSnapshot(this.host, before.controller)
    const changes = [...changesBetween(before, this.snapshot)]
    if (changes.length === 0) return
    for (const change of changes) {
      this.count += 1
      this.countAtLatest.set(change.type, this.count)
      this.latest = change
    }
    const timestamp = this.host.clientPorts.clock.wall()
    this.send(changes.map((change) => ({ ...change, timestamp })))
  }

  hasSentAfter(type: ClusterEventType, count: number): boolean {
    return (this.countAtLatest.get(type) ?? 0) > count
  }

  describeLatest(): string {
    return this.latest === null ? 'no event' : JSON.stringify(this.latest)
  }
}

function takeSnapshot(host: ClusterHost, lastController: NodeId | null): Snapshot {
  const image = host.image()
  const brokerOf = (id: NodeId): BrokerSnapshot => ({
    state: host.state(id),
    isIsolated: host.isIsolated(id),
    isFenced: image.brokers.byId(id)?.fenced ?? true,
  })
  const topics = [...image.topics.all()].filter((it) => !internalTopics.has(it.name))
  return {
    brokers: new Map(host.brokerIds.map((id) => [id, brokerOf(id)])),
    controller: host.activeControllerId() ?? lastController,
    topics: new Map(topics.map(({ id, name, partitions }) => [id, { name, partitions: [...partitions] }])),
  }
}

/** Causes come before their effects: faults, then the controller, then fencing, then partitions. */
function* changesBetween(before: Snapshot, after: Snapshot): Iterable<Change> {
  const brokers = [...after.brokers].map(([broker, is]) => ({ broker, was: before.brokers.get(broker) ?? is, is }))
  for (const { broker, was, is } of brokers) {
    for (const type of stateEvents(was.state, is.state)) yield { type, broker }
    if (was.isIsolated !== is.isIsolated) yield { type: is.isIsolated ? 'broker-isolated' : 'broker-reconnected', broker }
  }
  if (before.controller !== null && after.controller !== null && before.controller !== after.controller)
    yield { type: 'controller-changed', from: before.controller, to: after.controller }
  for (const { broker, was, is } of brokers)
    if (was.isFenced !== is.isFenced) yield { type: is.isFenced ? 'broker-fenced' : 'broker-unfenced', broker }
  for (const [id, { name }] of before.topics) if (!after.topics.has(id)) yield { type: 'topic-deleted', topic: name }
  for (const [id, topic] of after.topics) {
    const earlier = before.topics.get(id)
    if (earlier === undefined) yield { type: 'topic-created', topic: topic.name }
    else yield* partitionChanges(earlier, topic)
  }
}

function stateEvents(was: BrokerState, is: BrokerState): `broker-${'killed' | 'stopped' | 'restarted' | 'paused' | 'resumed'}`[] {
  if (was === is) return []
  switch (is) {
    case 'killed':
    case 'stopped':
    case 'paused':
      return [`broker-${is}`]
    case 'stopping':
      return []
    case 'starting':
    case 'running':
      if (was === 'starting') return []
      if (was === 'paused') return ['broker-resumed']
      // The restart of a running broker can pass through `stopped` between two snapshots.
      return was === 'killed' || was === 'stopped' ? ['broker-restarted'] : ['broker-stopped', 'broker-restarted']
  }
}

function* partitionChanges(before: TopicSnapshot, after: TopicSnapshot): Iterable<Change> {
  for (const [partition, image] of after.partitions.entries()) {
    const earlier = before.partitions[partition]
    if (earlier === image || earlier === undefined || image === undefined) continue
    const [was, is] = [describePartition(earlier), describePartition(image)]
    const at = { topic: after.name, partition }
    if (was.leader !== is.leader) yield { type: 'leader-changed', ...at, from: was.leader, to: is.leader }
    if (was.isr.join() !== is.isr.join()) yield { type: 'isr-changed', ...at, from: was.isr, to: is.isr }
  }
}
