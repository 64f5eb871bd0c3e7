import type { QuorumState } from '../../admin/health/cluster-state.ts'
import { evaluateHealth, type Health } from '../../admin/health/evaluate.ts'
import { readHealthState } from '../../admin/health/read-state.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import type { Context } from './context.ts'
import { waitFor, type WaitFlags } from './wait.ts'

export async function health(context: Context, flags: WaitFlags): Promise<number> {
  const read = async (): Promise<Health> => evaluateHealth(await readHealthState(context.client))
  const result = await waitFor(context, flags, read, (it) => it.problems[0]?.message ?? null)
  const { healthy, clusterId, quorum, brokers, partitions: counts, problems, warnings } = result
  context.print(result, () => [
    `Cluster     ${clusterId} is ${healthy ? 'healthy' : 'NOT healthy'}`,
    `Quorum      ${quorumText(quorum)}`,
    `Brokers     ${brokers.up} up, ${brokers.fenced} fenced, ${brokers.unreachable} unreachable`,
    `Partitions  ${counts.total} in total, ${counts.offline} offline, ${counts.underMinIsr} under min ISR, ` +
      `${counts.underReplicated} under-replicated, ${counts.reassigning} reassigning, ${counts.nonPreferredLeader} without the preferred leader`,
    ...(healthy ? [] : ['', ...problems.map((it) => `- ${it.message}`)]),
    ...(warnings.length === 0 ? [] : ['', ...warnings.map((it) => `Warning: ${it.message}`)]),
  ])
  return healthy ? exitCodes.ok : exitCodes.unhealthy
}

function quorumText(quorum: QuorumState): string {
  if (quorum.kind === 'unavailable') return 'no active controller'
  if (quorum.kind === 'zookeeper') return `ZooKeeper, active controller ${quorum.leader}`
  const caughtUp = quorum.voters.filter((it) => it.isCaughtUp).length
  return `leader ${quorum.leader}, epoch ${quorum.epoch}, ${caughtUp} of ${quorum.voters.length} voters caught up`
}
