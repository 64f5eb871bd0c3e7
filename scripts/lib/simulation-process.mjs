// A child process that runs simulations: on the fastest Node, with a time limit, and never longer than its parent.
import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { constants, setPriority } from 'node:os'
import { onPath } from '../../test/rig/peers.mjs'
import { root } from './paths.mjs'
import { simulationFlags } from './simulation-flags.mjs'

const checksPerLimit = 10
const errorCharsMax = 4000

/** The time that the process's main thread has waited for a CPU, from sched-stats of Linux. Undefined elsewhere, and after its exit. */
function readWaitMs(pid) {
  try {
    return Number(readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ')[1]) / 1e6
  } catch {
    return undefined
  }
}

/**
 * Its times leave out the waits for a CPU, so a busy machine or a low priority is not mistaken for an endless loop. Each message from the
 * child starts the time limit again.
 */
export class SimulationProcess {
  hasTimedOut = false
  /** The end of the child's standard error. */
  errorOutput = ''
  startedAt = performance.now()
  waitMs = 0

  /**
   * @param {string[]} args Node's flags, a script and its arguments
   * @param {{ limitMs: number, signal?: AbortSignal, isLowPriority?: boolean }} options `signal` kills the child
   */
  constructor(args, { limitMs, signal, isLowPriority = false }) {
    // A child in an endless loop cannot notice that its parent was killed.
    const binding = process.platform === 'linux' && onPath('setpriv') !== undefined ? ['setpriv', '--pdeathsig', 'KILL', '--'] : []
    const [command, ...rest] = [...binding, process.execPath, ...simulationFlags, ...args]
    // Node parses the extra certificates when it starts. Under `node --test`, a child would report in that runner's format.
    const env = { ...process.env, NODE_EXTRA_CA_CERTS: undefined, NODE_TEST_CONTEXT: undefined }
    this.child = spawn(command, rest, { cwd: root, env, stdio: ['ignore', 'pipe', 'pipe', 'ipc'], serialization: 'advanced' })
    if (isLowPriority && this.child.pid !== undefined) setPriority(this.child.pid, constants.priority.PRIORITY_LOW)
    this.child.stdout.setEncoding('utf8').resume()
    this.child.stderr.setEncoding('utf8').on('data', (text) => (this.errorOutput = (this.errorOutput + text).slice(-errorCharsMax)))

    let lastMessageMs = 0
    this.child.on('message', () => (lastMessageMs = this.elapsedMs()))
    const kill = () => this.child.kill('SIGKILL')
    const watchdog = setInterval(() => {
      if (this.elapsedMs() - lastMessageMs < limitMs) return
      this.hasTimedOut = true
      kill()
    }, limitMs / checksPerLimit)
    signal?.addEventListener('abort', kill)
    if (signal?.aborted) kill()

    /** The exit code or the signal. Rejects if the child cannot be started. @type {Promise<number | string>} */
    this.ended = new Promise((resolve, reject) => {
      this.child.on('error', reject)
      this.child.on('close', (code, signalName) => resolve(signalName ?? code))
    }).finally(() => {
      clearInterval(watchdog)
      signal?.removeEventListener('abort', kill)
    })
  }

  elapsedMs() {
    this.waitMs = readWaitMs(this.child.pid) ?? this.waitMs
    return performance.now() - this.startedAt - this.waitMs
  }
}
