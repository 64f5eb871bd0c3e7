// The controller's record of its automatic moves (decision 0080). It is a cluster default config, which Kafka stores and
// ignores. The value is a list such as `rate:1000,repair:TOPIC_ID:7:4:3,missing:3:900000,filled:1`. Readers skip items that they do not know.
import type { Millis, NodeId, Uuid } from '../base/units.ts'
import { configValueBytesMax } from '../config/alter.ts'
import { repairStateKey } from '../config/tables/repair.ts'
import type { ClusterImage } from './image.ts'
import type { PartitionImage } from './partition-image.ts'

const moveKinds = ['repair', 'fill', 'relieve', 'grow'] as const
export type MoveKind = (typeof moveKinds)[number]

/** Each completes "The controller is copying 3 partitions to broker 4 …". */
export const movePurposes: Readonly<Record<MoveKind, string>> = {
  repair: 'to replace lost replicas',
  fill: 'to even out the replica counts',
  relieve: 'to relieve a full disk',
  grow: 'to add the replicas for which the cluster had too few hosts',
}

export interface AutomaticMove {
  readonly kind: MoveKind
  readonly topicId: Uuid
  readonly partition: number
  readonly adding: readonly NodeId[]
  readonly removing: readonly NodeId[]
}

export interface RepairState {
  /** The rate of each receiving broker. It is stored only while there are moves. */
  readonly bytesPerSecond: number
  /** May still list a move that has just ended; see `isOngoing`. */
  readonly moves: readonly AutomaticMove[]
  /** A lower bound of the time for which each broker has been missing. */
  readonly missingMs: ReadonlyMap<NodeId, Millis>
  /** The brokers that have had their share of the replicas, and are therefore not new. */
  readonly filled: ReadonlySet<NodeId>
}

export function repairStateText(image: ClusterImage): string {
  return image.configs.clusterDefaults().get(repairStateKey.name) ?? ''
}

export function repairStateOf(image: ClusterImage): RepairState {
  const moves: AutomaticMove[] = []
  const state = { bytesPerSecond: Infinity, moves, missingMs: new Map<NodeId, Millis>(), filled: new Set<NodeId>() }
  const ids = (text = ''): NodeId[] => (text === '' ? [] : text.split('+').map(Number))
  for (const item of repairStateText(image).split(',')) {
    const [type, subject = '', value, adding, removing] = item.split(':')
    const kind = moveKinds.find((it) => it === type)
    if (kind !== undefined) moves.push({ kind, topicId: subject, partition: Number(value), adding: ids(adding), removing: ids(removing) })
    else if (type === 'rate') state.bytesPerSecond = Number(subject)
    else if (type === 'missing') state.missingMs.set(Number(subject), Number(value) || 0)
    else if (type === 'filled') state.filled.add(Number(subject))
  }
  return state
}

/** Drops the last items if the text would exceed a config value, which takes more than 700 brokers. */
export function formatRepairState({ bytesPerSecond, moves, missingMs, filled }: RepairState): string {
  const text = [
    ...(moves.length > 0 ? [`rate:${bytesPerSecond}`] : []),
    ...moves.map((it) => [it.kind, it.topicId, it.partition, it.adding.join('+'), it.removing.join('+')].join(':')),
    ...[...missingMs].map(([id, ms]) => `missing:${id}:${ms}`),
    ...[...filled].map((id) => `filled:${id}`),
  ].join()
  return text.length <= configValueBytesMax ? text : text.slice(0, text.lastIndexOf(',', configValueBytesMax))
}

/** False once the move has completed, or an operator has cancelled or replaced it. */
export function isOngoing(move: AutomaticMove, { addingReplicas, removingReplicas }: PartitionImage): boolean {
  return (
    addingReplicas.length > 0 &&
    (move.kind === 'grow' || addingReplicas.length <= removingReplicas.length) &&
    addingReplicas.every((id) => move.adding.includes(id)) &&
    removingReplicas.every((id) => move.removing.includes(id))
  )
}
