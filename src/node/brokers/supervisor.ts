// Starts, restarts and stops the broker processes of one node.
//
// - The first broker starts alone. It proves that the directories are formatted and not in use, and it may hold the controller.
// - A broker that exits before it has ever started ends the node with its status: the others are stopped.
// - A broker that exits later is started again, after a delay that doubles while it keeps exiting. The others keep running.
// - A stop reaches the first broker last, so that its controller can move the leaderships of the others. Nothing starts after a stop.
// - `onDone` is called once, when no process is left.
//
// With `--brokers per-directory`, one disk must not hold up the others. All brokers start at once, and one that cannot start is tried
// again. The node ends only if none can start, or if the first one refuses the configuration at its first attempt.
import { backoffMs } from '../../base/backoff.ts'
import type { Clock, Log, Timer } from '../../base/ports.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import { exitCodes } from '../exit-codes.ts'

export const restartDelayFirstMs: Millis = 1000
/** A broker that has run this long gets the first delay again. */
export const restartDelayMaxMs: Millis = 30_000
/** With `--brokers per-directory`, the first broker waits this long for the others to stop. */
export const stopOrderMsMax: Millis = 30_000

export interface BrokerProcess {
  /** Requests a controlled shutdown. */
  stop(reason: string): void
}

export interface ProcessListener {
  onStarted(): void
  /** `status` is the exit status, or the signal or error that ended the process. */
  onExit(status: number | string): void
}

export interface SupervisorDeps {
  readonly clock: Clock
  readonly log: Log
  /** Calls `listener` only after it has returned. */
  spawn(index: number, listener: ProcessListener): BrokerProcess
  onDone(exitCode: number): void
}

interface Slot {
  readonly index: number
  readonly id: NodeId
  process: BrokerProcess | null
  hasEverStarted: boolean
  hasEverExited: boolean
  restart: Timer | null
  restarts: number
}

export class Supervisor {
  private readonly deps: SupervisorDeps
  private readonly slots: readonly Slot[]
  private readonly isPerDirectory: boolean
  private stopReason: string | null = null
  private exitCode: number = exitCodes.ok

  constructor(deps: SupervisorDeps, ids: readonly NodeId[], isPerDirectory = false) {
    this.isPerDirectory = isPerDirectory
    this.deps = deps
    this.slots = ids.map((id, index) => {
      return { index, id, process: null, hasEverStarted: false, hasEverExited: false, restart: null, restarts: 0 }
    })
  }

  start(): void {
    for (const slot of this.isPerDirectory ? this.slots : this.slots.slice(0, 1)) this.spawn(slot)
  }

  stop(reason: string): void {
    if (this.stopReason !== null) return
    this.stopReason = reason
    for (const slot of this.slots) slot.restart?.cancel()
    for (const slot of this.slots.slice(1)) slot.process?.stop(reason)
    if (this.isPerDirectory) this.deps.clock.after(stopOrderMsMax, () => this.onStopOverdue(reason))
    this.continueStop(reason)
  }

  private onStopOverdue(reason: string): void {
    const slow = this.slots.filter((it) => it.process !== null)
    for (const { id } of slow.length > 1 ? slow.filter((it) => it.index > 0) : slow)
      this.deps.log.write('warn', 'broker-stop-overdue', `Broker ${id} has not stopped yet. If its disk hangs, kill its process.`, {
        nodeId: id,
      })
    this.slots[0]?.process?.stop(reason)
  }

  private continueStop(reason: string): void {
    const last = this.slots.findLast((it) => it.process !== null)
    if (last === undefined) this.deps.onDone(this.exitCode)
    else if (last.index === 0) last.process?.stop(reason)
  }

  private spawn(slot: Slot): void {
    const spawnedAt = this.deps.clock.mono()
    slot.process = this.deps.spawn(slot.index, {
      onStarted: () => this.onStarted(slot),
      onExit: (status) => this.onExit(slot, status, this.deps.clock.mono() - spawnedAt),
    })
  }

  private onStarted(slot: Slot): void {
    if (slot.hasEverStarted || this.stopReason !== null) return
    slot.hasEverStarted = true
    if (slot.index === 0 && !this.isPerDirectory) for (const further of this.slots.slice(1)) this.spawn(further)
    if (!this.slots.every((it) => it.hasEverStarted)) return
    this.deps.log.write('info', 'brokers-started', `Brokers ${this.slots.map((it) => it.id).join(', ')} have started.`)
  }

  private onExit(slot: Slot, status: number | string, ranMs: Millis): void {
    const { clock, log } = this.deps
    slot.process = null
    const exited = `Broker ${slot.id} exited (${typeof status === 'number' ? `status ${status}` : status})`
    const fields = { nodeId: slot.id, status }
    if (this.stopReason !== null) {
      if (status !== exitCodes.ok) log.write('warn', 'broker-exited', `${exited} during the shutdown.`, fields)
      if (status !== exitCodes.ok && this.exitCode === exitCodes.ok) this.exitCode = exitCodes.failed
      return this.continueStop(this.stopReason)
    }
    const isRefused = slot.index === 0 && status === exitCodes.usage && !slot.hasEverExited
    slot.hasEverExited = true
    if (!slot.hasEverStarted && (!this.isPerDirectory || isRefused || this.slots.every((it) => it.hasEverExited && !it.hasEverStarted))) {
      log.write('error', 'broker-exited', `${exited} before it had started. Stopping the other brokers.`, fields)
      this.exitCode = typeof status === 'number' && status !== exitCodes.ok ? status : exitCodes.failed
      return this.stop(`broker ${slot.id} cannot start`)
    }
    if (ranMs >= restartDelayMaxMs) slot.restarts = 0
    const delayMs = backoffMs({ firstMs: restartDelayFirstMs, maxMs: restartDelayMaxMs }, slot.restarts)
    slot.restarts += 1
    log.write(status === exitCodes.ok ? 'info' : 'error', 'broker-exited', `${exited}. Restarting it in ${delayMs} ms.`, fields)
    slot.restart = clock.after(delayMs, () => this.spawn(slot))
  }
}
