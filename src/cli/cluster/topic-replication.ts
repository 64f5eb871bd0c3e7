import { readClusterState } from '../../admin/health/read-state.ts'
import { plannedBrokers } from '../../admin/rebalance/plan-file.ts'
import { keepReplicationFactor } from '../../admin/rebalance/reassignments.ts'
import { ongoingMoves } from '../../admin/rebalance/rebalance.ts'
import { planReplicationFactor } from '../../admin/rebalance/replication-factor.ts'
import { CommandError, type Context } from './context.ts'
import { type MoveFlags, runMoves } from './rebalance-actions.ts'

/** Plans and, unless it is a dry run, applies and awaits the reassignment. Returns false if every partition has the factor already. */
export async function changeReplicationFactor(
  context: Context,
  topic: string,
  factor: number,
  flags: MoveFlags & { readonly dryRun: boolean },
): Promise<boolean> {
  const state = await readClusterState(context.client)
  if (ongoingMoves(state).some((it) => it.topic === topic))
    throw new CommandError(
      `Topic ${topic} is being reassigned. Follow it with "${context.commandLine('rebalance status')}", or run "${context.commandLine('rebalance cancel')}".`,
    )
  const partitions = state.partitions.filter((it) => it.topic === topic)
  const plan = planReplicationFactor(plannedBrokers(state), partitions, factor)
  if (plan.moves.length === 0) {
    if (!flags.dryRun) await keepReplicationFactor(context.client, partitions)
    return false
  }
  const finished = flags.dryRun ? null : await runMoves(context, state, plan, [], flags)
  if (finished !== null && finished.notMoved.length > 0)
    throw new CommandError(`The reassignment of topic ${topic} was cancelled or replaced by another command.`)
  return true
}
