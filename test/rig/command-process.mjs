// Drives a client program that reads one JSON command per line, such as {"id": 1, "do": "produce"}. The program responds with
// {"id": 1, "ok": result} or {"id": 1, "error": message}, may print lines with an "event" field, and exits when its standard input ends.
import { createInterface } from 'node:readline'
import { spawnBound } from './processes.mjs'

export class CommandProcess {
  /** @param {string[]} argv */
  constructor(argv) {
    this.child = spawnBound(argv, { stdio: ['pipe', 'pipe', 'pipe'] })
    this.number = 0
    /**
     * Pending commands. `failure` is created at the call site, so that its stack shows the caller.
     * @type {Map<number, { resolve: (value: any) => void, reject: (error: Error) => void, failure: Error }>}
     */
    this.waiting = new Map()
    /** @type {Map<string, (event: any) => void>} */
    this.listeners = new Map()
    this.stderr = ''
    const { stdin, stdout, stderr } = this.child
    if (stdin === null || stdout === null || stderr === null) throw new Error('the client process has no standard streams')
    this.stdin = stdin
    stdin.on('error', () => {})
    stderr.on('data', (chunk) => {
      this.stderr = (this.stderr + String(chunk)).slice(-20_000)
    })
    createInterface({ input: stdout }).on('line', (line) => this.onLine(line))
    this.gone = new Promise((resolve) => this.child.once('close', resolve))
    this.gone.then(
      () => {
        for (const { reject } of this.waiting.values()) reject(new Error(`the client process exited:\n${this.stderr}`))
        this.waiting.clear()
      },
      () => {},
    )
  }

  /** @param {string} line */
  onLine(line) {
    const message = JSON.parse(line)
    if (message.event !== undefined) {
      this.listeners.get(message.event)?.(message)
      return
    }
    const waiting = this.waiting.get(message.id)
    this.waiting.delete(message.id)
    if (message.error === undefined) waiting?.resolve(message.ok)
    else waiting?.reject(Object.assign(waiting.failure, { message: message.error }))
  }

  /** @param {string} event @param {(event: any) => void} listener */
  on(event, listener) {
    this.listeners.set(event, listener)
  }

  /** Runs one command; rejects with the client's error. @param {string} what @param {object} [options] @returns {Promise<any>} */
  run(what, options = {}) {
    this.number += 1
    const id = this.number
    return new Promise((resolve, reject) => {
      this.waiting.set(id, { resolve, reject, failure: new Error(`${what} failed`) })
      this.stdin.write(`${JSON.stringify({ ...options, id, do: what })}\n`)
    })
  }

  /** Simulates a crash: the clients get no chance to leave their groups or close. */
  async kill() {
    this.child.kill('SIGKILL')
    await this.gone
  }

  async stop() {
    this.stdin.end()
    const timer = setTimeout(() => this.child.kill('SIGKILL'), 5000)
    await this.gone
    clearTimeout(timer)
  }
}
