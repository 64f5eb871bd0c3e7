// The guard's work on the content of an update: its settings and its release. See docs/decisions/0180-update-guard.md.
import { keysAfter050, obstaclesOf, ownSupport, readUsage, releasedSupport, releaseObstacles } from '../../../admin/release-support.ts'
import type { Millis } from '../../../base/units.ts'
import type { ConfigLayer } from '../../../config/primitives.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import { alterConfigs, type ConfigChange, describeConfigs } from '../../../network/client/configs.ts'
import type { KubernetesApi } from '../api.ts'
import { type Container, newProblems, protectiveSettings } from './pod-settings.ts'

const publishIntervalMs: Millis = 30_000
const clusterDefaults = { type: 'broker', name: '' } as const

export interface Update {
  readonly target: Container
  /** Includes terminating pods, which may still run on a machine that Kubernetes cannot reach. */
  readonly outdated: readonly Container[]
  readonly readyPods: 'none' | 'some' | 'all'
  /** A pod has had the target since before the outdated pods' revision, so the target's settings are not new. */
  readonly isRollback: boolean
}

type Status = Readonly<Record<string, string>>

export class Preflight {
  private readonly api: KubernetesApi
  private readonly statusPath: string
  private readonly note: (line: string) => void
  /** The last line about each subject. */
  private readonly notes = new Map<string, string>()
  private nextPublishAt: Millis = -Infinity

  constructor(api: KubernetesApi, name: string, note: (line: string) => void) {
    this.api = api
    this.statusPath = `/api/v1/namespaces/${api.namespace}/configmaps/${name}-guard`
    this.note = note
  }

  /** Returns the reasons to hold the update. @throws KubernetesError */
  async run(client: AdminClient, { target, outdated, readyPods, isRollback }: Update): Promise<string[]> {
    const problems = isRollback ? [] : newProblems(target, outdated)
    if (problems.length > 0 || readyPods === 'none') return problems
    const status = (await this.api.get<{ readonly data?: Status }>(this.statusPath))?.data ?? {}
    const onError = (task: string) => (error: unknown) => {
      if (!(error instanceof AdminError)) throw error
      const message = `The guard cannot ${task}. ${error.message}`
      // With a failing pod, the update may be the repair.
      if (readyPods === 'all') problems.push(message)
      else this.noteOnce(task, message)
      return []
    }
    // The guard runs the target's image.
    if (outdated.some((it) => it.image !== target.image))
      problems.push(...(await releaseObstacles(client, ownSupport).catch(onError('check the change of image'))))
    if (problems.length > 0) return problems
    await this.setTemporarily(client, protectiveSettings(target, outdated), status).catch(onError('change the retention cluster-wide'))
    await this.maybePublishObstacles(client, target.image, status)
    return problems
  }

  private noteOnce(subject: string, line: string): void {
    if (this.notes.get(subject) !== line) this.note(line)
    this.notes.set(subject, line)
  }

  /**
   * An outdated pod keeps its variables, even when its container restarts, so it can learn a longer retention only from the metadata log.
   * The values leave that log with the last such pod, because they would override the values of a chart without this guard.
   */
  private async setTemporarily(client: AdminClient, wanted: ConfigLayer, { temporarySettings }: Status): Promise<void> {
    const own = new Set(temporarySettings?.split(' '))
    const names = new Set([...wanted.keys(), ...[...own].map((it) => it.replace(/=.*/, ''))])
    if (names.size === 0) return
    const current = (await describeConfigs(client, [clusterDefaults])).flatMap((it) => it.configs)
    const changes = [...names].flatMap((name): ConfigChange[] => {
      const [now, value] = [current.find((it) => it.name === name)?.value, wanted.get(name)]
      const isOperators = now !== undefined && !own.has(`${name}=${now}`)
      if (isOperators && value !== undefined && value !== now)
        this.noteOnce(
          name,
          `The cluster-wide ${name}=${now} overrides the update's ${value}. Change it with "odradek config set --cluster".`,
        )
      // The last deletion is unconditional, because the broker's view may be stale.
      if (isOperators || (now === value && wanted.size > 0)) return []
      if (value === undefined) return [{ name, operation: 'delete' }]
      own.add(`${name}=${value}`)
      return [{ name, operation: 'set', value }]
    })
    if (changes.length > 0) {
      // A refused value must not be recorded, because its deletion could be refused for ever.
      await alterConfigs(client, [{ ...clusterDefaults, changes }], { validateOnly: true })
      // Recorded first, so that the next guard can tell these values from an operator's.
      await this.api.patch(this.statusPath, { data: { temporarySettings: [...own].join(' ') } })
      await alterConfigs(client, [{ ...clusterDefaults, changes }])
    }
    for (const { name, value } of changes)
      this.note(value === undefined ? `Removed the cluster-wide ${name}.` : `Set ${name}=${value} cluster-wide until all pods have it.`)
    if (wanted.size === 0) await this.api.patch(this.statusPath, { data: { temporarySettings: null } })
  }

  /** The guard of these releases checks nothing, so the chart must refuse them before it replaces this guard. */
  private async maybePublishObstacles(client: AdminClient, image: string, status: Status): Promise<void> {
    const { clock } = client.ports
    if (clock.mono() < this.nextPublishAt) return
    const usage = await readUsage(client, keysAfter050).catch((error: unknown) => {
      if (!(error instanceof AdminError)) throw error
      return null
    })
    this.nextPublishAt = clock.mono() + publishIntervalMs
    if (usage === null) return
    for (const [version, support] of Object.entries(releasedSupport)) {
      const key = `obstacles_${version.split('.', 2).join('_')}`
      // A build between two releases has the version of the earlier one.
      const text = image.replace(':v', ':').includes(`:${version}`) ? '' : obstaclesOf(usage, support).join('\n')
      if (text !== (status[key] ?? '')) await this.api.patch(this.statusPath, { data: { [key]: text } })
    }
  }
}
