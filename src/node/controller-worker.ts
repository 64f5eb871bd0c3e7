import { Worker } from 'node:worker_threads'
import type { Millis } from '../base/units.ts'
import type { MetricWriter } from '../base/metrics/writer.ts'
import { writeControllerMetrics } from '../controller/controller-metrics.ts'
import type { ControllerStatus } from '../metadata/quorum/controller-status.ts'
import type { FromController, ThreadStart, ToController } from './controller-messages.ts'
import { StartProblem } from './exit-codes.ts'
import { withSharedAddresses } from './names/shared-address-cache.ts'
import type { NodePart } from './parts.ts'
import { SharedRequest } from './shared-request.ts'
import type { NodePorts } from './system/ports.ts'

/** A small young generation keeps an idle node small. */
const maxYoungGenerationSizeMb = 6

/** A controller thread that takes longer to report its status counts as stalled. */
const statusTimeoutMs: Millis = 1_000

/** The main thread's handle to the controller thread. */
export class ControllerWorker implements NodePart {
  private readonly ports: Pick<NodePorts, 'log' | 'disk'>
  private readonly data: ThreadStart
  private worker: Worker | null = null
  private onStarted: () => void = () => {}
  private onStopped: () => void = () => {}
  private onFailed: (error: Error) => void
  private stopping = false
  private readonly statusRequest: SharedRequest<ControllerStatus>

  /** `onFailed` is called if the thread dies or fails after it has started. */
  constructor(ports: Pick<NodePorts, 'log' | 'disk' | 'clock'>, data: ThreadStart, onFailed: (error: Error) => void) {
    this.ports = ports
    this.data = data
    this.onFailed = onFailed
    this.statusRequest = new SharedRequest(ports.clock, statusTimeoutMs, () =>
      this.worker?.postMessage({ kind: 'status' } satisfies ToController),
    )
  }

  start(): Promise<void> {
    const later = this.onFailed
    return new Promise((resolve, reject) => {
      this.onStarted = () => {
        this.onFailed = later
        resolve()
      }
      this.onFailed = reject
      const worker = new Worker(new URL('./controller-thread.js', import.meta.url), {
        ...withSharedAddresses(this.data),
        resourceLimits: { maxYoungGenerationSizeMb, maxOldGenerationSizeMb: this.data.config.memory.controllerHeapBytes / 2 ** 20 },
        execArgv: [],
      })
      this.worker = worker
      worker.on('message', (message: FromController) => this.onMessage(message))
      worker.on('error', (error: Error) => this.onFailed(error))
      worker.on('exit', () => {
        this.onStopped()
        if (!this.stopping) this.onFailed(new Error('The controller thread exited unexpectedly.'))
      })
    })
  }

  /** Resolves with null if the controller is starting or stopping, or if its thread does not respond within `statusTimeoutMs`. */
  status(): Promise<ControllerStatus | null> {
    return this.worker === null || this.stopping ? Promise.resolve(null) : this.statusRequest.send()
  }

  async collectMetrics(writer: MetricWriter): Promise<void> {
    writeControllerMetrics(writer, await this.status())
  }

  /** Resolves when the thread has ended. */
  async stop(): Promise<void> {
    const { worker } = this
    if (worker === null || this.stopping) return
    this.stopping = true
    const stopped = new Promise<void>((resolve) => {
      this.onStopped = resolve
    })
    worker.postMessage({ kind: 'stop' } satisfies ToController)
    await stopped
    await worker.terminate()
  }

  private onMessage(message: FromController): void {
    switch (message.kind) {
      case 'log':
        return this.ports.log.write(message.level, message.event, message.message, message.fields)
      case 'started':
        return this.onStarted()
      case 'out-of-descriptors':
        return void this.ports.disk.descriptors.release()
      case 'status':
        return this.statusRequest.onResponse(message.status)
      case 'stopped':
        return this.onStopped()
      case 'failed':
        return this.onFailed(new StartProblem(message.exitCode, message.message))
    }
  }
}
