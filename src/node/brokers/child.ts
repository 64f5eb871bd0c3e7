// A broker process's side of `odradek server --brokers N`.
import type { NodeId } from '../../base/units.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { usageProblem } from '../exit-codes.ts'
import { brokerIdAt, derivedProperties, entryAt } from './layout.ts'

/** The supervisor sets this variable to `<index>:<node id>`. */
export const childVariable = 'ODRADEK_SUPERVISED_BROKER'
/** A separate variable, because a restarted broker can run another release than its supervisor. */
export const restartsVariable = 'ODRADEK_SUPERVISED_RESTARTS'
/** The broker's entry of `log.dirs`. Set only with `--brokers per-directory`. */
export const entryVariable = 'ODRADEK_SUPERVISED_LOG_DIR'
export const startedMessage = 'started'

export interface StopMessage {
  readonly stop: string
}

export interface Child {
  readonly index: number
  readonly nodeId: NodeId
  readonly entry: string | undefined
}

/** Null unless a supervisor started this process: the variable has no effect without the IPC channel that only a parent can open. */
export function childOfEnvironment(): (Child & { readonly restarts: number }) | null {
  const match = /^(\d+):(\d+)$/.exec(process.env[childVariable] ?? '')
  if (match === null || process.send === undefined) return null
  return {
    index: Number(match[1]),
    nodeId: Number(match[2]),
    entry: process.env[entryVariable],
    restarts: Number(process.env[restartsVariable] ?? 0),
  }
}

/**
 * Each process reads the configuration itself, so no secret passes through a command line. `load` reads it with further properties.
 * @throws StartProblem
 */
export function configOfChild(
  { index, nodeId, entry }: Child,
  node: ServerConfig,
  load: (properties: ReadonlyMap<string, string>) => ServerConfig,
): ServerConfig {
  if (brokerIdAt(node, index) !== nodeId)
    throw usageProblem('node.id or odradek.server.id.step has changed. Undo the change, or restart odradek server.')
  if (entryAt(node, index) !== entry)
    throw usageProblem('log.dirs or odradek.server.brokers has changed. Undo the change, or restart odradek server.')
  return index === 0 && entry === undefined ? node : load(derivedProperties(node, index))
}

/** A request arrives as a message, because a signal could count as the user's second one. */
export function followSupervisor(stop: (reason: string) => void): void {
  const onOrphaned = (): void => stop('the parent process has exited')
  process.on('message', (message: StopMessage) => stop(message.stop))
  if (process.connected) process.once('disconnect', onOrphaned)
  else onOrphaned()
}

export function reportStarted(): void {
  // The callback takes the error of a closed channel, which `followSupervisor` handles.
  process.send?.(startedMessage, undefined, undefined, () => {})
}
