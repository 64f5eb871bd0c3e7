// Verifiers built on stock clients: the Java client (test/rig/java) and franz-go (test/rig/go). Each runs an idempotent producer with acks=all, a
// reader and a group member on the built-in verifier's topic. All write to one history, which one checker reads. Stock clients see longer
// outages because of their own backoffs and timeouts.
import { createWriteStream } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { javaProgram } from '../../rig/java.mjs'
import { franzBinary, without } from '../../rig/peers.mjs'
import { spawnBound } from '../../rig/processes.mjs'
import { HistoryReader } from './build.mjs'
import { nowMs } from './verifiers/observations.mjs'

const programs = {
  java: { needs: () => without('java'), argv: () => javaProgram('odradek.peer.Witness') },
  franz: { needs: () => without('franz'), argv: () => [franzBinary(), 'witness'] },
}
/** @typedef {keyof typeof programs} StockName */
export const stockNames = /** @type {StockName[]} */ (Object.keys(programs))

/**
 * Returns a missing prerequisite, if any. Also builds the programs, so that no round has to wait for a build.
 * @param {readonly StockName[]} names
 * @returns {string | undefined}
 */
export function missingForStock(names) {
  for (const name of names) {
    const reason = programs[name].needs()
    if (reason !== false) return reason
    programs[name].argv()
  }
  return undefined
}

const endTimeoutMs = 60_000

/** A client process that is reused for many rounds. */
export class StockVerifier {
  /**
   * @param {StockName} name
   * @param {readonly string[]} enter the command prefix that runs it on the clients' virtual host, if there is one
   */
  constructor(name, enter) {
    this.name = name
    this.child = spawnBound([...enter, ...programs[name].argv()], { stdio: ['pipe', 'pipe', 'pipe'] })
    const { stdin, stdout, stderr } = this.child
    if (stdin === null || stdout === null || stderr === null) throw new Error('the stock verifier has no stdio pipes')
    this.stdin = stdin
    this.stderr = ''
    /** Key → acknowledgement times in ms. @type {Map<string, number[]>} */
    this.acks = new Map()
    /** Operation id → key, for pending sends. @type {Map<number, string>} */
    this.sent = new Map()
    /** @type {(line: string) => void} */
    this.write = () => {}
    this.onStopped = () => {}
    stdin.on('error', () => {})
    stderr.on('data', (chunk) => (this.stderr = (this.stderr + String(chunk)).slice(-4000)))
    createInterface({ input: stdout }).on('line', (line) => this.take(line))
    this.exited = new Promise((resolve) => this.child.once('close', resolve))
  }

  /** @param {string} line */
  take(line) {
    const event = JSON.parse(line)
    if (event.type === 'stopped') return this.onStopped()
    if (event.f === 'send') this.sent.set(event.id, event.sends[0][0])
    else if (event.type === 'ok' && this.sent.has(event.id)) this.acks.get(this.sent.get(event.id) ?? '')?.push(event.t)
    if (event.type !== 'invoke') this.sent.delete(event.id)
    this.write(line)
  }

  /**
   * Starts a round.
   * @param {{ bootstrap: string, topic: string, partitions: number, group: string, history: any, dataDir: string }} round `history` is
   *   shared by all verifiers
   */
  start({ bootstrap, topic, partitions, group, history, dataDir }) {
    this.acks = new Map(Array.from({ length: partitions }, (_, partition) => [`${topic}-${partition}`, []]))
    this.sent.clear()
    const file = createWriteStream(join(dataDir, `history-${this.name}.ndjson`))
    const reader = new HistoryReader(history)
    this.write = (line) => {
      reader.readLine(line)
      file.write(`${line}\n`)
    }
    this.stopped = new Promise((resolve) => {
      this.onStopped = () => {
        this.write = () => {}
        file.end(() => resolve(true))
      }
    })
    this.send({ bootstrap, seeds: bootstrap.split(','), topic, partitions, group, now: nowMs() })
  }

  /** @param {object} line */
  send(line) {
    this.stdin.write(`${JSON.stringify(line)}\n`)
  }

  /** @param {number} since */
  hasResumed(since) {
    return [...this.acks.values()].every((times) => (times.at(-1) ?? -1) > since)
  }

  /** Ends the round and waits for pending operations. @returns {Promise<string[]>} a finding if the clients did not stop */
  async finish() {
    this.send({ stop: true })
    const timeout = new AbortController()
    const ended = await Promise.race([
      this.stopped,
      this.exited.then(() => false),
      new Promise((resolve) => {
        const timer = setTimeout(() => resolve(false), endTimeoutMs)
        timeout.signal.addEventListener('abort', () => clearTimeout(timer))
      }),
    ])
    timeout.abort()
    return ended === true ? [] : [`the ${this.name} clients did not stop within ${endTimeoutMs} ms: ${this.stderr}`]
  }

  async stop() {
    this.stdin.end()
    const timer = setTimeout(() => this.child.kill('SIGKILL'), 5000)
    await this.exited
    clearTimeout(timer)
  }
}
