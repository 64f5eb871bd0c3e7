import { closestName, suggestion } from '../../base/spelling.ts'
import { NO_NODE, type NodeId, partitionName, type TopicPartition } from '../../base/units.ts'
import type { HostedPartition } from '../../broker/replicas/hosted-partition.ts'
import type { PartitionImage } from '../../metadata/partition-image.ts'
import type { TopicImage } from '../../metadata/topics-image.ts'
import { ClusterError } from '../cluster-error.ts'
import type { ClusterHost } from '../host/cluster-host.ts'
import type { PartitionDescription } from '../types.ts'
import { Pending } from './deadline.ts'

/** Compares the controller's metadata with the state of the brokers. Valid for one synchronous check, because it caches. */
export class ClusterView {
  private readonly host: ClusterHost
  /** The leader epoch of each leader partition, by broker. */
  private readonly leaderships = new Map<NodeId, ReadonlyMap<string, number>>()

  constructor(host: ClusterHost) {
    this.host = host
  }

  topic(name: string): TopicImage {
    const { topics } = this.host.image()
    const topic = topics.byName(name)
    if (topic !== undefined) return topic
    const advice = suggestion(name, topics.names()) || ' Create it with createTopic, or with the topics option of startCluster.'
    throw new ClusterError('UNKNOWN_TOPIC_OR_PARTITION', `Topic ${JSON.stringify(name)} does not exist.${advice}`)
  }

  partition({ topic, partition }: TopicPartition): PartitionImage {
    const { partitions } = this.topic(topic)
    const found = partitions[partition]
    if (found !== undefined) return found
    const known = partitions.length === 1 ? 'Its only partition is 0' : `Its partitions are 0 to ${partitions.length - 1}`
    throw new ClusterError('UNKNOWN_TOPIC_OR_PARTITION', `Topic ${JSON.stringify(topic)} has no partition ${partition}. ${known}.`)
  }

  /** All partitions of the topic, or only the given one. */
  partitions(topic: string, only?: number): TopicPartition[] {
    return (only === undefined ? [...this.topic(topic).partitions.keys()] : [only]).map((partition) => ({ topic, partition }))
  }

  /** Null if the topic exists. */
  existence(name: string): Pending | null {
    const { topics } = this.host.image()
    if (topics.byName(name) !== undefined) return null
    const close = closestName(name, topics.names())
    return new Pending(`topic ${JSON.stringify(name)} does not exist${close === undefined ? '' : `, but ${JSON.stringify(close)} does`}`)
  }

  /** The brokers that run and can reach the other nodes. */
  reachableBrokers(): NodeId[] {
    return this.host.brokerIds.filter((id) => this.faultOf(id) === null)
  }

  /** The partition's leader, if it serves requests and all reachable brokers direct clients to it. */
  servingLeader(at: TopicPartition): NodeId | Pending {
    const partition = this.partition(at)
    const { leader, leaderEpoch } = partition
    if (leader === NO_NODE || this.faultOf(leader) !== null) return this.pending(at)
    if (this.leadershipsOf(leader).get(partitionName(at.topic, at.partition)) !== leaderEpoch)
      return this.pending(at, `broker ${leader} has not taken over`)
    return this.propagation(at) ?? leader
  }

  /** The replica on the serving leader. */
  leaderReplica(at: TopicPartition): HostedPartition | Pending {
    const leader = this.servingLeader(at)
    if (leader instanceof Pending) return leader
    return [...this.host.partitions(leader)].find((it) => it.topic === at.topic && it.partition === at.partition) ?? this.pending(at)
  }

  /** Null if all reachable brokers have applied the partition's latest change. */
  propagation(at: TopicPartition): Pending | null {
    const { topicId, partition, partitionEpoch } = this.partition(at)
    const isBehind = (id: NodeId): boolean =>
      (this.host.brokerImage(id)?.partition(topicId, partition)?.partitionEpoch ?? -1) < partitionEpoch
    const behind = this.reachableBrokers().find(isBehind)
    return behind === undefined ? null : this.pending(at, `broker ${behind} has older metadata`)
  }

  /** Null if every partition of the topics has a serving leader. */
  readiness(topics: Iterable<string>): Pending | null {
    for (const topic of topics) {
      const missing = this.existence(topic)
      if (missing !== null) return missing
      for (const at of this.partitions(topic)) {
        const leader = this.servingLeader(at)
        if (leader instanceof Pending) return leader
      }
    }
    return null
  }

  /** Null if all brokers are unfenced, and every partition has a full ISR and a serving leader. */
  health(): Pending | null {
    const { brokers, topics } = this.host.image()
    for (const id of this.host.brokerIds) {
      if (this.faultOf(id) !== null) return new Pending(this.faults().join('; '))
      if (!brokers.isActive(id)) return new Pending(`broker ${id} is fenced`)
      const behind = this.host.brokerIds.find((other) => this.host.brokerImage(other)?.brokers.isActive(id) !== true)
      if (behind !== undefined) return new Pending(`broker ${behind} has older metadata`)
    }
    for (const { name, partitions } of topics.all()) {
      const short = partitions.findIndex((it) => it !== undefined && it.isr.length < it.replicas.length)
      if (short >= 0) return this.pending({ topic: name, partition: short })
    }
    return this.readiness(topics.names())
  }

  /** Describes the partition and all faults, for the message of a timeout. */
  pending(at: TopicPartition, ...details: readonly string[]): Pending {
    const { leader, replicas, isr } = describePartition(this.partition(at))
    const state = `${leader === null ? 'no leader' : `leader ${leader}`}, replicas [${replicas.join(', ')}] and ISR [${isr.join(', ')}]`
    return new Pending([`${partitionName(at.topic, at.partition)} has ${state}`, ...details, ...this.faults()].join('; '))
  }

  faults(): string[] {
    return this.host.brokerIds.flatMap((id) => (this.faultOf(id) === null ? [] : `broker ${id} is ${this.faultOf(id)}`))
  }

  private faultOf(id: NodeId): string | null {
    if (!this.host.brokerIds.includes(id)) return 'not part of this cluster'
    const state = this.host.state(id)
    if (state !== 'running') return state
    return this.host.isIsolated(id) ? 'isolated' : null
  }

  private leadershipsOf(id: NodeId): ReadonlyMap<string, number> {
    const known = this.leaderships.get(id)
    if (known !== undefined) return known
    const found = new Map([...this.host.partitions(id)].filter((it) => it.isLeader).map((it) => [it.name, it.replica.leaderEpoch]))
    this.leaderships.set(id, found)
    return found
  }
}

export function describePartition({ partition, leader, replicas, isr }: PartitionImage): PartitionDescription {
  return { partition, leader: leader === NO_NODE ? null : leader, replicas: [...replicas], isr: isr.toSorted((a, b) => a - b) }
}
