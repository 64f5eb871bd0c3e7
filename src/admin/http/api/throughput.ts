// Live throughput: the writes of the whole cluster, and the exact client traffic of this broker.
import * as v from 'valibot'
import { AdminError } from '../../../network/client/admin-error.ts'
import { type LogSample, sampleLogs, writeRates } from '../../write-rates.ts'
import type { Millis, NodeId } from '../../../base/units.ts'
import type { TrafficTotals } from '../../../broker/context/traffic.ts'
import { pause, perNode, type RequestContext } from './context.ts'
import type { Shape } from './route.ts'
import { visiblePartitions } from './visible-partitions.ts'

const intervalMsMin: Millis = 1_000
const intervalMsMax: Millis = 10_000
/** A sample costs the brokers time for each partition, so a large cluster is sampled less often. */
const intervalMsPerPartition: Millis = 1

export const throughputEvent = v.object({
  time: v.number(),
  cluster: v.pipe(
    v.object({ recordsIn: v.number(), bytesIn: v.number(), isComplete: v.boolean() }),
    v.description('The sum over the brokers. It is incomplete if an unfenced broker has no rates.'),
  ),
  brokers: v.pipe(
    v.array(v.object({ id: v.number(), recordsIn: v.nullable(v.number()), bytesIn: v.nullable(v.number()) })),
    v.description("The growth of the end offsets and log sizes of each unfenced broker's leader partitions; null if it did not respond."),
  ),
  local: v.pipe(
    v.object({ nodeId: v.number(), recordsIn: v.number(), recordsOut: v.number(), bytesIn: v.number(), bytesOut: v.number() }),
    v.description('The traffic between clients and this broker.'),
  ),
})
export type ThroughputEvent = Shape<typeof throughputEvent>

interface Sample {
  readonly at: Millis
  readonly traffic: TrafficTotals
  readonly logs: ReadonlyMap<NodeId, LogSample | null>
}

/** The latest sample of each user who has a stream. The user's streams share it, so further pages cost the brokers nothing. */
const latestSamples = perNode(() => new Map<string, { readonly startedAt: Millis; readonly sample: Promise<Sample | null> }>())

/** Runs until the request ends. */
export async function publishThroughput(context: RequestContext, publish: (event: ThroughputEvent) => void): Promise<void> {
  const { node, broker, caller, signal } = context
  const { clock } = node.ports
  const shared = latestSamples(node)
  // ACLs can depend on the address and the groups.
  const key = JSON.stringify([caller.address, caller.user, ...(caller.principal.groups ?? [])])
  signal.addEventListener('abort', () => shared.delete(key))
  let previous: Sample | null = null
  while (!signal.aborted) {
    const { partitionCount } = broker.metadata.image.topics
    const intervalMs = Math.min(intervalMsMax, Math.max(intervalMsMin, partitionCount * intervalMsPerPartition))
    let latest = shared.get(key)
    if (latest === undefined || clock.mono() >= latest.startedAt + intervalMs) {
      latest = { startedAt: clock.mono(), sample: takeSample(context, intervalMs) }
      shared.set(key, latest)
    }
    const sample = await latest.sample
    if (sample !== null && previous !== null && sample.at > previous.at && caller.mayDescribeCluster())
      publish({ time: clock.wall(), ...ratesOf(node.config.nodeId, previous, sample) })
    previous = sample
    await pause(context, Math.max(1, latest.startedAt + intervalMs - clock.mono()))
  }
}

/** Null if the caller may not see throughput, or has left. */
async function takeSample({ node, broker, caller, admin }: RequestContext, timeoutMs: Millis): Promise<Sample | null> {
  if (!caller.mayDescribeCluster()) return null
  const { image } = broker.metadata
  const byLeader = Map.groupBy(visiblePartitions(image, caller), (it) => it.leader)
  const ids = [...image.brokers.all()].flatMap((it) => (it.fenced ? [] : [it.id])).sort((a, b) => a - b)
  const sampleOf = async (id: NodeId) => [id, await sampleLogs(admin, id, byLeader.get(id) ?? [], timeoutMs)] as const
  const local = { at: node.ports.clock.mono(), traffic: broker.traffic().broker }
  try {
    return { ...local, logs: new Map(await Promise.all(ids.map(sampleOf))) }
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    return error.code === 'CANCELLED' ? null : { ...local, logs: new Map(ids.map((id) => [id, null])) }
  }
}

function ratesOf(nodeId: NodeId, earlier: Sample, later: Sample): Omit<ThroughputEvent, 'time'> {
  const brokers = [...later.logs].map(([id, logs]) => {
    const before = earlier.logs.get(id) ?? null
    return { id, ...(logs === null || before === null ? { recordsIn: null, bytesIn: null } : writeRates(before, logs)) }
  })
  const sum = (field: 'recordsIn' | 'bytesIn'): number => brokers.reduce((total, it) => total + (it[field] ?? 0), 0)
  const rate = (field: keyof TrafficTotals): number => ((later.traffic[field] - earlier.traffic[field]) * 1000) / (later.at - earlier.at)
  return {
    cluster: { recordsIn: sum('recordsIn'), bytesIn: sum('bytesIn'), isComplete: brokers.every((it) => it.recordsIn !== null) },
    brokers,
    local: { nodeId, recordsIn: rate('recordsIn'), recordsOut: rate('recordsOut'), bytesIn: rate('bytesIn'), bytesOut: rate('bytesOut') },
  }
}
