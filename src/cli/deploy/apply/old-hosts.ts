// Gathers the facts of a run for `admin/old-releases.ts`, and words its findings.
import {
  baseline,
  classifyRoll,
  isOldRelease,
  type NodeEvidence,
  type Remedies,
  rollRefusal,
  type RollSituation,
  unknownNodes,
} from '../../../admin/old-releases.ts'
import { assert } from '../../../base/assert.ts'
import type { ApplyFlags } from './flags.ts'
import type { JournalState } from './journal.ts'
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
  const remedies: Remedies = {
    tool: 'command',
    stop: stopRemedy(flags, nodes, situation),
    replace: (name) => replaceRemedy(flags, plan, name),
  }
  const refusal = rollRefusal(situation, remedies)
  const old = situation.kind === 'stop' ? situation.old : []
  const stopped = plan.steps.filter((it) => old.includes(it.node.host))
  assert(stopped.length === old.length, 'a stop includes every old node')
  const unknown = plan.steps.some((it) => it.release !== null && it.action !== 'install') ? unknownNodes(nodes) : []
  const warnings = unknown.map(
    (name) => `The release of ${name} is unknown. If it is before ${baseline.version}, keep that node stopped until a run has upgraded it.`,
  )
  if (old.length > 0) warnings.push(`${old.join(', ')} stop before any node starts.`)
  const replaced = plan.steps.filter((it) => stopped.includes(it) || replacesOldRelease(it)).map((it) => it.node.host)
  if (replaced.length > 0)
    warnings.push(
      `This run replaces a release before ${baseline.version} on ${replaced.join(', ')}, and there is no rollback. ` +
        'First take the steps in docs/operations/upgrade.md#steps-for-stored-data.',
    )
  return { refusals: refusal === null ? [] : [refusal], warnings, stopped }
}

/** Only for advice, so the release's name is enough. The rollback itself reads the archive. */
export function wouldRollBackToOldRelease({ changes }: JournalState): boolean {
  return isOldRelease(changes.at(-1)?.undo.release?.name.replace(/^odradek-/, '') ?? '')
}

function replacesOldRelease({ action, release, state }: SurveyedStep): boolean {
  return action !== 'install' && release !== null && isOldRelease(state.installedVersion ?? '')
}

/** A run stops only the nodes that it starts again. */
function stopRemedy(flags: ApplyFlags, nodes: readonly NodeEvidence[], situation: RollSituation): string {
  const old = situation.kind === 'old-cluster' ? situation.old : []
  const outside = nodes.filter((it) => old.includes(it.name) && !it.isStarted).map((it) => it.name)
  if (outside.length === 0) return 'pass --all-at-once'
  const them = outside.length === 1 ? 'it' : 'them'
  const remedy = `this run leaves out ${outside.join(', ')}, so let the run reach ${them}, or stop ${them} yourself`
  return flags.allAtOnce === true ? remedy : `${remedy}, and pass --all-at-once`
}

function replaceRemedy(flags: ApplyFlags, { reached, view }: Survey, name: string): string {
  const step = reached.find((it) => it.node.host === name)
  if (step === undefined) return 'let the run reach it, stop it, or upgrade it by hand'
  // A stopped node may not start beside the old one, so waiting would not make the old one safe to stop.
  const isNeeded = view === null || (view.stopObstacles(step.node.id).length > 0 && reached.some((it) => it.action === 'start'))
  if (!isNeeded) return `upgrade it alone with --host ${name}`
  return `upgrade with a stop, because too few nodes run for a roll: pass --all-at-once${flags.host === undefined ? '' : ' without --host'}`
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
