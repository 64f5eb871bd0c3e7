import { readFile, writeFile } from 'node:fs/promises'
import { nameOf } from '../../admin/topics.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import type { ClusterState } from '../../admin/health/cluster-state.ts'
import { partitionList } from '../../admin/health/evaluate.ts'
import { readClusterState } from '../../admin/health/read-state.ts'
import { formatPlanFile, parsePlanFile, remainingPlan } from '../../admin/rebalance/plan-file.ts'
import { added, type Move, type Plan } from '../../controller/state/balancer/planner.ts'
import { electPreferredLeaders, listReassignments } from '../../admin/rebalance/reassignments.ts'
import {
  cancelMoves,
  isPartialRebalance,
  measureMoves,
  movesUnderMinIsr,
  ongoingMoves,
  planFor,
  type RebalanceScope,
} from '../../admin/rebalance/rebalance.ts'
import type { Drain } from '../../admin/rebalance/drain-replicas.ts'
import { type Finished, Mover, type Progress } from '../../admin/rebalance/mover.ts'
import { maybeReleaseThrottles, type Released } from '../../admin/rebalance/throttles.ts'
import type { NodeId } from '../../base/units.ts'
import { decodeText } from '../../node/user-files.ts'
import { CommandError, type Context, usageError } from './context.ts'
import { counted, formatBytes, table } from './output.ts'

interface ScopeFlags {
  readonly topic?: readonly string[]
  readonly exclude?: readonly NodeId[]
  readonly disableRackAware?: boolean
}

export interface MoveFlags {
  readonly throttle?: number
  readonly detach?: boolean
}

export type PlanFlags = ScopeFlags & { readonly save?: string }
export type ApplyFlags = ScopeFlags & MoveFlags

/** `-o json` and a saved plan have all moves. */
const movesShownMax = 100

export async function plan(context: Context, flags: PlanFlags): Promise<void> {
  const state = await readClusterState(context.client)
  const result = planFor(state, scopeOf(flags))
  const { save } = flags
  if (save !== undefined)
    await writeFile(save, formatPlanFile({ clusterId: state.clusterId, moves: result.moves })).catch(fileError(`write ${save}`))
  context.print(result, () => [...moveLines(result), ...summaryLines(result)])
  await noteUnderMinIsr(context, result.moves)
  const command = context.commandLine('rebalance apply', ...(save === undefined ? scopeArguments(flags) : [save.replace(/^-/, './-')]))
  if (result.moves.length > 0) context.note(`Nothing was changed. To move them, run "${command}".`)
}

export async function apply(context: Context, file: string | undefined, flags: ApplyFlags): Promise<void> {
  const { client } = context
  const hasScope = scopeArguments(flags).length > 0
  if (file !== undefined && hasScope) throw usageError('A plan file cannot be combined with --topic, --exclude or --disable-rack-aware.')
  const saved = file === undefined ? null : parsePlanFile(decodeText(file, await readFile(file).catch(fileError(`read ${file}`))))
  noteReleased(context, await maybeReleaseThrottles(client))
  const state = await readClusterState(client)
  const names = new Set(saved?.moves.map(nameOf))
  const ongoing = ongoingMoves(state).filter((it) => saved === null || names.has(nameOf(it)))
  const resumes = saved === null && ongoing.length > 0 && !hasScope
  const fresh = saved === null ? (resumes ? null : planFor(state, scopeOf(flags))) : remainingPlan(saved, state)
  const drain = flags.exclude && { ...scopeOf(flags), exclude: flags.exclude }
  const finished = await (fresh === null ? resume(context, state, flags) : runMoves(context, state, fresh, ongoing, { ...flags, drain }))
  if (finished === null) return
  const inScope = state.partitions.filter((it) => (saved === null ? (flags.topic?.includes(it.topic) ?? true) : names.has(nameOf(it))))
  const notPreferred = inScope.filter((it) => it.leader !== it.replicas[0])
  printFinished(context, { ...finished, leadersElected: finished.leadersElected + (await electPreferredLeaders(client, notPreferred)) })
}

/** Waits for the ongoing moves. If they are the last wave of an interrupted rebalance, it then plans and moves the rest. */
async function resume(context: Context, state: ClusterState, flags: MoveFlags): Promise<Finished | null> {
  const ongoing = ongoingMoves(state)
  context.note(`Continuing with ${counted(ongoing.length, 'ongoing move')}.`)
  const mover = new Mover({ fresh: [], ongoing, bytesPerSecond: flags.throttle })
  const first = await runMover(context, state, mover, flags)
  if (first === null || first.notMoved.length > 0) return first
  if (mover.hasOtherMover) {
    context.note(`Further moves have started. Follow them with "${context.commandLine('rebalance status')}".`)
    return first
  }
  if (!isPartialRebalance(state)) {
    context.note('If an interrupted command had further moves to start, run that command again.')
    return first
  }
  const current = await readClusterState(context.client)
  const rest = await runMoves(context, current, planFor(current, {}), [], flags)
  if (rest === null) return null
  const total = { ...rest }
  for (const key of ['partitionsDone', 'partitionsTotal', 'bytesCopied', 'bytesTotal', 'leadersElected'] as const) total[key] += first[key]
  return total
}

/** Confirms and starts `fresh`, and waits for it and for `ongoing`. With `--detach` it prints the result itself and returns null. */
export async function runMoves(
  context: Context,
  state: ClusterState,
  fresh: Plan | null,
  ongoing: readonly Move[],
  flags: MoveFlags & { readonly drain?: Drain | undefined },
): Promise<Finished | null> {
  let [current, moves] = [state, fresh?.moves ?? []]
  if (ongoing.length > 0) context.note(`Continuing with ${counted(ongoing.length, 'ongoing move')}.`)
  if (fresh !== null && moves.length > 0) {
    for (const line of summaryLines(fresh)) context.note(line)
    await noteUnderMinIsr(context, moves)
    await context.confirm(flags.throttle === undefined ? 'Start without a throttle?' : 'Start?', { optional: true })
    // The cluster may have changed while the question was open.
    current = await readClusterState(context.client)
    moves = remainingPlan({ clusterId: state.clusterId, moves }, current).moves
  }
  const { throttle: bytesPerSecond, detach, drain } = flags
  const finished = await runMover(context, current, new Mover({ fresh: moves, ongoing, bytesPerSecond, detach, drain }), flags)
  if (drain !== undefined) await noteDrain(context, drain.exclude, finished !== null)
  return finished
}

/** Maintenance does not stop an explicit assignment, or a topic that needs every broker, so a detached drain promises no result. */
async function noteDrain(context: Context, ids: readonly NodeId[], isFinished: boolean): Promise<void> {
  const { brokers } = await readClusterState(context.client)
  for (const { id, inMaintenance } of brokers.filter((it) => ids.includes(it.id))) {
    if (inMaintenance === true)
      context.note(`New topics avoid broker ${id} until "${context.commandLine('node undrain', id)}" ends its maintenance.`)
    else if (!isFinished) context.note(`New partitions can still be placed on broker ${id}, because it is not in maintenance.`)
  }
  if (!isFinished) context.note('The drain is not finished. To wait for it and move any replica that is left, repeat it without --detach.')
}

async function runMover(context: Context, state: ClusterState, mover: Mover, { detach = false }: MoveFlags): Promise<Finished | null> {
  const statusCommand = context.commandLine('rebalance status')
  const onProgress = ({ bytesCopied, bytesTotal, partitionsDone, partitionsTotal }: Progress): void =>
    context.progress(`Copied ${copiedText(bytesCopied, bytesTotal)}; ${partitionsDone} of ${counted(partitionsTotal, 'partition')} done`)
  // An interrupt must not leave half of the first wave started.
  await mover.start(context.newClient(), state)
  if (mover.keptRates.length > 0)
    context.note(`Broker ${mover.keptRates.join(', ')} already has a replication throttle rate, which applies instead of --throttle.`)
  try {
    if (!detach) return await mover.follow(context.client, onProgress)
    if (mover.pending.length > 0) context.note('Not all moves can be throttled at once. The command exits when the last one has started.')
    await mover.startRest(context.client, onProgress)
  } catch (error) {
    if (hasCode(error, 'CANCELLED', 'UNREACHABLE', 'REQUEST_TIMED_OUT'))
      context.note(`The moves continue in the cluster. When they are complete, run "${statusCommand}" to remove their throttles.`)
    if (mover.pending.length > 0)
      context.note(`${counted(mover.pending.length, 'further move')} did not start. To finish the plan, run this command again.`)
    throw error
  } finally {
    for (const [reason, skipped] of Map.groupBy([...mover.skipped], ([, it]) => it))
      context.note(`Skipped the move of ${partitionList(skipped.map(([name]) => name))}: ${reason}.`)
  }
  if (mover.skipped.size > 0) throw new CommandError(`${counted(mover.skipped.size, 'move')} did not start.`)
  const started = mover.moves.length
  context.print({ started }, () => [`Started ${counted(started, 'move')}. Follow them with "${statusCommand}".`])
  return null
}

export function printFinished(context: Context, finished: Finished): void {
  const { partitionsTotal, leadersElected, notMoved, ratesLeft } = finished
  noteRatesLeft(context, ratesLeft)
  if (notMoved.length > 0)
    throw new CommandError(`The move of ${partitionList(notMoved)} was cancelled or replaced by another command, or could not start.`)
  const moved = partitionsTotal === 0 ? 'Nothing to move.' : `Reassigned ${counted(partitionsTotal, 'partition')}.`
  context.print(finished, () => [leadersElected === 0 ? moved : `${moved} Elected ${counted(leadersElected, 'preferred leader')}.`])
}

export async function status(context: Context): Promise<void> {
  const { client } = context
  const moves = await measureMoves(client, await listReassignments(client))
  noteReleased(context, await maybeReleaseThrottles(client))
  const bytesCopied = moves.reduce((sum, it) => sum + it.bytesCopied, 0)
  const bytesTotal = moves.reduce((sum, it) => sum + it.bytesTotal, 0)
  const rows = moves.map((it) => [it.topic, it.partition, it.adding, it.removing, copiedText(it.bytesCopied, it.bytesTotal)])
  context.print({ moves, bytesCopied, bytesTotal }, () =>
    moves.length === 0
      ? ['No reassignment is in progress.']
      : [
          ...table(['TOPIC', 'PARTITION', 'ADDING', 'REMOVING', 'COPIED'], rows),
          '',
          `${counted(moves.length, 'move')} in progress, ${copiedText(bytesCopied, bytesTotal)} copied.`,
        ],
  )
}

export async function cancel(context: Context): Promise<void> {
  const moves = await listReassignments(context.client)
  if (moves.length > 0) await context.confirm(`Cancel the move of ${partitionList(moves.map(nameOf))}?`, { optional: true })
  const { cancelled, ...released } = await cancelMoves(context.newClient())
  noteReleased(context, released)
  context.print({ cancelled }, () => [
    cancelled.length === 0
      ? 'No reassignment is in progress.'
      : `Cancelled ${counted(cancelled.length, 'move')}. Completed moves are not reverted.`,
  ])
}

export function noteReleased(context: Context, { unthrottled, ratesLeft }: Released): void {
  if (unthrottled > 0) context.note(`Removed the throttle of ${counted(unthrottled, 'partition')}.`)
  noteRatesLeft(context, ratesLeft)
}

async function noteUnderMinIsr(context: Context, moves: readonly Move[]): Promise<void> {
  const names = (await movesUnderMinIsr(context.client, moves)).map(nameOf)
  if (names.length === 0) return
  const remedy = 'To avoid that, first lower min.insync.replicas to the current replication factor.'
  const risk = `writes with acks=all to ${partitionList(names)} will fail until the new replicas are in sync.`
  context.note(`If the leader runs Kafka, ${risk} ${remedy}`)
}

function noteRatesLeft(context: Context, brokers: readonly NodeId[]): void {
  if (brokers.length > 0)
    context.note(
      `Broker ${brokers.join(', ')} is down and keeps its throttle rate. Run "${context.commandLine('rebalance status')}" when it is back.`,
    )
}

function scopeOf({ topic, exclude = [], disableRackAware = false }: ScopeFlags): RebalanceScope {
  return { ...(topic === undefined ? {} : { topics: topic }), exclude, ignoreRacks: disableRackAware }
}

function scopeArguments({ topic = [], exclude, disableRackAware = false }: ScopeFlags): string[] {
  return [
    ...topic.flatMap((it) => ['--topic', it]),
    ...(exclude === undefined ? [] : ['--exclude', exclude.join()]),
    ...(disableRackAware ? ['--disable-rack-aware'] : []),
  ]
}

function moveLines({ moves }: Plan): string[] {
  if (moves.length === 0) return []
  const rows = moves
    .slice(0, movesShownMax)
    .map((it) => [it.topic, it.partition, it.from, it.to, added(it.from, it.to).length === 0 ? 'leader only' : formatBytes(it.bytes)])
  const more = moves.length > movesShownMax ? [`and ${moves.length - movesShownMax} more; -o json lists all`] : []
  return [...table(['TOPIC', 'PARTITION', 'FROM', 'TO', 'COPY'], rows), ...more, '']
}

function summaryLines({ brokers, moves, replicasToCopy, bytesToCopy }: Plan): string[] {
  const change = (before: string | number, after: string | number): string => (before === after ? `${before}` : `${before} -> ${after}`)
  const rows = brokers.map(({ id, rack, isUp, isCordoned, before, after }) => [
    id,
    rack,
    isCordoned ? 'cordoned' : isUp ? 'up' : 'down',
    change(before.replicas, after.replicas),
    change(before.preferredLeaders, after.preferredLeaders),
    change(formatBytes(before.bytes), formatBytes(after.bytes)),
  ])
  const total = `The plan changes ${counted(moves.length, 'partition')} and copies ${counted(replicasToCopy, 'replica')} (${formatBytes(bytesToCopy)}).`
  return [
    ...table(['BROKER', 'RACK', 'STATE', 'REPLICAS', 'LEADERS', 'SIZE'], rows),
    '',
    moves.length === 0 ? 'The cluster is balanced. Nothing to move.' : total,
  ]
}

function copiedText(copied: number, total: number): string {
  return `${formatBytes(copied)} of ${formatBytes(total)} (${total === 0 ? 100 : Math.floor((100 * copied) / total)}%)`
}

function fileError(action: string): (error: NodeJS.ErrnoException) => never {
  return (error) => {
    throw new CommandError(`Cannot ${action}: ${error.message}.`)
  }
}
