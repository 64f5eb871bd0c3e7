// The application's end of an embedded node (decision 0095). node/embedded/ is the other end.
import { type ChildProcess, spawn } from 'node:child_process'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { optional } from '../client/arguments/checks.ts'
import { OdradekError } from '../base/odradek-error.ts'
import type { Millis } from '../base/units.ts'
import type { StartedNode, StartRequest } from '../node/embedded/run-embedded.ts'
import { exitCodes } from '../node/exit-codes.ts'
import { brokerEnvironment } from '../node/system/broker-environment.ts'
import { pathExists } from '../node/system/files.ts'
import { textLine } from '../node/system/log-lines.ts'
import { clearTimeout, setTimeout, type Timeout } from '../node/system/real-timers.ts'
import { withServerPool } from '../node/system/thread-pool.ts'
import { check } from '../client/arguments/library-checks.ts'
import type { LogEntry, NodeOptions, Properties, RunningNode } from './index.ts'

/** The limit on time without progress. A node abandons its own shutdown earlier, so only a hung process reaches this limit. */
const stopMsMax: Millis = 30_000

const errorCodes: ReadonlyMap<number | null, string> = new Map([
  [exitCodes.usage, 'INVALID_CONFIG'],
  [exitCodes.directory, 'DIRECTORY_UNAVAILABLE'],
  [exitCodes.port, 'PORT_UNAVAILABLE'],
])
/** At level `error`, these events give the reason for an exit. */
const finalEvents: ReadonlySet<string> = new Set(['node-cannot-start', 'node-failed', 'node-stopped'])

class NodeError extends OdradekError {
  override readonly name = 'NodeError'
}

/** `entryUrl` is the URL of the module that the caller imported. */
export async function spawnNode(given: Properties, options: NodeOptions | undefined, entryUrl: string): Promise<RunningNode> {
  check.options('the options of startNode', options ?? {}, ['clusterId', 'onLog', 'signal'])
  const { onLog = printProblem, signal } = options ?? {}
  if (typeof onLog !== 'function') throw check.invalid('options.onLog', 'a function', onLog)
  if (signal !== undefined && !(signal instanceof AbortSignal)) throw check.invalid('options.signal', 'an AbortSignal', signal)
  const clusterId = optional(options?.clusterId, (it) => check.string('options.clusterId', it)) ?? null
  const request = { properties: check.properties('properties', given), clusterId }
  throwIfCancelled(signal)
  const node = new NodeProcess(entryUrl, onLog)
  signal?.addEventListener('abort', node.kill)
  const started = await node.start(request)
  signal?.removeEventListener('abort', node.kill)
  if (started === null || signal?.aborted === true) {
    const failure = await node.exited
    throwIfCancelled(signal)
    throw failure ?? new NodeError('NODE_FAILED', 'A signal stopped the node during its start.')
  }
  // An application that does not watch `exited` still learns of the failure.
  void node.exited.then((failure) => failure && onLog({ level: 'error', event: 'node-failed', message: failure.message, fields: {} }))
  const { exited, stop } = node
  return { ...started, bootstrapServers: [...started.bootstrapServers], exited, stop, [Symbol.asyncDispose]: stop }
}

class NodeProcess {
  readonly exited: Promise<NodeError | null>
  private readonly child: ChildProcess
  private readonly started: Promise<StartedNode>
  private reason: string | null = null
  private stopTimer: Timeout | undefined

  constructor(entryUrl: string, onLog: (entry: LogEntry) => void) {
    this.child = spawn(process.execPath, [programFile(entryUrl)], {
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      env: withServerPool(brokerEnvironment(process.env)),
      // In its own process group, the node misses the terminal's Ctrl-C, so the application can flush its producers first.
      detached: true,
      windowsHide: true,
    })
    this.child.on('error', (error) => (this.reason ??= `The node's process failed: ${error.message}.`))
    this.started = new Promise((resolve) => {
      this.child.on('message', (message: LogEntry | StartedNode) => {
        if (!('event' in message)) return resolve(message)
        if (message.event === 'shutdown-progress') this.stopTimer?.refresh()
        if (message.level === 'error' && finalEvents.has(message.event)) this.reason ??= message.message
        else onLog(message)
      })
    })
    this.exited = new Promise((resolve) => {
      // Unlike 'exit', 'close' follows the last message, and also follows a failed spawn.
      this.child.once('close', (status, signal) => {
        const reason = this.reason ?? `The node's process ended with ${signal ?? `exit status ${status}`}.`
        resolve(status === exitCodes.ok ? null : new NodeError(errorCodes.get(status) ?? 'NODE_FAILED', reason))
      })
    })
  }

  /** Resolves with null if the process ends first. */
  start(request: StartRequest): Promise<StartedNode | null> {
    this.send(request)
    return Promise.race([this.started, this.exited.then(() => null)])
  }

  readonly kill = (): void => void this.child.kill('SIGKILL')

  readonly stop = async (): Promise<void> => {
    this.send('stop')
    this.stopTimer ??= setTimeout(() => {
      this.reason ??= `The node's shutdown made no progress for ${stopMsMax / 1000} s, so the node was killed.`
      this.kill()
    }, stopMsMax)
    const failure = await this.exited
    clearTimeout(this.stopTimer)
    if (failure !== null) throw failure
  }

  /** Sending fails only if the process has ended, which `exited` reports. */
  private send(message: StartRequest | 'stop'): void {
    if (this.child.connected) this.child.send(message, () => {})
  }
}

function throwIfCancelled(signal: AbortSignal | undefined): void {
  if (signal?.aborted === true) throw new NodeError('CANCELLED', 'The start of the node was cancelled.')
}

function printProblem({ level, event, message }: LogEntry): void {
  if (level !== 'info') process.stderr.write(`${textLine(new Date().toISOString(), level, event, message)}\n`)
}

/** The entry module is in dist/api or in dist/app. A build with tsc alone has no bundle. */
function programFile(entryUrl: string): string {
  const dist = dirname(dirname(fileURLToPath(entryUrl)))
  const found = ['app', 'cli'].map((it) => join(dist, it, 'embedded-node.js')).find((it) => pathExists(it))
  if (found !== undefined) return found
  throw new NodeError('NODE_FAILED', `The node's program is missing from ${dist}. In a bundler, mark the package odradek as external.`)
}
