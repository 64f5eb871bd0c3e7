// Fills new brokers and relieves full disks. Neither can oscillate: each fill lowers the spread of the replica counts and a broker is filled
// only once, and no move brings a disk close to the usage at which it would be relieved.
import type { NodeId } from '../../../base/units.ts'
import { isInMaintenance } from '../../../metadata/maintenance.ts'
import { isReassigning, type PartitionImage } from '../../../metadata/partition-image.ts'
import type { StorageReport } from '../../../protocol/repair-fields.ts'
import { type DiskSpace, inRack, keepsSpread } from '../balancer/placement-rules.ts'
import { topicRules } from '../state.ts'
import type { Round } from './round.ts'

/** In percentage points below `odradek.replica.balance.disk.percent`. */
const targetMargin = 10
const reliefMargin = 5
/** How many replicas compete for one move. It bounds the time of a round on brokers with thousands. */
const candidatesMax = 64

/** Moves replicas to `newBrokers`, the emptiest first. Returns those for which no broker has a replica to spare. */
export function planFills(round: Round, newBrokers: readonly NodeId[]): readonly NodeId[] {
  const byCount = (a: NodeId, b: NodeId): number => round.replicasOn(a) - round.replicasOn(b)
  const sources = sourcesOf(round)
  const open = newBrokers.filter((id) => round.targets.includes(id))
  const finished: NodeId[] = []
  for (let to = open.sort(byCount).shift(); to !== undefined; to = open.sort(byCount).shift()) {
    const outcome = fillOne(round, sources.sort(byCount).toReversed(), to)
    if (outcome === 'started') open.push(to)
    if (outcome === 'finished') finished.push(to)
  }
  return finished
}

function fillOne(round: Round, sources: readonly NodeId[], to: NodeId): 'started' | 'waiting' | 'finished' {
  let outcome: 'waiting' | 'finished' = 'finished'
  for (const from of sources.filter((id) => round.replicasOn(id) > round.replicasOn(to) + 1)) {
    const ready: PartitionImage[] = []
    for (const it of strided([...round.loadOf(from).partitions])) {
      if (!isAllowed(round, it, from, to)) continue
      outcome = 'waiting'
      if (isReady(round, it, to)) ready.push(it)
      if (ready.length === candidatesMax) break
    }
    const partition = bestToFill(round, ready, from, to)
    if (partition !== undefined) return round.maybeStart({ kind: 'fill', partition, from, to }) ? 'started' : 'waiting'
  }
  return outcome
}

/** All items, in an order whose first `candidatesMax` are spread over the whole list. */
function* strided<T>(items: readonly T[]): Iterable<T> {
  const stride = Math.ceil(items.length / candidatesMax)
  for (let first = 0; first < stride; first += 1) for (let at = first; at < items.length; at += stride) yield* items.slice(at, at + 1)
}

/** Prefers the move that best evens out racks, then the topic, then preferred leaders, then bytes. */
function bestToFill(round: Round, candidates: readonly PartitionImage[], from: NodeId, to: NodeId): PartitionImage | undefined {
  const [source, target] = [round.loadOf(from), round.loadOf(to)]
  const wantsLeader = source.preferredLeaders > target.preferredLeaders + 1
  const idealBytes = (source.bytes - target.bytes) / (source.partitions.size - target.partitions.size)
  const ranked = candidates.map((it) => ({
    partition: it,
    rack: inRack(round.topology, it.replicas, to, from) - inRack(round.topology, it.replicas, from, from),
    topic: round.topicReplicasOn(to, it) - round.topicReplicasOn(from, it),
    leader: Number((it.replicas[0] === from) !== wantsLeader),
    bytes: Math.abs(round.sizeOf(it) - idealBytes),
  }))
  return ranked.sort((a, b) => a.rack - b.rack || a.topic - b.topic || a.leader - b.leader || a.bytes - b.bytes)[0]?.partition
}

/** Starts one wave of moves away from the disks above the limit. It relieves one directory per host, because they may share a disk. */
export function planRelief(round: Round): void {
  const relieved = new Set<NodeId>()
  for (const from of sourcesOf(round)) {
    const host = round.topology.hostOf(from)
    for (const directory of round.input.reports.directoriesOf(from)) {
      if (!relieved.has(host) && relieve(round, from, directory)) relieved.add(host)
    }
  }
}

function relieve(round: Round, from: NodeId, directory: StorageReport['directories'][number]): boolean {
  const { state, settings } = round.input
  const excess = bytesAbove(directory, settings.diskPercentMax)
  // If other files fill the disk, even moving every replica would not help.
  if (excess <= 0 || directory.replicas.reduce((sum, it) => sum + it.bytes, 0) < excess) return false
  const wanted = bytesAbove(directory, settings.diskPercentMax - reliefMargin)
  const targets = round.targets.filter((id) => round.topology.hostOf(id) !== round.topology.hostOf(from))
  let moved = 0
  for (const replica of directory.replicas.toSorted((a, b) => b.bytes - a.bytes)) {
    if (moved >= wanted || replica.bytes === 0) break
    const partition = state.image.partition(replica.topicId, replica.partition)
    if (partition === undefined || !partition.replicas.includes(from)) continue
    const [to] = targets
      .filter((id) => isAllowed(round, partition, from, id) && isReady(round, partition, id))
      .sort((a, b) => round.loadOf(a).bytes - round.loadOf(b).bytes)
    if (to !== undefined && round.maybeStart({ kind: 'relieve', partition, from, to })) moved += replica.bytes
  }
  return moved > 0
}

export function bytesAbove({ totalBytes, freeBytes }: DiskSpace, percent: number): number {
  return totalBytes - freeBytes - (totalBytes * percent) / 100
}

function sourcesOf({ input: { state } }: Round): NodeId[] {
  return [...state.index.replicaCounts.keys()].filter((id) => !isInMaintenance(state.image, id))
}

function isAllowed({ input: { state }, topology }: Round, { topicId, replicas }: PartitionImage, from: NodeId, to: NodeId): boolean {
  const topic = state.image.topics.byId(topicId)
  // Min ISR is capped at the number of replicas. If the cap applies, one more replica would stop acks=all until it has caught up.
  return topic !== undefined && (topicRules(state, topic).chosenMinIsr ?? 1) <= replicas.length && keepsSpread(topology, replicas, from, to)
}

function isReady(round: Round, partition: PartitionImage, to: NodeId): boolean {
  const { moves, settings, reports } = round.input
  if (partition.leader < 0 || isReassigning(partition) || moves.isChanged(partition) || !round.canCopy(partition, to)) return false
  // A replica on a full disk leaves the ISR, and must be able to move all the same.
  const isExcused = (id: NodeId): boolean => reports.directoriesOf(id).some((it) => bytesAbove(it, settings.diskPercentMax) > 0)
  if (!partition.replicas.every((id) => partition.isr.includes(id) || isExcused(id))) return false
  return round.hasSpace(to, (space) => bytesAbove(space, settings.diskPercentMax - targetMargin) + round.sizeOf(partition) <= 0)
}
