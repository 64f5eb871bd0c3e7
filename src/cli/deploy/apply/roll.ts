// Restarts the nodes that need it. A node includes the further brokers of its host.
//
// Invariants:
// - A running node stops only if the cluster has just reported that as safe, and, unless it is reverted, no other node is starting.
//   `allowDowntime` accepts the obstacles that waiting cannot remove, and `allAtOnce` accepts all.
// - A change is confirmed only after one process has stayed in sync for `settleMs`. Until then its host can revert it.
// - After a failure, no further node is changed.
// - The exit of a node that is done is a failure. If it crashed after an earlier run of the same roll, no running node stops.
// - A file that was edited since the plan is not overwritten.
//
// Transitions of a node:
//   pending  -> starting  It is down, or it is next and safe to stop. Nodes that are down start together, as they may need each other.
//   starting -> done      It is in sync.
//   starting -> reverted  Its process has exited, or the time limit has passed and it is safe to stop.
//   starting -> failed    As before, but there is nothing to revert, a stop would do harm, or its previous release is before 0.8.0.
//   done     -> failed    One of its processes has exited. It keeps the change.
//   reverted -> reverted  It fails again, and its file has edits that it may never have run with. Those are undone.
//   reverted -> failed    It is in sync again, has exited, or the time limit has passed.
import type { StopObstacle } from '../../../admin/health/evaluate.ts'
import { isOldRelease } from '../../../admin/old-releases.ts'
import { assert } from '../../../base/assert.ts'
import type { Millis, NodeId } from '../../../base/units.ts'
import { brokerCountOf, isPerDirectory, serverBrokersKey } from '../../../config/server-brokers.ts'
import type { NodeDescription } from '../description.ts'
import { configName } from '../host-folder.ts'
import { settingsOf, valuesAfter, withSettings } from '../merge-settings.ts'
import { type Host, HostError, type HostState, type ServiceState } from '../hosts/host.ts'
import type { Journal } from './journal.ts'
import { type HostPlan, keysKeptInRevert } from './plan.ts'

export interface ClusterView {
  /** Null if the cluster does not respond or has no active controller. */
  readonly controller: NodeId | null
  /** The voters, and the first registered broker of each host. */
  readonly members: readonly NodeId[]
  /** The brokers in maintenance. */
  readonly held: readonly NodeId[]
  /** The further brokers of a node that hold replicas. */
  neededBrokers(id: NodeId): readonly NodeId[]
  stopObstacles(id: NodeId): readonly StopObstacle[]
  /** Null if the node is in sync, with at least `brokerCount` brokers. Also advances the node's join. */
  syncProblem(node: NodeDescription, brokerCount: number): Promise<string | null>
}

export interface RollCluster {
  observe(): Promise<ClusterView>
  /** Both return the reason to try again, or null. */
  drain(id: NodeId): Promise<string | null>
  undrain(id: NodeId): Promise<string | null>
  now(): Millis
  sleep(ms: Millis): Promise<void>
}

export interface RollOptions {
  /** The limit of each wait for a node. */
  readonly timeout: Millis
  readonly allowDowntime?: boolean
  readonly allAtOnce?: boolean
  readonly ignoreCrashes?: boolean
  readonly rollback?: boolean
}

export interface Reporter {
  note(line: string): void
  progress(line: string): void
}

export interface Step extends HostPlan {
  readonly host: Host
}

export interface RollResult {
  readonly failures: readonly string[]
  /** Whether any host is left with the new release or settings. */
  readonly hasChanged: boolean
}

interface Watch {
  readonly kind: 'starting' | 'reverted'
  processes: string[]
  readonly deadline: Millis
  inSyncSince: Millis | null
}

const pollMs: Millis = 250
const pollMsMax: Millis = 10_000
/** The pause after polling the hosts, as a multiple of the time that they took. */
const pauseFactor = 2
/** A release may fail only once it leads partitions. Clients also use this time to find the new leaders. */
const settleMs: Millis = 2_000
const logLines = 15
const crashRemedy = 'If the change is not the cause, continue with --ignore-crashes.'

/** @throws HostError */
export async function checkUnedited({ host, state }: Step): Promise<void> {
  if ((await host.inspect()).files[configName] !== state.files[configName])
    throw new HostError(host.name, 'failed', `${configName} was edited during this run. Run the command again.`)
}

/** A node refuses to start without a broker that holds replicas, which would show only after it has stopped. */
export function brokerRefusals(plan: HostPlan, view: ClusterView | null): string[] {
  const { node, settings } = plan
  if (view === null || !settings.some((it) => it.name === serverBrokersKey || it.name === 'log.dirs')) return []
  const values = plannedSettings(plan)
  const idEnd = node.id + brokerCountOf(values) * Number(values.get('odradek.server.id.step') ?? 1000)
  const leftOut = view.neededBrokers(node.id).filter((id) => id >= idEnd)
  return leftOut.map((id) => `Broker ${id} would no longer run, but holds replicas. First run "odradek node drain ${id} --replicas".`)
}

function plannedSettings({ state, configFiles }: HostPlan): ReadonlyMap<string, string> {
  return settingsOf(configFiles[configName] ?? state.files[configName] ?? '')
}

function processIds(process: ServiceState['process']): string[] {
  return process === null ? [] : [process.id, ...(process.brokers ?? [])]
}

/** systemd and the supervisor start a crashed process again, so a crash shows as another id. A slow start keeps its processes. */
function hasExited(before: readonly string[], process: ServiceState['process']): boolean {
  return before.length === 0 || before.some((it) => !processIds(process).includes(it))
}

function wouldRestoreOldRelease({ unconfirmed, release, previousVersion }: HostState): boolean {
  return previousVersion !== null && isOldRelease(previousVersion) && unconfirmed?.release?.digest !== release?.digest
}

export class Roll {
  private readonly cluster: RollCluster
  private readonly journal: Journal
  private readonly reporter: Reporter
  private readonly options: RollOptions
  private readonly pending = new Set<Step>()
  private readonly watched = new Map<Step, Watch>()
  private readonly done = new Map<Step, readonly string[]>()
  /** The nodes that crashed with the change before this run. */
  private readonly crashed = new Set<Step>()
  private readonly changed = new Set<Step>()
  private readonly failures: string[] = []
  private stopDeadline: Millis = 0
  private hostPollsMs: Millis = 0

  constructor(cluster: RollCluster, journal: Journal, reporter: Reporter, options: RollOptions) {
    this.cluster = cluster
    this.journal = journal
    this.reporter = reporter
    this.options = options
  }

  /** `steps` includes the hosts that are up to date. New hosts are already installed. @throws HostError */
  async run(steps: readonly Step[]): Promise<RollResult> {
    for (const step of steps) {
      if (step.action === 'start' || step.action === 'restart') this.pending.add(step)
      if (step.action === 'install' || step.action === 'await') this.watch(step, 'starting', await step.host.service())
      await this.resume(step)
    }
    this.stopDeadline = this.deadline()
    while (this.pending.size + this.watched.size > 0) {
      this.hostPollsMs = 0
      for (const step of this.pending)
        if (this.options.allAtOnce === true || ((await this.processOf(step)) === null && (await this.checkDone()))) await this.restart(step)
      const view = await this.cluster.observe()
      if (this.watched.size === 0) await this.maybeRestartNext(view)
      else for (const [step, watch] of this.watched) await this.poll(step, watch, view)
      // A poll runs programs on the hosts. On a slow host, they would take the CPU from the node that is starting.
      await this.cluster.sleep(Math.min(Math.max(this.hostPollsMs * pauseFactor, pollMs), pollMsMax))
    }
    await this.checkDone()
    return { failures: this.failures, hasChanged: this.changed.size > 0 }
  }

  /** Takes over a node that an earlier run has updated. A node that gets another change starts over, because that may be its repair. */
  private async resume(step: Step): Promise<void> {
    const { action, node, release, settings } = step
    const { process, unconfirmed } = step.state
    if (action === 'restart' || action === 'install') return
    if (action === 'start' && (release !== null || settings.length > 0 || unconfirmed !== null)) return
    if (this.hadCrashed(step) && this.options.ignoreCrashes !== true && this.options.rollback !== true) this.crashed.add(step)
    else if (process !== null && action !== 'await' && node.host in this.journal.state.updated) {
      this.done.set(step, processIds(process))
      await this.record(step, processIds(process))
    }
  }

  /** Whether the node crashed between an earlier run's change and this run. A reboot or a restart by hand is no crash. */
  private hadCrashed({ node, state: { process, unconfirmed, hasCrashed = false } }: Step): boolean {
    const before = this.journal.state.updated[node.host]
    if (before === undefined) return unconfirmed !== null && hasCrashed
    return process !== null && process.id === before[0] ? hasExited(before, process) : hasCrashed
  }

  private async record({ node }: Step, processes: string[] | null): Promise<void> {
    const { [node.host]: before, ...others } = this.journal.state.updated
    if (before?.join() !== processes?.join())
      await this.journal.update({ updated: { ...others, ...(processes && { [node.host]: processes }) } })
  }

  /** Returns whether the roll may continue. The ids show any exit since the last check, so this needs no polling. */
  private async checkDone(): Promise<boolean> {
    const check = async ([step, processes]: [Step, readonly string[]]): Promise<void> => {
      try {
        if (hasExited(processes, await this.processOf(step))) await this.onCrash(step)
      } catch (error) {
        if (!(error instanceof HostError)) throw error
        this.done.delete(step)
        this.fail(`${error.message} Node ${step.node.id} has the change, and may have crashed.`)
      }
    }
    if (this.options.ignoreCrashes !== true) await Promise.all([...this.done].map(check))
    return this.failures.length === 0
  }

  private async onCrash(step: Step): Promise<void> {
    const event = `${step.node.host}: a process of node ${step.node.id} has exited since the node got the change.`
    await this.report(step, event)
    this.done.delete(step)
    this.changed.add(step)
    this.fail(`${event} ${crashRemedy}`)
  }

  private async report({ host }: Step, event: string): Promise<void> {
    const lines = (await host.logTail(logLines)).split('\n').filter((it) => it !== '')
    for (const line of [event, ...lines.map((it) => `  ${it}`)]) this.reporter.note(line)
  }

  private async processOf({ host }: Step): Promise<ServiceState['process']> {
    const startedAt = this.cluster.now()
    const { process } = await host.service()
    this.hostPollsMs += this.cluster.now() - startedAt
    return process
  }

  private async maybeRestartNext(view: ClusterView): Promise<void> {
    assert(this.watched.size === 0, 'a running node stops only while no other node is starting')
    // A node that is unconfirmed or has crashed goes first. The active controller goes last, so that there is one election.
    const isSuspect = (it: Step): boolean => it.state.unconfirmed !== null || this.hadCrashed(it)
    const rank = (it: Step): number => (isSuspect(it) ? 0 : it.node.id === view.controller ? 2 : 1)
    const ordered = [...this.pending].sort((a, b) => rank(a) - rank(b))
    const step = ordered.find((it) => this.obstacleOf(it, view) === null) ?? ordered[0]
    if (step === undefined) return
    for (const it of this.crashed) await this.onCrash(it)
    if (!(await this.checkDone())) return
    const { id, host } = step.node
    // A drain takes time, in which another node can fail.
    const obstacle = this.obstacleOf(step, view) ?? (await this.cluster.drain(id)) ?? this.obstacleOf(step, await this.cluster.observe())
    if (obstacle === null) return (await this.checkDone()) ? this.restart(step) : undefined
    const message = `${host}: node ${id} is not safe to stop. ${obstacle}`
    if (this.cluster.now() < this.stopDeadline) return this.reporter.progress(`Waiting: ${message}`)
    this.fail(view.controller === null ? `${message} If the cluster is down, pass --all-at-once.` : message)
  }

  private obstacleOf({ node }: Step, view: ClusterView): string | null {
    return view.stopObstacles(node.id).find((it) => !it.isPermanent || this.options.allowDowntime !== true)?.message ?? null
  }

  private async restart(step: Step): Promise<void> {
    const { host, node, release, configFiles } = step
    assert(this.failures.length === 0, 'no further node is changed after a failure')
    assert(this.pending.has(step), 'a run changes a node once')
    await checkUnedited(step)
    this.pending.delete(step)
    this.reporter.note(
      `${node.host}: ${step.action === 'start' ? 'starting' : 'restarting'} node ${node.id} (${this.pending.size} more to go).`,
    )
    await host.switchTo({ release, files: configFiles, liveKeys: keysKeptInRevert(step.state) })
    const service = await host.restart().catch((error: unknown) => {
      if (!(error instanceof HostError) || error.kind !== 'failed') throw error
      this.reporter.note(error.message)
      return null
    })
    this.watch(step, 'starting', service)
  }

  private watch(step: Step, kind: Watch['kind'], service: ServiceState | null): void {
    assert(!this.pending.has(step) && !this.watched.has(step), 'a node has one state')
    this.watched.set(step, { kind, processes: processIds(service?.process ?? null), deadline: this.deadline(), inSyncSince: null })
    if (kind === 'starting') this.changed.add(step)
    else this.changed.delete(step)
  }

  private async poll(step: Step, watch: Watch, view: ClusterView): Promise<void> {
    const { host, node } = step
    const planned = plannedSettings(step)
    // In this mode, the node keeps running without a broker that cannot start.
    const brokerCount = watch.kind === 'starting' && isPerDirectory(planned) ? brokerCountOf(planned) : watch.processes.length - 1
    const problem = (await view.syncProblem(node, brokerCount)) ?? (watch.inSyncSince === null ? await this.cluster.undrain(node.id) : null)
    const process = await this.processOf(step)
    if (hasExited(watch.processes, process)) return this.onFailure(step, watch, null)
    // Further brokers start after the first one.
    if (processIds(process).length > watch.processes.length) watch.inSyncSince = null
    watch.processes = processIds(process)
    // The old entry of a crashed node also stops the next run.
    const processes = this.crashed.has(step) ? (this.journal.state.updated[node.host] ?? []) : watch.processes
    await this.record(step, watch.kind === 'reverted' ? null : processes)
    const now = this.cluster.now()
    if (problem !== null) {
      watch.inSyncSince = null
      if (now >= watch.deadline) return this.onFailure(step, watch, problem)
      return this.reporter.progress(`Waiting: ${node.host}: node ${node.id} is not in sync: ${problem}.`)
    }
    watch.inSyncSince ??= now
    if (now - watch.inSyncSince < settleMs) return
    assert(this.changed.has(step) === (watch.kind === 'starting'), 'a change is confirmed unless it was reverted')
    if (watch.kind === 'starting') {
      await host.confirm()
      this.done.set(step, watch.processes)
    }
    this.watched.delete(step)
    this.stopDeadline = this.deadline()
    this.reporter.note(`${node.host}: node ${node.id} is in sync.`)
  }

  /** `problem` is null if the process has exited. */
  private async onFailure(step: Step, watch: Watch, problem: string | null): Promise<void> {
    const { host, node } = step
    this.watched.delete(step)
    const event = `${node.host}: node ${node.id} ${problem === null ? 'exited after its start' : `is not in sync at the time limit: ${problem}`}.`
    await this.report(step, event)
    const state = await host.inspect()
    if (wouldRestoreOldRelease(state))
      return this.fail(`${event} It keeps the new release, because its previous one cannot share a cluster with that.`)
    return this.maybeRevert(step, watch, state, event, problem === null)
  }

  private async maybeRevert(step: Step, watch: Watch, state: HostState, event: string, hasProcessExited: boolean): Promise<void> {
    const { host, node } = step
    const { unconfirmed, release, files, process, mayBeRecovering } = state
    const text = files[configName] ?? ''
    // The user has not agreed to undo a value that was edited during this run.
    const fallback = step.fallback.filter(({ name, before }) => (settingsOf(text).get(name) ?? null) === before)
    const edits = fallback.map((it) => it.name)
    if (watch.kind === 'reverted' && edits.length === 0) return this.fail(`Node ${node.id} did not come back with those either.`)
    const isSame = unconfirmed === null || (unconfirmed.release?.digest === release?.digest && unconfirmed.settings === text)
    const canRevert = !isSame || edits.length > 0
    // A node that was down may be recovering its logs, and a restart would begin that again.
    if (!hasProcessExited && (!canRevert || mayBeRecovering || step.action === 'start'))
      return this.fail(`${event} It keeps running. To wait longer, run the command again with a higher --timeout.`)
    if (!canRevert) return this.fail(event)
    const obstacle = process === null ? null : await this.revertObstacle(step)
    if (obstacle !== null) return this.fail(`${event} It keeps the change, because it is not safe to stop. ${obstacle}`)
    if (isSame) {
      this.reporter.note(`${node.host}: undoing the edits of ${edits.join(', ')}.`)
      this.watch(step, 'reverted', await host.revert(withSettings(text, valuesAfter(fallback))))
      return this.fail(`${event} The edits of ${edits.join(', ')} on the host are undone, and saved there in ${configName}.edited.`)
    }
    this.reporter.note(`${node.host}: restoring the previous release and settings.`)
    this.watch(step, 'reverted', await host.revert())
    this.fail(`${event} It has its previous release and settings again.`)
  }

  private async revertObstacle(step: Step): Promise<string | null> {
    if (this.options.allAtOnce === true) return null
    const view = await this.cluster.observe()
    // A cluster that cannot spare this node is down until the node is back.
    return view.controller === null && this.options.allowDowntime === true ? null : this.obstacleOf(step, view)
  }

  private fail(message: string): void {
    this.failures.push(message)
    this.pending.clear()
  }

  private deadline(): Millis {
    return this.cluster.now() + this.options.timeout
  }
}
