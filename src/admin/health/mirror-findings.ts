// The warnings about mirroring. They leave the cluster healthy, so that a dead source does not hold up a rolling restart. Pure.
import type { Millis } from '../../base/units.ts'
import { isRestoring } from '../../metadata/mirrors.ts'
import { addressesOf } from '../../metadata/redirect.ts'
import type { Redirect } from '../../protocol/messages/redirects.ts'
import { abbreviated } from '../abbreviated.ts'
import type { ListedProblem } from '../mirrors/link-problems.ts'
import type { Problem, ProblemKind } from './problem.ts'

/** The threshold of the alert KafkaMirrorLag. */
const lagWarningMs: Millis = 60_000

interface LinkHealth {
  readonly name: string
  readonly state: string
  readonly problems: readonly ListedProblem[]
}

interface MirrorTopicHealth {
  readonly name: string
  readonly link: string
  readonly state: string
  readonly lagMs: Millis | null
  /** The cause of a failure. */
  readonly problem: string
}

export interface MirrorHealth {
  readonly links: readonly LinkHealth[]
  readonly topics: readonly MirrorTopicHealth[]
  readonly redirect?: Redirect
}

export function mirrorWarnings({ links, topics, redirect }: MirrorHealth): Problem[] {
  const byLink = Map.groupBy(topics, (it) => it.link)
  const fenced = topics.filter((it) => it.state === 'fenced').map((it) => it.name)
  const remedy = 'Follow the other site with "odradek mirror failback".'
  return [
    ...links.flatMap((link) => linkWarnings(link, byLink.get(link.name) ?? [])),
    ...(redirect === undefined ? [] : [warning('mirror-redirect', redirectText(redirect))]),
    ...restoreWarnings(topics.filter(isRestoring).map((it) => it.name)),
    ...(fenced.length === 0 ? [] : [warning('mirror-fenced', `A switch of sites has stopped writes to ${abbreviated(fenced)}. ${remedy}`)]),
  ]
}

export function redirectText(redirect: Redirect): string {
  const destination = `cluster ${redirect.clusterId} (${abbreviated(addressesOf(redirect))})`
  return redirect.phase === 'steering'
    ? `This cluster redirects its clients to ${destination}, until a switch back or "odradek mirror unfence".`
    : `Writes and commits wait for a switch to ${destination}. If that cluster is lost, run "odradek mirror unfence".`
}

function restoreWarnings(topics: readonly string[]): Problem[] {
  const remedy = 'If "odradek tiering restore" or "odradek backup restore" is no longer running, repeat it.'
  return topics.length === 0 ? [] : [warning('mirror-problem', `An unfinished restore keeps ${abbreviated(topics)} read-only. ${remedy}`)]
}

function linkWarnings(link: LinkHealth, topics: readonly MirrorTopicHealth[]): Problem[] {
  const inState = (...states: string[]) => topics.filter((it) => states.includes(it.state))
  const fetching = inState('mirroring', 'promoting')
  const failed = new Map(inState('failed').map((it) => [it.name, it.problem]))
  const failures = link.problems.filter((it) => failed.get(it.topic) === it.problem)
  // The operator has chosen which groups to leave out.
  const others = link.problems.filter((it) => failed.get(it.topic) !== it.problem && it.problem !== 'group-not-selected')
  const warnings = [
    ...causeTexts(failures).map((it) => warning('mirror-failed', `Link ${link.name} has failed with ${it}`)),
    ...causeTexts(others).map((it) => warning('mirror-problem', `Link ${link.name} reports ${it}`)),
  ]
  const paused = inState('paused').map((it) => it.name)
  if (link.state === 'paused' || paused.length > 0) {
    const remedy = `Continue with "odradek mirror resume ${link.name}".`
    warnings.push(warning('mirror-paused', `Link ${link.name} is paused${forNames(paused)}. ${remedy}`))
  }
  const behind = fetching.filter((it) => (it.lagMs ?? 0) > lagWarningMs)
  if (behind.length > 0) {
    const seconds = Math.round(behind.reduce((max, it) => Math.max(max, it.lagMs ?? 0), 0) / 1000)
    warnings.push(warning('mirror-lag', `Link ${link.name} is up to ${seconds} s behind${forNames(behind.map((it) => it.name))}.`))
  }
  return warnings
}

/** One text for each kind of problem, with the detail of its first occurrence. */
function causeTexts(causes: LinkHealth['problems']): string[] {
  return [...Map.groupBy(causes, (it) => it.problem)].map(
    ([problem, same]) => `${problem}${forNames(same.map((it) => (it.group === '' ? it.topic : `group ${it.group}`)))}: ${same[0]?.detail}`,
  )
}

/** An empty name stands for the whole link. */
function forNames(names: readonly string[]): string {
  return names.length === 0 || names.includes('') ? '' : ` for ${abbreviated([...new Set(names)])}`
}

function warning(kind: ProblemKind, message: string): Problem {
  return { kind, message, nodes: [], partitions: [] }
}
