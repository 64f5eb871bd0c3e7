// Starts, connects, commands and stops the three processes of the no-op baseline (`process.mjs`).
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'

/** @typedef {import('node:child_process').ChildProcess} ChildProcess */
/** @typedef {import('./process.mjs').Ports} Ports */

const program = fileURLToPath(new URL('process.mjs', import.meta.url))

/** The next IPC message from a child. @param {ChildProcess} child @returns {Promise<any>} @throws if the child exits first */
export function nextMessage(child) {
  return new Promise((resolve, reject) => {
    const onExit = () => reject(new Error('a child process exited unexpectedly'))
    child.once('exit', onExit)
    child.once('message', (message) => {
      child.off('exit', onExit)
      resolve(message)
    })
  })
}

export class ProcessGroup {
  /** @param {readonly ChildProcess[]} processes @param {readonly Ports[]} ports */
  constructor(processes, ports) {
    this.processes = processes
    this.ports = ports
    /** The number of partitions that each process has open. */
    this.partitions = 0
  }

  /**
   * Resolves once every process has opened its partitions and connected to its peers.
   * @param {readonly import('./process.mjs').Settings[]} settings one per process
   */
  static async start(settings) {
    const processes = settings.map((it) => fork(program, [JSON.stringify(it)], { execArgv: [] }))
    const group = new ProcessGroup(processes, await Promise.all(processes.map(nextMessage)))
    await group.command((others) => ({ join: others }))
    return group
  }

  get pids() {
    return this.processes.flatMap(({ pid }) => pid ?? [])
  }

  /**
   * Resolves once every process has executed its command.
   * @param {(others: readonly Ports[], at: number) => import('./process.mjs').Command} commandFor
   */
  async command(commandFor) {
    for (const [at, it] of this.processes.entries()) it.send(commandFor(this.ports.toSpliced(at, 1), at))
    this.partitions = Math.min(...(await Promise.all(this.processes.map(nextMessage))))
  }

  async stop() {
    const running = this.processes.filter(({ connected }) => connected)
    for (const it of running) it.disconnect()
    await Promise.all(running.map((it) => once(it, 'exit')))
  }
}
