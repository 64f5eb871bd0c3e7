// Finds the reasons to refuse a planned run, or to warn about it. It changes nothing.
import { ownSupport, type Support } from '../../../admin/release-support.ts'
import { downtimeRefusal } from '../../../admin/setting-preview.ts'
import { listenerOverride } from '../../../config/broker-configs.ts'
import { clusterWideSettings } from '../../../config/cluster-wide.ts'
import { dataSettingKeys } from '../../../config/data-settings.ts'
import { restoredParts } from '../history.ts'
import { configName } from '../host-folder.ts'
import { requestedValues } from '../intent.ts'
import { diffSettings, settingsOf } from '../merge-settings.ts'
import { changeSummary } from './display.ts'
import type { ApplyFlags } from './flags.ts'
import { checkSettings } from './goal.ts'
import { checkHost, editRemedy } from './host-checks.ts'
import type { JournalState } from './journal.ts'
import type { AppliedCluster } from './live-cluster.ts'
import { wouldRollBackToOldRelease } from './old-hosts.ts'
import { supportOf } from '../hosts/packed-release.ts'
import { type Findings, isNewer } from './plan.ts'
import type { Survey } from './survey.ts'

interface Check extends Survey, Findings {
  readonly warnings: string[]
  readonly flags: ApplyFlags
  readonly journal: JournalState
  readonly cluster: AppliedCluster
}

/** @throws StartProblem if a setting is invalid */
export async function checkPlan(flags: ApplyFlags, plan: Survey, journal: JournalState, cluster: AppliedCluster): Promise<Findings> {
  const { goal, steps } = plan
  const check: Check = { ...plan, flags, journal, cluster, refusals: [], warnings: [...plan.warnings] }
  const { refusals, warnings } = check
  const support = goal.archive !== null && steps.some((it) => it.release !== null) ? await supportOf(goal.archive) : null
  warnings.push(...settingWarnings(flags, plan, support))
  for (const step of plan.reached) {
    const found = checkHost(flags, plan, journal, step)
    refusals.push(...found.refusals)
    warnings.push(...found.warnings)
  }
  await checkDefaults(check)
  if (!acceptsDowntime(flags)) await checkRestarts(check)
  checkMembers(check)
  checkAbsentHosts(check)
  checkDynamicSettings(check)
  if (support !== null && steps.some((it) => it.release !== null && it.action !== 'install')) await checkRelease(check, support)
  warnings.push(...historyWarnings(flags, plan, journal), ...restartWarnings(flags, plan))
  if (journal.failure !== null && flags.rollback !== true) {
    const undo = wouldRollBackToOldRelease(journal) ? '' : ', and "odradek deploy rollback" undoes it'
    warnings.push(`The last change failed${undo}. ${journal.failure}`)
  }
  return { refusals: [...new Set(refusals)], warnings: [...new Set(warnings)] }
}

/** `support` is that of a release which the run installs. @throws StartProblem if a setting is invalid */
function settingWarnings(flags: ApplyFlags, { goal, reached }: Survey, support: Support | null): readonly string[] {
  // A newer release can have a key that this program takes for a typing mistake, and a rollback can restore an old mistake.
  const isChecked = (name: string) => flags.rollback !== true && (ownSupport.keys.includes(name) || support?.keys.includes(name) !== true)
  const changedOn = (host: string, config: string): string[] =>
    reached
      .filter((it) => it.node.host === host)
      .flatMap(({ state }) => diffSettings(state.files[configName] ?? '', config).map((it) => it.name))
      .filter(isChecked)
  return checkSettings(flags, goal, changedOn)
}

function historyWarnings(flags: ApplyFlags, plan: Survey, journal: JournalState): readonly string[] {
  const warnings = undoneChanges(flags, plan, journal).map(
    ({ at, by, parts }) =>
      `This undoes the change of ${parts.join(', ')} by ${by} at ${at}. If you did not revert that, ${flags.cluster} is outdated.`,
  )
  const last = journal.changes.at(-1)
  if (plan.undo !== null && last?.isRolledBack === true) {
    const repeated = changeSummary(plan.goal, plan.undo).filter((line) => last.summary.includes(line))
    warnings.push(...repeated.map((line) => `This repeats a change that was rolled back (${line}).`))
  }
  for (const id of journal.drained) warnings.push(`An earlier run left broker ${id} in maintenance. Applying ends that.`)
  return warnings
}

function restartWarnings(flags: ApplyFlags, { view, steps }: Survey): readonly string[] {
  if (flags.allAtOnce === true) return ['The nodes restart together, without a check. Clients may fail until they are back.']
  if (view !== null || !steps.some((it) => it.action === 'restart')) return []
  return ['The cluster is not available, so no running node is safe to stop yet. If it needs this change to work, pass --all-at-once.']
}

/** An outdated copy of the directory looks like a revert in git. */
function undoneChanges(flags: ApplyFlags, { goal, undo }: Survey, { changes }: JournalState) {
  const named = new Set([...requestedValues(flags).keys(), ...(flags.archive === undefined ? [] : ['the release'])])
  return changes.toReversed().flatMap(({ at, by, undo: earlier }) => {
    const parts = undo === null ? [] : restoredParts(goal.stored.description, goal.intent, undo, earlier).filter((it) => !named.has(it))
    for (const part of parts) named.add(part)
    return parts.length === 0 ? [] : { at, by, parts }
  })
}

function acceptsDowntime(flags: ApplyFlags): boolean {
  return flags.allowDowntime === true || flags.allAtOnce === true
}

/** The changes of cluster-wide values. Where a value is deleted, each broker ends with the value of its own file. */
async function checkDefaults({ flags, cluster, dynamic: { writes, deletions }, reached, refusals, warnings }: Check): Promise<void> {
  if (writes.length + deletions.length === 0) return
  // With eligible leader replicas, the controller refuses to delete min.insync.replicas (KIP-966).
  const problem = await cluster.validateDefaults([...writes, ...deletions.map((name) => ({ name, before: null, after: null }))])
  if (problem !== null) return void refusals.push(`${problem}.`)
  const deleted = clusterWideSettings.filter((it) => deletions.includes(it.name))
  const fallbacks = reached
    .filter((it) => it.node.roles.includes('broker'))
    .map(({ config }) => deleted.map(({ name, valueIn }) => ({ name, before: null, after: valueIn(settingsOf(config)) })))
  for (const fallback of new Map([[], ...fallbacks].map((it) => [JSON.stringify(it), it])).values()) {
    const findings = await cluster.previewDefaults([...writes, ...fallback])
    const refused = acceptsDowntime(flags) ? [] : findings.filter((it) => it.kind === 'stops-writes' || it.kind === 'unknown')
    const stop = downtimeRefusal(refused, 'pass --allow-downtime')
    if (stop !== null) refusals.push(stop)
    refusals.push(...refused.filter((it) => it.kind === 'unknown').map((it) => `${it.message} --allow-downtime accepts that.`))
    warnings.push(...findings.filter((it) => !refused.includes(it)).map((it) => it.message))
  }
}

/** A new min.insync.replicas takes effect on all brokers before the roll. */
async function checkRestarts({ cluster, dynamic, steps, view, refusals }: Check): Promise<void> {
  const restarts = steps.filter((it) => it.action === 'restart')
  const minIsr = dynamic.writes.find((it) => it.name === 'min.insync.replicas')?.after
  const forecast = minIsr === undefined || restarts.length === 0 ? null : await cluster.forecastRoll(Number(minIsr))
  const cause = forecast === null ? '' : ` with min.insync.replicas=${minIsr}`
  if (typeof forecast === 'string')
    return void refusals.push(`Cannot check whether the nodes are safe to stop${cause}: ${forecast}. --allow-downtime accepts that.`)
  for (const { node } of restarts) {
    const obstacle = (forecast ?? view)?.stopObstacles(node.id).find((it) => it.isPermanent)
    if (obstacle !== undefined)
      refusals.push(
        `${node.host}: Node ${node.id} is never safe to stop${cause}. ${obstacle.message} To accept that during its restart, pass --allow-downtime.`,
      )
  }
}

/** An outdated list of nodes would start a replaced node, or leave a member out of an upgrade. */
function checkMembers({ flags, goal, journal: { members }, view, refusals, warnings }: Check): void {
  const { nodes, removedNodes = [] } = goal.stored.description
  const remedy = 'Use the current cluster.json, or update this one with "odradek recover directory --from HOST".'
  for (const { id, host, directoryId } of nodes)
    if (members[id]?.slice(0, -1).includes(directoryId)) refusals.push(`${host}: node ${id} has been replaced. ${remedy}`)
  for (const id of view?.members ?? Object.keys(members).map(Number)) {
    if ([...nodes, ...removedNodes].some((it) => it.id === id)) continue
    if (view === null || !(id in members)) warnings.push(`Node ${id} is not in ${flags.cluster}, so this run leaves it out.`)
    else refusals.push(`Node ${id} is a member, but is not in ${flags.cluster}. ${remedy} To remove it, run "odradek node remove ${id}".`)
  }
}

function checkAbsentHosts({ flags, goal, journal, steps, others, reached, undo, view, refusals }: Check): void {
  const away = goal.stored.description.nodes.filter(({ id }) => !reached.some((it) => it.node.id === id))
  const voters = away.filter((it) => it.isInitialVoter).map((it) => it.host)
  if (view === null && voters.length > 0 && steps.some((it) => it.action === 'install' && it.node.isInitialVoter))
    refusals.push(
      `A new cluster needs all its hosts, and ${voters.join(', ')} did not respond. If a name is wrong, delete ${flags.cluster} and run "odradek deploy init" again.`,
    )
  const down = [...away, ...others.filter((it) => it.action === 'start').map((it) => it.node)]
  const brokers = down.filter((it) => it.roles.includes('broker') && view?.members.includes(it.id) !== false).map((it) => it.host)
  // A change that is under way has already made the brokers differ, so it may be finished or undone.
  const isNew = (name: string) => (flags.rollback === true ? !journal.isUnfinished : undo?.settings[name] !== undefined)
  for (const { settings, liveKeys } of brokers.length > 0 ? steps : [])
    for (const { name } of settings.filter((it) => dataSettingKeys.includes(it.name) && !liveKeys.includes(it.name) && isNew(it.name)))
      refusals.push(
        `${name} deletes or protects data, and ${brokers.join(', ')} would return with the old value. First bring back, replace or remove that host.`,
      )
}

function checkDynamicSettings({ flags, dynamic, live, refusals, warnings }: Check): void {
  for (const { name, isConflict } of flags.keepEdits === true || flags.discardEdits === true ? [] : dynamic.edits) {
    const findings = isConflict ? refusals : warnings
    findings.push(`${name} was changed with "odradek config set --cluster" or "apply -f", which overrides the files. ${editRemedy(flags)}`)
  }
  const until = live === null ? 'the cluster responds again' : 'all hosts have the change'
  for (const name of dynamic.postponed) warnings.push(`${name} keeps its value in the metadata log until ${until}.`)
}

async function checkRelease({ flags, cluster, journal, steps, view, refusals, warnings }: Check, support: Support): Promise<void> {
  const lacking = ownSupport.keys.filter((it) => !support.keys.includes(it))
  // The intent decides on the values that a run has written.
  const found = view === null ? 'it is not available' : await cluster.checkRelease(support, Object.keys(journal.written))
  const obstacles = flags.skipReleaseCheck === true ? warnings : refusals
  const names = new Set(steps.flatMap((it) => [...settingsOf(it.config).keys()]))
  for (const name of [...names].filter((it) => lacking.includes(listenerOverride(it)?.name ?? it)))
    obstacles.push(`The target release lacks ${name}. Remove that setting.`)
  if (typeof found !== 'string') obstacles.push(...found)
  else if (lacking.length > 0 && steps.some(({ release, state }) => release && state.release && !isNewer(release, state.release))) {
    // --all-at-once is the way to repair a cluster that is down.
    const findings = flags.allAtOnce === true ? warnings : obstacles
    findings.push(
      `Cannot check whether the cluster uses something that the target release lacks: ${found}. --skip-release-check accepts that.`,
    )
  }
}
