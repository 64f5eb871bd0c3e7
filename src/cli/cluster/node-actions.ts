import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import { drainBroker, type DrainOutcome, type DrainRequest, readDrainState } from '../../admin/drain.ts'
import { isInMaintenance, isUp } from '../../admin/health/cluster-state.ts'
import { evaluateStop, partitionList, type StopCheck } from '../../admin/health/evaluate.ts'
import { readClusterState, readHealthState } from '../../admin/health/read-state.ts'
import { endMaintenance, startMaintenance } from '../../admin/maintenance.ts'
import { findSyncProblem, restoreLeaders, summarizeNodes } from '../../admin/nodes.ts'
import { assuming, ongoingMoves, planFor } from '../../admin/rebalance/rebalance.ts'
import { maybeReleaseThrottles } from '../../admin/rebalance/throttles.ts'
import { type NodeRelease, readDedicatedControllers, readRelease, unknownRelease } from '../../admin/releases.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import { type Context, usageError } from './context.ts'
import { counted, formatBytes, table } from './output.ts'
import { type MoveFlags, noteReleased, printFinished, runMoves } from './rebalance-actions.ts'
import { deadlineOf, waitFor, type WaitFlags } from './wait.ts'

export interface DrainFlags extends WaitFlags, MoveFlags {
  readonly hold?: boolean
  readonly replicas?: boolean
  readonly disableRackAware?: boolean
}

export interface ListFlags {
  readonly all?: boolean
}

export async function list(context: Context, { all = false }: ListFlags): Promise<void> {
  const { client } = context
  const state = await readHealthState(client, { sizes: true })
  const brokers = await Promise.all(
    summarizeNodes(state).map(async (it) => ({ ...it, isBroker: true, ...(isUp(it) ? await readRelease(client, it.id) : unknownRelease) })),
  )
  // Scripts take each element of the JSON as a broker. Controllers are asked last, so that a silent one hides no broker's release.
  const controllers = all || context.flags.output !== 'json' ? await readDedicatedControllers(client, state) : []
  const header = ['ID', 'ADDRESS', 'RACK', 'STATE', 'CONTROLLER', 'LEADERS', 'REPLICAS', 'OUT-OF-SYNC', 'SIZE', 'SAFE-TO-STOP', 'RELEASE']
  context.print([...brokers, ...controllers.map((it) => ({ ...it, isBroker: false }))], () =>
    table(header, [
      ...brokers.map((it) => [
        it.id,
        it.address,
        it.rack,
        (it.isFenced ? 'fenced' : it.failure === null ? 'up' : 'unreachable') + (it.inMaintenance === true ? ',maintenance' : ''),
        it.controller,
        it.leaders,
        it.replicas,
        it.outOfSync,
        formatBytes(it.bytes),
        stopText(it.stop),
        releaseText(it),
      ]),
      ...controllers.map((it) => [
        it.id,
        it.address,
        null,
        `${it.state},controller-only`,
        it.controller,
        null,
        null,
        null,
        null,
        stopText(it.stop),
        releaseText(it) ?? 'unknown',
      ]),
    ]),
  )
}

function stopText({ safe, reasons }: StopCheck): string {
  return safe ? 'yes' : `no (${[...new Set(reasons.map((it) => it.kind))].join(', ')})`
}

function releaseText({ release, metadataVersionMax }: NodeRelease): string | null {
  return release ?? (metadataVersionMax && `unknown (metadata ${metadataVersionMax})`)
}

export async function drain(context: Context, id: NodeId, flags: DrainFlags): Promise<number | void> {
  return flags.replicas === true ? drainReplicas(context, id, flags) : drainLeadership(context, id, flags)
}

async function drainLeadership(context: Context, id: NodeId, flags: DrainFlags): Promise<number> {
  const { hold = false } = flags
  if (flags.throttle !== undefined || flags.detach === true || flags.disableRackAware === true)
    throw usageError('--throttle, --detach and --disable-rack-aware need --replicas. Without it, only leadership moves.')
  const { safe, reasons, leadersMoved, leadersLeft, stillLed } = await drainWhenSafe(context, { id, hold }, flags)
  context.print({ id, leadersMoved, leadersLeft, safe, reasons, ...(hold && { inMaintenance: true }) }, () => [
    `Moved the leadership of ${counted(leadersMoved, 'partition')} off broker ${id}.`,
    ...(hold ? [maintenanceNote(context, id)] : []),
    ...(stillLed?.length ? [`It still leads ${partitionList(stillLed)}, with no other in-sync replica or an ongoing reassignment.`] : []),
    safe
      ? `Broker ${id} is safe to stop. After its restart, run "${context.commandLine('node wait-in-sync', id)}".`
      : `Broker ${id} is NOT safe to stop:`,
    ...reasons.map((it) => `- ${it.message}`),
  ])
  context.note(`The broker keeps its replicas. To move them too, run "${context.commandLine('node drain', id, '--replicas')}".`)
  return safe ? exitCodes.ok : exitCodes.unhealthy
}

/** An obstacle that appears during the drain is waited for too, within the same time limit. */
async function drainWhenSafe(context: Context, request: DrainRequest, flags: WaitFlags): Promise<DrainOutcome> {
  const { client } = context
  const clients = { reader: client, writer: request.hold ? client : context.newClient() }
  const deadline = deadlineOf(context, flags)
  const remainingMs = (): Millis => deadline - client.ports.clock.mono()
  const read = () => readDrainState(client, request)
  const attempt = async (): Promise<DrainOutcome> => {
    const state = await waitFor(context, { wait: remainingMs() }, read, (it) => evaluateStop(it, request.id).reasons[0]?.message ?? null)
    return drainBroker(clients, state, request)
  }
  let outcome = await attempt()
  try {
    while (!outcome.safe && remainingMs() > 0) {
      const next = await attempt()
      outcome = { ...next, leadersMoved: outcome.leadersMoved + next.leadersMoved }
    }
  } catch (error) {
    if (!(error instanceof AdminError) || error.code === 'CANCELLED') throw error
    // The error alone would hide that the first attempt has moved leaders and started the maintenance.
    context.note(`Warning: the drain could not be repeated. ${error.message}`)
  }
  return outcome
}

function maintenanceNote(context: Context, id: NodeId): string {
  return `Broker ${id} stays in maintenance until you run "${context.commandLine('node undrain', id)}".`
}

async function drainReplicas(context: Context, id: NodeId, flags: DrainFlags): Promise<void> {
  const { client } = context
  noteReleased(context, await maybeReleaseThrottles(client))
  const state = await readClusterState(client)
  const ongoing = ongoingMoves(state).filter((it) => it.from.includes(id) && !it.to.includes(id))
  const isAllStarted = ongoing.length > 0 && ongoing.length === state.partitions.filter((it) => it.replicas.includes(id)).length
  const scope = { exclude: [id], onlyExcluded: true, ignoreRacks: flags.disableRackAware === true }
  const plan = isAllStarted ? null : planFor(assuming(state, ongoing, 'to'), scope)
  // A refused plan must not leave the broker in maintenance.
  if (flags.hold === true) {
    await startMaintenance(client, await readHealthState(client), id)
    context.note(maintenanceNote(context, id))
  }
  const finished = await runMoves(context, state, plan, ongoing, { ...flags, drain: scope })
  if (finished === null) return
  printFinished(context, finished)
  context.note(`Broker ${id} has no replicas. Stop it, and then run "${context.commandLine('node remove', id)}".`)
}

export async function undrain(context: Context, id: NodeId): Promise<void> {
  const state = await readHealthState(context.client)
  const wasInMaintenance = isInMaintenance(state, id)
  const leadersElected = await endMaintenance(context.client, state, id)
  context.print({ id, wasInMaintenance, leadersElected }, () => [
    `Broker ${id} ${wasInMaintenance ? 'is no longer' : 'was not'} in maintenance. It took back ${counted(leadersElected, 'leadership')}.`,
  ])
  if (state.partitions.some((it) => it.replicas[0] === id && !it.isr.includes(id)))
    context.note(`The broker is not in sync. To restore its other leaderships, run "${context.commandLine('node wait-in-sync', id)}".`)
}

export async function waitInSync(context: Context, id: NodeId, { wait = true }: WaitFlags): Promise<number> {
  const { client } = context
  const read = async () => {
    const state = await readHealthState(client)
    return { state, problem: await findSyncProblem(client, state, id) }
  }
  const obstacleOf = (problem: string | null): string | null => problem && `Node ${id} is not in sync: ${problem}.`
  const { state, problem } = await waitFor(context, { wait }, read, (it) => obstacleOf(it.problem))
  if (problem !== null) {
    context.print({ id, inSync: false, problem }, () => [obstacleOf(problem) ?? ''])
    return exitCodes.unhealthy
  }
  const leadersElected = await restoreLeaders(client, state, id).catch((error: unknown) => {
    if (!hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED')) throw error
    context.note(error.message)
    return 0
  })
  context.print({ id, inSync: true, leadersElected }, () => [
    `Node ${id} is in sync. It took back ${counted(leadersElected, 'leadership')}.`,
    ...(isInMaintenance(state, id) ? [maintenanceNote(context, id)] : []),
  ])
  return exitCodes.ok
}
