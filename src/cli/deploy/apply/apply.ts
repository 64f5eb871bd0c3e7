// `odradek deploy` (decision 0176): check the input, inspect, plan, check, ask, and then execute.
import { exitCodes } from '../../../node/exit-codes.ts'
import { CommandError, type Context, interruptedError, usageError } from '../../cluster/context.ts'
import { counted } from '../../cluster/output.ts'
import { readDescriptionIn } from '../cluster-directory.ts'
import { type NodeDescription, parseHost } from '../description.ts'
import { configOf } from '../intent.ts'
import { settingsOf } from '../merge-settings.ts'
import { relayedContext } from '../hosts/relay.ts'
import { checkPlan } from './checks.ts'
import type { ApplyFlags } from './flags.ts'
import { emptyPlan, printHistory, printPlan } from './display.ts'
import { checkHosts, execute, refuse, type Run, writeDefaults, writeDirectory } from './execute.ts'
import { checkInput, checkSettings, type Goal, readGoal } from './goal.ts'
import { type Connect, type Host, HostError, type Session } from '../hosts/host.ts'
import { Journal } from './journal.ts'
import { type AppliedCluster, LiveCluster } from './live-cluster.ts'
import { confirmLosses } from './losses.ts'
import { checkOldHosts } from './old-hosts.ts'
import { sshConnector } from '../hosts/ssh-host.ts'
import { planSignOn, withSignOnSettings } from './sign-on.ts'
import { type Survey, survey } from './survey.ts'
import { readClusterName } from '../../../admin/cluster.ts'
import { clusterNameKey } from '../../../config/tables/cluster-name.ts'

export interface ApplyDeps {
  readonly context: Context
  readonly connect: Connect
  readonly openCluster: (journal: Journal, sessions: readonly Session[], goal: Goal) => AppliedCluster
}

export async function apply(context: Context, flags: ApplyFlags): Promise<void> {
  const { terminal, signal } = context
  const readOnly = flags.dryRun === true || flags.history === true
  const connect = sshConnector({ user: flags.sshUser, options: flags.sshOption, env: terminal.env, signal, readOnly })
  const openCluster: ApplyDeps['openCluster'] = (journal, sessions, { stored: { description }, intent }) => {
    const intended = (node: NodeDescription): string => configOf(description, intent, node)
    const relayed = relayedContext(context, flags.cluster, sessions, intended)
    context.clusterName = () => readClusterName(relayed.client, description.settings[clusterNameKey.name] ?? description.clusterId)
    return new LiveCluster(relayed, flags.cluster, description.clusterId, journal)
  }
  try {
    await applyWith({ context, connect, openCluster }, flags)
  } catch (error) {
    // An interrupted step fails with an error that would hide the cause.
    throw signal.aborted ? interruptedError() : error
  }
}

export async function applyWith({ context, connect, openCluster }: ApplyDeps, given: ApplyFlags): Promise<void> {
  const flags = { ...withSignOnSettings(given), ...(given.host && { host: given.host.map(parseHost) }) }
  if (flags.exitCode === true && flags.dryRun !== true) throw usageError('--exit-code needs --dry-run.')
  if (flags.save === true) return save(context, flags)
  const description = readDescriptionIn(flags.cluster)
  const { nodes, removedNodes = [] } = description
  const names = [...new Set([...nodes, ...removedNodes].map((it) => it.host))]
  const unknown = flags.host?.find((it) => !names.includes(it))
  if (unknown !== undefined) throw usageError(`${flags.cluster} has no host ${unknown}. Its hosts are ${names.join(', ')}.`)
  await checkInput(flags, description)
  const opened: Host[] = []
  try {
    const { sessions, errors } = await inspectAll(connect, names, opened)
    context.signal.throwIfAborted()
    const missed = errors.filter(({ host }) => nodes.some((it) => it.host === host) && (flags.host?.includes(host) ?? true))
    const unreachable = missed.map((it) => it.host)
    for (const { message } of missed) context.note(message)
    const journal = new Journal(flags.cluster, description, sessions, (it) => context.note(it))
    if (flags.history === true && journal.hasMajority) return printHistory(context, journal.state)
    if (flags.history === true) throw unreachableError(unreachable)
    // Skipping such a host would leave its node on the old release after all others have changed.
    if (missed.some((it) => it.kind === 'unsupported')) throw new CommandError('Nothing was changed.')
    // Without a host, a checkout cannot resolve its secrets, and that error would hide the cause.
    if (sessions.length === 0) {
      printPlan(context, emptyPlan, { refusals: [], warnings: [] }, unreachable)
      throw unreachableError(unreachable)
    }
    const goal = await readGoal(flags, journal, sessions)
    const run = { context, flags, journal, cluster: openCluster(journal, sessions, goal) }
    const plan = await survey(flags, goal, journal.state, sessions, run.cluster)
    const change = await runPlan(run, plan, unreachable)
    if (flags.dryRun !== true && (plan.dynamic.deletions.length > 0 || (plan.live === null && plan.dynamic.postponed.length > 0)))
      await finishDynamicSettings(run, plan, sessions)
    if (unreachable.length > 0) throw unreachableError(unreachable)
    announceVerdict(run, plan, change)
  } finally {
    await Promise.all(opened.map((it) => it.close()))
  }
}

/** "Nothing to change" means that the cluster matches the directory, as far as `--host` selects it. */
function announceVerdict({ context, flags, journal }: Run, plan: Survey, change: string | null): void {
  const { cluster, dryRun = false, exitCode = false } = flags
  const skipped = flags.host === undefined ? plan.others.filter((it) => it.release !== null || it.settings.length > 0) : []
  // A real run ends a maintenance, and copies or discards the edits if a flag says so.
  const edits = !dryRun && (flags.keepEdits === true || flags.discardEdits === true) ? [] : plan.dynamic.edits
  const differs = [...plan.drift, ...edits, ...skipped, ...(dryRun ? journal.state.drained : [])].length > 0
  const unknown = 'The cluster does not respond, so its settings are unknown.'
  if (exitCode && (change !== null || differs))
    throw new CommandError(`The cluster differs from ${cluster}. Nothing was changed.`, exitCodes.unhealthy)
  if (exitCode && plan.live === null) throw new CommandError(unknown)
  const rest = `The cluster still differs from ${cluster}, as the plan shows.`
  if (change === null)
    context.note(differs ? `No host was changed. ${rest}` : plan.live === null ? `No host was changed. ${unknown}` : 'Nothing to change.')
  else context.note(dryRun ? 'This was a dry run. Nothing was changed.' : `Changed ${change}.${differs ? ` ${rest}` : ''}`)
}

/** Without the hosts, every setting counts as changed. */
async function save(context: Context, flags: ApplyFlags): Promise<void> {
  const goal = await readGoal(flags, null, [])
  const warnings = [...goal.warnings, ...checkSettings(flags, goal, (_, config) => [...settingsOf(config).keys()])]
  if (flags.dryRun !== true) await writeDirectory(context, flags, goal, null)
  const outcome = flags.dryRun === true ? 'The settings are valid. Nothing was changed.' : `Saved ${flags.cluster}. No host was changed.`
  context.print({ warnings }, () => [...warnings.map((it) => `Warning: ${it}`), outcome])
}

function unreachableError(hosts: readonly string[]): CommandError {
  return new CommandError(
    `Could not reach ${hosts.join(', ')}. Run the command again when that is fixed, or replace or remove a host that is gone.`,
  )
}

async function inspectAll(connect: Connect, names: readonly string[], opened: Host[]) {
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

/** Returns the extent of the change, such as "3 hosts", or null. */
async function runPlan(run: Run, plan: Survey, unreachable: readonly string[]): Promise<string | null> {
  const { context, flags, journal, cluster } = run
  const { writes, deletions } = plan.dynamic
  const checked = await checkPlan(flags, plan, journal.state, cluster)
  const old = await checkOldHosts(flags, plan, cluster)
  const { grantee, warnings } = await planSignOn(plan, cluster)
  const findings = { refusals: [...old.refusals, ...checked.refusals], warnings: [...old.warnings, ...checked.warnings, ...warnings] }
  printPlan(context, plan, findings, unreachable)
  refuse(context, findings.refusals)
  const count = plan.steps.filter((it) => it.action !== 'none').length + plan.retired.length
  const change = count > 0 ? counted(count, 'host') : writes.length + deletions.length > 0 ? 'the metadata log' : grantee && 'the ACLs'
  const isConfirmed = await confirmLosses(run, plan, change, 'Nothing was changed.')
  if (flags.dryRun === true) {
    // A dry run neither unpacks a release nor issues a certificate.
    const steps = plan.steps.filter((it) => it.action !== 'install' && it.release === null)
    await checkHosts(run, { ...plan, steps })
  } else if (change !== null || plan.steps.length > 0) {
    if (change !== null && !isConfirmed) await context.confirm(`Change ${change}?`)
    await execute(run, plan, old.stopped)
    const problem = grantee === null ? null : await cluster.grantAdmin(grantee)
    if (problem !== null) throw new CommandError(`Cannot create the ACLs of group ${grantee}: ${problem}. Run the command again.`)
  }
  return change
}

/** A cluster that was down accepts its settings only after the roll. A deletion also waits until all nodes run with their files. */
async function finishDynamicSettings(run: Run, first: Survey, sessions: readonly Session[]): Promise<void> {
  const { context, journal, cluster } = run
  const flags = { ...run.flags, restart: false, keepEdits: false }
  const present = await Promise.all(sessions.map(async ({ host }) => ({ host, state: await host.inspect() })))
  const plan = await survey(flags, first.goal, journal.state, present, cluster)
  if (plan.live === null)
    throw new CommandError('The cluster does not respond, so the metadata log keeps its values. Run the command again.')
  const { writes, deletions } = plan.dynamic
  const isSettled = plan.reached.filter((it) => it.action === 'none').length === plan.goal.stored.description.nodes.length
  if (first.live === null) await confirmLosses(run, plan, null, 'The metadata log keeps its values.')
  await writeDefaults(run, [...writes, ...(isSettled ? deletions.map((name) => ({ name, before: null, after: null })) : [])])
  if (!isSettled) for (const name of deletions) context.note(`${name} keeps its value in the metadata log until all hosts have the change.`)
}
