// The guard's work on the content of an update: its settings and its release. See docs/decisions/0180-update-guard.md.
import { clusterSubject, consentOf, decideConsent } from '../../../admin/loss/consent.ts'
import { countSettingLoss } from '../../../admin/loss/setting-loss.ts'
import { ownSupport, releaseObstacles } from '../../../admin/release-support.ts'
import { readReportedReleases } from '../../../admin/releases.ts'
import type { ConfigLayer } from '../../../config/primitives.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import { alterConfigs, type ConfigChange, describeConfigs } from '../../../network/client/configs.ts'
import type { KubernetesApi } from '../api.ts'
import { checkOldPods, type PodRelease } from './old-pods.ts'
import { type Container, newProblems, protectiveSettings, retentionChanges } from './pod-settings.ts'

const clusterDefaults = { type: 'broker', name: '' } as const

export interface Update {
  readonly target: Container
  /** Includes terminating pods, which may still run on a machine that Kubernetes cannot reach. */
  readonly outdated: readonly Container[]
  readonly pods: readonly PodRelease[]
  readonly readyPods: 'none' | 'some' | 'all'
  /** A pod has had the target since before the outdated pods' revision, so the target's settings are not new. */
  readonly isRollback: boolean
}

type Status = Readonly<Record<string, string>>

export class Preflight {
  private readonly api: KubernetesApi
  private readonly statusPath: string
  private readonly note: (line: string) => void
  /** The chart's value `setupJob.allowLoss`. */
  private readonly allowLoss: readonly string[]
  /** The last line about each subject. */
  private readonly notes = new Map<string, string>()

  constructor(api: KubernetesApi, name: string, note: (line: string) => void, allowLoss: readonly string[] = []) {
    this.api = api
    this.statusPath = `/api/v1/namespaces/${api.namespace}/configmaps/${name}-guard`
    this.note = note
    this.allowLoss = allowLoss
  }

  /** Returns the reasons to hold the update, and their remedies. @throws KubernetesError */
  async run(client: AdminClient, update: Update): Promise<string[]> {
    const { refusal, unknown } = await checkReleases(client, update)
    const invalid = update.isRollback ? [] : newProblems(update.target, update.outdated)
    // A deleted pod would start beside the old ones, so this refusal has only its own remedies.
    if (refusal !== null) return [refusal, ...invalid]
    const problems = [...this.unknownReleaseProblems(unknown, update), ...invalid]
    if (problems.length === 0 && update.readyPods !== 'none') problems.push(...(await this.prepareCluster(client, update)))
    if (problems.length === 0) problems.push(...(await this.unacceptedLoss(client, update)))
    return problems.length === 0 ? [] : [...problems, 'To update a pod anyway, delete it with kubectl.']
  }

  /** Without a ready pod, nothing can be counted, and the update may be the repair. */
  private async unacceptedLoss(client: AdminClient, { target, outdated, readyPods, isRollback }: Update): Promise<string[]> {
    if (isRollback || readyPods === 'none') return []
    const loss = await countSettingLoss(client, { ...clusterDefaults, changes: retentionChanges(target, outdated) }, 'staticConfig')
    const { refused, needed } = decideConsent(consentOf(this.allowLoss), [{ subject: clusterSubject, loss }])
    if (refused.length === 0) return []
    return [`${loss.message} To accept that, add ${needed.map((it) => `"${it}"`).join(', ')} to the chart's value setupJob.allowLoss.`]
  }

  /** Checks the image against the cluster, and protects the records. Returns the problems. */
  private async prepareCluster(client: AdminClient, { target, outdated, readyPods }: Update): Promise<string[]> {
    const problems: string[] = []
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
    return problems
  }

  private unknownReleaseProblems(unknown: readonly string[], { readyPods }: Update): string[] {
    if (unknown.length === 0) return []
    const message = `The guard cannot read the release of ${unknown.join(', ')}.`
    // With a failing pod, the update may be the repair.
    if (readyPods === 'all') return [message]
    this.noteOnce('read the releases', message)
    return []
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
}

/** Also runs if the image's name stays, because a tag can move to another release. */
async function checkReleases(client: AdminClient, { pods }: Update): Promise<ReturnType<typeof checkOldPods>> {
  if (!pods.some((it) => it.isOutdated) || !pods.some((it) => it.isRunning)) return { refusal: null, unknown: [] }
  return checkOldPods(pods, await readReportedReleases(client))
}
