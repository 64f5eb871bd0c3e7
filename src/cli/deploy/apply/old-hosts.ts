// Gathers the facts of a run for `admin/old-releases.ts`, and words its findings.
import { baseline, classifyRoll, type NodeEvidence, type Remedies, rollRefusal, unknownNodes } from '../../../admin/old-releases.ts'
import { assert } from '../../../base/assert.ts'
import type { ApplyFlags } from './flags.ts'
import type { AppliedCluster } from './live-cluster.ts'
import type { Findings } from './plan.ts'
import type { Survey, SurveyedStep } from './survey.ts'

export interface OldHosts extends Findings {
  /** These must stop before any node starts. */
  readonly stopped: readonly SurveyedStep[]
}

export async function checkOldHosts(flags: ApplyFlags, plan: Survey, cluster: AppliedCluster): Promise<OldHosts> {
  const nodes = await evidenceOf(plan, cluster)
  const situation = classifyRoll({ nodes, acceptsStop: flags.allAtOnce === true })
  const isReached = (name: string): boolean => plan.reached.some((it) => it.node.host === name)
  const remedies: Remedies = {
    tool: 'command',
    stop: 'pass --all-at-once',
    replace: (name) => (isReached(name) ? `upgrade it alone with --host ${name}` : 'stop it, or upgrade it by hand'),
  }
  const refusal = rollRefusal(situation, remedies)
  const old = situation.kind === 'stop' ? situation.old : []
  const stopped = plan.steps.filter((it) => old.includes(it.node.host))
  assert(stopped.length === old.length, 'a stop includes every old node')
  const unknown = plan.steps.some((it) => it.release !== null && it.action !== 'install') ? unknownNodes(nodes) : []
  const warnings = unknown.map(
    (name) => `The release of ${name} is unknown. If it is before ${baseline.version}, keep that node stopped until a run has upgraded it.`,
  )
  if (old.length > 0) warnings.push(`${old.join(', ')} stop before any node starts, and cannot return to their release with this command.`)
  return { refusals: refusal === null ? [] : [refusal], warnings, stopped }
}

async function evidenceOf({ goal, view, steps, reached }: Survey, cluster: AppliedCluster): Promise<readonly NodeEvidence[]> {
  const started = steps.filter(({ action }) => action === 'install' || action === 'start' || action === 'restart')
  const reports = view === null || started.length === 0 ? null : await cluster.readReleases()
  const { nodes } = goal.stored.description
  const described = nodes.map(({ id, host }): NodeEvidence => {
    const state = reached.find((it) => it.node.id === id)?.state
    return {
      name: host,
      reported: reports?.get(id) ?? null,
      isDown: state?.process === null,
      installed: state?.runningVersion ?? null,
      isStarted: started.some((it) => it.node.id === id),
    }
  })
  const others = [...(reports ?? [])].filter(([id]) => !nodes.some((it) => it.id === id))
  return [
    ...described,
    ...others.map(([id, reported]) => ({ name: `Node ${id}`, reported, isDown: false, installed: null, isStarted: false })),
  ]
}
