// Carries out a confirmed plan: check on every host, record the intent, write the metadata log and the files, roll.
// The intent is recorded before the first change of a node, so a run without flags continues an interrupted one.
import { hostname } from 'node:os'
import { isDeepStrictEqual } from 'node:util'
import { clusterWideSettings } from '../../../config/cluster-wide.ts'
import { CommandError, type Context } from '../../cluster/context.ts'
import { deploymentLine, withClusterLock } from '../../cluster/deployment.ts'
import { descriptionPathOf } from '../cluster-directory.ts'
import { jsonText, type NodeDescription } from '../description.ts'
import { manifestName } from '../host-folder.ts'
import { appliedName } from '../installed-settings.ts'
import { installFiles, type LocalParts, readIntent, writeIntent } from '../intent.ts'
import type { SettingChange } from '../merge-settings.ts'
import { restoresWithdrawnCa } from '../revisions.ts'
import type { ApplyFlags } from './flags.ts'
import { changeSummary } from './display.ts'
import type { Goal } from './goal.ts'
import { HostError, type HostFiles } from '../hosts/host.ts'
import { changesMax, type Journal, type JournalState } from './journal.ts'
import type { AppliedCluster } from './live-cluster.ts'
import { wouldRollBackToOldRelease } from './old-hosts.ts'
import { manifestIn } from './plan.ts'
import { checkUnedited, Roll } from './roll.ts'
import type { Survey, SurveyedStep } from './survey.ts'

export interface Run {
  readonly context: Context
  readonly flags: ApplyFlags
  readonly journal: Journal
  readonly cluster: AppliedCluster
}

export function refuse(context: Context, reasons: readonly string[]): void {
  for (const reason of reasons) context.note(reason)
  if (reasons.length > 0) throw new CommandError('Nothing was changed.')
}

/** The nodes of `stopped` stop before any node starts. */
export async function execute(run: Run, plan: Survey, stopped: readonly SurveyedStep[]): Promise<void> {
  const { context, flags, journal, cluster } = run
  const { goal, steps, others } = plan
  const { nodes } = goal.stored.description
  const before = journal.state
  const checked = await checkHosts(run, plan)
  const unrecorded = steps.filter((it) => it.action !== 'install' && !(appliedName in it.state.files))
  const bases = unrecorded.map((it) => [it.host, goal.stored.initialConfigOf(it.node)] as const)
  const isSaved =
    !isDeepStrictEqual(goal.before, goal.after) || (flags.keepEdits === true && [plan.dynamic, ...steps].some((it) => it.edits.length > 0))
  const local = isSaved ? await writeDirectory(context, flags, goal, before.local) : goal.stored.local
  if (isSaved) context.note(`Saved the change in ${descriptionPathOf(flags.cluster)}. If that file is in git, commit it.`)
  const known = plan.reached.filter(({ node }) => node.isJoining !== true && plan.view?.members.includes(node.id))
  await journal.update({
    ...withChange(run, plan),
    intent: goal.intent,
    local,
    restarts: plan.restarts,
    written: plan.dynamic.written,
    members: withMembers(run, plan, known),
  })
  try {
    await writeDefaults(run, plan.dynamic.writes)
    for (const host of plan.retired) await host.disable()
    // Release 0.5.0 records no base, so a later commit would look like an edit on the host.
    for (const [host, base] of bases) await host.writeFiles({ [appliedName]: base })
    if (stopped.length > 0) context.note(`Stopping ${stopped.map((it) => it.node.host).join(', ')}.`)
    await Promise.all(stopped.map((it) => it.host.stop()))
    for (const [step, files] of checked) await writeFiles(context, goal, step, files)
    // The first voters wait for all others.
    const awaited = steps.filter((it) => steps.length === nodes.length || it.action !== 'install' || !it.node.isInitialVoter)
    // A crash of a host that got the change in an earlier run also stops this one.
    const updated = others.filter(
      (it) => it.action !== 'restart' && it.action !== 'install' && it.release === null && it.settings.length === 0,
    )
    const watched = updated.map((it) => ({ ...it, action: 'none' as const }))
    const { failures, hasChanged } = await new Roll(cluster, journal, context, flags).run([...awaited, ...watched])
    if (failures.length > 0) throw await failureOf(run, plan, failures.join(' '), isSaved && !hasChanged ? before : null)
    const isFinished = steps.length + others.filter((it) => it.action === 'none').length === nodes.length
    const restarts = Object.fromEntries(Object.entries(plan.restarts).filter(([host]) => !steps.some((it) => it.node.host === host)))
    const members = withMembers(run, plan, awaited)
    await journal.update({ members, restarts, ...(isFinished && { restarts: {}, updated: {}, isUnfinished: false, failure: null }) })
  } finally {
    // This also ends the drains of a run that was killed.
    for (const id of journal.state.drained) {
      const problem = await cluster.undrain(id)
      if (problem !== null) context.note(`Broker ${id} may stay in maintenance until the next run: ${problem}.`)
    }
  }
}

/** The journal knows a value before the cluster has it, so no later run takes it for an operator's edit. */
export async function writeDefaults({ journal, cluster }: Run, changes: readonly SettingChange[]): Promise<void> {
  if (changes.length === 0) return
  const record = (valuesOf: (change: SettingChange) => readonly (string | null)[]) => {
    const entries = changes.map((it) => [it.name, valuesOf(it).filter((value) => value !== null)] as const)
    return journal.update({ written: { ...journal.state.written, ...Object.fromEntries(entries) } })
  }
  await record((it) => [...(journal.state.written[it.name] ?? []), it.after])
  await cluster.writeDefaults(changes)
  await record((it) => [it.after])
}

export function writeDirectory(context: Context, flags: ApplyFlags, goal: Goal, kept: LocalParts | null): Promise<LocalParts> {
  const { stored, after, archive } = goal
  return withClusterLock(context, flags, () => {
    if (!isDeepStrictEqual(readIntent(flags.cluster, kept, flags).intent, stored.intent))
      throw new CommandError(`${flags.cluster} was edited during this run, and stays as it is. Run the command again.`)
    return writeIntent(flags.cluster, after, kept, archive !== null && archive.digest === after.release?.digest ? archive.bytes : null)
  })
}

/** Returns the files that each changing host has accepted. */
export async function checkHosts({ context, flags }: Run, plan: Survey): Promise<ReadonlyMap<SurveyedStep, HostFiles>> {
  const { archive, stored } = plan.goal
  const steps = plan.steps.filter((it) => it.action !== 'none')
  const keysOf = (it: SurveyedStep) => (it.action === 'install' ? installFiles(flags.cluster, stored.description, it.node) : it.tlsFiles)
  const checked = new Map(steps.map((it) => [it, { ...keysOf(it), ...it.configFiles }]))
  if (steps.length > 0) context.note(`Checking the release and the settings on ${steps.map((it) => it.node.host).join(', ')}.`)
  const check = async ([{ host, release, action }, files]: [SurveyedStep, HostFiles]): Promise<string[]> => {
    const isWithdrawnOn = ({ state }: SurveyedStep) => restoresWithdrawnCa(files['ca.pem'] ?? '', state.files['ca.pem'] ?? '')
    if (action === 'install' && plan.reached.some(isWithdrawnOn))
      return [`${host.name}: ${flags.cluster} has a CA that the other hosts no longer trust. Use the current cluster directory.`]
    try {
      if (release !== null && archive !== null) await host.stage(archive)
      return (await host.check({ release, files })).map((it) => `${host.name}: ${it}`)
    } catch (error) {
      if (error instanceof HostError) return [error.message]
      throw error
    }
  }
  refuse(context, (await Promise.all([...checked].map(check))).flat())
  return checked
}

function withChange({ context, flags, journal, cluster }: Run, plan: Survey): Partial<JournalState> {
  const { changes, failure, intent, isUnfinished } = journal.state
  const last = changes.at(-1)
  // The revert of a commit that no host has kept is no new change.
  const isReverted = isUnfinished && plan.undo === null && last !== undefined && changeSummary(plan.goal, last.undo).length === 0
  if (last !== undefined && (flags.rollback === true || isReverted))
    return { changes: changes.with(-1, { ...last, isRolledBack: true }), isUnfinished: true, failure: null }
  if (plan.undo === null) return {}
  // A rollback must not return to a value that has failed. Release 0.6.0 recorded no intent, so its unfinished change continues too.
  const failed = failure !== null || (isUnfinished && intent === null) ? last?.undo : undefined
  // A value in the metadata log was in effect, although the roll failed.
  const liveKeys = clusterWideSettings.flatMap((it) => (journal.state.written[it.name]?.length ? it.keys : []))
  const earlier = Object.entries(failed?.settings ?? {}).filter(([name]) => plan.undo?.settings[name] && !liveKeys.includes(name))
  const settings = { ...plan.undo.settings, ...Object.fromEntries(earlier) }
  const undo = { settings, release: plan.undo.release && (failed?.release ?? plan.undo.release) }
  const { USER, USERNAME } = context.terminal.env
  const by = [USER ?? USERNAME ?? [], hostname()].flat().join('@')
  const summary = changeSummary(plan.goal, plan.undo)
  const change = { at: new Date(cluster.wallTime()).toISOString(), by, summary, undo, isRolledBack: false }
  return { changes: [...changes, change].slice(-changesMax), isUnfinished: true, failure: null }
}

function withMembers({ journal }: Run, { goal }: Survey, steps: readonly { readonly node: NodeDescription }[]): JournalState['members'] {
  const members = new Map(Object.entries(journal.state.members))
  const { nodes, removedNodes = [] } = goal.stored.description
  for (const { id } of removedNodes) if (!nodes.some((it) => it.id === id)) members.delete(String(id))
  for (const { node } of steps) members.set(String(node.id), [...new Set([...(members.get(String(node.id)) ?? []), node.directoryId])])
  return Object.fromEntries(members)
}

async function writeFiles(context: Context, { archive }: Goal, step: SurveyedStep, checked: HostFiles): Promise<void> {
  const { host, node, action, tlsFiles, configFiles } = step
  context.signal.throwIfAborted()
  if (action === 'install') {
    context.note(`${node.host}: installing node ${node.id}.`)
    return host.install(checked, archive)
  }
  const keepsRunning = action === 'update' || action === 'await'
  if (keepsRunning) await checkUnedited(step)
  // Keys come with their revision, so that no older folder can replace them.
  const manifest = Object.keys(tlsFiles).length === 0 ? null : manifestIn(step.folder, node)
  const keys = manifest && { ...tlsFiles, [manifestName]: jsonText({ ...manifest, credentials: [] }) }
  await host.writeFiles({ ...keys, ...(keepsRunning && configFiles) })
  if (keepsRunning && !step.state.isEnabled) await host.enable()
  if (action === 'update') context.note(`${node.host}: updated the files.`)
}

/** `before` is given if the flags have changed the directory, and no node runs with that change. The change is then withdrawn. */
async function failureOf(
  { context, flags, journal }: Run,
  plan: Survey,
  failure: string,
  before: JournalState | null,
): Promise<CommandError> {
  const stopped = `${failure} The roll has stopped`
  if (plan.steps.some((it) => it.action === 'install' && it.node.isInitialVoter && manifestIn(it.state.files, it.node) === null))
    return new CommandError(
      `${stopped}. Run the command again to continue; after correcting a setting, add --all-at-once. To start over, run "odradek deploy uninstall".`,
    )
  if (flags.rollback === true || !journal.state.isUnfinished) return new CommandError(`${stopped}. Run the command again to continue.`)
  // A host that was edited to the new value has recorded it as applied. A later run would remove a withdrawn value there unasked.
  const isInUse = plan.dynamic.writes.length > 0 || plan.steps.some((it) => it.action === 'update' && appliedName in it.configFiles)
  const { goal } = plan
  if (before !== null && !before.isUnfinished && !isInUse && !isDeepStrictEqual(goal.before, goal.after)) {
    const restored = { ...goal, stored: { ...goal.stored, intent: goal.after }, after: goal.before, archive: goal.storedArchive }
    const local = await writeDirectory(context, flags, restored, journal.state.local)
    await journal.update({ ...before, local, drained: journal.state.drained })
    return new CommandError(`${stopped}. Neither a node nor the cluster directory keeps the change, so it needs no rollback.`)
  }
  await journal.update({ failure })
  const undo = wouldRollBackToOldRelease(journal.state) ? '' : `, or undo it with "${deploymentLine(flags, 'deploy rollback')}"`
  const remedy = `Try again with "${deploymentLine(flags, 'deploy')}"${undo}.`
  return new CommandError(`${stopped}, and the cluster directory still holds the change. ${remedy}`)
}
