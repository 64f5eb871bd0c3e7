// `odradek apply` (decision 0176): inspect, plan, ask, check on every host, record the intent, write files, roll.
// The intent is recorded after the checks and before the first change of a node, so a run without flags continues an interrupted one.
import { join } from 'node:path'
import { grouped } from '../../../base/grouped.ts'
import { DiskError } from '../../../base/ports.ts'
import { exitCodes } from '../../../node/exit-codes.ts'
import { type FileLock, lockFile } from '../../../node/system/directory-lock.ts'
import { confirmLoss } from '../../cluster/confirm-loss.ts'
import { CommandError, type Context, usageError } from '../../cluster/context.ts'
import { deploymentLine } from '../../cluster/deployment.ts'
import { counted } from '../../cluster/output.ts'
import { readDescriptionIn } from '../cluster-directory.ts'
import { adminFolderName, jsonText, parseHost, parseManifest } from '../description.ts'
import { installScriptName } from '../files.ts'
import { configName, manifestName } from '../host-folder.ts'
import { installScript } from '../install-script.ts'
import { appliedName } from '../installed-settings.ts'
import { stampFolder } from '../revisions.ts'
import type { ApplyFlags } from './command.ts'
import { planData, planLines } from './display.ts'
import { deleteUnusedArchives, type Goal, prepareUndo, readGoal, readStoredGoal, restoreGoal, writeGoal } from './goal.ts'
import { type Connect, type Host, HostError } from './host.ts'
import { Journal } from './journal.ts'
import { type AppliedCluster, LiveCluster } from './live-cluster.ts'
import { checkUnedited, Roll, type Step } from './roll.ts'
import { sshConnector } from './ssh-host.ts'
import { type Session, type Survey, survey, type SurveyedStep, withKeptEdits } from './survey.ts'

export interface ApplyDeps {
  readonly context: Context
  readonly connect: Connect
  readonly cluster: AppliedCluster
  readonly journal: Journal
}

export async function apply(context: Context, flags: ApplyFlags): Promise<void> {
  const { clusterId } = readDescriptionIn(flags.cluster)
  const lock = flags.dryRun === true ? null : lockDirectory(flags.cluster)
  try {
    const journal = new Journal(flags.cluster)
    const user = flags.sshUser === undefined ? {} : { user: flags.sshUser }
    const connect = sshConnector({ ...user, options: flags.sshOption ?? [], env: context.terminal.env, signal: context.signal })
    await applyWith({ context, connect, journal, cluster: new LiveCluster(context, flags.cluster, clusterId, journal) }, flags)
  } catch (error) {
    if (!context.signal.aborted) throw error
    // Ctrl-C also ends ssh, whose error would hide the cause.
    throw new CommandError('Interrupted. Run the command again to continue.', exitCodes.interrupted)
  } finally {
    lock?.release()
  }
}

function lockDirectory(directory: string): FileLock {
  try {
    return lockFile(join(directory, adminFolderName, '.lock'))
  } catch (error) {
    if (!(error instanceof DiskError) || error.code !== 'EAGAIN') throw error
    throw new CommandError(`Another command is changing ${directory}. Run this command again when that one has ended.`)
  }
}

export async function applyWith(deps: ApplyDeps, given: ApplyFlags): Promise<void> {
  const { context, cluster, journal } = deps
  const flags = { ...given, ...(given.host && { host: given.host.map(parseHost) }) }
  const goal = await readGoal(flags, journal.state.undo)
  const { nodes, removedNodes = [] } = goal.intent.cluster.description
  const names = [...new Set([...nodes, ...removedNodes].map((it) => it.host))]
  const unknown = flags.host?.find((it) => !names.includes(it))
  if (unknown !== undefined) throw usageError(`${flags.cluster} has no host ${unknown}. Its hosts are ${names.join(', ')}.`)
  const opened: Host[] = []
  try {
    const { sessions, errors } = await inspectAll(deps, names, opened)
    context.signal.throwIfAborted()
    const missed = errors.filter(({ host }) => nodes.some((it) => it.host === host) && (flags.host?.includes(host) ?? true))
    const unreachable = missed.map((it) => it.host)
    for (const { message } of missed) context.note(message)
    const plan = await survey(flags, goal, journal.state, sessions, cluster)
    context.print(planData(plan, unreachable), () => planLines(plan, unreachable))
    refuse(context, plan.refusals)
    const count = plan.steps.filter((it) => it.action !== 'none').length + plan.retired.length
    await confirmSettings(deps, flags, plan.steps)
    if (flags.dryRun !== true && plan.steps.length + count > 0) {
      if (count > 0) await context.confirm(`Change ${counted(count, 'host')}?`)
      const isWhole = unreachable.length === 0 && nodes.every((it) => flags.host?.includes(it.host) ?? true)
      try {
        await execute(deps, flags, goal, plan, isWhole)
      } finally {
        await endDrains(deps)
      }
    }
    if (unreachable.length > 0)
      throw new CommandError(
        `Could not reach ${unreachable.join(', ')}. Run the command again when that is fixed, or replace or remove a host that is gone.`,
      )
    if (count === 0) context.note('Nothing to change.')
    else context.note(flags.dryRun === true ? 'This was a dry run. Nothing was changed.' : `Changed ${counted(count, 'host')}.`)
  } finally {
    await Promise.all(opened.map((it) => it.close()))
  }
}

async function inspectAll({ connect }: ApplyDeps, names: readonly string[], opened: Host[]) {
  const inspect = async (name: string): Promise<Session> => {
    const host = await connect(name)
    opened.push(host)
    return { host, state: await host.inspect() }
  }
  const sessions: Session[] = []
  const errors: HostError[] = []
  for (const result of await Promise.allSettled(names.map(inspect))) {
    if (result.status === 'fulfilled') sessions.push(result.value)
    else if (result.reason instanceof HostError && result.reason.kind !== 'locked') errors.push(result.reason)
    else throw result.reason
  }
  return { sessions, errors }
}

function refuse(context: Context, reasons: readonly string[]): void {
  for (const reason of reasons) context.note(reason)
  if (reasons.length > 0) throw new CommandError('Nothing was changed.')
}

async function confirmSettings(
  { context, cluster }: ApplyDeps,
  { dryRun = false }: ApplyFlags,
  steps: readonly SurveyedStep[],
): Promise<void> {
  // An edit on a host may take effect only with this restart.
  const changesOf = ({ edits, settings }: SurveyedStep) => [
    ...edits.filter(({ name }) => !settings.some((it) => it.name === name)),
    ...settings,
  ]
  const brokers = steps.filter((it) => it.node.roles.includes('broker') && changesOf(it).length > 0)
  for (const [first, ...others] of grouped(brokers, (it) => JSON.stringify(changesOf(it))).values()) {
    if (first === undefined) continue
    const count = () => cluster.countLoss(others.length === 0 ? first.node.id : null, changesOf(first))
    await confirmLoss(context, count, { question: 'Accept this loss of records?', dryRun, onlyForLoss: true })
  }
}

async function execute(deps: ApplyDeps, flags: ApplyFlags, goal: Goal, plan: Survey, isWhole: boolean): Promise<void> {
  const { context, cluster, journal } = deps
  const { cluster: directory } = flags
  const steps = plan.steps.filter((it) => it.action !== 'none')
  await checkHosts(context, goal, steps)

  const before = journal.state
  const stored = (flags.archive ?? flags.set ?? flags.unset) === undefined ? null : await readStoredGoal(directory)
  const unfinished = before.isUnfinished ? before.undo : null
  const undo = flags.rollback === true ? before.undo : await prepareUndo(directory, stored ?? goal, plan.steps, unfinished, cluster)
  await journal.update({ restarts: plan.restarts, ...(undo !== null && { undo, isUnfinished: true }) })
  writeGoal(directory, withKeptEdits(flags, goal, plan.steps))

  for (const host of plan.retired) await host.disable()
  for (const step of steps) await writeFiles(context, directory, goal, step)
  // The first voters wait for all others.
  const awaited = plan.steps.filter((it) => isWhole || it.action !== 'install' || !it.node.isInitialVoter)
  const { failures, hasChanged } = await new Roll(cluster, journal, context, flags).run(awaited)
  if (failures.length === 0) {
    const restarts = Object.entries(plan.restarts).filter(([host]) => !plan.steps.some((it) => it.node.host === host))
    await journal.update(
      isWhole ? { restarts: {}, updated: {}, isUnfinished: false, failure: null } : { restarts: Object.fromEntries(restarts) },
    )
    return deleteUnusedArchives(directory, journal.state.undo)
  }
  const failure = failures.join(' ')
  // A host that was edited to the new value has recorded it as applied. A later run would remove a withdrawn value there unasked.
  const hasRecorded = steps.some((it) => it.action === 'update' && appliedName in it.configFiles)
  if (stored !== null && !hasRecorded && !hasChanged && !before.isUnfinished) {
    restoreGoal(directory, withKeptEdits(flags, stored, plan.steps))
    await journal.update({ ...before, drained: journal.state.drained })
    throw new CommandError(
      `${failure} The roll has stopped. Neither a node nor the cluster directory keeps the change, so it needs no rollback.`,
    )
  }
  if (undo === null || flags.rollback === true)
    throw new CommandError(`${failure} The roll has stopped. Run the command again to continue.`)
  await journal.update({ failure })
  const remedy = `Try again with "${deploymentLine(flags, 'apply')}", or undo it with "${deploymentLine(flags, 'apply', '--rollback')}".`
  throw new CommandError(`${failure} The roll has stopped, and the cluster directory still holds the change. ${remedy}`)
}

async function checkHosts(context: Context, { archive }: Goal, steps: readonly Step[]): Promise<void> {
  if (steps.length > 0) context.note(`Checking the release and the settings on ${steps.map((it) => it.node.host).join(', ')}.`)
  const check = async ({ host, release, tlsFiles, configFiles }: Step): Promise<string[]> => {
    try {
      if (release !== null && archive !== null) await host.stage(archive)
      return (await host.check({ release, files: { ...tlsFiles, ...configFiles } })).map((it) => `${host.name}: ${it}`)
    } catch (error) {
      if (error instanceof HostError) return [error.message]
      throw error
    }
  }
  refuse(context, (await Promise.all(steps.map(check))).flat())
}

/** Each host gets a new revision before its first change, so that no older copy of the directory can undo the change. */
async function writeFiles(context: Context, directory: string, { archive }: Goal, step: Step): Promise<void> {
  const { host, node, action, tlsFiles, configFiles } = step
  context.signal.throwIfAborted()
  const manifest = stampFolder(directory, node)
  if (action === 'install') {
    context.note(`${node.host}: installing node ${node.id}.`)
    await host.install({ ...tlsFiles, ...configFiles, [installScriptName]: installScript, [manifestName]: manifest }, archive)
    // Release 0.5.0 records no base, so a later change of the folder would look like an edit on the host.
    return host.writeFiles({ [appliedName]: configFiles[configName] ?? '' })
  }
  const keepsRunning = action === 'update' || action === 'await'
  if (keepsRunning) await checkUnedited(step)
  const installed = jsonText({ ...parseManifest(manifestName, manifest), credentials: [] })
  await host.writeFiles({ ...tlsFiles, ...(keepsRunning && configFiles), [manifestName]: installed })
  if (keepsRunning && !step.state.isEnabled) await host.enable()
  if (action === 'update') context.note(`${node.host}: updated the files.`)
}

/** Also ends the drains of a run that was killed. */
async function endDrains({ context, cluster, journal }: ApplyDeps): Promise<void> {
  for (const id of journal.state.drained) {
    const problem = await cluster.undrain(id)
    if (problem !== null) context.note(`Broker ${id} may stay in maintenance until the next run: ${problem}.`)
  }
}
