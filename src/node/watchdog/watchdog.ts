import { isDeepStrictEqual } from 'node:util'
import { Worker } from 'node:worker_threads'
import type { Millis } from '../../base/units.ts'
import type { BrokerNode } from '../../broker/broker-node.ts'
import { interBrokerSecurity } from '../../config/node-security.ts'
import { brokerFamilies } from '../../base/metrics/families/broker.ts'
import type { MetricWriter } from '../../base/metrics/writer.ts'
import { childOfEnvironment } from '../brokers/child.ts'
import type { MetricCollector } from '../parts.ts'
import { DiskCallPublisher } from '../system/blocked-call.ts'
import { diskActivity } from '../system/disk-activity.ts'
import type { NodePorts } from '../system/ports.ts'
import { counterAt, tickMs, type WatchdogStart, type WatchedBroker } from './messages.ts'

const updateIntervalMs: Millis = 2_000
const restartBackoffMs: Millis = 60_000

/**
 * The broker's handle to the watchdog thread, which has the broker's connections ended while its event loop hangs (decision 0073). A thread
 * costs memory, so it starts only once there is a topic, a client, and another broker for that client to move to. With several log
 * directories a topic is enough, because only the watchdog can name the one that hangs (decision 0073).
 */
export class Watchdog implements MetricCollector {
  private readonly ports: NodePorts
  private readonly broker: BrokerNode
  /** On the whole node: a broker of `--brokers per-directory` sees only its own. */
  private readonly hasSeveralDirectories: boolean
  private readonly counters = new Int32Array(new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT))
  private worker: Worker | null = null
  private sent: WatchedBroker | null = null
  private updateAt: Millis = 0

  constructor(ports: NodePorts, broker: BrokerNode) {
    this.ports = ports
    this.broker = broker
    this.hasSeveralDirectories = broker.config.logDirs.length > 1 || childOfEnvironment()?.entry !== undefined
  }

  start(): void {
    if (process.platform === 'linux' && this.broker.config.brokerHangTimeoutMs > 0) this.tick()
  }

  collectMetrics(writer: MetricWriter): Promise<void> {
    writer.add(brokerFamilies.hangs, Atomics.load(this.counters, counterAt.hangs))
    return Promise.resolve()
  }

  private tick(): void {
    const { clock } = this.ports
    Atomics.add(this.counters, counterAt.ticks, 1)
    // With this slack the timer shares the wake-up of a heartbeat.
    clock.after(tickMs, () => this.tick(), tickMs)
    if (clock.mono() >= this.updateAt && (this.worker !== null || this.isNeeded())) this.update()
  }

  private isNeeded(): boolean {
    const { topics, brokers } = this.broker.metadata.image
    if (topics.size === 0) return false
    return this.hasSeveralDirectories || (this.ports.connectionBudget.count('client') > 0 && [...brokers.all()].length > 1)
  }

  private update(): void {
    this.updateAt = this.ports.clock.mono() + updateIntervalMs
    const watched = this.describeBroker()
    if (isDeepStrictEqual(watched, this.sent)) return
    try {
      this.worker ??= this.startThread()
      this.worker.postMessage(watched)
      this.sent = watched
    } catch (error) {
      this.onFailed(error)
    }
  }

  private describeBroker(): WatchedBroker {
    const { config, clusterId, metadata } = this.broker
    const others = [...metadata.image.brokers.all()].filter(({ id }) => id !== config.nodeId)
    const security = interBrokerSecurity(config)
    return {
      nodeId: config.nodeId,
      clusterId,
      backlog: config.socketListenBacklogSize,
      peers: others.flatMap(({ endpoints }) => endpoints.filter(({ name }) => name === config.interBrokerListenerName)),
      security: { ...security, tls: security.tls && this.ports.tlsStores.snapshotOf(security.tls) },
    }
  }

  private startThread(): Worker {
    const { listeners, controllerListenerNames, brokerHangTimeoutMs, logDirs, metadataLogDir } = this.broker.config
    const listenerPorts = listeners.filter(({ name }) => !controllerListenerNames.includes(name)).map(({ port }) => port)
    this.ports.disk.descriptors.checkAvailable('a thread')
    diskActivity.publisher = new DiskCallPublisher([...logDirs, metadataLogDir])
    const diskCall = diskActivity.publisher.shared
    const worker = new Worker(new URL('./watchdog-thread.js', import.meta.url), {
      workerData: { counters: this.counters, diskCall, timeoutMs: brokerHangTimeoutMs, listenerPorts } satisfies WatchdogStart,
      resourceLimits: { maxYoungGenerationSizeMb: 1 },
      execArgv: [],
    })
    worker.once('message', () => this.ports.log.write('debug', 'watchdog-started', 'The event loop watchdog has started.'))
    worker.on('error', (error) => this.onFailed(error)).unref()
    return worker
  }

  private onFailed(error: unknown): void {
    this.worker = null
    this.sent = null
    this.updateAt = this.ports.clock.mono() + restartBackoffMs
    this.ports.log.write(
      'warn',
      'watchdog-failed',
      `The event loop watchdog failed (${String(error)}), so clients wait for their own timeouts if this broker hangs. Check the limits on processes, memory and open files. The broker will start the watchdog again.`,
    )
  }
}
