import { copyBytes } from './borrowed.ts'
import type {
  Clock,
  Connection,
  ConnectionEvents,
  DialOptions,
  ListenOptions,
  Disk,
  Entropy,
  Listener,
  Log,
  Network,
  Ports,
  Thread,
  ThreadTimes,
  Timer,
} from './ports.ts'
import type { Millis } from './units.ts'

export interface SimulatedWorld {
  readonly clock: Clock
  readonly network: Network
}

type Phase = 'endOfIteration' | 'timer' | 'io'

const phaseAfter: Readonly<Record<Phase, Phase>> = { timer: 'io', io: 'endOfIteration', endOfIteration: 'timer' }

/**
 * A simulated process. It provides ports to its program, and implements kill -9, SIGSTOP and SIGCONT. Every event (timers, connections,
 * bytes, dial results) passes through `dispatch`. A dead process drops events. A frozen process queues them until it is thawed, while its
 * kernel keeps accepting connections and bytes. A process on the ports of another one is a thread, which can block on its own.
 */
export class SimulatedProcess implements Clock, Network, Thread {
  private readonly world: SimulatedWorld
  /** Receives an exception from the program, which kills the process. If null, the exception propagates. */
  private readonly onCrash: ((error: unknown) => void) | null
  private state: 'running' | 'frozen' | 'dead' = 'running'
  private held: (() => void)[] = []
  /** The program's own time while it is ahead of the world's, after `block`. */
  private blockedUntil: Millis = -Infinity
  /** The events that wait for a blocked program. As in Node, the iteration ends first, and overdue timers run before sockets are read. */
  private backlog: Record<Phase, (() => void)[]> | null = null
  /** The rest of the backlog's current iteration. Later timers wait for it, so they cannot starve the sockets. */
  private iteration: (() => void)[] = []
  /** The phase of the event that runs, or ran last. */
  private phase: Phase = 'io'
  private cpuMs: Millis = 0
  private diskMs: Millis = 0
  private readonly output: (() => void)[] = []
  private readonly connections = new Set<Connection>()
  private readonly listeners = new Set<Listener>()

  constructor(world: SimulatedWorld, onCrash: ((error: unknown) => void) | null = null) {
    this.world = world
    this.onCrash = onCrash
  }

  get isDead(): boolean {
    return this.state === 'dead'
  }

  /** The process is frozen or dead, so its program does not run. */
  get isStopped(): boolean {
    return this.state !== 'running'
  }

  ports(own: { readonly disk: Disk; readonly entropy: Entropy; readonly log: Log }): Ports {
    return { ...own, clock: this, network: this, thread: this }
  }

  kill(): void {
    this.state = 'dead'
    this.held = []
    for (const listener of this.listeners) void listener.close()
    for (const connection of this.connections) connection.destroy()
  }

  freeze(): void {
    if (this.state === 'running') this.state = 'frozen'
  }

  /** Resumes the process. Queued events run in order, each from its own timer. */
  thaw(): void {
    if (this.state !== 'frozen') return
    this.state = 'running'
    for (const run of this.held) this.world.clock.after(0, () => this.dispatch(run))
    this.held = []
  }

  get isBlocked(): boolean {
    return this.backlog !== null
  }

  times(): ThreadTimes {
    return { cpuMs: this.cpuMs, diskMs: this.diskMs }
  }

  /** A simulated broker needs no CPU time, so it never reaches a limit. */
  spin(): void {}

  /** Simulates synchronous code that takes CPU time. Timers and sockets wait until the program yields to the event loop. */
  compute(durationMs: Millis): void {
    this.cpuMs += Math.max(0, durationMs)
    this.deschedule(durationMs)
  }

  /** Simulates a blocking disk call. */
  block(durationMs: Millis): void {
    this.diskMs += Math.max(0, durationMs)
    this.deschedule(durationMs)
  }

  /** Simulates a wait for the CPU. The program's clock jumps ahead, and its output and its events wait until the world has caught up. */
  deschedule(durationMs: Millis): void {
    if (durationMs <= 0) return
    this.blockedUntil = this.mono() + durationMs
    if (this.backlog !== null) return
    this.backlog = { endOfIteration: [], timer: [], io: [] }
    this.world.clock.after(durationMs, () => this.runBacklog())
  }

  private get aheadMs(): Millis {
    return this.backlog === null ? 0 : Math.max(0, this.blockedUntil - this.world.clock.mono())
  }

  private runBacklog(): void {
    const { backlog, aheadMs } = this
    if (aheadMs > 0) return void this.world.clock.after(aheadMs, () => this.runBacklog())
    const run = backlog === null ? undefined : this.takeEvent(backlog)
    if (run === undefined) return void (this.backlog = null)
    this.deliver(run)
    this.world.clock.after(0, () => this.runBacklog())
  }

  private takeEvent(backlog: Record<Phase, (() => void)[]>): (() => void) | undefined {
    if (this.cpuMs === 0) {
      // Code that takes no time finishes its chain of end-of-iteration callbacks first, as it does while the process is not blocked.
      if (this.iteration.length === 0) this.iteration = [...backlog.timer.splice(0), ...backlog.io.splice(0)]
      return backlog.endOfIteration.shift() ?? this.iteration.shift()
    }
    // As in Node, each phase runs only the events that were due when it began.
    while (this.iteration.length === 0 && Object.values(backlog).some((events) => events.length > 0)) {
      this.phase = phaseAfter[this.phase]
      this.iteration = backlog[this.phase].splice(0)
    }
    return this.iteration.shift()
  }

  /** Whether output must go through `emit`. */
  get defersOutput(): boolean {
    return this.aheadMs > 0 || this.output.length > 0
  }

  /** Runs an action that others can observe, in order, once the world has reached the program's time. */
  emit(action: () => void): void {
    if (!this.defersOutput) return action()
    this.output.push(action)
    this.world.clock.after(this.aheadMs, () => this.isDead || this.output.shift()?.())
  }

  dispatch(run: () => void, phase: Phase = 'io'): void {
    if (this.backlog !== null) return void this.backlog[phase].push(run)
    this.phase = phase
    this.deliver(run)
  }

  private deliver(run: () => void): void {
    if (this.state === 'frozen') this.held.push(run)
    else if (this.state === 'running') this.runGuarded(run)
  }

  private runGuarded(run: () => void): void {
    if (this.onCrash === null) return run()
    try {
      run()
    } catch (error) {
      this.kill()
      this.onCrash(error)
    }
  }

  mono(): Millis {
    return Math.max(this.world.clock.mono(), this.blockedUntil)
  }

  wall(): number {
    return this.world.clock.wall() + Math.floor(this.aheadMs)
  }

  skippedMs(): Millis {
    return this.world.clock.skippedMs?.() ?? 0
  }

  after(delay: Millis, run: () => void): Timer {
    let cancelled = false
    const timer = this.world.clock.after(this.aheadMs + delay, () =>
      this.dispatch(() => {
        if (!cancelled) run()
      }, 'timer'),
    )
    const cancel = (): void => {
      cancelled = true
      timer.cancel()
    }
    return { cancel }
  }

  endOfIteration(run: () => void): void {
    this.world.clock.endOfIteration(() => this.dispatch(run, 'endOfIteration'))
  }

  dial(host: string, port: number, options: DialOptions): Promise<Connection> {
    return new Promise((resolve, reject) => {
      this.world.network.dial(host, port, options).then(
        (connection) => this.take(connection, resolve),
        (error: Error) => this.dispatch(() => reject(error)),
      )
    })
  }

  async listen(host: string, port: number, onConnection: (connection: Connection) => void, options?: ListenOptions): Promise<Listener> {
    const inner = await this.world.network.listen(host, port, (connection) => this.take(connection, onConnection), options)
    const listener: Listener = {
      host: inner.host,
      port: inner.port,
      close: () => {
        this.listeners.delete(listener)
        return inner.close()
      },
    }
    if (this.isDead) await inner.close()
    else this.listeners.add(listener)
    return listener
  }

  private take(connection: Connection, give: (connection: Connection) => void): void {
    if (this.isDead) return connection.destroy()
    this.connections.add(connection)
    const seen = new ProcessConnection(connection, this, () => void this.connections.delete(connection))
    this.dispatch(() => give(seen))
  }
}

/** A connection whose events reach the program through its process. */
class ProcessConnection implements Connection {
  readonly remoteHost: string
  readonly remotePort: number
  readonly localPort: number
  private readonly inner: Connection
  private readonly process: SimulatedProcess
  private readonly onGone: () => void
  private isClosedLocally = false

  constructor(inner: Connection, process: SimulatedProcess, onGone: () => void) {
    this.remoteHost = inner.remoteHost
    this.remotePort = inner.remotePort
    this.localPort = inner.localPort
    this.inner = inner
    this.process = process
    this.onGone = onGone
  }

  start(events: ConnectionEvents): void {
    const dispatch = (run: () => void): void => this.process.dispatch(run)
    this.inner.start({
      onData: (bytes) => {
        const kept = this.process.isStopped || this.process.isBlocked ? copyBytes(bytes) : bytes
        dispatch(() => (this.isClosedLocally ? undefined : events.onData(kept)))
      },
      onHandshake: (peerSubject) => dispatch(() => events.onHandshake?.(peerSubject)),
      onHandshakeFailed: (cause) => dispatch(() => events.onHandshakeFailed?.(cause)),
      onDrain: () => dispatch(() => (this.isClosedLocally ? undefined : events.onDrain())),
      onClose: (code) => {
        this.onGone()
        dispatch(() => events.onClose(code))
      },
    })
  }

  write(buffers: readonly Buffer[]): boolean {
    if (!this.process.defersOutput) return this.inner.write(buffers)
    this.process.emit(() => this.inner.write(buffers))
    return true
  }

  pendingBytes(): number {
    return this.inner.pendingBytes()
  }

  pause(): void {
    this.inner.pause()
  }

  resume(): void {
    this.inner.resume()
  }

  end(): void {
    this.isClosedLocally = true
    this.process.emit(() => this.inner.end())
  }

  destroy(): void {
    this.isClosedLocally = true
    this.process.emit(() => this.inner.destroy())
  }
}
