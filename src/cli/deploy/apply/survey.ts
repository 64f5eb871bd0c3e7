// Plans a run for all hosts and for the metadata log. It changes nothing.
import type { ClusterDefaults } from '../../../admin/broker-settings.ts'
import type { Drift } from '../../../admin/drift.ts'
import type { NodeDescription } from '../description.ts'
import { type DynamicPlan, planDynamicSettings } from '../dynamic-settings.ts'
import { type Undo, undoOf, withHostValues } from '../history.ts'
import { configName, controllerListKey, manifestName } from '../host-folder.ts'
import { appliedName } from '../installed-settings.ts'
import { configOf, type Intent, storedFiles, withFlags } from '../intent.ts'
import { type SettingChange, settingsOf, valuesAfter, withSettings } from '../merge-settings.ts'
import { findDrift } from './drift.ts'
import type { ApplyFlags } from './flags.ts'
import { baselineOf, type Goal } from './goal.ts'
import type { Host, HostFiles, HostState, Session } from '../hosts/host.ts'
import type { JournalState } from './journal.ts'
import type { AppliedCluster } from './live-cluster.ts'
import { holds, hostEdits, planHost, planInstall } from './plan.ts'
import { withReleaseDefaults } from './release-change.ts'
import { requestRestarts } from './restart-requests.ts'
import type { ClusterView, Step } from './roll.ts'

export interface SurveyedStep extends Step {
  readonly config: string
  readonly edits: readonly SettingChange[]
  /** The TLS files and the manifest of the host's folder, which a checkout lacks. */
  readonly folder: HostFiles
}

export interface Survey {
  /** With the edits of `--keep-edits`. */
  readonly goal: Goal
  /** Null if the cluster is down. */
  readonly view: ClusterView | null
  /** Null if the cluster is down, or does not return its settings. */
  readonly live: ClusterDefaults | null
  readonly steps: readonly SurveyedStep[]
  /** The plans of the reached hosts that this run leaves alone. */
  readonly others: readonly SurveyedStep[]
  /** `steps` and `others`. */
  readonly reached: readonly SurveyedStep[]
  readonly dynamic: DynamicPlan
  /** Null if the run makes no new change of the release or the settings. */
  readonly undo: Undo | null
  /** The hosts of removed nodes whose service still runs, or would start at boot. */
  readonly retired: readonly Host[]
  readonly restarts: JournalState['restarts']
  readonly warnings: readonly string[]
  readonly drift: readonly Drift[]
}

export async function survey(
  flags: ApplyFlags,
  given: Goal,
  journal: JournalState,
  sessions: readonly Session[],
  cluster: AppliedCluster,
): Promise<Survey> {
  const { description, initialConfigOf } = given.stored
  const isSelected = (host: string): boolean => flags.host?.includes(host) ?? true
  const selected = sessions.filter((it) => isSelected(it.host.name))
  const isRunning = sessions.some(({ state }) => state.process !== null && description.nodes.some((it) => holds(state, it)))
  const observed = isRunning ? await cluster.observe() : null
  const view = observed?.controller === null ? null : observed
  const live = view && (await cluster.readDefaults())
  const changedKeys = journal.isUnfinished ? journal.changes.flatMap((it) => Object.keys(it.undo.settings)) : []
  const hostsFor = (intent: Intent) =>
    description.nodes.map((described) => {
      const session = sessions.find((it) => it.host.name === described.host)
      const state = session !== undefined && holds(session.state, described) && session.state.hasUnit ? session.state : null
      const node = withFinishedJoin(described, state, journal, view)
      const [plain, initialConfig] = [configOf(description, intent, node), initialConfigOf(node)]
      const edits = state === null ? [] : hostEdits({ config: plain, initialConfig }, state)
      const config = flags.discardEdits === true && isSelected(node.host) ? plain : withSettings(plain, valuesAfter(edits))
      const installed = state && {
        applied: settingsOf(state.files[appliedName] ?? initialConfig),
        running: settingsOf(state.process?.settings ?? state.files[configName] ?? ''),
      }
      const [intended, missedKeys] = [settingsOf(config), session === undefined ? changedKeys : []]
      return { node, session, config, initialConfig, edits, installed, intended, missedKeys, isSelected: isSelected(node.host) }
    })
  const dynamicFor = (intent: Intent) =>
    planDynamicSettings(withReleaseDefaults(hostsFor(intent), intent, journal.written), live, journal.written, flags.discardEdits === true)
  const keep = (goal: Goal, edit: (intent: Intent) => Intent): Goal =>
    flags.keepEdits === true ? { ...goal, before: edit(goal.before), after: edit(goal.after), intent: edit(goal.intent) } : goal

  let goal = given
  const { edits: dynamicEdits } = dynamicFor(given.intent)
  for (const { name, keys, after } of dynamicEdits)
    goal = keep(goal, (it) => withFlags(description, it, { set: [`${name}=${after}`], unset: keys.filter((key) => key !== name) }).intent)
  const [hosts, dynamic] = [hostsFor(goal.intent), { ...dynamicFor(goal.intent), edits: dynamicEdits }]
  for (const { node, edits } of hosts.filter((it) => it.isSelected))
    goal = keep(goal, (it) => withHostValues(description, it, node.host, Object.fromEntries(valuesAfter(edits))))

  const running = selected.flatMap(({ host, state }) => (state.process === null ? [] : [[host.name, state.process.id] as const]))
  const { restarts, done } = requestRestarts(journal.restarts, new Map(flags.restart === true ? running : []), cluster.wallTime())
  const common = { release: goal.intent.release, liveKeys: [controllerListKey, ...dynamic.coveredKeys] }
  const reached = hosts.flatMap(({ node, session, installed, config, initialConfig, edits }) => {
    if (session === undefined) return []
    const folder = storedFiles(flags.cluster, node)
    const { [manifestName]: _manifest, ...tlsFiles } = folder
    const target = { ...common, node, config, initialConfig, tlsFiles, outdatedProcess: restarts[node.host]?.processId ?? null }
    return { ...(installed === null ? planInstall : planHost)(target, session.state), host: session.host, config, edits, folder }
  })
  const warnings = [...goal.warnings]
  const steps = reached.filter((step) => {
    if (!isSelected(step.node.host)) return false
    const reason = step.action === 'start' && view !== null ? reasonToStayDown(flags, step, view) : null
    if (reason !== null) warnings.push(`${step.node.host} is skipped, because node ${step.node.id} ${reason}`)
    return reason === null
  })
  const skipped = steps.filter((it) => it.action !== 'restart' && done.includes(it.node.host)).map((it) => it.node.host)
  if (skipped.length > 0)
    warnings.push(
      `This run continues an unfinished restart, which is done on ${skipped.join(', ')}. For a new restart, repeat the command afterwards.`,
    )
  const others = reached.filter((it) => !steps.includes(it))
  // An edit that stays on its host is not part of the change.
  const intended = others.reduce(
    (intent, it) => withHostValues(description, intent, it.node.host, Object.fromEntries(valuesAfter(it.edits))),
    goal.intent,
  )
  const baseline = { ...baselineOf(description, journal, sessions, configName), overrides: dynamic.replaced }
  const undo = flags.rollback === true ? null : undoOf(description, intended, baseline)
  const retired = retiredHosts(goal, selected, observed, warnings)
  return { goal, view, live, steps, others, reached, dynamic, undo, restarts, warnings, retired, drift: findDrift(goal, steps, live) }
}

/** A run does not write the end of a join into the directory. A readmitted node joins again with its old disk. */
function withFinishedJoin(
  node: NodeDescription,
  state: HostState | null,
  { members }: JournalState,
  view: ClusterView | null,
): NodeDescription {
  const isReadmitted = state !== null && view?.members.includes(node.id) === false
  return members[node.id]?.includes(node.directoryId) === true && !isReadmitted ? { ...node, isJoining: false } : node
}

function reasonToStayDown(flags: ApplyFlags, { node, state }: Step, { members, held }: ClusterView): string | null {
  if (node.isJoining !== true && !members.includes(node.id))
    return `is stopped and is no member of the cluster. If it was removed, record that with "odradek node remove ${node.id}".`
  const isUnderRepair = held.includes(node.id) && !state.isEnabled && flags.host === undefined
  return isUnderRepair ? `is disabled and in maintenance. To update and start it, pass --host ${node.host}.` : null
}

/** A node can be readmitted without this directory, and then holds replicas again. */
function retiredHosts({ stored }: Goal, sessions: readonly Session[], view: ClusterView | null, warnings: string[]): Host[] {
  const { nodes, removedNodes = [] } = stored.description
  return sessions.flatMap(({ host, state }) => {
    const id = removedNodes.find((it) => holds(state, it))?.id
    if (id === undefined || (!state.isEnabled && state.process === null)) return []
    if (nodes.some((it) => it.id === id) || view?.members.includes(id) !== true) return host
    warnings.push(
      `${host.name} is skipped, because the removed node ${id} is a member of the cluster again. Run "odradek node readmit ${id}" or "odradek node remove ${id}".`,
    )
    return []
  })
}
