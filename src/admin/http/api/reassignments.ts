// Plans a rebalance, and starts, reports, throttles and cancels reassignments.
import * as v from 'valibot'
import { hasCode } from '../../../network/client/admin-error.ts'
import { ranges, readRate } from '../../../client/arguments/values.ts'
import { type ClusterState, isUp } from '../../health/cluster-state.ts'
import { readClusterState } from '../../health/read-state.ts'
import { formatPlanFile, remainingPlan } from '../../rebalance/plan-file.ts'
import type { Move, Plan } from '../../../controller/state/balancer/planner.ts'
import { listReassignments } from '../../rebalance/reassignments.ts'
import { Mover } from '../../rebalance/mover.ts'
import { RebalanceJob } from '../../rebalance/rebalance-job.ts'
import { cancelMoves, measureMoves, ongoingMoves, requireBroker } from '../../rebalance/rebalance.ts'
import { type Copy, throttleFor } from '../../rebalance/throttle-changes.ts'
import { findLeftoverThrottle, readThrottles, releaseThrottles } from '../../rebalance/throttles.ts'
import type { NodeId } from '../../../base/units.ts'
import { nameOf } from '../../topics.ts'
import type { Work } from '../access/work.ts'
import { commandLine } from './command.ts'
import { perNode, type RequestContext } from './context.ts'
import { ApiError } from './errors.ts'
import { accepted } from './input.ts'
import { impatientAdmin, uninterrupted, workWarning } from './maintenance-clients.ts'
import { requireAlterCluster } from './permissions.ts'
import { planInWorker } from './planner-worker.ts'
import { booleanParam, change, integerField, integerParam, protocolText, route, type Route, type Shape } from './route.ts'

/** About 50,000 moves. */
const planBytesMax = 4 * 1024 * 1024

const ids = v.array(v.number())
const replicaList = v.pipe(
  v.array(integerField(...ranges.nodeId)),
  v.minLength(1),
  v.check((it) => new Set(it).size === it.length, 'The broker ids must be distinct'),
)
const rate = v.pipe(
  v.union([v.number(), protocolText]),
  v.description('The limit for the copying of each broker: a number, or text such as 10MB.'),
  v.transform((it) => accepted('bytesPerSecond', readRate(it))),
)
const move = v.object({ topic: v.string(), partition: integerField(...ranges.partition), from: replicaList, to: replicaList })
const load = v.object({ replicas: v.number(), preferredLeaders: v.number(), bytes: v.number() })
const keptRates = v.pipe(ids, v.description('Brokers with a throttle rate of their own, which applies instead.'))

const plan = v.object({
  clusterId: v.string(),
  moves: v.array(v.object({ ...move.entries, bytes: v.number() })),
  replicasToCopy: v.number(),
  bytesToCopy: v.number(),
  brokers: v.array(
    v.object({ id: v.number(), rack: v.nullable(v.string()), isUp: v.boolean(), isCordoned: v.boolean(), before: load, after: load }),
  ),
  file: v.pipe(v.string(), v.description('The plan as a file for `odradek rebalance apply` and `kafka-reassign-partitions`.')),
})
const planToApply = v.strictObject({
  clusterId: v.string(),
  moves: v.pipe(
    v.array(move),
    v.minLength(1),
    v.check((all) => new Set(all.map(nameOf)).size === all.length, 'Each partition must be listed once'),
  ),
  bytesPerSecond: v.optional(rate),
  drain: v.pipe(
    v.optional(v.strictObject({ broker: integerField(...ranges.nodeId), disableRackAware: v.optional(v.boolean(), false) })),
    v.description('After the plan, also moves the replicas that this broker has got meanwhile, until it is empty.'),
  ),
})
const throttled = v.object({ command: v.string(), partitions: v.number(), keptRates })
const applied = v.object({ ...throttled.entries, replicasToCopy: v.number(), bytesToCopy: v.number(), warning: workWarning })
const cancelled = v.object({ command: v.string(), partitions: v.array(v.string()) })
const leftover = v.object({ partitions: v.array(v.string()), brokers: ids })
const removed = v.object({ command: v.string(), ...leftover.entries })
const jobStatus = v.object({
  state: v.picklist(['running', 'finished', 'cancelled', 'failed']),
  partitions: v.number(),
  bytes: v.number(),
  bytesPerSecond: v.nullable(v.number()),
  error: v.nullable(v.string()),
  partitionsPending: v.pipe(v.number(), v.description('Moves that wait for a later wave.')),
  bytesPending: v.number(),
})
const progress = { replicas: ids, adding: ids, removing: ids, bytesCopied: v.number(), bytesTotal: v.number() }
const reassignments = v.object({
  moves: v.array(v.object({ topic: v.string(), partition: v.number(), ...progress })),
  job: v.pipe(v.nullable(jobStatus), v.description('The last rebalance that this node has followed since its start.')),
})

export type RebalancePlan = Shape<typeof plan>
export type Applied = Shape<typeof applied>
export type Throttled = Shape<typeof throttled>
export type Cancelled = Shape<typeof cancelled>
export type Leftover = Shape<typeof leftover>
export type Reassignments = Shape<typeof reassignments>

const jobOf = perNode((node) => {
  const job = new RebalanceJob(node.ports.log)
  node.stopped.addEventListener('abort', job.stop)
  return job
})

const starting = perNode(() => ({ isBusy: false }))

/** Two requests that both saw an idle cluster would start two plans, and the job would follow only one. */
async function exclusively<T>({ node }: RequestContext, run: () => Promise<T>): Promise<T> {
  const state = starting(node)
  if (state.isBusy) throw new ApiError(409, 'REASSIGNMENT_IN_PROGRESS', 'Another request is starting or throttling moves. Try again.')
  state.isBusy = true
  try {
    return await run()
  } finally {
    state.isBusy = false
  }
}

function throttledCommand(context: RequestContext, words: readonly string[], bytesPerSecond: number | undefined): string {
  if (bytesPerSecond === undefined) return commandLine(context, words)
  const text = bytesPerSecond % 1e6 === 0 ? `${bytesPerSecond / 1e6}MB` : String(bytesPerSecond)
  return commandLine(context, [...words, '--throttle', text])
}

async function previewKeptRates({ admin }: RequestContext, state: ClusterState, moves: readonly Copy[], bytesPerSecond?: number) {
  const running = state.brokers.filter(isUp).map((it) => it.id)
  return bytesPerSecond === undefined ? [] : throttleFor([], bytesPerSecond, await readThrottles(admin, running), moves).keptRates
}

async function checkPlan(context: RequestContext, saved: Shape<typeof planToApply>): Promise<{ state: ClusterState; remaining: Plan }> {
  const state = await readClusterState(context.admin)
  if (saved.drain !== undefined) requireBroker(state, saved.drain.broker)
  const moving = ongoingMoves(state).length + (jobOf(context.node).mover?.pending.length ?? 0)
  if (moving > 0)
    throw new ApiError(409, 'REASSIGNMENT_IN_PROGRESS', `Reassignments are in progress (${moving} left). Wait for them, or cancel them.`)
  try {
    return { state, remaining: remainingPlan(saved, state) }
  } catch (error) {
    throw hasCode(error, 'INVALID_REPLICA_ASSIGNMENT', 'INCONSISTENT_CLUSTER_ID') ? new ApiError(409, error.code, error.message) : error
  }
}

function appliedOf(
  context: RequestContext,
  remaining: Plan,
  { bytesPerSecond, drain }: Shape<typeof planToApply>,
  kept: readonly NodeId[],
): Applied {
  const { moves, replicasToCopy, bytesToCopy } = remaining
  const words =
    drain === undefined
      ? ['rebalance', 'apply', 'plan.json']
      : ['node', 'drain', String(drain.broker), '--replicas', ...(drain.disableRackAware ? ['--disable-rack-aware'] : [])]
  const command = throttledCommand(context, words, bytesPerSecond)
  return { command, partitions: moves.length, replicasToCopy, bytesToCopy, keptRates: kept }
}

function bytesOf(moves: readonly Move[]): number {
  return moves.reduce((sum, it) => sum + it.bytes, 0)
}

async function applyPlan(context: RequestContext, body: Shape<typeof planToApply>): Promise<Applied> {
  const { bytesPerSecond } = body
  const { state, remaining } = await checkPlan(context, body)
  const { moves, bytesToCopy } = remaining
  const drain = body.drain && { exclude: [body.drain.broker], ignoreRacks: body.drain.disableRackAware }
  if (moves.length === 0 && drain === undefined) return appliedOf(context, remaining, body, [])
  await jobOf(context.node).waitForEnd(context.admin)
  const size = { partitions: moves.length, bytes: bytesToCopy, bytesPerSecond: bytesPerSecond ?? null }
  const work = await startRebalanceWork(context)
  const mover = new Mover({ fresh: moves, bytesPerSecond, drain })
  try {
    await mover.start(work.admin, state)
  } catch (error) {
    // The controller may have accepted a part of the moves, which keep their throttle.
    const moving = new Set((await listReassignments(work.admin).catch(() => [])).map(nameOf))
    if (moves.some((it) => moving.has(nameOf(it)))) jobOf(context.node).start(work, mover, size)
    else work.end()
    throw error
  }
  jobOf(context.node).start(work, mover, size)
  return { ...appliedOf(context, remaining, body, mover.keptRates), warning: work.warning }
}

function startRebalanceWork({ caller, node }: RequestContext): Promise<Work> {
  return caller.startWork('rebalance', node.stopped)
}

/** Ends the jobs of all brokers first. A job between two waves has no move to revert, and would start its next wave. */
async function cancelAll(context: RequestContext): Promise<readonly string[]> {
  requireAlterCluster(context, 'cancel the reassignments')
  const { logins } = context.broker
  return uninterrupted(context, async (admin) => {
    // If the controller does not confirm it, a job still stops when it sees a reverted move.
    if (logins.isSupported()) await logins.endWork('rebalance')
    return (await cancelMoves(admin)).cancelled
  })
}

async function readOngoing({ admin, node }: RequestContext): Promise<{ state: ClusterState; ongoing: Move[] }> {
  const state = await readClusterState(admin)
  const ongoing = ongoingMoves(state)
  const pending = jobOf(node).mover?.pending ?? []
  if (ongoing.length + pending.length === 0) throw new ApiError(409, 'NO_REASSIGNMENT_IN_PROGRESS', 'No reassignment is in progress.')
  return { state, ongoing }
}

async function changeThrottle(context: RequestContext, bytesPerSecond: number): Promise<Throttled> {
  const { state, ongoing } = await readOngoing(context)
  const job = jobOf(context.node)
  // A job with further moves must go on. Any other job is replaced by one that follows all ongoing moves.
  const kept = job.mover?.hasFurtherMoves === true ? job.mover : null
  const mover = kept ?? new Mover({ fresh: [], ongoing })
  const work = await startRebalanceWork(context)
  await mover.setRate(work.admin, state, bytesPerSecond, ongoing).catch((error: unknown) => {
    work.end()
    throw error
  })
  const before = job.status?.state === 'running' ? job.status : { partitions: 0, bytes: 0 }
  const size = { partitions: Math.max(before.partitions, ongoing.length), bytes: Math.max(before.bytes, bytesOf(ongoing)), bytesPerSecond }
  if (kept === null) job.start(work, mover, size)
  else {
    work.end()
    job.onRateChanged(bytesPerSecond)
  }
  return {
    command: throttledCommand(context, ['rebalance', 'apply'], bytesPerSecond),
    partitions: ongoing.length,
    keptRates: mover.keptRates,
  }
}

export const reassignmentRoutes: readonly Route[] = [
  route({
    id: 'planRebalance',
    method: 'GET',
    path: '/rebalance/plan',
    summary: 'Compute the moves that balance the cluster, or that drain one broker',
    query: v.object({
      topics: v.pipe(v.optional(v.string()), v.description('Considers only these topics, separated by commas.')),
      drain: v.pipe(v.optional(integerParam(...ranges.nodeId)), v.description('Moves all replicas off this broker, and no others.')),
      disableRackAware: v.optional(booleanParam),
    }),
    response: plan,
    async handle({ admin, node, signal }, { query: { topics = '', drain, disableRackAware = false } }) {
      const names = topics.split(',').flatMap((it) => it.trim() || [])
      const scope = {
        ...(names.length > 0 && { topics: names }),
        ...(drain !== undefined && { exclude: [drain], onlyExcluded: true }),
        ignoreRacks: disableRackAware,
      }
      const state = await readClusterState(admin)
      const result = { clusterId: state.clusterId, ...(await planInWorker({ state, scope }, signal, node.config.memory.plannerHeapBytes)) }
      return { ...result, file: formatPlanFile(result) }
    },
  }),
  route({
    id: 'listReassignments',
    method: 'GET',
    path: '/reassignments',
    summary: 'List the ongoing reassignments, with the bytes that they have copied',
    response: reassignments,
    async handle(context) {
      const admin = impatientAdmin(context)
      // The list needs DESCRIBE on the cluster, which also guards the job's status.
      const moves = await measureMoves(admin, await listReassignments(admin))
      const { status, mover } = jobOf(context.node)
      const pending = mover?.pending ?? []
      return { moves, job: status && { ...status, partitionsPending: pending.length, bytesPending: bytesOf(pending) } }
    },
  }),
  change({
    id: 'applyPlan',
    method: 'POST',
    path: '/reassignments',
    summary: 'Start the moves of a plan, unless it is stale; the node removes the throttle when they are over',
    body: planToApply,
    bodyBytesMax: planBytesMax,
    audit: ({ body }) =>
      `moves=${body.moves.length} bytesPerSecond=${body.bytesPerSecond ?? 'unlimited'}${body.drain ? ` drain=${body.drain.broker}` : ''}`,
    impact: applied,
    response: applied,
    async preview(context, { body }) {
      const { state, remaining } = await checkPlan(context, body)
      const kept = await previewKeptRates(context, state, remaining.moves, body.bytesPerSecond)
      return { ...appliedOf(context, remaining, body, kept), warning: context.caller.workWarning() }
    },
    apply: (context, { body }) => exclusively(context, () => applyPlan(context, body)),
  }),
  change({
    id: 'cancelReassignments',
    method: 'DELETE',
    path: '/reassignments',
    summary: 'Revert all ongoing reassignments, and remove their throttle',
    impact: cancelled,
    response: cancelled,
    preview: async (context) => ({
      command: commandLine(context, ['rebalance', 'cancel']),
      partitions: (await listReassignments(context.admin)).map(nameOf),
    }),
    apply: async (context) => ({ command: commandLine(context, ['rebalance', 'cancel']), partitions: await cancelAll(context) }),
  }),
  change({
    id: 'setReassignmentThrottle',
    method: 'PUT',
    path: '/reassignments/throttle',
    summary: 'Set the throttle of the ongoing reassignments',
    body: v.strictObject({ bytesPerSecond: rate }),
    audit: ({ body }) => `bytesPerSecond=${body.bytesPerSecond}`,
    impact: throttled,
    response: throttled,
    async preview(context, { body: { bytesPerSecond } }) {
      const { state, ongoing } = await readOngoing(context)
      const kept = await previewKeptRates(context, state, ongoing, bytesPerSecond)
      return { command: throttledCommand(context, ['rebalance', 'apply'], bytesPerSecond), partitions: ongoing.length, keptRates: kept }
    },
    apply: (context, { body }) => exclusively(context, () => changeThrottle(context, body.bytesPerSecond)),
  }),
  route({
    id: 'getLeftoverThrottle',
    method: 'GET',
    path: '/reassignments/leftover-throttle',
    summary: 'List the partitions and brokers that are throttled for moves that are over',
    response: leftover,
    handle: (context) => findLeftoverThrottle(impatientAdmin(context)),
  }),
  change({
    id: 'removeLeftoverThrottle',
    method: 'DELETE',
    path: '/reassignments/leftover-throttle',
    summary: 'Remove the throttle of moves that are over, and elect their preferred leaders',
    impact: removed,
    response: removed,
    preview: async (context) => ({
      command: commandLine(context, ['rebalance', 'status']),
      ...(await findLeftoverThrottle(context.admin)),
    }),
    async apply(context) {
      const { partitions, brokers } = await findLeftoverThrottle(context.admin)
      const { ratesLeft } = await exclusively(context, () => uninterrupted(context, (admin) => releaseThrottles(admin)))
      return {
        command: commandLine(context, ['rebalance', 'status']),
        partitions,
        brokers: brokers.filter((it) => !ratesLeft.includes(it)),
      }
    },
  }),
]
