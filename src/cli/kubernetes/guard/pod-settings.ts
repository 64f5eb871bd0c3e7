// Compares the broker settings of a StatefulSet's template with those of its outdated pods.
import { deletedRetentionKey, lossBrokerKeys } from '../../../admin/loss/setting-loss.ts'
import { brokerConfigs } from '../../../config/broker-configs.ts'
import { crossCheck } from '../../../config/cross-checks.ts'
import { propertiesOfEnvironment } from '../../../config/environment.ts'
import { noLayer, topicText } from '../../../config/layers.ts'
import type { ConfigLayer } from '../../../config/primitives.ts'
import { ServerValues } from '../../../config/server-values.ts'
import { topicSynonyms } from '../../../config/topic-configs.ts'
import { clientKeys, mistakeIn } from '../../../config/unknown-names.ts'
import { validateValue } from '../../../config/values.ts'
import type { ConfigChange } from '../../../network/client/configs.ts'

export interface Container {
  readonly name: string
  readonly image: string
  readonly env?: readonly { readonly name: string; readonly value?: string; readonly valueFrom?: object }[]
  readonly envFrom?: readonly object[]
  readonly volumeMounts?: readonly { readonly mountPath: string }[]
}

const mountedFile = '/mnt/shared/config/server.properties'
/** Topic keys for which a higher value deletes records later. */
const limits = ['retention.ms', 'retention.bytes', 'delete.retention.ms', 'min.compaction.lag.ms', 'max.compaction.lag.ms']

/** A problem that all the pods already have is not a reason to hold their update. */
export function newProblems(target: Container, pods: readonly Container[]): string[] {
  const known = pods.map(problemsOf)
  return problemsOf(target).filter((problem) => known.some((it) => !it.includes(problem)))
}

/** The target's values that keep records which one of the pods would delete, under their dynamic keys. */
export function protectiveSettings(target: Container, pods: readonly Container[]): ConfigLayer {
  const found = new Map<string, string>()
  const settings = settingsOf(target)
  for (const name of hasOtherSources(target) ? [] : ['cleanup.policy', ...limits]) {
    const keys = topicSynonyms.get(name)?.map((it) => it.name) ?? []
    const value = topicText(noLayer, settings, name)
    if (keys[0] === undefined || value === null || keys.some((it) => isReference(settings.get(it)))) continue
    const deletesMore = (old: string): boolean =>
      limits.includes(name) ? limitOf(old) < limitOf(value) : old.split(',').some((policy) => !value.includes(policy))
    if (pods.some((it) => deletesMore(topicText(noLayer, settingsOf(it), name) ?? ''))) found.set(keys[0], value)
  }
  return found
}

/** The target's changes of the keys that decide which records stay. Empty if none can delete more, so that a failed count holds no such update. */
export function retentionChanges(target: Container, pods: readonly Container[]): ConfigChange[] {
  const [settings, outdated] = [settingsOf(target), pods.map(settingsOf)]
  const mayDeleteMore = pods.some((it) => protectiveSettings(it, [target]).size > 0)
  return (mayDeleteMore ? lossBrokerKeys : [deletedRetentionKey]).flatMap((name): ConfigChange | [] => {
    const value = settings.get(name)
    if (isReference(value) || outdated.every((it) => it.get(name) === value)) return []
    if (value !== undefined) return { name, operation: 'set', value }
    // The key may have moved to a source that the guard cannot read.
    return hasOtherSources(target) ? [] : { name, operation: 'delete' }
  })
}

/** Omits the checks of listeners and logins, because the pod's script completes their settings. */
function problemsOf(container: Container): string[] {
  const settings = settingsOf(container)
  const problems: string[] = []
  const report = (name: string, message: string): void => {
    if (!isReference(settings.get(name))) problems.push(`${name}: ${message}`)
  }
  let isComplete = !hasOtherSources(container)
  for (const [name, value] of settings) {
    // A variable such as KAFKA_BOOTSTRAP_SERVERS may be meant for a tool in the pod.
    const [key, mistake] = [brokerConfigs.get(name), clientKeys.has(name) ? undefined : mistakeIn(name)]
    if (mistake !== undefined) problems.push(`${name} ${mistake}${mistake.endsWith('?') ? '' : '.'}`)
    const problem = key === undefined ? null : validateValue(key, value)
    if (problem === null) continue
    report(name, `${problem}.`)
    isComplete = false
  }
  if (isComplete) crossCheck(new ServerValues(settings), (name, message) => report(name, `${message}.`))
  return problems
}

function settingsOf({ env = [] }: Container): ConfigLayer {
  const variables = env.map(({ name, value = '', valueFrom }) => [name, valueFrom === undefined ? value : `$(${name})`] as const)
  return new Map(propertiesOfEnvironment(Object.fromEntries(variables)).map((it) => [it.name, it.value]))
}

function hasOtherSources({ envFrom = [], volumeMounts = [] }: Container): boolean {
  return envFrom.length > 0 || volumeMounts.some((it) => mountedFile.startsWith(it.mountPath))
}

/** Only the pod can resolve a variable or a config provider. */
const isReference = (value = ''): boolean => /\$[({]/.test(value)

const limitOf = (text: string): number => (Number(text) < 0 ? Infinity : Number(text))
