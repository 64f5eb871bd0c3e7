// Restarts the nodes that need it.
//
// Invariants:
// - A running node stops only if the cluster has just reported that as safe, and, unless it is reverted, no other node is starting.
//   `allowDowntime` accepts the obstacles that waiting cannot remove, and `allAtOnce` accepts all.
// - A change is confirmed only after one process has stayed in sync for `settleMs`. Until then its host can revert it.
// - After a failure, no further node is changed.
// - A file that was edited since the plan is not overwritten.
//
// Transitions of a node:
//   pending  -> starting  It is down, or it is next and safe to stop. Nodes that are down start together, as they may need each other.
//   starting -> done      It is in sync.
//   starting -> reverted  Its process has exited, or the time limit has passed and it is safe to stop.
//   starting -> failed    As before, but there is nothing to revert, or a stop would do harm.
//   reverted -> reverted  It fails again, and its file has edits that it may never have run with. Those are undone.
//   reverted -> failed    It is in sync again, has exited, or the time limit has passed.
import { assert } from '../../../base/assert.ts'
import type { Millis, NodeId } from '../../../base/units.ts'
import type { NodeDescription } from '../description.ts'
import { configName } from '../host-folder.ts'
import { settingsOf, valuesAfter, withSettings } from '../merge-settings.ts'
import { type Host, HostError, type ServiceState } from './host.ts'
import type { HostPlan } from './plan.ts'

export interface StopObstacle {
  readonly message: string
  /** Waiting does not help: the cluster has too few replicas or voters. */
  readonly isPermanent: boolean
}

export interface ClusterView {
  /** Null if the cluster does not respond or has no active controller. */
  readonly controller: NodeId | null
  /** The registered brokers and the voters. */
  readonly members: readonly NodeId[]
  stopObstacles(id: NodeId): readonly StopObstacle[]
  /** Null if the node is in sync. Also advances the node's join. */
  syncProblem(node: NodeDescription): Promise<string | null>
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
  readonly processId: string | null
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

/** @throws HostError */
export async function checkUnedited({ host, state }: Step): Promise<void> {
  if ((await host.inspect()).files[configName] !== state.files[configName])
    throw new HostError(host.name, 'failed', `${configName} was edited during this run. Run the command again.`)
}

export class Roll {
  private readonly cluster: RollCluster
  private readonly reporter: Reporter
  private readonly options: RollOptions
  private readonly pending = new Set<Step>()
  private readonly watched = new Map<Step, Watch>()
  private readonly changed = new Set<Step>()
  private readonly failures: string[] = []
  private stopDeadline: Millis = 0
  private hostPollsMs: Millis = 0

  constructor(cluster: RollCluster, reporter: Reporter, options: RollOptions) {
    this.cluster = cluster
    this.reporter = reporter
    this.options = options
  }

  /** New hosts are already installed. @throws HostError */
  async run(steps: readonly Step[]): Promise<RollResult> {
    for (const step of steps) {
      if (step.action === 'start' || step.action === 'restart') this.pending.add(step)
      if (step.action === 'install' || step.action === 'await') this.watch(step, 'starting', await step.host.service())
    }
    this.stopDeadline = this.deadline()
    while (this.pending.size + this.watched.size > 0) {
      this.hostPollsMs = 0
      for (const step of this.pending)
        if (this.options.allAtOnce === true || (await this.processOf(step)) === null) await this.restart(step)
      const view = await this.cluster.observe()
      if (this.watched.size === 0) await this.maybeRestartNext(view)
      else for (const [step, watch] of this.watched) await this.poll(step, watch, view)
      // A poll runs programs on the hosts. On a slow host, they would take the CPU from the node that is starting.
      await this.cluster.sleep(Math.min(Math.max(this.hostPollsMs * pauseFactor, pollMs), pollMsMax))
    }
    return { failures: this.failures, hasChanged: this.changed.size > 0 }
  }

  private async processOf({ host }: Step): Promise<ServiceState['process']> {
    const startedAt = this.cluster.now()
    const { process } = await host.service()
    this.hostPollsMs += this.cluster.now() - startedAt
    return process
  }

  private async maybeRestartNext(view: ClusterView): Promise<void> {
    assert(this.watched.size === 0, 'a running node stops only while no other node is starting')
    // A node that an earlier run left unconfirmed goes first. The active controller goes last, so that there is one election.
    const rank = ({ node, state }: Step): number => (state.unconfirmed !== null ? 0 : node.id === view.controller ? 2 : 1)
    const ordered = [...this.pending].sort((a, b) => rank(a) - rank(b))
    const step = ordered.find((it) => this.obstacleOf(it, view) === null) ?? ordered[0]
    if (step === undefined) return
    const { id, host } = step.node
    // A drain takes time, in which another node can fail.
    const obstacle = this.obstacleOf(step, view) ?? (await this.cluster.drain(id)) ?? this.obstacleOf(step, await this.cluster.observe())
    if (obstacle === null) return this.restart(step)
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
    await host.switchTo({ release, files: configFiles })
    const service = await host.restart().catch((error: unknown) => {
      if (!(error instanceof HostError) || error.kind !== 'failed') throw error
      this.reporter.note(error.message)
      return null
    })
    this.watch(step, 'starting', service)
  }

  private watch(step: Step, kind: Watch['kind'], service: ServiceState | null): void {
    assert(!this.pending.has(step) && !this.watched.has(step), 'a node has one state')
    this.watched.set(step, { kind, processId: service?.process?.id ?? null, deadline: this.deadline(), inSyncSince: null })
    if (kind === 'starting') this.changed.add(step)
    else this.changed.delete(step)
  }

  private async poll(step: Step, watch: Watch, view: ClusterView): Promise<void> {
    const { host, node } = step
    const problem = (await view.syncProblem(node)) ?? (watch.inSyncSince === null ? await this.cluster.undrain(node.id) : null)
    // systemd starts a crashed node again, so a crash loop shows as another process. A slow start keeps its process.
    if ((await this.processOf(step))?.id !== watch.processId) return this.onFailure(step, watch, null)
    const now = this.cluster.now()
    if (problem !== null) {
      watch.inSyncSince = null
      if (now >= watch.deadline) return this.onFailure(step, watch, problem)
      return this.reporter.progress(`Waiting: ${node.host}: node ${node.id} is not in sync: ${problem}.`)
    }
    watch.inSyncSince ??= now
    if (now - watch.inSyncSince < settleMs) return
    assert(this.changed.has(step) === (watch.kind === 'starting'), 'a change is confirmed unless it was reverted')
    if (watch.kind === 'starting') await host.confirm()
    this.watched.delete(step)
    this.stopDeadline = this.deadline()
    this.reporter.note(`${node.host}: node ${node.id} is in sync.`)
  }

  /** `problem` is null if the process has exited. */
  private async onFailure(step: Step, watch: Watch, problem: string | null): Promise<void> {
    const { host, node } = step
    this.watched.delete(step)
    const event = `${node.host}: node ${node.id} ${problem === null ? 'exited after its start' : `is not in sync at the time limit: ${problem}`}.`
    this.reporter.note(event)
    for (const line of (await host.logTail(logLines)).split('\n')) if (line !== '') this.reporter.note(`  ${line}`)
    const { unconfirmed, release, files, process, mayBeRecovering } = await host.inspect()
    const text = files[configName] ?? ''
    // The user has not agreed to undo a value that was edited during this run.
    const fallback = step.fallback.filter(({ name, before }) => (settingsOf(text).get(name) ?? null) === before)
    const edits = fallback.map((it) => it.name)
    if (watch.kind === 'reverted' && edits.length === 0) return this.fail(`Node ${node.id} did not come back with those either.`)
    const isSame = unconfirmed === null || (unconfirmed.release?.digest === release?.digest && unconfirmed.settings === text)
    const canRevert = !isSame || edits.length > 0
    // A node that was down may be recovering its logs, and a restart would begin that again.
    if (problem !== null && (!canRevert || mayBeRecovering || step.action === 'start'))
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
