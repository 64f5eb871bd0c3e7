// Computes the config changes that set and remove replication throttles (KIP-73). Pure.
//
// The configs themselves record which throttles a rebalance has set, so that any later command can remove those and no others (decision 0051):
// - Its entries in `*.replication.throttled.replicas` have a leading zero: `07:2` is partition 7 on broker 2.
// - An entry for the impossible partition 2147483647 means that it has also set that broker's `*.replication.throttled.rate`.
// Entries are written before rates and removed after them, so an interruption never leaves a rate without its entry.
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

export interface CurrentThrottles {
  readonly lists: readonly ThrottleList[]
  /** The per-broker rates that are set. A broker may hide the value. */
  readonly rates: readonly (BrokerSide & { readonly bytesPerSecond: number | undefined })[]
  /** Only these brokers can be configured. */
  readonly running: readonly NodeId[]
}

export interface Throttle {
  readonly entries: readonly ThrottleEntry[]
  /** In the order in which they must be applied. */
  readonly steps: readonly (readonly ResourceChanges[])[]
  /** Brokers with a rate that the operator has set. It stays in force. */
  readonly keptRates: readonly NodeId[]
}

const rateMarker = 2 ** 31 - 1
/** The part of a list that is left for rate markers and the operator's entries. */
const listReserveBytes = 2048

export const listKey = (side: Side): string => `${side}.replication.throttled.replicas`
export const rateKey = (side: Side): string => `${side}.replication.throttled.rate`
export const marksRate = (entry: ThrottleEntry): boolean => entry.partition === rateMarker

const itemOf = ({ partition, broker }: ThrottleEntry): string => `0${partition}:${broker}`
const listId = ({ topic, side }: Pick<ThrottleList, 'topic' | 'side'>): string => `${side} ${topic}`
const entryId = (entry: ThrottleEntry): string => `${listId(entry)} ${itemOf(entry)}`
const rateId = ({ broker, side }: BrokerSide): string => `${side} ${broker}`

export function ownEntries(lists: readonly ThrottleList[]): ThrottleEntry[] {
  return lists.flatMap(({ topic, side, items }) =>
    items.flatMap((item) => {
      const match = /^0(0|[1-9]\d*):(0|[1-9]\d*)$/.exec(item)
      return match === null ? [] : [{ topic, side, partition: Number(match[1]), broker: Number(match[2]) }]
    }),
  )
}

/** Throttles `copies`, and changes every rate that a rebalance has set. `later` copies are only checked. */
export function throttleFor(
  copies: readonly Copy[],
  bytesPerSecond: number,
  current: CurrentThrottles,
  later: readonly Copy[] = [],
): Throttle {
  const { keptRates } = entriesFor([...copies, ...later], current)
  const { entries } = entriesFor(copies, current)
  const markers = [...entries, ...ownEntries(current.lists)].filter((it) => marksRate(it) && current.running.includes(it.broker))
  return { entries, keptRates, steps: additionSteps(current.lists, entries, markers, bytesPerSecond) }
}

/** Like `throttleFor`, but the steps write only the entries and rates that are not set. */
export function missingThrottle(copies: readonly Copy[], bytesPerSecond: number, current: CurrentThrottles): Throttle {
  const { entries, keptRates } = entriesFor(copies, current)
  const [listed, rated] = [new Set(ownEntries(current.lists).map(entryId)), new Set(current.rates.map(rateId))]
  const unlisted = entries.filter((it) => !listed.has(entryId(it)))
  const unrated = entries.filter((it) => marksRate(it) && !rated.has(rateId(it)))
  return { entries, keptRates, steps: additionSteps(current.lists, unlisted, unrated, bytesPerSecond) }
}

/** The rate that a rebalance has set, if any. */
export function ownRate({ lists, rates }: CurrentThrottles): number | undefined {
  const owned = ownRateIds(lists)
  return rates.find((it) => owned.has(rateId(it)))?.bytesPerSecond
}

/** Whether all `copies` can be throttled at the same time, beside the `written` entries. */
export function fitsThrottleLists(copies: readonly Copy[], written: readonly ThrottleEntry[]): boolean {
  const lists = Map.groupBy(distinctEntries([...written, ...copies.flatMap(replicaEntries)]), listId)
  return [...lists.values()].every((it) => it.map(itemOf).join().length <= configValueBytesMax - listReserveBytes)
}

function ownRateIds(lists: readonly ThrottleList[]): Set<string> {
  return new Set(ownEntries(lists).filter(marksRate).map(rateId))
}

function replicaEntries({ topic, partition, from, to }: Copy): ThrottleEntry[] {
  const followers = added(from, to).map((broker) => ({ topic, partition, broker, side: 'follower' as const }))
  return followers.length === 0 ? [] : [...from.map((broker) => ({ topic, partition, broker, side: 'leader' as const })), ...followers]
}

function entriesFor(copies: readonly Copy[], current: CurrentThrottles): Omit<Throttle, 'steps'> {
  const wildcards = new Set(current.lists.filter((it) => it.items.includes('*')).map(listId))
  const owned = ownRateIds(current.lists)
  const foreign = new Set(current.rates.map(rateId).filter((it) => !owned.has(it)))
  const replicas = distinctEntries(copies.flatMap(replicaEntries))
  const needingRate = replicas.filter((it) => current.running.includes(it.broker) && !foreign.has(rateId(it)))
  const isWildcard = (entry: ThrottleEntry): boolean => wildcards.has(listId(entry))
  const markers = distinctEntries(needingRate.filter((it) => !isWildcard(it)).map((it) => ({ ...it, partition: rateMarker })))
  const marked = new Set([...owned, ...markers.map(rateId)])
  const unmarked = needingRate.find((it) => !marked.has(rateId(it)))
  if (unmarked !== undefined) {
    const { topic, side, broker } = unmarked
    const remedy = `Delete that setting, or set ${rateKey(side)} on broker ${broker} yourself.`
    throw new AdminError('INVALID_CONFIG', `Cannot throttle topic ${topic}, which has ${listKey(side)}=*. ${remedy}`)
  }
  return {
    entries: [...replicas.filter((it) => !isWildcard(it)), ...markers],
    keptRates: [...new Set(replicas.filter((it) => foreign.has(rateId(it))).map((it) => it.broker))].sort((a, b) => a - b),
  }
}

function additionSteps(
  current: readonly ThrottleList[],
  entries: readonly ThrottleEntry[],
  rates: readonly BrokerSide[],
  bytesPerSecond: number,
): Throttle['steps'] {
  const lists = new Map(current.map((it) => [listId(it), it.items]))
  const appends = listChanges(entries, (list, items) => {
    if ([...new Set([...(lists.get(listId(list)) ?? []), ...items])].join().length > configValueBytesMax) {
      const reason = `${listKey(list.side)} would exceed ${configValueBytesMax} bytes`
      throw new AdminError(
        'INVALID_CONFIG',
        `Cannot throttle so many partitions of topic ${list.topic}: ${reason}. Cancel the moves, and apply the plan with a throttle.`,
      )
    }
    return { operation: 'append', value: items.join() }
  })
  return [appends, rateChanges(rates, { operation: 'set', value: String(bytesPerSecond) })]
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
  return [...new Map(entries.map((it) => [entryId(it), it])).values()]
}

type Operation = Omit<ResourceChanges['changes'][number], 'name'>

function listChanges(
  entries: readonly ThrottleEntry[],
  operationOf: (list: Pick<ThrottleList, 'topic' | 'side'>, items: readonly string[]) => Operation,
): ResourceChanges[] {
  return [...Map.groupBy(entries, (it) => it.topic)].map(([topic, own]) => ({
    type: 'topic',
    name: topic,
    changes: [...Map.groupBy(own, (it) => it.side)].map(([side, all]) => ({
      name: listKey(side),
      ...operationOf({ topic, side }, all.map(itemOf)),
    })),
  }))
}

function rateChanges(rates: readonly BrokerSide[], operation: Operation): ResourceChanges[] {
  return [...Map.groupBy(rates, (it) => it.broker)].map(([broker, own]) => ({
    type: 'broker',
    name: String(broker),
    changes: [...new Set(own.map((it) => it.side))].map((side) => ({ name: rateKey(side), ...operation })),
  }))
}
