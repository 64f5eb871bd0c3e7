// Gives turns to the processes that have preloaded ./turns.cjs, one at a time. This process handles its own sockets after each round.
import { execFileSync } from 'node:child_process'
import { closeSync, constants, openSync, readSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { until } from '../../test/rig/processes.mjs'

const commands = { turn: Buffer.from([0]), report: Buffer.from([1]), emptyTurn: Buffer.from([2]) }
/** 8 s on the processes' clocks. */
const stalledRounds = 80_000
const attachMs = 300_000

/** @param {number} youngMiB the size of the young generation: a window must span many of its collections */
export const nodeFlags = (youngMiB) => [
  // V8 compiles and collects on the main thread, and adapts nothing to the machine's speed.
  '--predictable',
  '--hash-seed=1',
  '--no-allocation-site-pretenuring',
  `--min-semi-space-size=${youngMiB}`,
  `--max-semi-space-size=${youngMiB}`,
  // A full collection is rare, but would double the count of the window that it falls into.
  '--initial-old-space-size=2048',
  '--no-memory-reducer',
  // The final code arrives ten times sooner, which matters under valgrind.
  '--invocation-count-for-turbofan=300',
  '--no-maglev',
  `--require=${join(import.meta.dirname, 'turns.cjs')}`,
]

export class SteppedProcess {
  progress = new Float64Array(2)
  turns = 0

  constructor(pid, commandPipe, responsePipe) {
    this.pid = pid
    this.commands = commandPipe
    this.responses = responsePipe
    this.awaitResponse()
  }

  /** Resolves when the process has left real time. @param {string} directory its ODRADEK_TURNS @param {import('node:child_process').ChildProcess} child */
  static async attach(directory, child) {
    const prefix = join(directory, String(child.pid))
    execFileSync('mkfifo', [`${prefix}.commands`, `${prefix}.responses`])
    const hasExited = () => child.exitCode !== null || child.signalCode !== null
    // Without a reader, this call fails instead of blocking.
    const open = () => hasExited() || openSync(`${prefix}.commands`, constants.O_WRONLY | constants.O_NONBLOCK)
    const commandPipe = await until('the process takes turns', open, { timeoutMs: attachMs })
    if (commandPipe === true) throw new Error(`process ${child.pid} has exited`)
    return new SteppedProcess(child.pid, commandPipe, openSync(`${prefix}.responses`, 'r'))
  }

  get operations() {
    return this.progress[0]
  }

  takeTurn() {
    this.turns += 1
    this.send(commands.turn)
  }

  /** Turns without input, in which no time passes. They cost what the meter itself adds to a turn. */
  takeEmptyTurns(count) {
    for (let left = count; left > 0; left -= 1) this.send(commands.emptyTurn)
  }

  /** Ends a period of callgrind's counts. Returns the bytes that the process has allocated since its start. */
  report() {
    this.send(commands.report)
    return this.progress[1]
  }

  send(command) {
    writeSync(this.commands, command)
    this.awaitResponse()
  }

  awaitResponse() {
    if (readSync(this.responses, this.progress) === 0) throw new Error(`process ${this.pid} has exited`)
  }

  /** The process exits. */
  close() {
    closeSync(this.commands)
    closeSync(this.responses)
  }
}

/** @param {SteppedProcess[]} processes */
async function runRound(processes) {
  for (const it of processes) it.takeTurn()
  await setImmediate()
}

/** @param {SteppedProcess[]} processes @param {Promise<unknown>} work */
export async function runUntilSettled(processes, work) {
  let isSettled = false
  const settle = () => (isSettled = true)
  work.then(settle, settle)
  const mustContinue = () => !isSettled
  while (mustContinue()) await runRound(processes)
  return work
}

/**
 * Runs rounds until at least `count` more operations have completed, and returns their number.
 * @param {SteppedProcess[]} processes @param {() => number} completed @param {number} count
 */
export async function runOperations(processes, completed, count) {
  const first = completed()
  for (let idleRounds = 0; completed() < first + count;) {
    const before = completed()
    await runRound(processes)
    idleRounds = completed() > before ? 0 : idleRounds + 1
    if (idleRounds > stalledRounds) throw new Error(`the load stalled after ${before} operations`)
  }
  return completed() - first
}
