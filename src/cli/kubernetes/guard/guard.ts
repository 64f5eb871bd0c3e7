// Applies the guard's decisions to one StatefulSet, and publishes the number of needed pods for the chart's checks.
import type { HealthState } from '../../../admin/health/cluster-state.ts'
import type { Clock } from '../../../base/ports.ts'
import type { Millis, Timestamp } from '../../../base/units.ts'
import type { KubernetesApi, ObjectMeta } from '../api.ts'
import type { PodRelease } from './old-pods.ts'
import { neededPods, planStep, type PodState } from './plan.ts'
import type { Container } from './pod-settings.ts'
import type { Update } from './preflight.ts'

const renderAnnotation = 'odradek.io/render'
/** Half the age at which the chart rejects the count (odradek.countMaxAgeSeconds). Each write makes Argo CD refresh. */
const countRefreshSeconds = 30

interface StatefulSet {
  readonly metadata: ObjectMeta & { readonly generation: number }
  readonly spec: { readonly replicas: number; readonly template: Pick<Pod, 'spec'> }
  readonly status: { readonly observedGeneration?: number; readonly updateRevision?: string }
}

interface Pod {
  readonly metadata: ObjectMeta & { readonly uid: string; readonly creationTimestamp: string; readonly deletionTimestamp?: string }
  readonly spec: { readonly containers: readonly Container[] }
  readonly status: {
    readonly conditions?: readonly { readonly type: string; readonly status: string; readonly lastTransitionTime?: string }[]
    readonly containerStatuses?: readonly {
      readonly name: string
      readonly restartCount: number
      readonly started?: boolean
      readonly state?: { readonly running?: object }
    }[]
  }
}

interface StatusMap {
  readonly metadata: ObjectMeta
  readonly data?: { readonly replicas?: string; readonly minReplicas?: string; readonly checkedAt?: string }
}

export interface GuardStatus {
  /** All pods are updated and ready. */
  readonly isDone: boolean
  readonly message: string
}

export class Guard {
  private readonly api: KubernetesApi
  private readonly clock: Pick<Clock, 'mono' | 'wall'>
  private readonly name: string
  private readonly render: string
  private readonly corePath: string
  private readonly setPath: string
  /** By pod name. The times are this process's, because the kubelets' clocks may differ. */
  private readonly readiness = new Map<string, { readonly key: string; readonly since: Millis }>()
  private checked: { readonly generation: number; readonly obstacles: readonly string[] } | null = null

  /** The guard acts only while the StatefulSet comes from the same `render` of the chart. */
  constructor(api: KubernetesApi, clock: Pick<Clock, 'mono' | 'wall'>, name: string, render: string) {
    this.api = api
    this.clock = clock
    this.name = name
    this.render = render
    this.corePath = `/api/v1/namespaces/${api.namespace}`
    this.setPath = `/apis/apps/v1/namespaces/${api.namespace}/statefulsets/${name}`
  }

  /** Until the next call, `reconcile` acts only on the checked generation, and only if `obstaclesOf` found none. @throws KubernetesError */
  async check(obstaclesOf: (update: Update) => Promise<string[]>): Promise<void> {
    this.checked = { generation: -1, obstacles: [] }
    const set = await this.api.get<StatefulSet>(this.setPath)
    if (set?.metadata.annotations?.[renderAnnotation] !== this.render || set.status.observedGeneration !== set.metadata.generation) return
    const pods = await this.listPods()
    const outdatedPods = pods.filter((it) => isOutdated(it, set))
    const isRollback = pods.some((pod) => !isOutdated(pod, set) && outdatedPods.some((it) => createdAt(pod) < createdAt(it)))
    const [target, ...outdated] = [set.spec.template, ...outdatedPods].flatMap(({ spec }) =>
      spec.containers.filter((it) => it.name === 'odradek'),
    )
    const ready = pods.filter((it) => readyCondition(it)?.status === 'True').length
    const readyPods = ready === 0 ? 'none' : ready < set.spec.replicas ? 'some' : 'all'
    const releases = pods.map((it) => releaseOf(it, set))
    const obstacles = target === undefined ? [] : await obstaclesOf({ target, outdated, pods: releases, readyPods, isRollback })
    this.checked = { generation: set.metadata.generation, obstacles }
  }

  /** Takes at most one step. `cluster` is the state that was just read, or the reason why that failed. @throws KubernetesError */
  async reconcile(cluster: HealthState | string): Promise<GuardStatus> {
    const set = await this.api.get<StatefulSet>(this.setPath)
    if (set?.metadata.annotations?.[renderAnnotation] !== this.render)
      return pending(`StatefulSet ${this.name} is missing, or was rendered from other values than this guard.`)
    const restored = await this.maybeUndoScaleDown(set, cluster)
    if (restored !== null) return pending(restored)
    if (set.status.observedGeneration !== set.metadata.generation) return pending('Waiting for the StatefulSet controller.')
    if (set.spec.replicas === 0) return this.stopStatus()
    const { generation = set.metadata.generation, obstacles = [] } = this.checked ?? {}
    if (generation !== set.metadata.generation) return pending('Checking the update.')
    if (obstacles.length > 0) return pending(`The update is paused. ${obstacles.join(' ')}`)

    const pods = new Map((await this.listPods()).map((it) => [it.metadata.name, it]))
    const step = planStep(
      Array.from({ length: set.spec.replicas }, (_, id) => this.stateOf(id, pods, set)),
      cluster,
    )
    if (step.kind === 'done') return { isDone: true, message: 'All pods are updated and ready.' }
    if (step.kind === 'wait') return pending(step.reason)
    // One conflict must not hold back the other pods: a lone updated voter never becomes ready, which pauses the update.
    const requests = step.pods.map(async ({ name }) => {
      const path = `${this.corePath}/pods/${name}`
      const { uid, resourceVersion } = pods.get(name)?.metadata ?? {}
      // The decision to delete rests on the pod's status. An eviction changes the resource version itself.
      if (step.kind === 'delete') await this.api.delete(path, { preconditions: { uid, resourceVersion } })
      else
        await this.api.create(`${path}/eviction`, {
          apiVersion: 'policy/v1',
          kind: 'Eviction',
          metadata: { name },
          deleteOptions: { preconditions: { uid } },
        })
    })
    await Promise.all(requests)
    return pending(`Replacing ${step.pods.map((it) => it.name).join(', ')}.`)
  }

  /** An upgrade with a stop starts its pods again once the guard is ready, so no pod may be left by then. */
  private async stopStatus(): Promise<GuardStatus> {
    const names = (await this.listPods()).map((it) => it.metadata.name)
    return names.length === 0 ? { isDone: true, message: 'All pods have stopped.' } : pending(`Waiting for ${names.join(', ')} to stop.`)
  }

  /** kubectl runs none of the chart's checks. Records an accepted size and returns null, or restores the needed pods and says so. */
  private async maybeUndoScaleDown({ metadata, spec: { replicas } }: StatefulSet, cluster: HealthState | string): Promise<string | null> {
    // Zero stops the whole cluster on purpose.
    if (replicas === 0) return null
    const path = `${this.corePath}/configmaps/${this.name}-guard`
    const recorded = await this.api.get<StatusMap>(path)
    const measured = neededPods(cluster, Math.max(replicas, Number(recorded?.data?.replicas ?? 0)))
    const needed = measured ?? Number(recorded?.data?.minReplicas ?? 0)
    if (needed > replicas) {
      await this.api.patch(`${this.setPath}/scale`, { metadata: { resourceVersion: metadata.resourceVersion }, spec: { replicas: needed } })
      return (
        `Scaled ${this.name} back from ${replicas} to ${needed} pods, because node ${needed - 1} holds replicas or is a voter. ` +
        `To remove a broker, first run "kubectl exec -n ${this.api.namespace} ${this.name}-0 -- odradek node drain ${needed - 1} --replicas".`
      )
    }
    if (measured !== null) {
      const data = { replicas: String(replicas), minReplicas: String(measured), checkedAt: String(Math.floor(this.clock.wall() / 1000)) }
      const isSame = recorded?.data?.replicas === data.replicas && recorded.data.minReplicas === data.minReplicas
      const isRecent = Math.abs(Number(data.checkedAt) - Number(recorded?.data?.checkedAt)) < countRefreshSeconds
      if (!isSame || !isRecent) await this.api.patch(path, { data })
    }
    return null
  }

  private async listPods(): Promise<readonly Pod[]> {
    const list = await this.api.get<{ readonly items: readonly Pod[] }>(
      `${this.corePath}/pods?labelSelector=app.kubernetes.io/name%3D${this.name}`,
    )
    return list?.items ?? []
  }

  private stateOf(id: number, pods: ReadonlyMap<string, Pod>, set: StatefulSet): PodState {
    const name = `${this.name}-${id}`
    const pod = pods.get(name)
    if (pod === undefined || pod.metadata.deletionTimestamp !== undefined)
      return { id, name, phase: 'absent', isOutdated: false, createdAt: 0, restarts: 0, unchangedMs: 0 }
    const ready = readyCondition(pod)
    const key = [pod.metadata.uid, ready?.status, ready?.lastTransitionTime].join()
    const before = this.readiness.get(name)
    const since = before?.key === key ? before.since : this.clock.mono()
    this.readiness.set(name, { key, since })
    return {
      id,
      name,
      phase: ready?.status === 'True' ? 'ready' : failingPhase(pod),
      isOutdated: isOutdated(pod, set),
      createdAt: createdAt(pod),
      restarts: containerOf(pod)?.restartCount ?? 0,
      unchangedMs: this.clock.mono() - since,
    }
  }
}

const createdAt = (pod: Pod): Timestamp => Date.parse(pod.metadata.creationTimestamp)
const readyCondition = (pod: Pod) => pod.status.conditions?.find((it) => it.type === 'Ready')
const isOutdated = (pod: Pod, set: StatefulSet): boolean => pod.metadata.labels?.['controller-revision-hash'] !== set.status.updateRevision

function containerOf({ status }: Pod) {
  return status.containerStatuses?.find((it) => it.name === 'odradek')
}

function releaseOf(pod: Pod, set: StatefulSet): PodRelease {
  const { name } = pod.metadata
  return {
    id: Number(name.slice(name.lastIndexOf('-') + 1)),
    name,
    image: pod.spec.containers.find((it) => it.name === 'odradek')?.image ?? '',
    isRunning: readyCondition(pod)?.status === 'True' || failingPhase(pod) !== 'stopped',
    isOutdated: isOutdated(pod, set),
  }
}

function failingPhase(pod: Pod): PodState['phase'] {
  const container = containerOf(pod)
  if (container?.state?.running === undefined) return 'stopped'
  return container.started === true ? 'unready' : 'starting'
}

function pending(message: string): GuardStatus {
  return { isDone: false, message }
}
