import { setImmediate as nextIteration, setTimeout as sleep } from 'node:timers/promises'
import { NetworkError } from '../../base/ports.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import type { Role } from '../../config/primitives.ts'
import { Incarnation, type NodeDeps } from './incarnation.ts'
import type { NodeNetwork } from './node-network.ts'
import { UsageError } from './usage-error.ts'

export type BrokerState = 'starting' | 'running' | 'paused' | 'stopping' | 'stopped' | 'killed'

/** How long a restart waits for another socket to release the node's port. */
const rebindMsMax: Millis = 3_000
const rebindRetryMs: Millis = 50

/**
 * One node of a test cluster, across its restarts.
 *
 *   stopped or killed --start--> starting --> running --stop--> stopping --> stopped
 *   starting, running or stopping --pause--> paused --resume--> the previous state
 *   any other state --kill, or an error--> killed
 *
 * Transitions begin in call order, each in its own event-loop iteration, so none interrupts the node between two microtasks. `kill` does not
 * wait for a shutdown to finish.
 */
export class HostedNode {
  readonly id: NodeId
  readonly roles: readonly Role[]
  readonly network: NodeNetwork
  /** The latest incarnation, which may have exited. */
  incarnation: Incarnation | null = null
  private readonly deps: NodeDeps
  private transitions: Promise<unknown> = Promise.resolve()
  private isClosed = false

  constructor(deps: NodeDeps) {
    this.id = deps.config.nodeId
    this.roles = deps.config.processRoles
    this.network = deps.network
    this.deps = deps
  }

  get state(): BrokerState {
    return this.incarnation?.isPaused === true ? 'paused' : (this.incarnation?.phase ?? 'stopped')
  }

  /** The node runs, and can exchange messages with the others. */
  get isReachable(): boolean {
    return (this.state === 'starting' || this.state === 'running') && !this.network.faults.isIsolated
  }

  /** The node has started, and no fault has hit it. */
  get isServing(): boolean {
    return this.state === 'running' && this.isReachable
  }

  /** Starts the node unless it is up. Does not wait until it serves. */
  async start(): Promise<void> {
    if (this.state === 'stopping') await this.incarnation?.exited
    await this.transition(async () => {
      if (this.isClosed || this.incarnation?.hasExited === false) return
      await this.incarnation?.exited
      for (const role of this.roles) await this.bind(role)
      this.incarnation = new Incarnation(this.deps)
    })
  }

  kill(): Promise<void> {
    return this.exit((it) => it.kill())
  }

  stop(): Promise<void> {
    return this.exit((it) => it.stop())
  }

  pause(): Promise<void> {
    return this.transition(() => {
      if (this.incarnation?.hasExited !== false)
        throw new UsageError(`Cannot pause broker ${this.id}: it is ${this.state}. Restart it first.`)
      this.incarnation.pause()
    })
  }

  resume(): Promise<void> {
    return this.transition(() => {
      if (this.incarnation?.hasExited !== false)
        throw new UsageError(`Cannot resume broker ${this.id}: it is ${this.state}. Restart it instead.`)
      this.incarnation.resume()
    })
  }

  resumeIfPaused(): Promise<void> {
    return this.transition(() => this.incarnation?.resume())
  }

  /** Shuts the broker down, and leaves the node's controller running. */
  async stopBroker(): Promise<void> {
    await this.incarnation?.stopBroker()
  }

  /** Makes every later `start` do nothing. */
  forbidStart(): void {
    this.isClosed = true
  }

  private async exit(begin: (incarnation: Incarnation) => void): Promise<void> {
    const incarnation = await this.transition(() => {
      if (this.incarnation !== null) begin(this.incarnation)
      return this.incarnation
    })
    await incarnation?.exited
  }

  private transition<T>(run: () => T | Promise<T>): Promise<T> {
    const result = this.transitions.then(() => nextIteration()).then(run)
    this.transitions = result.catch(() => {})
    return result
  }

  private async bind(role: Role): Promise<void> {
    const deadline = this.deps.clock.mono() + rebindMsMax
    for (;;) {
      try {
        return await this.network.bind(role)
      } catch (error) {
        const isTaken = error instanceof NetworkError && error.code === 'EADDRINUSE'
        if (!isTaken || this.deps.clock.mono() >= deadline) {
          this.network.reset()
          if (!isTaken) throw error
          throw new UsageError(
            `Cannot restart broker ${this.id}: another socket took its port ${this.network.portOf(role)} while it was down. ` +
              'Close that socket and restart the broker again.',
            { cause: error },
          )
        }
      }
      await sleep(rebindRetryMs)
    }
  }
}
