// Plans a run for all hosts, and finds the reasons to refuse it. It changes nothing.
import { advertisedNameProblems } from '../advertised-names.ts'
import { type Manifest, type NodeDescription, parseManifest } from '../description.ts'
import type { Folder } from '../files.ts'
import { manifestName, tlsFileNames } from '../host-folder.ts'
import { adoptEdits, type IntendedFolder, type Intent } from '../intended-folders.ts'
import { type SettingChange, valuesAfter, withSettings } from '../merge-settings.ts'
import { replacementProblem } from '../revisions.ts'
import { withoutKey } from '../without-key.ts'
import { tombstoneName, uninstalledProblem } from '../uninstall/tombstone.ts'
import type { ApplyFlags } from './command.ts'
import { type Goal, previousArchivePath } from './goal.ts'
import type { Host, HostState } from './host.ts'
import type { JournalState } from './journal.ts'
import type { AppliedCluster } from './live-cluster.ts'
import { overrideWarnings } from './overrides.ts'
import { hostEdits, needsRestart, planHost, planInstall, settingRefusals } from './plan.ts'
import { requestRestarts } from './restart-requests.ts'
import { brokerRefusals, type ClusterView, type Step } from './roll.ts'

export interface Session {
  readonly host: Host
  readonly state: HostState
}

export interface SurveyedStep extends Step {
  readonly edits: readonly SettingChange[]
}

export interface Survey {
  readonly steps: readonly SurveyedStep[]
  /** The hosts of removed nodes whose service still runs, or would start at boot. */
  readonly retired: readonly Host[]
  readonly restarts: JournalState['restarts']
  readonly warnings: readonly string[]
  readonly refusals: readonly string[]
}

export async function survey(
  flags: ApplyFlags,
  goal: Goal,
  journal: JournalState,
  sessions: readonly Session[],
  cluster: AppliedCluster,
): Promise<Survey> {
  const selected = sessions.filter((it) => flags.host?.includes(it.host.name) ?? true)
  const running = selected.flatMap(({ host, state }) => (state.process === null ? [] : [[host.name, state.process.id] as const]))
  const { restarts, done } = requestRestarts(journal.restarts, new Map(flags.restart === true ? running : []), cluster.wallTime())
  const warnings = [...goal.intent.warnings]
  const refusals: string[] = []
  const planned: SurveyedStep[] = []
  for (const folder of goal.intent.folders) {
    const session = sessions.find((it) => it.host.name === folder.node.host)
    if (session === undefined) continue
    // A host outside --host can also prove that the directory is outdated.
    const problem = folderProblem(folder, session.state)
    if (problem !== null) refusals.push(`${folder.node.host}: ${problem}`)
    else if (selected.includes(session)) planned.push(stepOf(flags, goal, folder, session, restarts))
    if (selected.includes(session) && flags.discardEdits !== true) refusals.push(...certificateEdits(folder, session.state))
    const names = advertisedNameProblems(folder.config, (name) => folder.files[name]?.toString() ?? null)
    if (planned.some((it) => it.node === folder.node && it.action !== 'none'))
      refusals.push(...names.map((it) => `${folder.node.host}: ${it}`))
  }
  // New certificates need no connection, which expired ones would prevent.
  const needsView = planned.some((it) => it.action !== 'none' && it.action !== 'update') && sessions.some((it) => it.state.process !== null)
  const observed = needsView ? await cluster.observe() : null
  const view = observed?.controller === null ? null : observed
  const steps = planned.filter(({ node, action }) => {
    const isRemoved = action === 'start' && node.isJoining !== true && view?.members.includes(node.id) === false
    if (isRemoved)
      warnings.push(
        `${node.host} is skipped, because node ${node.id} is stopped and is no member of the cluster. If it was removed, record that with "odradek node remove ${node.id}".`,
      )
    return !isRemoved
  })
  for (const step of steps) refusals.push(...stepRefusals(flags, journal, step, view))
  for (const { message, defeatsChange } of steps.flatMap((it) => startProblems(goal, it))) {
    if (defeatsChange) refusals.push(message)
    else warnings.push(message)
  }
  const skipped = steps.filter((it) => it.action !== 'restart' && done.includes(it.node.host)).map((it) => it.node.host)
  if (skipped.length > 0)
    warnings.push(
      `This run continues an unfinished restart, which is done on ${skipped.join(', ')}. For a new restart, repeat the command afterwards.`,
    )
  if (view !== null) {
    warnings.push(...(await overrideWarnings(steps, cluster)))
    if (flags.rollback === true && steps.some((it) => it.release !== null))
      refusals.push(...(await featureRefusals(flags, journal, cluster)))
  } else if (flags.allAtOnce !== true && steps.some((it) => it.action === 'restart'))
    warnings.push(
      'The cluster is not available, so no running node is safe to stop yet. If it needs this change to work, pass --all-at-once.',
    )
  if (flags.allAtOnce === true) warnings.push('The nodes restart together, without a check. Clients may fail until they are back.')
  if (journal.failure !== null && flags.rollback !== true)
    warnings.push(`The last change failed, and --rollback undoes it. ${journal.failure}`)
  const retired = await retiredHosts(goal, selected, cluster, warnings)
  return { steps, retired, restarts, warnings, refusals }
}

/** A node can be readmitted without this directory, and then holds replicas again. */
async function retiredHosts({ intent }: Goal, sessions: readonly Session[], cluster: AppliedCluster, warnings: string[]): Promise<Host[]> {
  const { nodes, removedNodes = [] } = intent.cluster.description
  const hosts: Host[] = []
  for (const { host, state } of sessions) {
    const id = removedNodes.find((it) => holds(state, it))?.id
    if (id === undefined || (!state.isEnabled && state.process === null)) continue
    if (nodes.some((it) => it.id === id) || !(await cluster.observe()).members.includes(id)) hosts.push(host)
    else
      warnings.push(
        `${host.name} is skipped, because the removed node ${id} is a member of the cluster again. Run "odradek node readmit ${id}" or "odradek node remove ${id}".`,
      )
  }
  return hosts
}

export function withKeptEdits(flags: ApplyFlags, goal: Goal, steps: readonly SurveyedStep[]): Goal {
  if (flags.keepEdits !== true) return goal
  return { ...goal, intent: steps.reduce((intent: Intent, it) => adoptEdits(intent, it.node.host, it.edits), goal.intent) }
}

/** The parts of the intended state that the service would not use. */
function startProblems({ archive }: Goal, { node, state, release, settings }: Step): { message: string; defeatsChange: boolean }[] {
  if (state.startCommand === null) return []
  const { file, usesRelease, usesSettings } = state.startCommand
  const problem = (path: string, part: string, defeatsChange: boolean) => ({
    message: `${node.host}: ExecStart in ${file} does not name ${path}, so the node may ignore the cluster's ${part}. Correct that line, and add --restart.`,
    defeatsChange,
  })
  const changesRelease = release !== null || state.process?.hasCurrentRelease === false
  return [
    ...(usesRelease || archive === null ? [] : [problem('/opt/odradek/current/bin/odradek', 'release', changesRelease)]),
    ...(usesSettings ? [] : [problem('/etc/odradek/server.properties', 'settings', settings.some(needsRestart))]),
  ]
}

function stepOf(
  flags: ApplyFlags,
  goal: Goal,
  folder: IntendedFolder,
  { host, state }: Session,
  restarts: Survey['restarts'],
): SurveyedStep {
  const tlsFiles = Object.fromEntries(tlsFileNames.filter((it) => it in folder.files).map((it) => [it, String(folder.files[it])]))
  const release = goal.archive && { name: goal.archive.name, digest: goal.archive.digest }
  const target = { ...folder, tlsFiles, release, outdatedProcess: restarts[host.name]?.processId ?? null }
  if (!holds(state, folder.node) || !state.hasUnit) return { ...planInstall(target, state), host, edits: [] }
  const edits = hostEdits(folder, state)
  const config = flags.discardEdits === true ? folder.config : withSettings(folder.config, valuesAfter(edits))
  return { ...planHost({ ...target, config }, state), host, edits }
}

function manifestIn(files: Folder, { host }: NodeDescription): Manifest | null {
  const text = files[manifestName]
  return text === undefined ? null : parseManifest(`${manifestName} of ${host}`, text.toString())
}

function holds({ files }: HostState, node: NodeDescription): boolean {
  return manifestIn(files, node)?.directoryId === node.directoryId
}

function folderProblem({ node, files }: IntendedFolder, state: HostState): string | null {
  if (tombstoneName(node.directoryId) in state.files) return uninstalledProblem
  const [ours, theirs] = [manifestIn(files, node), manifestIn(state.files, node)]
  if (ours === null || theirs === null) return null
  if (ours.clusterId !== theirs.clusterId)
    return `The host belongs to cluster ${theirs.clusterId}, not to ${ours.clusterId}. If that cluster is not needed, delete it with "odradek uninstall".`
  const problem = replacementProblem(
    { manifest: ours, trusted: files['ca.pem']?.toString() ?? null },
    { manifest: theirs, trusted: state.files['ca.pem'] ?? null },
  )
  if (problem !== null) return problem.message
  return holds(state, node) || node.isJoining === true ? null : `The host has another installation, of node ${theirs.nodeId}.`
}

/** Each command that issues a certificate writes a new revision, so a difference within one revision was made by hand. */
function certificateEdits({ node, files }: IntendedFolder, state: HostState): string[] {
  if (manifestIn(files, node)?.writtenAt !== manifestIn(state.files, node)?.writtenAt) return []
  return tlsFileNames
    .filter((it) => it in files && it in state.files && withoutKey(String(files[it])) !== withoutKey(state.files[it] ?? ''))
    .map(
      (it) =>
        `${node.host}: ${it} was edited on the host or in its folder. Copy the host's file into the folder, or overwrite it with --discard-edits.`,
    )
}

function stepRefusals(flags: ApplyFlags, journal: JournalState, step: SurveyedStep, view: ClusterView | null): string[] {
  const { node, state, action, release, edits } = step
  const found = brokerRefusals(step, view)
  if (!state.hasSystemd) found.push("The host has no systemd. Copy the host's folder there, and run its install script.")
  if (edits.length > 0 && flags.keepEdits !== true && flags.discardEdits !== true)
    found.push(
      `${edits.map((it) => it.name).join(', ')} was edited on the host. Pass --keep-edits to copy that into ${flags.cluster}, or --discard-edits.`,
    )
  // The first voters wait for each other, so each of them has voted in a cluster that works.
  if (!holds(state, node) && node.isJoining !== true && (view !== null || !node.isInitialVoter))
    found.push(
      `Node ${node.id} is no longer installed. If its disk is lost, run "odradek node join ${node.host} --replace ${node.id} --no-wait".`,
    )
  const isChosen = flags.archive !== undefined || flags.rollback === true || journal.isUnfinished || action === 'install'
  if (
    !isChosen &&
    release !== null &&
    state.release !== null &&
    release.name.localeCompare(state.release.name, 'en', { numeric: true }) <= 0
  )
    found.push(
      `The host was switched to ${state.release.name}, and the release in ${flags.cluster} is not newer. Choose one with --archive.`,
    )
  const obstacle = action === 'restart' ? view?.stopObstacles(node.id).find((it) => it.isPermanent) : undefined
  if (obstacle !== undefined && flags.allowDowntime !== true && flags.allAtOnce !== true)
    found.push(`Node ${node.id} is never safe to stop. ${obstacle.message} To accept that during its restart, pass --allow-downtime.`)
  return [...found.map((it) => `${node.host}: ${it}`), ...settingRefusals(step, flags.allAtOnce === true)]
}

async function featureRefusals(flags: ApplyFlags, { undo }: JournalState, cluster: AppliedCluster): Promise<string[]> {
  const { digest = null, featureLevels = {} } = undo?.release ?? {}
  if (digest === null || Object.keys(featureLevels).length === 0) return []
  const raised = Object.entries(await cluster.featureLevels()).filter(([name, level]) => level > (featureLevels[name] ?? 0))
  return raised.map(
    ([name, level]) =>
      `${name} was raised from ${featureLevels[name] ?? 0} to ${level} after the upgrade. Lower it with "odradek feature downgrade". ` +
      `If the previous release supports that level, pass --archive ${previousArchivePath(flags.cluster, digest)} instead.`,
  )
}
