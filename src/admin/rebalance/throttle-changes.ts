// Computes the config changes that set and remove replication throttles (KIP-73). Pure.
//
// The configs themselves record which throttles a rebalance has set, so that any later command can remove those and no others (decision 0051):
// - Its entries in `*.replication.throttled.replicas` have a leading zero: `07:2` is partition 7 on broker 2.
// - An entry for the impossible partition 2147483647 means that it has also set that broker's `*.replication.throttled.rate`.
// Entries are written before rates and removed after them, so an interruption never leaves a rate without its entry.
import { grouped } from '../../base/grouped.ts'
import type { NodeId, TopicPartition } from '../../base/units.ts'
import { configValueBytesMax } from '../../config/alter.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import type { ResourceChanges } from '../../network/client/configs.ts'
import { added } from '../../controller/state/balancer/planner.ts'

export const sides = ['leader', 'follower'] as const
export type Side = (typeof sides)[number]

export interface ThrottleEntry extends TopicPartition {
  readonly side: Side
  readonly broker: NodeId
}

export interface ThrottleList {
  readonly topic: string
  readonly side: Side
  readonly items: readonly string[]
}

export interface BrokerSide {
  readonly broker: NodeId
  readonly side: Side
}

export interface Copy extends TopicPartition {
  readonly from: readonly NodeId[]
  readonly to: readonly NodeId[]
}

export interface Throttle {
  readonly entries: readonly ThrottleEntry[]
  /** In the order in which they must be applied. */
  readonly steps: readonly (readonly ResourceChanges[])[]
  /** Brokers with a rate that the operator has set. It stays in force. */
  readonly keptRates: readonly NodeId[]
}

const rateMarker = 2 ** 31 - 1

export const listKey = (side: Side): string => `${side}.replication.throttled.replicas`
export const rateKey = (side: Side): string => `${side}.replication.throttled.rate`
export const marksRate = (entry: ThrottleEntry): boolean => entry.partition === rateMarker

const itemOf = ({ partition, broker }: ThrottleEntry): string => `0${partition}:${broker}`
const listId = ({ topic, side }: Pick<ThrottleList, 'topic' | 'side'>): string => `${side} ${topic}`
const rateId = ({ broker, side }: BrokerSide): string => `${side} ${broker}`

export function ownEntries(lists: readonly ThrottleList[]): ThrottleEntry[] {
  return lists.flatMap(({ topic, side, items }) =>
    items.flatMap((item) => {
      const match = /^0(0|[1-9]\d*):(0|[1-9]\d*)$/.exec(item)
      return match === null ? [] : [{ topic, side, partition: Number(match[1]), broker: Number(match[2]) }]
    }),
  )
}

/** `rates` are the per-broker rates that are set. Only brokers in `running` can be configured. */
export function throttleFor(
  copies: readonly Copy[],
  bytesPerSecond: number,
  current: { readonly lists: readonly ThrottleList[]; readonly rates: readonly BrokerSide[]; readonly running: readonly NodeId[] },
): Throttle {
  const lists = new Map(current.lists.map((it) => [listId(it), it.items]))
  const owned = new Set(ownEntries(current.lists).filter(marksRate).map(rateId))
  const foreign = new Set(current.rates.map(rateId).filter((it) => !owned.has(it)))
  const replicas = copies.flatMap(({ topic, partition, from, to }): ThrottleEntry[] => {
    const followers = added(from, to).map((broker) => ({ topic, partition, broker, side: 'follower' as const }))
    return followers.length === 0 ? [] : [...from.map((broker) => ({ topic, partition, broker, side: 'leader' as const })), ...followers]
  })
  const needingRate = replicas.filter((it) => current.running.includes(it.broker) && !foreign.has(rateId(it)))
  const isWildcard = (entry: ThrottleEntry): boolean => lists.get(listId(entry))?.includes('*') === true
  const markers = distinctEntries(needingRate.filter((it) => !isWildcard(it)).map((it) => ({ ...it, partition: rateMarker })))
  const marked = new Set(markers.map(rateId))
  const unmarked = needingRate.find((it) => !marked.has(rateId(it)))
  if (unmarked !== undefined) {
    const { topic, side, broker } = unmarked
    const remedy = `Delete that setting, or set ${rateKey(side)} on broker ${broker} yourself.`
    throw new AdminError('INVALID_CONFIG', `Cannot throttle topic ${topic}, which has ${listKey(side)}=*. ${remedy}`)
  }
  const entries = [...replicas.filter((it) => !isWildcard(it)), ...markers]
  const appends = listChanges(entries, (list, items) => {
    if ([...new Set([...(lists.get(listId(list)) ?? []), ...items])].join().length > configValueBytesMax) {
      const reason = `${listKey(list.side)} would exceed ${configValueBytesMax} bytes`
      throw new AdminError('INVALID_CONFIG', `Cannot throttle so many partitions of topic ${list.topic}: ${reason}. Split the plan file.`)
    }
    return { operation: 'append', value: items.join() }
  })
  return {
    entries,
    steps: [appends, rateChanges(markers, { operation: 'set', value: String(bytesPerSecond) })],
    keptRates: [...new Set(replicas.filter((it) => foreign.has(rateId(it))).map((it) => it.broker))].sort((a, b) => a - b),
  }
}

/** The steps that remove `removed` and the rates that it marks on `running` brokers. `kept` are the own entries that stay. */
export function removalSteps(
  lists: readonly ThrottleList[],
  removed: readonly ThrottleEntry[],
  kept: readonly ThrottleEntry[],
  running: readonly NodeId[],
): Throttle['steps'] {
  const itemsByList = new Map(lists.map((it) => [listId(it), it.items]))
  const staying = new Set(kept.map(listId))
  const subtractions = listChanges(removed, (list, items) => {
    const gone = new Set(items)
    const isEmptied = !staying.has(listId(list)) && (itemsByList.get(listId(list)) ?? []).every((it) => gone.has(it))
    return isEmptied ? { operation: 'delete' } : { operation: 'subtract', value: items.join() }
  })
  const markers = removed.filter((it) => marksRate(it) && running.includes(it.broker))
  return [rateChanges(markers, { operation: 'delete' }), subtractions]
}

export function distinctEntries(entries: readonly ThrottleEntry[]): ThrottleEntry[] {
  return [...new Map(entries.map((it) => [`${listId(it)} ${itemOf(it)}`, it])).values()]
}

type Operation = Omit<ResourceChanges['changes'][number], 'name'>

function listChanges(
  entries: readonly ThrottleEntry[],
  operationOf: (list: Pick<ThrottleList, 'topic' | 'side'>, items: readonly string[]) => Operation,
): ResourceChanges[] {
  return [...grouped(entries, (it) => it.topic)].map(([topic, own]) => ({
    type: 'topic',
    name: topic,
    changes: [...grouped(own, (it) => it.side)].map(([side, all]) => ({
      name: listKey(side),
      ...operationOf({ topic, side }, all.map(itemOf)),
    })),
  }))
}

function rateChanges(rates: readonly BrokerSide[], operation: Operation): ResourceChanges[] {
  return [...grouped(rates, (it) => it.broker)].map(([broker, own]) => ({
    type: 'broker',
    name: String(broker),
    changes: [...new Set(own.map((it) => it.side))].map((side) => ({ name: rateKey(side), ...operation })),
  }))
}
