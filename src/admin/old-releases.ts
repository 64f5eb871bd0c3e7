// Decides whether `odradek deploy` or the Kubernetes guard may start nodes, given the releases that are running.
//
// The promise: no run starts a node beside another one that is known to run a release before 0.8.0, because later releases have no code for
// such a cluster. A node on such a release can always be replaced: alone, or with a stop of all such nodes. Kafka is not an old release.
//
// A node that is down does not count, and neither does one whose release nothing shows. If it returns with an old release, the cluster is
// mixed until the next run, which then starts no other node.
import { unreachable } from '../base/assert.ts'

/** The oldest release that shares a cluster with this one, and the oldest target of a rollback. No archive of it is published. */
export const baseline = { version: '0.8.0', commit: 'cd42720a9' } as const

/** For a host whose Node is too old to show its release. On the newer Node, a request above 16 MiB stops a broker of an old release. */
export const nodeUpgradeOrder =
  `Odradek ${baseline.version} comes before Node: first roll an older cluster to ${baseline.version}, or upgrade it with a stop. ` +
  'See docs/operations/upgrade.md#upgrade-node.'

/** What a running node has said about itself. */
export type ReportedRelease = 'old' | 'supported' | 'kafka'

export interface NodeEvidence {
  /** The host or the pod, for messages. */
  readonly name: string
  /** Null if the node has not responded. */
  readonly reported: ReportedRelease | null
  /** Its host or pod is known to have no process. */
  readonly isDown: boolean
  /** The version in the files of its process, or in its image's tag. Null if unknown. */
  readonly installed: string | null
  /** The run would start or restart the node. */
  readonly isStarted: boolean
}

export interface RollFacts {
  readonly nodes: readonly NodeEvidence[]
  /** The operator lets the run stop nodes together. */
  readonly acceptsStop: boolean
}

/** `old` names the running nodes of old releases. */
export type RollSituation =
  | { readonly kind: 'no-start' | 'no-old-node' }
  /** The run restarts the only old node, and no other. */
  | { readonly kind: 'replacement' }
  /** The run must stop all of `old` before it starts any node. */
  | { readonly kind: 'stop'; readonly old: readonly string[] }
  /** Refused. One node has missed an upgrade, and must go first. */
  | { readonly kind: 'one-old-node'; readonly old: string }
  /** Refused. */
  | { readonly kind: 'old-cluster'; readonly old: readonly string[] }

/** The commands that get past a refusal, as the ends of sentences. */
export interface Remedies {
  /** The part of the baseline release that rolls an old cluster. */
  readonly tool: 'command' | 'chart'
  readonly stop: string
  readonly replace: (name: string) => string
}

/** `version` starts with the major and the minor number. The chart has the same rule for its tag. */
export function isOldRelease(version: string): boolean {
  return /^0\.[0-7](?!\d)/.test(version)
}

export function oldTargetRefusal(version: string): string {
  return (
    `Odradek ${version} is too old: this release installs only ${baseline.version} or newer. To go back further, ` +
    `return to ${baseline.version} (commit ${baseline.commit}), and use its own command.`
  )
}

/** A node's own word counts most, because its files may have changed since its start, and a tag can be anything. */
function releaseOf({ reported, isDown, installed }: NodeEvidence): ReportedRelease | 'down' | 'unknown' {
  if (reported !== null) return reported
  // Stryker disable next-line StringLiteral: callers only look for 'old' and 'unknown'
  if (isDown) return 'down'
  if (installed === null) return 'unknown'
  if (isOldRelease(installed)) return 'old'
  // Stryker disable next-line StringLiteral: callers only look for 'old' and 'unknown'
  return 'supported'
}

export function classifyRoll({ nodes, acceptsStop }: RollFacts): RollSituation {
  const started = nodes.filter((it) => it.isStarted)
  if (started.length === 0) return { kind: 'no-start' }
  const old = nodes.filter((it) => releaseOf(it) === 'old')
  const [first, second] = old
  if (first === undefined) return { kind: 'no-old-node' }
  if (second === undefined && started.every((it) => it === first)) return { kind: 'replacement' }
  const names = old.map((it) => it.name)
  if (acceptsStop && old.every((it) => it.isStarted)) return { kind: 'stop', old: names }
  return second === undefined ? { kind: 'one-old-node', old: first.name } : { kind: 'old-cluster', old: names }
}

/** The nodes that may run an old release while the run starts another node. */
export function unknownNodes(nodes: readonly NodeEvidence[]): readonly string[] {
  return nodes.filter((node) => releaseOf(node) === 'unknown' && nodes.some((it) => it !== node && it.isStarted)).map((it) => it.name)
}

/** Null if the run may continue. */
export function rollRefusal(situation: RollSituation, { tool, stop, replace }: Remedies): string | null {
  const problem = `a release before ${baseline.version}, which cannot share a cluster with this one`
  switch (situation.kind) {
    case 'no-start':
    case 'no-old-node':
    case 'replacement':
    case 'stop':
      return null
    case 'one-old-node':
      return `${situation.old} runs ${problem}. Before any other change, ${replace(situation.old)}.`
    case 'old-cluster':
      return (
        `${situation.old.join(', ')} run ${problem}. Either roll to ${baseline.version} first, with the ${tool} of commit ${baseline.commit}, ` +
        `or upgrade with a stop: ${stop}. Both need the steps in docs/operations/upgrade.md#from-an-older-release.`
      )
    // Stryker disable next-line ConditionalExpression: the types rule this case out
    default:
      return unreachable(situation)
  }
}
