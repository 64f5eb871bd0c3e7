import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import type { DevRequest, DevResponse, FromSupervisor, NodeState, ToSupervisor } from '../../admin/http/dev-supervisor.ts'
import type { NodeLayout } from './layout.ts'
import { devNodesVariable } from '../../node/system/container-memory.ts'
import { withServerPool } from '../../node/system/thread-pool.ts'

/** A log event that a node sends to its parent over IPC (see node/system/log-lines.ts). */
export interface NodeEvent {
  readonly level: string
  readonly event: string
  readonly message: string
  readonly fields: Readonly<Record<string, string | number | boolean | null>>
}

export interface NodeProcessEvents {
  onEvent(node: NodeProcess, event: NodeEvent): void
  /** A request of the node's console. */
  onRequest(node: NodeProcess, request: DevRequest): DevResponse
  /** `how` is the signal or the exit status. `wanted` is true if `dev` stopped or killed the node. */
  onExit(node: NodeProcess, end: { readonly how: string; readonly wanted: boolean }): void
}

/** Keeps a node's heap small. Record data is stored outside the heap. */
const nodeFlags = ['--max-semi-space-size=2', '--max-old-space-size=512', '--disable-proto=throw']

/** One node as a child process. It shuts down when this process dies, because its IPC channel closes. */
export class NodeProcess {
  readonly place: NodeLayout
  state: NodeState = 'down'
  /** The port that the node last bound. A restart asks for it again. */
  httpPort: number
  /** The node's own listener for the schema registry, which has another port after each start. */
  registry: { readonly scheme: string; readonly port: number } | null = null
  private httpScheme = 'http'
  private child: ChildProcess | null = null
  private askedToStop: ChildProcess | null = null
  private exited: Promise<void> = Promise.resolve()
  private readonly nodeCount: number
  private readonly program: string
  private readonly events: NodeProcessEvents

  /** `program` is the CLI entry file, bundled or not. */
  constructor(place: NodeLayout, program: string, events: NodeProcessEvents, nodeCount = 1) {
    this.nodeCount = nodeCount
    this.place = place
    this.httpPort = place.httpPort
    this.program = program
    this.events = events
  }

  get pid(): number | undefined {
    return this.child?.pid
  }

  /** The origin of the node's console. */
  get url(): string {
    return `${this.httpScheme}://127.0.0.1:${this.httpPort}`
  }

  /** A node that has exited misses the message. */
  send(message: FromSupervisor): void {
    if (this.child?.connected === true) this.child.send(message, () => {})
  }

  /** Does nothing if the node is running. */
  start(): void {
    if (this.child !== null) return
    const log = openSync(this.place.logFile, 'a')
    const http = ['--override', `odradek.http.listener=127.0.0.1:${this.httpPort}`]
    const child = spawn(process.execPath, [...nodeFlags, this.program, 'server', this.place.propertiesFile, ...http], {
      stdio: ['ignore', log, log, 'ipc'],
      // The node itself falls back to a free port, because another process could take a port that was probed here.
      env: {
        ...withServerPool(process.env),
        [devNodesVariable]: String(this.nodeCount),
        ODRADEK_EVENTS: 'ipc',
        ODRADEK_SUPERVISOR: 'dev',
        ODRADEK_HTTP_PORT: this.place.isHttpPortRequired ? 'required' : 'preferred',
      },
      // In its own process group, the node does not receive the terminal's Ctrl-C. This process does, and shuts the nodes down.
      detached: true,
      windowsHide: true,
    })
    closeSync(log)
    this.child = child
    this.state = 'starting'
    child.on('message', (message: NodeEvent | ToSupervisor) => {
      if (this.child !== child && 'request' in message) return
      if ('request' in message) return this.send({ requestId: message.requestId, response: this.events.onRequest(this, message.request) })
      const event = message
      if (event.event === 'broker-ready' && this.state === 'starting') this.state = 'running'
      if (event.event === 'http-listening') {
        this.httpPort = Number(event.fields['port'])
        this.httpScheme = String(event.fields['scheme'])
      }
      if (event.event === 'schema-registry-listening')
        this.registry = { scheme: String(event.fields['scheme']), port: Number(event.fields['port']) }
      this.events.onEvent(this, event)
    })
    this.exited = new Promise((resolve) => {
      const ended = (how: string): void => {
        if (this.child !== child) return
        const wanted = this.state === 'stopping'
        this.state = 'down'
        this.child = null
        this.events.onExit(this, { how, wanted })
        resolve()
      }
      // 'error' also fires when a signal cannot be sent. Only a failed spawn leaves the pid undefined.
      child.on('error', (error) => (child.pid === undefined ? ended(error.message) : undefined))
      child.once('exit', (code, signal) => ended(signal ?? `exit status ${code}`))
    })
  }

  kill(): void {
    if (this.child === null) return
    this.state = 'stopping'
    this.child.kill('SIGKILL')
  }

  pause(): void {
    if (this.child === null || this.state === 'paused' || !hasSignals()) return
    this.child.kill('SIGSTOP')
    this.state = 'paused'
  }

  resume(): void {
    if (this.child === null || this.state !== 'paused') return
    this.child.kill('SIGCONT')
    this.state = 'running'
  }

  /** Shuts the node down gracefully. Resolves when the process has exited. */
  async stop(): Promise<void> {
    if (this.child !== null) {
      const paused = this.state === 'paused'
      // On Windows every signal kills at once. A running node also shuts down gracefully when its IPC channel closes.
      const disconnects = !hasSignals() && this.state === 'running' && this.child.connected
      // A second SIGTERM would make the node skip the rest of its controlled shutdown.
      const isStopping = this.askedToStop === this.child
      this.askedToStop = this.child
      this.state = 'stopping'
      if (disconnects) this.child.disconnect()
      else if (!isStopping) this.child.kill('SIGTERM')
      if (paused) this.child.kill('SIGCONT')
    }
    await this.exited
  }
}

/** Windows has no SIGSTOP, and no SIGTERM that a process can handle. */
export function hasSignals(): boolean {
  return process.platform !== 'win32'
}
