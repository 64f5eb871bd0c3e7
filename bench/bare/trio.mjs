// Three bare processes (`process.mjs`), as their parent has them: started, told of each other, given orders, ended.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'

/** @typedef {import('node:child_process').ChildProcess} ChildProcess */
/** @typedef {import('./process.mjs').Ports} Ports */

const program = fileURLToPath(new URL('process.mjs', import.meta.url))

/** What a forked process says next. @param {ChildProcess} other @returns {Promise<any>} @throws when it ends first */
export function nextWord(other) {
  return new Promise((resolve, reject) => {
    const onExit = () => reject(new Error('a forked process is gone'))
    other.once('exit', onExit)
    other.once('message', (word) => {
      other.off('exit', onExit)
      resolve(word)
    })
  })
}

export class Trio {
  /** @param {readonly ChildProcess[]} processes @param {readonly Ports[]} ports */
  constructor(processes, ports) {
    this.processes = processes
    this.ports = ports
    /** How many each of them has open. */
    this.partitions = 0
  }

  /** Until each has opened its partitions and is connected to the others. @param {readonly import('./process.mjs').Settings[]} settings one for each */
  static async start(settings) {
    const processes = settings.map((it) => fork(program, [JSON.stringify(it)], { execArgv: [] }))
    const trio = new Trio(processes, await Promise.all(processes.map(nextWord)))
    await trio.order((others) => ({ join: others }))
    return trio
  }

  get pids() {
    return this.processes.flatMap(({ pid }) => pid ?? [])
  }

  /** Until all have carried it out. @param {(others: readonly Ports[], at: number) => import('./process.mjs').Order} orderOf */
  async order(orderOf) {
    for (const [at, it] of this.processes.entries()) it.send(orderOf(this.ports.toSpliced(at, 1), at))
    this.partitions = Math.min(...(await Promise.all(this.processes.map(nextWord))))
  }

  async stop() {
    const running = this.processes.filter(({ connected }) => connected)
    for (const it of running) it.disconnect()
    await Promise.all(running.map((it) => once(it, 'exit')))
  }
}
