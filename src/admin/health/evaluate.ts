// Decides whether a cluster is healthy and whether a broker may be stopped, and names the reasons. Pure.
import { type NodeId, partitionName } from '../../base/units.ts'
import { abbreviated } from '../abbreviated.ts'
import { brokersText, capitalized } from '../incidents/wording.ts'
import { uncleanElectionCommand } from '../../protocol/unclean-election-command.ts'
import { backupWarnings } from './backup-findings.ts'
import { clientFindings } from './client-findings.ts'
import { clockWarnings } from './clock-drift.ts'
import {
  type BrokerState,
  furtherBrokers,
  type HealthState,
  isReassigning,
  isUp,
  type PartitionState,
  type VoterState,
} from './cluster-state.ts'
import { diskFindings } from './disk-findings.ts'
import { conflictProblems } from './conflict-findings.ts'
import { mirrorWarnings } from './mirror-findings.ts'
import { type Problem, type ProblemKind, problemKinds } from './problem.ts'
import { certificateFindings, isDegraded, maintenanceWarnings, nodeFindings } from './report-findings.ts'
import { driftRemedy, settingDrift } from './setting-drift.ts'
import { tieringProblems, tieringWarnings } from './tiering-findings.ts'

export interface Health {
  readonly healthy: boolean
  readonly clusterId: string
  readonly quorum: HealthState['quorum']
  readonly brokers: { readonly up: number; readonly fenced: number; readonly unreachable: number }
  /** As in Kafka's metrics, a partition under min ISR also counts as under-replicated, and an offline one counts as neither. */
  readonly partitions: Readonly<
    Record<'total' | 'offline' | 'underMinIsr' | 'underReplicated' | 'nonPreferredLeader' | 'reassigning', number>
  >
  readonly problems: readonly Problem[]
  /** Conditions that need attention, but leave the cluster healthy. */
  readonly warnings: readonly Problem[]
}

export interface StopCheck {
  readonly safe: boolean
  readonly reasons: readonly Problem[]
}

export interface StopObstacle {
  readonly message: string
  readonly isPermanent: boolean
}

export function evaluateHealth(state: HealthState): Health {
  const { brokers, partitions, quorum } = state
  const offline = partitions.filter((it) => it.leader < 0)
  const online = partitions.filter((it) => it.leader >= 0)
  const isUnderMinIsr = (it: PartitionState): boolean => it.isr.length < minIsrOf(state, it)
  const underMinIsr = online.filter(isUnderMinIsr)
  const underReplicated = online.filter((it) => outOfSync(it).length > 0)
  const disks = brokers.flatMap(diskFindings)
  const certificates = certificateFindings(state)
  const clients = clientFindings(state)
  const findings = nodeFindings(state, { isWarning: false }, problemKinds)
  const problems = [
    ...conflictProblems(state.metadataConflict),
    ...quorumProblems(state),
    ...findings,
    ...brokers.filter((it) => state.metadataConflict?.brokers.includes(it.id) !== true).flatMap(brokerProblems),
    ...disks.filter((it) => it.kind === 'disk-full'),
    ...linkProblems(brokers),
    ...certificates.filter((it) => it.kind === 'certificate-expired'),
    ...byCause(state, 'offline', offline, (it) => it.replicas, 'offline, without a leader').map((it) =>
      withElectionCommand(state, it, findings),
    ),
    ...byCause(state, 'under-min-isr', underMinIsr, outOfSync, 'under min ISR, so writes with acks=all fail'),
    ...byCause(
      state,
      'under-replicated',
      underReplicated.filter((it) => !isUnderMinIsr(it)),
      outOfSync,
      'under-replicated',
    ),
    ...clients.problems,
    ...tieringProblems(state),
    ...(state.blockedRepairs ?? []).map((it) => problem('repair-blocked', it.brokers, it.message)),
  ]
  return {
    healthy: problems.length === 0,
    clusterId: state.clusterId,
    quorum,
    brokers: {
      up: brokers.filter(isUp).length,
      fenced: brokers.filter((it) => it.isFenced).length,
      unreachable: brokers.filter((it) => it.failure !== null).length,
    },
    partitions: {
      total: partitions.length,
      offline: offline.length,
      underMinIsr: underMinIsr.length,
      underReplicated: underReplicated.length,
      nonPreferredLeader: online.filter((it) => it.leader !== it.replicas[0]).length,
      reassigning: partitions.filter(isReassigning).length,
    },
    problems,
    warnings: [
      ...nodeFindings(state, { isWarning: true }, problemKinds),
      ...maintenanceWarnings(state),
      ...settingDrift(state.dataSettings ?? new Map()).map((it) => problem('settings-differ', it.nodes, `${it.message} ${driftRemedy}`)),
      ...clockWarnings(state.clocks ?? []),
      ...certificates.filter((it) => it.kind === 'certificate-expiring'),
      ...disks.filter((it) => it.kind === 'disk-nearly-full'),
      ...clients.warnings,
      ...(state.mirrors === undefined ? [] : mirrorWarnings(state.mirrors)),
      ...tieringWarnings(state),
      ...backupWarnings(state).map((it) => problem('backup-overdue', [], it)),
    ],
  }
}

/** Stopping a node is safe if its partitions keep a leader and `min.insync.replicas`, and the quorum keeps its majority. */
export function evaluateStop(state: HealthState, id: NodeId, further: readonly BrokerState[] = []): StopCheck {
  const stopped = new Set([id, ...further.map((it) => it.id)])
  // A broker that has just died is listed in ISRs until its session expires.
  const gone = new Set([...stopped, ...state.brokers.filter((it) => !isUp(it)).map((it) => it.id)])
  const remaining = (it: PartitionState): number => it.isr.filter((replica) => !gone.has(replica)).length
  const held = state.partitions.filter((it) => it.leader >= 0 && it.isr.some((replica) => stopped.has(replica)))
  const offline = held.filter((it) => remaining(it) === 0)
  const underMinIsr = held.filter((it) => remaining(it) > 0 && remaining(it) < minIsrOf(state, it))
  const others = (it: PartitionState): readonly NodeId[] =>
    it.replicas.filter(
      (replica) => !stopped.has(replica) && !it.adding.includes(replica) && (gone.has(replica) || !it.isr.includes(replica)),
    )
  const reasons = [
    ...majorityProblems(state, id),
    ...byCause(state, 'offline', offline, others, 'going to be offline'),
    ...byCause(state, 'under-min-isr', underMinIsr, others, 'going to be under min ISR'),
  ]
  return { safe: reasons.length === 0, reasons }
}

/** The reasons why a roll must not stop a node with all its brokers. `state` comes from `readRollState`, or says why that failed. */
export function rollObstacles(state: HealthState | string, id: NodeId): readonly StopObstacle[] {
  if (typeof state === 'string') return [{ message: state, isPermanent: false }]
  return evaluateStop(state, id, furtherBrokers(state, id)).reasons.map((it) => ({
    message: it.message,
    isPermanent: isPermanentObstacle(it),
  }))
}

/** Whether waiting cannot remove a reason of a `StopCheck`: no node is missing, so there are too few replicas or voters. */
export function isPermanentObstacle({ kind, nodes }: Problem): boolean {
  return nodes.length === 0 && (kind === 'offline' || kind === 'under-min-isr' || kind === 'quorum-majority')
}

/** `3 partitions (a-0, a-1, b-0)`, shortened if there are many. */
export function partitionList(names: readonly string[]): string {
  return `${names.length} ${names.length === 1 ? 'partition' : 'partitions'} (${abbreviated(names)})`
}

/** Like the leader, this caps the setting at the number of replicas, without those that a reassignment is still copying. */
export function minIsrOf(state: HealthState, { topic, replicas, isr, adding }: PartitionState): number {
  const copying = adding.filter((id) => !isr.includes(id))
  return Math.min(state.minIsr.get(topic) ?? 1, replicas.length - copying.length)
}

/** A replica that a reassignment is still copying is not missing. */
export function outOfSync({ replicas, isr, adding }: PartitionState): readonly NodeId[] {
  return replicas.filter((id) => !isr.includes(id) && !adding.includes(id))
}

function problem(kind: ProblemKind, nodes: readonly NodeId[], message: string, partitions: readonly string[] = []): Problem {
  return { kind, message, nodes, partitions }
}

function quorumProblems({ quorum }: HealthState): readonly Problem[] {
  if (quorum.kind === 'unavailable') {
    const remedy = 'Start a majority of the controllers, or of the ZooKeeper servers. Until then, partition states may be outdated.'
    return [problem('quorum-unavailable', [], `The metadata quorum has no active controller. ${remedy}`)]
  }
  if (quorum.kind === 'zookeeper') return []
  return quorum.voters
    .filter((it) => !it.isCaughtUp)
    .map(({ id, lastCaughtUpAgoMs, replacedBy }) => {
      if (replacedBy !== undefined) return problem('voter-replaced', [id], replacedVoterMessage(id, replacedBy))
      const since = lastCaughtUpAgoMs === null ? 'since the last election' : `for ${Math.round(lastCaughtUpAgoMs / 1000)} s`
      return problem('voter-behind', [id], `Controller ${id} has not caught up with the quorum leader ${since}.`)
    })
}

function replacedVoterMessage(id: NodeId, replacedBy: VoterState['replacedBy']): string {
  const cause = `The node at the address of controller ${id} has another disk than that voter`
  return replacedBy === 'observer'
    ? `${cause}, so it cannot vote. Mount its original volume. ` +
        `If that volume is lost, run "odradek cluster quorum remove ${id}", and then "odradek cluster quorum add" on that node.`
    : `${cause}, and does not follow this quorum. If it was formatted with --standalone, it is a second cluster with the same id. ` +
        'Mount its original volume, or see "A second cluster" in the recovery runbooks.'
}

function majorityProblems(state: HealthState, id: NodeId): readonly Problem[] {
  const { quorum, brokers } = state
  if (quorum.kind === 'unavailable') return quorumProblems(state)
  if (quorum.kind === 'zookeeper' || !quorum.voters.some((it) => it.id === id)) return []
  const isDown = (voter: VoterState): boolean => !voter.isCaughtUp || brokers.some((it) => it.id === voter.id && !isUp(it))
  const down = quorum.voters.filter((it) => it.id !== id && isDown(it)).map((it) => it.id)
  const left = quorum.voters.length - 1 - down.length
  if (left > quorum.voters.length / 2) return []
  const cause = down.length === 0 ? '' : `: controller ${down.join(', ')} is down or behind`
  return [
    problem('quorum-majority', down, `The quorum would keep ${left} of ${quorum.voters.length} voters, which is no majority${cause}.`),
  ]
}

function brokerProblems({ id, address, isFenced, failure, directories }: BrokerState): readonly Problem[] {
  if (isFenced) {
    const name = address === null ? `Broker ${id} is fenced or not registered` : `Broker ${id} (${address}) is fenced`
    return [problem('broker-fenced', [id], `${name}: it is stopped, starting, or cut off from the controller.`)]
  }
  if (failure !== null) return [problem('broker-unreachable', [id], `Broker ${id} does not respond. ${failure}`)]
  return directories
    .filter((it) => it.isOffline)
    .map(({ path }) => problem('directory-offline', [id], `Log directory ${path} of broker ${id} is offline.`))
}

/** One problem for each broker that others cannot reach. */
function linkProblems(brokers: readonly BrokerState[]): readonly Problem[] {
  const links = brokers.flatMap(({ id: from, cannotReach = [] }) => cannotReach.map((to) => ({ from, to })))
  return [...Map.groupBy(links, ({ to }) => to.id)].map(([to, group]) => {
    const sources = capitalized(brokersText(group.map((it) => it.from)))
    const remedy = 'Check the network, the firewall and advertised.listeners.'
    return problem('link-broken', [to], `${sources} cannot reach broker ${to} at ${group[0]?.to.address}. ${remedy}`)
  })
}

/** An election needs a running replica. The controller's own finding has the command, or says how long the wait lasts. */
function withElectionCommand({ brokers }: HealthState, offline: Problem, findings: readonly Problem[]): Problem {
  const hasRunningReplica = brokers.some((it) => offline.nodes.includes(it.id) && !it.isFenced && it.failure === null)
  const explained = new Set(findings.filter((it) => it.kind === 'unclean-recovery-waits').flatMap((it) => it.partitions))
  if (!hasRunningReplica || offline.nodes.length < 2 || offline.partitions.every((it) => explained.has(it))) return offline
  const remedy = `If the last in-sync replica cannot return, accept the loss of records with "${uncleanElectionCommand(offline.partitions)}".`
  return { ...offline, message: `${offline.message} ${remedy}` }
}

/** One problem for each set of brokers that partitions are missing. */
function byCause(
  state: HealthState,
  kind: ProblemKind,
  partitions: readonly PartitionState[],
  missing: (partition: PartitionState) => readonly NodeId[],
  condition: string,
): readonly Problem[] {
  const entries = partitions.map((it) => ({
    name: partitionName(it.topic, it.partition),
    leader: it.leader,
    nodes: missing(it).toSorted((a, b) => a - b),
  }))
  return [...Map.groupBy(entries, (it) => it.nodes.join()).values()].map((group) => {
    const nodes = group[0]?.nodes ?? []
    const names = group.map((it) => it.name)
    const leaders = new Set(group.map((it) => it.leader))
    const cause =
      nodes.length === 0 ? 'the replication factor leaves no spare replica' : nodes.map((id) => causeOf(state, id, leaders)).join(', ')
    return problem(kind, nodes, `${partitionList(names)} ${names.length === 1 ? 'is' : 'are'} ${condition}: ${cause}.`, names)
  })
}

function causeOf({ brokers }: HealthState, id: NodeId, leaders: ReadonlySet<NodeId>): string {
  const broker = brokers.find((it) => it.id === id)
  if (broker === undefined || broker.isFenced) return `broker ${id} is fenced`
  if (broker.failure !== null) return `broker ${id} does not respond`
  const unreachable = (broker.cannotReach ?? []).map((it) => it.id).filter((it) => leaders.has(it))
  if (unreachable.length > 0) return `broker ${id} cannot reach ${brokersText(unreachable)}`
  if (broker.directories.some((it) => it.isFull === true)) return `broker ${id} has a full disk`
  if (broker.directories.some((it) => it.isOffline)) return `broker ${id} has an offline log directory`
  return `broker ${id} is ${isDegraded(brokers, id) ? 'degraded' : 'not in sync'}`
}
