// The brokers whose settings decide what a partition deletes (decision 0196). In doubt, a broker counts as deciding alone.
import type { NodeId } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { software } from '../../network/client/negotiation.ts'
import { apis } from '../../protocol/apis.ts'
import { briefWait, isUnavailable } from '../brief-wait.ts'
import { readHosts } from '../health/read-state.ts'
import type { PartitionDescription } from '../topics.ts'

export interface Voting {
  /** The broker whose settings change. Null for all. */
  readonly changed: NodeId | null
  /** The brokers that respond. */
  readonly brokers: readonly NodeId[]
  /** False if one of them runs Kafka, which deletes alone. */
  readonly allVote: boolean
  /** The host of each broker that shares one. */
  readonly hosts: ReadonlyMap<NodeId, NodeId>
}

/** The groups of brokers of which a majority can delete records of the partition. `isAlone` adds each changed broker by itself. */
export function decidingGroups(
  { changed, brokers, allVote, hosts }: Voting,
  { replicas, isr }: Pick<PartitionDescription, 'replicas' | 'isr'>,
  isAlone: boolean,
): (readonly NodeId[])[] {
  const voters = isr.filter((id) => brokers.includes(id))
  const hostOf = (id: NodeId): NodeId => hosts.get(id) ?? id
  // A sole in-sync replica needs the vote of one broker on another host, if there is any.
  const pairs = voters.length === 1 ? voters.flatMap((id) => brokers.filter((it) => hostOf(it) !== hostOf(id)).map((it) => [id, it])) : []
  const groups = pairs.length > 0 ? pairs : [voters]
  // A replica that is away may return with any settings, and complete a majority.
  if (allVote && !isAlone && voters.length === replicas.length) return groups
  const alone = changed === null ? brokers : replicas.filter((id) => id === changed)
  return [...groups, ...alone.map((id) => [id])]
}

/** Rejects if a broker whose settings change does not respond. `name` is its id, or empty for all. */
export async function readVoting<Layers>(
  client: AdminClient,
  name: string,
  readLayers: (id: NodeId) => Promise<Layers>,
): Promise<{ voting: Voting; layers: ReadonlyMap<NodeId, Layers> }> {
  const changed = name === '' ? null : Number(name)
  const listed = (await client.metadata([], briefWait(client))).brokers.map((it) => it.nodeId)
  const read = async (id: NodeId) => {
    try {
      const layers = await readLayers(id)
      const { apiKeys } = await client.toNode(id, apis.apiVersions, software, briefWait(client))
      return [{ id, layers, votes: apiKeys.some((it) => it.apiKey === apis.describeRetention.key) }]
    } catch (error) {
      if (changed === null || id === changed || !isUnavailable(error)) throw error
      return []
    }
  }
  const found = (await Promise.all(Array.from(new Set([...listed, changed ?? []].flat()), read))).flat()
  const brokers = found.filter((it) => listed.includes(it.id))
  const voting = {
    changed,
    brokers: brokers.map((it) => it.id),
    allVote: found.every((it) => it.votes),
    hosts: await readHosts(client, brokers),
  }
  return { voting, layers: new Map(found.map((it) => [it.id, it.layers])) }
}
