// Decides which pods an update may replace now, and how many pods the cluster needs. See docs/decisions/0180-update-guard.md.
import { furtherBrokers, type HealthState, isUp } from '../../../admin/health/cluster-state.ts'
import { outOfSync, rollObstacles } from '../../../admin/health/evaluate.ts'
import type { Millis, NodeId, Timestamp } from '../../../base/units.ts'

/** The StatefulSet's minReadySeconds, which Kubernetes does not apply to evictions. */
export const minReadyMs: Millis = 10_000
/** While a pod is absent, or updated and not ready, a stopped pod has this long to come back on its old revision. */
export const recoveryMs: Millis = 300_000

export interface PodState {
  readonly id: NodeId
  readonly name: string
  /** `absent` is missing or terminating, `stopped` has no process, and `starting` has not passed its startup probe. */
  readonly phase: 'absent' | 'stopped' | 'starting' | 'unready' | 'ready'
  readonly isOutdated: boolean
  /** In the API server's clock. */
  readonly createdAt: Timestamp
  /** How often the kubelet has restarted the node's container. */
  readonly restarts: number
  /** Time since the pod's readiness changed. */
  readonly unchangedMs: Millis
}

export type Step =
  | { readonly kind: 'done' }
  | { readonly kind: 'wait'; readonly reason: string }
  /** An eviction also passes the disruption budget. The budget would refuse some pods that are down, so those are deleted. */
  | { readonly kind: 'evict' | 'delete'; readonly pods: readonly PodState[] }

/** `pods` has one entry for each ordinal, in order. `cluster` is the cluster's state, or the reason why it is unknown. */
export function planStep(pods: readonly PodState[], cluster: HealthState | string): Step {
  const failing = pods.filter((it) => it.phase !== 'ready')
  const crash = crashPause(pods, cluster)
  if (failing.length > 0) return planRepair(pods, failing, cluster, crash)
  const next = pods.findLast((it) => it.isOutdated)
  if (next === undefined) return { kind: 'done' }
  if (crash !== null) return crash
  if (pods.some((it) => it.unchangedMs < minReadyMs)) return wait(`Waiting until all pods have been ready for ${minReadyMs / 1000} s.`)
  return syncPause(pods, cluster) ?? refusal(next, pods, cluster) ?? { kind: 'evict', pods: [next] }
}

/** The pods that an unfinished update has created. In a rollback, pods that never left the revision are older than the outdated ones. */
function replacedPods(pods: readonly PodState[]): readonly PodState[] {
  const outdated = pods.filter((it) => it.isOutdated)
  return outdated.length === 0 ? [] : pods.filter((pod) => !pod.isOutdated && outdated.every((it) => it.createdAt <= pod.createdAt))
}

/** In a pod with several brokers, the container outlives a crash, so only the broker can report its restart. */
function crashPause(pods: readonly PodState[], cluster: HealthState | string): Step | null {
  for (const { id, name, restarts } of replacedPods(pods)) {
    const brokers = typeof cluster === 'string' ? [] : [...cluster.brokers.filter((it) => it.id === id), ...furtherBrokers(cluster, id)]
    const broker = brokers.find((it) => (it.report?.restarts ?? 0) > 0)
    if (restarts === 0 && broker === undefined) continue
    const [subject, logs] = broker === undefined ? [name, `--previous ${name}`] : [`broker ${broker.id} in ${name}`, name]
    return wait(
      `The update is paused, because ${subject} has restarted with it. "kubectl logs ${logs}" shows why. ` +
        `Correct the update or roll it back. If it is not the cause, continue with "kubectl delete pod ${name}".`,
    )
  }
  return null
}

/** A pod's readiness covers only its first broker. */
function syncPause(pods: readonly PodState[], cluster: HealthState | string): Step | null {
  if (typeof cluster === 'string') return null
  const behind = replacedPods(pods)
    .flatMap((it) => furtherBrokers(cluster, it.id))
    .find((broker) => cluster.partitions.some((it) => (isUp(broker) ? outOfSync(it) : it.replicas).includes(broker.id)))
  return behind === undefined
    ? null
    : wait(`Waiting for broker ${behind.id} of an updated pod to be in sync. "odradek health" shows why it is not.`)
}

/** Failing pods get the change first, because it may be their repair. */
function planRepair(pods: readonly PodState[], failing: readonly PodState[], cluster: HealthState | string, crash: Step | null): Step {
  const outdated = failing.filter((it) => it.isOutdated && it.phase !== 'absent')
  // An absent pod returns on the new revision, unless a quota or an admission policy refuses that revision.
  const mayBeBadUpdate = outdated.length < failing.length || crash !== null
  // A starting pod serves no clients, but it may be a vote that the quorum needs.
  const hasNoQuorum = failing.length === pods.length && (typeof cluster === 'string' || cluster.quorum.kind === 'unavailable')
  const down = outdated.filter((it) =>
    mayBeBadUpdate
      ? it.phase === 'stopped' && it.unchangedMs >= recoveryMs
      : it.phase === 'stopped' || (it.phase === 'starting' && hasNoQuorum),
  )
  if (down.length > 0) return { kind: 'delete', pods: down }
  // The choice does not depend on the cluster's state, so two guards choose the same pod.
  const next = outdated.at(-1)
  if (next === undefined || mayBeBadUpdate)
    return crash ?? wait(`Waiting for ${failing.map((it) => it.name).join(', ')} to become ready. "kubectl logs" shows why a pod is not.`)
  return refusal(next, pods, cluster) ?? { kind: 'delete', pods: [next] }
}

function refusal(pod: PodState, pods: readonly PodState[], cluster: HealthState | string): Step | null {
  // Waiting creates no spare for a single node, a single voter or a single replica.
  if (pods.length === 1) return null
  const reason = rollObstacles(cluster, pod.id).find((it) => !it.isPermanent)?.message
  if (reason === undefined) return null
  return wait(`${pod.name} is not safe to stop. ${reason} To update it anyway, run "kubectl delete pod ${pod.name}".`)
}

function wait(reason: string): Step {
  return { kind: 'wait', reason }
}

/** The lowest number of pods that keeps every voter and replica of the first `podCount`. Null without a controller, as the state may be outdated. */
export function neededPods(cluster: HealthState | string, podCount: number): number | null {
  if (typeof cluster === 'string' || cluster.quorum.kind !== 'kraft') return null
  const ids = new Set([...cluster.quorum.voters.map((it) => it.id), ...cluster.partitions.flatMap((it) => it.replicas)])
  return Math.max(0, ...[...ids].flatMap((id) => [id, cluster.hosts?.get(id) ?? id]).filter((id) => id < podCount)) + 1
}
