import { setTimeout as sleep } from 'node:timers/promises'
import type { HttpListener } from '../../admin/http/listener.ts'
import { containedErrorEvents } from '../../base/containment.ts'
import { LogLevels } from '../../base/log-levels.ts'
import type { Clock, Log, LogLevel, Ports } from '../../base/ports.ts'
import type { Millis, NodeId, Timestamp } from '../../base/units.ts'
import type { BrokerNode } from '../../broker/broker-node.ts'
import type { HostedPartition } from '../../broker/replicas/hosted-partition.ts'
import { type ClientSecurity, plaintext } from '../../config/client-security.ts'
import { interBrokerSecurity } from '../../config/node-security.ts'
import { ClusterImage } from '../../metadata/image.ts'
import { generateSecrets, type Secrets } from '../../node/generated-security.ts'
import { SystemClock } from '../../node/system/clock.ts'
import { SystemEntropy } from '../../node/system/entropy.ts'
import { textLine } from '../../node/system/log-lines.ts'
import { SystemNetwork } from '../../node/system/network.ts'
import { SendBuffers } from '../../node/system/send-buffers.ts'
import type { Handlers } from '../../network/server/handlers.ts'
import { ClusterClock } from './cluster-clock.ts'
import { type BrokerState, HostedNode } from './hosted-node.ts'
import { layoutOf } from './layout.ts'
import { type ConfigOverrides, nodeConfig } from './node-config.ts'
import { loopback, NodeNetwork } from './node-network.ts'
import { ClusterStorage } from './storage.ts'

export type { BrokerState }

export interface HostOptions {
  readonly brokers: number
  /** Runs a controller in each of the first three brokers, instead of one separate controller. */
  readonly combined?: boolean | undefined
  /** An absolute path. Without it, the data stays in memory. */
  readonly dataDir?: string | undefined
  /** The port of broker 1, which the other brokers' ports follow. Default: 0, for free ports. */
  readonly port?: number | undefined
  /** 0 selects a free port. Default: no console. */
  readonly consolePort?: number | undefined
  /** The console's port from `odradek.http.listener`. If it cannot be bound, `consoleUrl` stays null, and the facade warns. */
  readonly listenerPort?: number
  /** 0 selects a free port. Default: the port of `odradek.schema.registry.listener`, or else no registry. */
  readonly schemaRegistryPort?: number | undefined
  readonly config?: ConfigOverrides | undefined
  /** Runs SASL_SSL and an authorizer. */
  readonly secure?: boolean | undefined
  /** Without it, nothing is logged. */
  readonly logLevel?: LogLevel | undefined
  /** Receives each log line, without a line feed. Default: standard error. */
  readonly writeLine?: ((line: string) => void) | undefined
  /** Called at each start of a broker. The timers of `clock` wait while that broker is paused, and end with it. */
  readonly wrapHandlers?: ((brokerId: NodeId, handlers: Handlers, clock: Clock) => Handlers) | undefined
}

export interface NodeFailure {
  readonly nodeId: NodeId
  readonly error: Error
}

const pollMs: Millis = 1
/** The longest wait for brokers to serve, not counting stalls of the event loop. */
const startMsMax: Millis = 60_000

const markersWaitMsMax: Millis = 1_000

/** The production brokers and controllers of one test cluster, on the current thread, with their faults (decision 0040). */
export class ClusterHost {
  readonly brokerIds: readonly NodeId[]
  /** Real time and a network without faults, for clients. */
  readonly clientPorts: Pick<Ports, 'clock' | 'entropy'> & { readonly network: SystemNetwork }
  /** Null unless the cluster is secure. */
  readonly secrets: Secrets | null
  /** The cluster's own requests log in as the nodes do. */
  clientSecurity: ClientSecurity = plaintext
  consoleUrl: string | null = null
  schemaRegistryUrl: string | null = null
  private readonly options: HostOptions
  private readonly buffers = new SendBuffers()
  private readonly clock: ClusterClock
  private readonly networks = new Set<NodeNetwork>()
  private readonly metadataListeners = new Set<() => void>()
  private readonly failureListeners = new Set<(failure: NodeFailure) => void>()
  /** The nodes that were down or starting during a clock jump. */
  private readonly missedJump = new Set<HostedNode>()
  private nodes: readonly HostedNode[] = []
  private storage: ClusterStorage | null = null
  private console: HttpListener | null = null
  private schemaRegistry: HttpListener | null = null
  private id = ''
  private lastImage = new ClusterImage()
  private closing: Promise<void> | null = null

  /** Resolves when every broker serves and knows the others. Releases everything before it rejects. */
  static async start(options: HostOptions): Promise<ClusterHost> {
    const host = new ClusterHost(options, options.secure === true ? await generateSecrets() : null)
    try {
      await host.createNodes()
      await host.startNodes()
      if (options.consolePort !== undefined) await host.serveConsole(options.consolePort)
      else if (options.listenerPort !== undefined) await host.serveConsole(options.listenerPort).catch(() => {})
      await host.maybeServeSchemaRegistry()
      return host
    } catch (error) {
      await host.release()
      throw error
    }
  }

  private constructor(options: HostOptions, secrets: Secrets | null) {
    this.secrets = secrets
    this.options = options
    this.brokerIds = Array.from({ length: options.brokers }, (_unused, at) => at + 1)
    const network = new SystemNetwork(this.logOf('cluster'), { buffers: this.buffers })
    this.clientPorts = { clock: new SystemClock(), entropy: new SystemEntropy(), network }
    this.clock = new ClusterClock(this.clientPorts.clock)
  }

  get clusterId(): string {
    return this.id
  }

  /** The wall time of the nodes. */
  now(): Timestamp {
    return this.clock.wall()
  }

  address(id: NodeId): { readonly host: string; readonly port: number } {
    return { host: loopback, port: this.broker(id).network.portOf('broker') }
  }

  state(id: NodeId): BrokerState {
    return this.broker(id).state
  }

  isIsolated(id: NodeId): boolean {
    return this.broker(id).network.faults.isIsolated
  }

  /** The metadata of the active controller, or of the last one while there is none. It changes in place. */
  image(): ClusterImage {
    this.lastImage = this.activeController()?.incarnation?.controller?.image ?? this.lastImage
    return this.lastImage
  }

  activeControllerId(): NodeId | null {
    return this.activeController()?.id ?? null
  }

  /** Null if the broker is down. */
  brokerNode(id: NodeId): BrokerNode | null {
    return this.broker(id).incarnation?.broker ?? null
  }

  /** The metadata that a broker has applied; null if it is down. */
  brokerImage(id: NodeId): ClusterImage | null {
    return this.brokerNode(id)?.metadata.image ?? null
  }

  partitions(id: NodeId): Iterable<HostedPartition> {
    return this.brokerNode(id)?.partitions ?? []
  }

  /** Calls `listener` whenever all records in `image` have become committed. Returns a function that removes the listener. */
  onMetadata(listener: () => void): () => void {
    this.metadataListeners.add(listener)
    return () => void this.metadataListeners.delete(listener)
  }

  /** Calls `listener` after an error has killed a node, or a node has contained a bug. Returns a function that removes the listener. */
  onFailure(listener: (failure: NodeFailure) => void): () => void {
    this.failureListeners.add(listener)
    return () => void this.failureListeners.delete(listener)
  }

  /** Like SIGKILL. */
  async kill(id: NodeId): Promise<void> {
    await this.broker(id).kill()
  }

  /** Like SIGTERM. */
  async stop(id: NodeId): Promise<void> {
    await this.broker(id).stop()
  }

  /**
   * Reconnects the broker, stops it if it is up, and starts it with its port and data. Resolves when it serves, or at once if too few
   * controllers are up for that.
   */
  async restart(id: NodeId): Promise<void> {
    const node = this.broker(id)
    node.network.setFaults({ isIsolated: false })
    await node.stop()
    await node.start()
    await this.untilServing([node])
    await this.runMissedWork()
  }

  /** Like SIGSTOP: the broker's port still accepts connections, but the broker does nothing. */
  async pause(id: NodeId): Promise<void> {
    await this.broker(id).pause()
  }

  async resume(id: NodeId): Promise<void> {
    await this.broker(id).resume()
  }

  /** Stops all traffic between the broker and the other nodes. Clients still reach it. */
  isolate(id: NodeId): Promise<void> {
    return new Promise((resolve) => resolve(this.broker(id).network.setFaults({ isIsolated: true })))
  }

  reconnect(id: NodeId): Promise<void> {
    return new Promise((resolve) => resolve(this.broker(id).network.setFaults({ isIsolated: false })))
  }

  /** Delays everything that the broker sends to clients and other brokers. */
  setLatency(id: NodeId, ms: Millis): void {
    this.broker(id).network.setFaults({ latencyMs: ms })
  }

  /** Ends all faults. Resolves when every broker serves; replicas may still be catching up. */
  async heal(): Promise<void> {
    await this.endFaults()
    await Promise.all(this.nodes.map((it) => it.start()))
    await this.untilServing(this.nodes)
    await this.runMissedWork()
  }

  /** Moves the wall clock and the deadlines of groups and transactions. Resolves when the running brokers have done the work that became due. */
  async advanceClock(ms: Millis): Promise<void> {
    // A copy's delay counts from its append, so a copy in flight would miss the jump.
    await this.waitWhile('isCopyingJobs')
    this.clock.advance(ms)
    await this.skipTime(this.nodes, ms)
    await this.awaitMarkers()
  }

  /** A commit or abort is acknowledged before its markers are written. This waits for them, unless a fault holds them up. */
  awaitMarkers(): Promise<void> {
    return this.waitWhile('isWritingMarkers')
  }

  private async waitWhile(activity: 'isWritingMarkers' | 'isCopyingJobs'): Promise<void> {
    const { clock } = this.clientPorts
    const limit = clock.mono() + markersWaitMsMax
    const isWriting = (id: NodeId): boolean => this.state(id) === 'running' && this.brokerNode(id)?.[activity] === true
    while (this.brokerIds.some(isWriting) && clock.mono() < limit) await new Promise<void>((resolve) => void clock.after(1, resolve))
  }

  /** Ends all nodes: with a controlled shutdown if their data is on disk, and at once otherwise. Idempotent. */
  close(): Promise<void> {
    this.closing ??= this.shutDown().finally(() => {
      for (const { tlsStores } of [this.clientPorts.network, ...this.networks]) tlsStores.close()
    })
    return this.closing
  }

  private async createNodes(): Promise<void> {
    const { options, clock, secrets } = this
    const { entropy } = this.clientPorts
    const { port: firstPort = 0 } = options
    const layout = layoutOf(options.brokers, options.combined ?? false)
    // Each node has its own network, because each has its own certificates.
    const systemOf = (id: NodeId): SystemNetwork => new SystemNetwork(this.logOf(`node ${id}`), { buffers: this.buffers })
    const bound = layout.map((it) => ({ ...it, network: new NodeNetwork(systemOf(it.id), clock, this.networks) }))
    // Fixed ports come first, so that the system cannot give one of them to a controller.
    for (const { id, network } of bound.filter((it) => it.roles.includes('broker'))) {
      const port = firstPort === 0 ? 0 : firstPort + id - 1
      await network.bind('broker', port).catch(explainBindError(port, 'port'))
    }
    for (const { network, roles } of bound) for (const role of roles) await network.bind(role)
    const root = options.dataDir ?? ClusterStorage.memoryRoot
    const { schemaRegistryPort } = options
    const overrides = {
      ...options.config,
      ...(schemaRegistryPort !== undefined && { 'odradek.schema.registry.listener': `${loopback}:${schemaRegistryPort}` }),
    }
    const configured = bound.map((it) => ({ ...it, config: nodeConfig(it, bound, root, overrides, secrets) }))
    const broker = configured.find((it) => it.roles.includes('broker'))
    if (broker !== undefined) this.clientSecurity = interBrokerSecurity(broker.config)
    const storage = await ClusterStorage.open(options.dataDir, layout, this.buffers, { clock, log: this.logOf('cluster') })
    this.storage = storage
    this.id = storage.format(
      { clock, entropy },
      configured.map((it) => it.config),
    )
    this.nodes = configured.map(
      ({ id, roles, config, network }) =>
        new HostedNode({
          config,
          clock,
          entropy,
          network,
          log: this.nodeLog(id, roles.includes('broker') ? `broker ${id}` : 'controller'),
          createDisk: storage.createDisk,
          wrapHandlers: (handlers, ownClock) => options.wrapHandlers?.(id, handlers, ownClock) ?? handlers,
          onMetadata: () => this.reportMetadata(),
          onFailure: (error) => this.reportFailure(id, error),
        }),
    )
  }

  /** A separate controller starts first, which saves the brokers a retry backoff. */
  private async startNodes(): Promise<void> {
    const brokers = this.nodes.filter((it) => it.roles.includes('broker'))
    for (const nodes of [this.nodes.filter((it) => !brokers.includes(it)), brokers]) {
      await Promise.all(nodes.map((it) => it.start()))
      await this.untilServing(nodes)
    }
  }

  private async serveConsole(port: number): Promise<void> {
    const { consoleListener } = await import('./cluster-console.ts')
    const { clock, network } = this.clientPorts
    const brokers = this.brokerIds.map((id) => this.broker(id))
    this.console = consoleListener(brokers, { clock, network, tlsStores: network.tlsStores }, this.logOf('console'))
    const bound = await this.console.listen({ host: loopback, port }).catch(explainBindError(port, 'console.port'))
    this.consoleUrl = `http://${loopback}:${bound}`
  }

  private async maybeServeSchemaRegistry(): Promise<void> {
    const brokers = this.brokerIds.map((id) => this.broker(id))
    const port = brokers[0]?.incarnation?.config.schemaRegistryListener?.port
    if (port === undefined) return
    const { schemaRegistryListener } = await import('./cluster-schema-registry.ts')
    const { clock, network } = this.clientPorts
    this.schemaRegistry = await schemaRegistryListener(brokers, { clock, network, tlsStores: network.tlsStores }, this.logOf('registry'))
    const bound = await this.schemaRegistry.listen({ host: loopback, port }).catch(explainBindError(port, 'schemaRegistry.port'))
    this.schemaRegistryUrl = `${this.secrets === null ? 'http' : 'https'}://${loopback}:${bound}`
  }

  /** A paused or isolated controller may not know that it has been replaced, so the highest epoch decides. */
  private activeController(): HostedNode | undefined {
    const epochOf = ({ incarnation }: HostedNode): number => incarnation?.controller?.quorumStatus.epoch ?? -1
    return this.nodes.filter((it) => it.incarnation?.controller?.isActive === true).sort((a, b) => epochOf(b) - epochOf(a))[0]
  }

  private reportMetadata(): void {
    this.image()
    for (const listener of this.metadataListeners) listener()
  }

  private reportFailure(nodeId: NodeId, error: Error): void {
    for (const listener of this.failureListeners) listener({ nodeId, error })
  }

  /** Does not wait for a node that a later fault has hit. Rejects if a node fails. */
  private async untilServing(nodes: readonly HostedNode[]): Promise<void> {
    const deadline = this.clock.mono() + startMsMax
    for (;;) {
      for (const { id, incarnation } of nodes) {
        const cause = incarnation?.failure ?? null
        if (cause !== null) throw new Error(`Node ${id} failed to start: ${cause.message}`, { cause })
      }
      const late = nodes.find((it) => it.isReachable && !this.isServing(it))
      if (late === undefined || !this.hasQuorum()) return
      if (this.clock.mono() >= deadline)
        throw new Error(`Node ${late.id} did not start within ${startMsMax} ms. Set the logLevel option to 'info' to see the cause.`)
      await sleep(pollMs)
    }
  }

  /** A broker serves once all reachable brokers list its current registration in their Metadata responses. */
  private isServing({ id, state, roles }: HostedNode): boolean {
    if (state !== 'running' || !roles.includes('broker')) return state === 'running'
    const epoch = this.image().brokers.byId(id)?.epoch
    return this.brokerIds.every((other) => {
      const seen = this.brokerImage(other)?.brokers.byId(id)
      return !this.broker(other).isReachable || (seen?.fenced === false && seen.epoch === epoch)
    })
  }

  /** Does not wait for a paused broker. */
  private async skipTime(nodes: readonly HostedNode[], ms: Millis): Promise<void> {
    const busy = new Set<HostedNode>()
    for (const node of nodes) {
      if (node.incarnation?.phase === 'running') {
        this.missedJump.delete(node)
        busy.add(node)
        void node.incarnation.skipTime(ms).then(() => busy.delete(node))
      } else this.missedJump.add(node)
    }
    while ([...busy].some((it) => it.state === 'running')) await sleep(pollMs)
  }

  private runMissedWork(): Promise<void> {
    return this.skipTime([...this.missedJump], 0)
  }

  private hasQuorum(): boolean {
    const voters = this.nodes.filter((it) => it.roles.includes('controller'))
    return voters.filter((it) => it.isReachable).length > voters.length / 2
  }

  private async endFaults(): Promise<void> {
    for (const { network } of this.nodes) network.setFaults({ isIsolated: false, latencyMs: 0 })
    await Promise.all(this.nodes.map((it) => it.resumeIfPaused()))
  }

  private async shutDown(): Promise<void> {
    for (const node of this.nodes) node.forbidStart()
    try {
      if (this.options.dataDir === undefined) return
      await this.endFaults()
      // Brokers first, because their shutdown needs a controller.
      await Promise.all(this.nodes.map((it) => it.stopBroker()))
      await Promise.all(this.nodes.map((it) => it.stop()))
    } finally {
      await this.release()
    }
  }

  private async release(): Promise<void> {
    this.console?.close()
    this.schemaRegistry?.close()
    await Promise.all(this.nodes.map((it) => it.kill()))
    for (const network of this.networks) network.reset()
    this.storage?.close()
    this.clock.close()
  }

  private broker(id: NodeId): HostedNode {
    const node = this.nodes.find((it) => it.id === id && it.roles.includes('broker'))
    if (node === undefined) throw new RangeError(`The cluster has no broker ${id}. Its broker ids are ${this.brokerIds.join(', ')}.`)
    return node
  }

  /** A server logs a contained bug and continues. A test cluster is silent, so it reports the bug as a failure. */
  private nodeLog(id: NodeId, source: string): Log {
    const log = this.logOf(source)
    return {
      ...log,
      write: (level, event, message) => {
        log.write(level, event, message)
        if (containedErrorEvents.has(event)) this.reportFailure(id, new Error(message))
      },
    }
  }

  logOf(source: string): Log {
    const { logLevel, writeLine = (line) => void process.stderr.write(`${line}\n`) } = this.options
    const levels = LogLevels.create(logLevel ?? 'info')
    return {
      levels,
      write: (level, event, message) => {
        if (logLevel !== undefined && levels.passesLevel(level, event))
          writeLine(textLine(new Date().toISOString(), level, event, `[${source}] ${message}`))
      },
    }
  }
}

function explainBindError(port: number, option: string): (error: NodeJS.ErrnoException) => never {
  return (cause) => {
    if (cause.code !== 'EADDRINUSE' || port === 0) throw cause
    throw new Error(
      `Port ${port} is in use, perhaps by a test that runs in parallel. Change the '${option}' option, or omit it to get a free port.`,
      { cause },
    )
  }
}
