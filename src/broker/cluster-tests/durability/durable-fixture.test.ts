import { sleep } from '../../../base/time-slices.ts'
import type { NodeId } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { ask, batchOf, createTopic } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

/** A cluster with the durable topic `t`, whose journals hold its last records. */
export async function durableCluster(nodes: number, partitions: number, properties: Readonly<Record<string, string>> = {}, seed = 1) {
  const world = new ClusterWorld(nodes, seed, { 'odradek.log.journal.bytes': '262144', ...properties }, { startsJournalsAtOnce: true })
  await world.startAll()
  const topicId = await createTopic(world, 't', nodes, { 'flush.messages': '1' }, partitions)
  for (const text of ['first', 'second', 'third']) await produceToAll(world, text)
  return { world, topicId }
}

/** Returns when every partition of the topic has acknowledged the record. */
export async function produceToAll(world: ClusterWorld, text: string, name = 't', acks = -1): Promise<void> {
  const left = new Set(world.image().topics.byName(name)?.partitions.keys())
  for (let attempt = 0; left.size > 0; attempt++) {
    if (attempt === 500) throw new Error(`${left.size} partitions of ${name} do not acknowledge`)
    for (const [leader, indexes] of Map.groupBy([...left], (it) => world.leaderOf(name, it))) {
      if (leader < 0 || world.node(leader).incarnation === null) continue
      const topicData = [{ name, partitionData: indexes.map((index) => ({ index, records: batchOf(text) })) }]
      const { responses } = await ask(world, leader, apis.produce, { acks, timeoutMs: 9_000, topicData }, 12)
      for (const { index, errorCode } of responses[0]?.partitionResponses ?? []) if (errorCode === 0) left.delete(index)
    }
    await world.clock.advance(20)
  }
}

/** Lists a node's fsyncs from now on, except those of the metadata log. Each takes `latencyMs`. */
export function watchSyncs(world: ClusterWorld, id: NodeId, latencyMs = 1) {
  const syncs = { pooled: new Array<string>(), blocking: new Array<string>() }
  const note = (list: string[], path: string): void => {
    if (!path.includes('__cluster_metadata')) list.push(path)
  }
  world.node(id).disk.slowSyncs = {
    block: (path) => note(syncs.blocking, path),
    wait: (path) => {
      note(syncs.pooled, path)
      return sleep(world.node(id).incarnation?.process ?? world.clock, latencyMs)
    },
  }
  return syncs
}

export async function untilInSync(world: ClusterWorld, replicas: number): Promise<void> {
  await world.untilAllServe(30_000)
  const partitions = () => (world.activeController() === null ? undefined : world.image().topics.byName('t')?.partitions)
  await world.until(() => partitions()?.every((it) => it?.isr.length === replicas && it.leader > 0) === true, 30_000)
  await world.clock.advance(200)
}
