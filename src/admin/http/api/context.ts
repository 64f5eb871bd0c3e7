// The interfaces between the routes and the node that serves them.
import type { HttpBindings } from '@hono/node-server'
import type { Context } from 'hono'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import type { Ports } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import type { BrokerNode } from '../../../broker/broker-node.ts'
import type { ServerConfig } from '../../../config/server-config.ts'
import type { ControllerStatus } from '../../../metadata/quorum/controller-status.ts'
import type { Caller } from '../access/caller.ts'
import type { ConsoleAccess } from '../access/console-access.ts'
import type { DevSupervisor } from '../dev-supervisor.ts'

export interface ConsoleEnv {
  Bindings: HttpBindings
}

export type HttpContext = Context<ConsoleEnv>

export interface ConsoleNode {
  readonly config: ServerConfig
  readonly ports: Ports
  /** Null without the role, and until the node has started or its broker is blocked. */
  readonly broker: BrokerNode | null
  /** Aborted when the node begins to shut down. */
  readonly stopped: AbortSignal
  /** Null unless `odradek dev` started the node. */
  readonly supervisor: DevSupervisor | null
  /** Null without a controller, or if its thread does not respond. */
  controllerStatus(): Promise<ControllerStatus | null>
}

/** A request whose caller is not identified. */
export interface Exchange {
  readonly node: ConsoleNode
  readonly access: ConsoleAccess
  readonly http: HttpContext
}

export interface RequestContext {
  readonly node: ConsoleNode
  readonly broker: BrokerNode
  readonly http: HttpContext
  readonly caller: Caller
  /** Acts as the caller, and closes with `signal`. */
  readonly admin: AdminClient
  /** Aborted when the response is complete, the client leaves, the session ends or the node shuts down. */
  readonly signal: AbortSignal
}

/** State that the requests to one node share. It is created on first use. */
export function perNode<T extends object>(create: (node: ConsoleNode) => T): (node: ConsoleNode) => T {
  const states = new WeakMap<ConsoleNode, T>()
  return (node) => {
    const state = states.getOrInsertComputed(node, () => create(node))
    return state
  }
}

/** Resolves with true after the delay, or with false as soon as the request ends. */
export function pause({ node, signal }: Pick<RequestContext, 'node' | 'signal'>, delayMs: Millis): Promise<boolean> {
  if (signal.aborted) return Promise.resolve(false)
  return new Promise((resolve) => {
    const wake = (): void => {
      timer.cancel()
      signal.removeEventListener('abort', wake)
      resolve(!signal.aborted)
    }
    const timer = node.ports.clock.after(delayMs, wake)
    signal.addEventListener('abort', wake)
  })
}
