import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Worker } from 'node:worker_threads'
import { brokerEnvironment } from '../../node/system/broker-environment.ts'
import { pathExists } from '../../node/system/files.ts'
import type { ClusterEvent } from '../types.ts'
import { type Calls, type ErrorData, failureData, type FromWorker, type ToWorker } from '../messages.ts'
import { captureCallSite, toLocalRealm } from './realm.ts'

export interface WorkerListener {
  onEvent(event: ClusterEvent): void
  /** No event follows. `failure` is null after `stop()`. */
  onEnd(failure: ErrorData | null): void
}

interface PendingCall {
  resolve(value: unknown): void
  reject(error: ErrorData): void
}

type Result<Method extends keyof Calls> = Awaited<ReturnType<Calls[Method]>>

const stopped: ErrorData = { code: 'CLUSTER_STOPPED', message: 'The cluster has been stopped. Await every call before stop().' }

/**
 * The caller's end of a cluster's worker thread. It uses no timer, so fake timers cannot affect it.
 *
 *  - The cluster ends once, by `stop()` or by a failure. Pending and later calls then reject with that reason, and the thread is released.
 *  - The thread keeps the process alive only while something waits for it.
 */
export class ClusterWorker {
  private readonly worker: Worker
  private readonly listener: WorkerListener
  private readonly pending = new Map<number, PendingCall>()
  private nextId = 0
  private holds = 0
  private hasExited = false
  private failure: ErrorData | null = null
  private released: Promise<void> | null = null

  /** `entryUrl` is the URL of the module that the caller imported. */
  constructor(entryUrl: string, listener: WorkerListener) {
    this.listener = listener
    this.worker = new Worker(threadFile(entryUrl), { execArgv: [], env: brokerEnvironment(process.env), name: 'odradek cluster' })
    this.worker.on('message', (message: FromWorker) => this.onMessage(message))
    this.worker.on('error', (error) => this.onThreadLost(error))
    this.worker.on('exit', (code) => this.onThreadLost(new Error(`it exited with code ${code}`)))
  }

  call<Method extends keyof Calls>(method: Method, ...args: Parameters<Calls[Method]>): Promise<Result<Method>> {
    if (this.released !== null) return Promise.reject(captureCallSite()(this.failure ?? stopped))
    return this.send(method, args) as Promise<Result<Method>>
  }

  /** Keeps the process alive until `promise` settles. */
  async hold<T>(promise: Promise<T>): Promise<T> {
    this.holds += 1
    this.worker.ref()
    try {
      return await promise
    } finally {
      this.holds -= 1
      if (this.holds === 0) this.worker.unref()
    }
  }

  async stop(): Promise<void> {
    const toError = captureCallSite()
    await this.end()
    if (this.failure !== null) throw toError(this.failure)
  }

  /** Resolves when the thread has exited. Never rejects. */
  end(): Promise<void> {
    if (this.released !== null) return this.released
    this.rejectPending(this.failure ?? stopped)
    this.released = this.hold(this.release())
    this.listener.onEnd(this.failure)
    return this.released
  }

  private async release(): Promise<void> {
    // The call rejects only if the thread is lost, and `failure` holds the cause by then.
    if (!this.hasExited) await this.send('close', []).catch(() => {})
    await this.worker.terminate()
  }

  private send(method: keyof Calls, args: readonly unknown[]): Promise<unknown> {
    const toError = captureCallSite()
    const id = this.nextId++
    return this.hold(
      new Promise((resolve, reject) => {
        this.worker.postMessage({ id, method, args } satisfies ToWorker)
        this.pending.set(id, { resolve, reject: (data) => reject(toError(data)) })
      }),
    )
  }

  private onMessage(message: FromWorker): void {
    switch (message.type) {
      case 'result':
        return this.take(message.id)?.resolve(toLocalRealm(message.value))
      case 'error':
        return this.take(message.id)?.reject(message.error)
      case 'events':
        if (this.released === null) for (const event of message.events) this.listener.onEvent(toLocalRealm(event))
        return
      case 'log':
        return void process.stderr.write(`${message.line}\n`)
      case 'failed':
        this.failure ??= message.error
        return void this.end()
    }
  }

  private take(id: number): PendingCall | undefined {
    const call = this.pending.get(id)
    this.pending.delete(id)
    return call
  }

  private onThreadLost(error: unknown): void {
    this.hasExited = true
    const wasTerminated = this.released !== null && this.pending.size === 0
    if (wasTerminated) return
    this.failure ??= failureData("The cluster's worker thread", error)
    this.rejectPending(this.failure)
    void this.end()
  }

  private rejectPending(reason: ErrorData): void {
    for (const call of this.pending.values()) call.reject(reason)
    this.pending.clear()
  }
}

/** The entry module is in dist/testing or in dist/app. A build with tsc alone has no bundle. */
function threadFile(entryUrl: string): string {
  const dist = dirname(dirname(fileURLToPath(entryUrl)))
  const bundled = join(dist, 'app', 'cluster-thread.js')
  return pathExists(bundled) ? bundled : join(dist, 'testing', 'cluster-thread.js')
}
