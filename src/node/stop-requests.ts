import { closeSync } from 'node:fs'
import { isatty } from 'node:tty'
import type { Clock, Timer } from '../base/ports.ts'
import type { Millis } from '../base/units.ts'
import { watchLauncher } from './launcher.ts'

/** `timeout`, npm and service managers signal both a process and its group. Signals this close together are one request. */
export const duplicateSignalMs: Millis = 250
/** A hangup reaches the whole process group, so a launcher that exits this soon after one was ended by it. */
export const hangupExitMs: Millis = 2_000

export interface StopListener {
  /** Start a graceful shutdown. Called once. */
  onStop(reason: string): void
  /** The user asked a second time: exit immediately. */
  onForce(reason: string): void
  onHangupIgnored(): void
}

/** Interprets signals and the exit of a parent process. Only a repeated request from the user aborts a graceful shutdown. */
export class StopRequests {
  private readonly clock: Clock
  private readonly listener: StopListener
  private readonly hasTerminal: boolean
  private stopping = false
  private nextRequest: 'first' | 'duplicate' | 'second' = 'first'
  private recentHangup: Timer | null = null

  constructor(clock: Clock, listener: StopListener, hasTerminal: boolean) {
    this.clock = clock
    this.listener = listener
    this.hasTerminal = hasTerminal
  }

  /** SIGINT, SIGTERM or a quit key. */
  onUserRequest(reason: string): void {
    if (this.nextRequest === 'second') return this.listener.onForce(reason)
    if (this.nextRequest === 'duplicate') return
    this.nextRequest = 'duplicate'
    // Timers run before pending signals. The second timer lets a duplicate through that arrived while the event loop was busy.
    this.clock.after(duplicateSignalMs, () => this.clock.after(1, () => (this.nextRequest = 'second')))
    this.stop(reason)
  }

  onHangup(): void {
    if (this.hasTerminal) return this.stop('SIGHUP')
    if (this.recentHangup === null) this.listener.onHangupIgnored()
    this.recentHangup?.cancel()
    this.recentHangup = this.clock.after(hangupExitMs, () => this.clock.after(1, () => (this.recentHangup = null)))
  }

  /** npm does not survive a hangup even under `nohup`, and that is no reason to stop. */
  onLauncherExit(): void {
    if (this.recentHangup === null) this.stop('npm has exited')
  }

  stop(reason: string): void {
    if (this.stopping) return
    this.stopping = true
    this.listener.onStop(reason)
  }
}

/** Handles SIGINT, SIGTERM, SIGHUP and the exit of npm for the rest of this process's life. */
export function listenForStop(clock: Clock, command: 'server' | 'dev', listener: StopListener): StopRequests {
  const requests = new StopRequests(clock, listener, hasTerminal())
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => requests.onUserRequest(signal))
  process.on('SIGHUP', () => requests.onHangup())
  watchLauncher(command, () => requests.onLauncherExit())
  closeHungUpTerminalsAtExit()
  return requests
}

/** At exit Node restores the mode of every terminal it started with, and aborts if that fails with EIO. It skips closed descriptors. */
function closeHungUpTerminalsAtExit(): void {
  const terminals = [0, 1, 2].filter((fd) => isatty(fd))
  process.on('exit', () => {
    for (const fd of terminals) if (!isatty(fd)) closeSync(fd)
  })
}

/**
 * Node resets ignored signals at start, so `nohup` cannot be recognized by its SIG_IGN. It is recognized by its redirections instead: it leaves no
 * standard stream on a terminal, except stdin outside Linux. On Windows SIGHUP always means that the console is closing and will end the process.
 */
function hasTerminal(): boolean {
  return process.platform === 'win32' || isatty(1) || isatty(2) || (process.platform === 'linux' && isatty(0))
}
