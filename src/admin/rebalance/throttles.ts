// Reads and writes the replication throttles of a rebalance. throttle-changes.ts describes how they differ from the operator's.
import type { NodeId, TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import { describeCluster } from '../cluster.ts'
import { alterConfigs, describeConfigs } from '../../network/client/configs.ts'
import { describeTopics, nameOf } from '../topics.ts'
import { electPreferredLeaders, listReassignments } from './reassignments.ts'
import {
  type CurrentThrottles,
  distinctEntries,
  listKey,
  marksRate,
  ownEntries,
  rateKey,
  removalSteps,
  sides,
  type Throttle,
  type ThrottleEntry,
  type ThrottleList,
} from './throttle-changes.ts'

export interface Released {
  /** Partitions whose throttle was removed. */
  readonly unthrottled: number
  readonly leadersElected: number
  /** Brokers that are down and keep a rate of the rebalance. */
  readonly ratesLeft: readonly NodeId[]
  /** The entries that are still needed, or could not be removed. */
  readonly kept: readonly ThrottleEntry[]
}

/** The rates of the `running` brokers, and the lists of `topics` (by default, of all topics). */
export async function readThrottles(
  client: AdminClient,
  running: readonly NodeId[],
  topics?: readonly string[],
): Promise<CurrentThrottles> {
  const brokers = running.map((id) => ({ type: 'broker' as const, name: String(id) }))
  const [lists, described] = await Promise.all([readLists(client, topics), describeConfigs(client, brokers, { keys: sides.map(rateKey) })])
  const rates = described.flatMap(({ name, configs }) =>
    sides.flatMap((side) => {
      const rate = configs.find((it) => it.name === rateKey(side) && it.source === 'DYNAMIC_BROKER_CONFIG')
      return rate === undefined
        ? []
        : [{ broker: Number(name), side, bytesPerSecond: rate.value === null ? undefined : Number(rate.value) }]
    }),
  )
  return { lists, rates, running }
}

export async function applySteps(client: AdminClient, steps: Throttle['steps']): Promise<void> {
  for (const step of steps) await alterConfigs(client, step, { ignoreMissing: true })
}

/**
 * Finishes the throttled moves that are over: elects their preferred leaders and removes their entries, so that their regular traffic does
 * not count against the rate. Removes the rates after the last move. `known` adds entries that a broker may not show yet, or that were
 * deleted with their topic. `keepRates` leaves the rates for a later wave.
 */
export async function releaseThrottles(
  client: AdminClient,
  known: readonly ThrottleEntry[] = [],
  { keepRates = false } = {},
): Promise<Released> {
  const lists = await readLists(client)
  const entries = distinctEntries([...ownEntries(lists), ...known])
  if (entries.length === 0) return { unthrottled: 0, leadersElected: 0, ratesLeft: [], kept: [] }
  const [ongoing, { brokers }] = await Promise.all([listReassignments(client), describeCluster(client)])
  const moving = new Set(ongoing.map(nameOf))
  const isMoving = (entry: ThrottleEntry): boolean => moving.has(nameOf(entry))
  const needsRates = keepRates || entries.some(isMoving)
  const fenced = brokers.filter((it) => it.isFenced).map((it) => it.id)
  const running = brokers.filter((it) => !it.isFenced).map((it) => it.id)
  const stays = (entry: ThrottleEntry): boolean => (marksRate(entry) ? needsRates || fenced.includes(entry.broker) : isMoving(entry))
  const [kept, removed] = [entries.filter(stays), entries.filter((it) => !stays(it))]
  const finished = new Map<string, TopicPartition>(removed.filter((it) => !marksRate(it)).map((it) => [nameOf(it), it]))
  const leadersElected = await electPreferredLeaders(client, [...finished.values()])
  await applySteps(client, removalSteps(lists, removed, kept, running))
  return { unthrottled: finished.size, leadersElected, ratesLeft: needsRates ? [] : [...new Set(kept.map((it) => it.broker))], kept }
}

/** Like `releaseThrottles`, but a user who has set no throttle need not have the rights to read or remove one. */
export async function maybeReleaseThrottles(
  client: AdminClient,
  known: readonly ThrottleEntry[] = [],
  { keepRates = false } = {},
): Promise<Released> {
  try {
    return await releaseThrottles(client, known, { keepRates })
  } catch (error) {
    if (known.length > 0 || !hasCode(error, 'TOPIC_AUTHORIZATION_FAILED', 'CLUSTER_AUTHORIZATION_FAILED')) throw error
    return { unthrottled: 0, leadersElected: 0, ratesLeft: [], kept: [] }
  }
}

/** The partitions and brokers that are still throttled for moves that are over. Changes nothing. */
export async function findLeftoverThrottle(client: AdminClient): Promise<{ partitions: string[]; brokers: NodeId[] }> {
  const entries = ownEntries(await readLists(client))
  const moving = new Set(entries.length === 0 ? [] : (await listReassignments(client)).map(nameOf))
  const needsRates = entries.some((it) => moving.has(nameOf(it)))
  return {
    partitions: [...new Set(entries.filter((it) => !marksRate(it)).map(nameOf))].filter((it) => !moving.has(it)),
    brokers: needsRates ? [] : [...new Set(entries.filter(marksRate).map((it) => it.broker))].sort((a, b) => a - b),
  }
}

async function readLists(client: AdminClient, only?: readonly string[]): Promise<ThrottleList[]> {
  const names = only ?? (await describeTopics(client, null)).map((it) => it.name)
  const topics = names.map((name) => ({ type: 'topic' as const, name }))
  const described = await describeConfigs(client, topics, { keys: sides.map(listKey), ignoreMissing: true })
  return described.flatMap(({ name: topic, configs }) =>
    sides.map((side) => {
      const value = configs.find((it) => it.name === listKey(side))?.value ?? ''
      return { topic, side, items: value.split(',').flatMap((it) => it.trim() || []) }
    }),
  )
}
