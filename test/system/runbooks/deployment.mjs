// The cluster on which runbooks are followed, and the records that it has acknowledged.
import assert from 'node:assert/strict'
import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after } from 'node:test'
import { cliFor } from '../../rig/cli.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import { Java } from '../../rig/java.mjs'

/** @typedef {Awaited<ReturnType<typeof startCluster>>} Cluster */
/** @typedef {import('../../rig/node.mjs').Node} Node */

export const partitions = [0, 1, 2]
export const smallInternalTopics = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 }

export class Deployment {
  /** @param {Cluster} cluster @param {() => void} [cleanUp] runs after the nodes have stopped */
  constructor(cluster, cleanUp = () => {}) {
    this.cluster = cluster
    this.cleanUp = cleanUp
    /** @type {string[][]} the values of `orders`, by partition */
    this.acknowledged = partitions.map(() => [])
    this.written = 0
    /** @type {Map<Node, number>} */
    this.logStarts = new Map()
    /** A failed test leaves the cluster in an unknown state. */
    this.isBroken = false
    /** @type {Java | undefined} */
    this.startedJava = undefined
  }

  /** @param {Parameters<typeof startCluster>[0]} [options] @param {() => void} [cleanUp] */
  static async start({ properties, ...options } = {}, cleanUp) {
    const all = { ...smallInternalTopics, ...properties }
    return new Deployment(
      await startCluster({ kind: 'odradek', security: 'plaintext', quorum: 'kraft', properties: all, ...options }),
      cleanUp,
    )
  }

  get nodes() {
    return this.cluster.nodes
  }

  get cli() {
    return cliFor(this.cluster.responsive.map(({ port }) => `127.0.0.1:${port}`).join())
  }

  get java() {
    return (this.startedJava ??= new Java())
  }

  /** Writes a record to each partition of `orders`, with acks=all. */
  async produce() {
    for (const partition of partitions) {
      const value = `record-${(this.written += 1)}`
      await this.cli.ok(`produce orders -p ${partition} --timeout 60s`, { input: `${value}\n` })
      this.acknowledged[partition]?.push(value)
    }
  }

  /** @param {string} topic @param {number} partition @returns {Promise<string[]>} */
  async read(topic, partition = 0) {
    return (await this.cli.ok(`consume ${topic} -p ${partition} --to-end --isolation-level read_committed`)).split('\n').slice(0, -1)
  }

  async assertAllRead() {
    assert.deepEqual(await Promise.all(partitions.map((it) => this.read('orders', it))), this.acknowledged)
  }

  /** @param {Node} node @returns {string[]} */
  logDirsOf(node) {
    return /^log\.dirs=(.*)$/m.exec(readFileSync(node.file, 'utf8'))?.[1]?.split(',') ?? []
  }

  /** The first log directory, which holds the metadata log. @param {Node} node @param {...string} names */
  pathOf(node, ...names) {
    return join(this.logDirsOf(node)[0] ?? '', ...names)
  }

  /** @param {Node[]} nodes */
  loseDisks(nodes) {
    for (const directory of nodes.flatMap((it) => this.logDirsOf(it))) rmSync(directory, { recursive: true })
  }

  /** Edits `server.properties`; null removes a key. @param {Node} node @param {Record<string, string | null>} changes */
  configure(node, changes) {
    const lines = readFileSync(node.file, 'utf8').trim().split('\n')
    const kept = lines.filter((line) => !(line.slice(0, line.indexOf('=')) in changes))
    const added = Object.entries(changes).flatMap(([key, value]) => (value === null ? [] : [`${key}=${value}`]))
    writeFileSync(node.file, `${[...kept, ...added].join('\n')}\n`)
  }

  /** @param {Node[]} nodes @param {NodeJS.Signals} signal */
  async stop(nodes, signal = 'SIGKILL') {
    for (const node of nodes) this.cluster.signal(node, signal)
    await Promise.all(nodes.map((node) => node.waitDown(60_000)))
  }

  /** @param {Node[]} nodes */
  async start(nodes) {
    await Promise.all(nodes.map((node) => node.restart()))
  }

  /** From now on, `logOf` returns only later output. */
  forgetLogs() {
    for (const node of this.nodes) this.logStarts.set(node, statSync(node.logFile).size)
  }

  /** @param {Node} node */
  logOf(node) {
    return readFileSync(node.logFile).subarray(this.logStarts.get(node)).toString()
  }

  /** Returns the first matching line of any of the nodes. @param {Node | Node[]} nodes @param {RegExp} pattern */
  untilLogged(nodes, pattern) {
    const lines = () => [nodes].flat().flatMap((node) => this.logOf(node).split('\n'))
    return until(`${pattern} is logged`, () => lines().find((line) => pattern.test(line)), { timeoutMs: 60_000, everyMs: 50 })
  }

  /** Waits until `health` reports a problem of this kind, and returns it. @param {string} kind @param {Node} [via] */
  untilProblem(kind, via) {
    const cli = via === undefined ? this.cli : cliFor(`127.0.0.1:${via.port}`)
    const problem = async () => JSON.parse((await cli.run('health -o json')).stdout).problems.find((it) => it.kind === kind)
    return until(`health reports ${kind}`, problem, { timeoutMs: 60_000, everyMs: 200 })
  }

  async remove() {
    await this.startedJava?.kill()
    await this.cluster.stop().finally(this.cleanUp)
  }
}

/** @type {{ start: () => Promise<Deployment>, deployment: Deployment } | undefined} */
let current
async function removeCurrent() {
  const { deployment } = current ?? {}
  current = undefined
  await deployment?.remove()
}
after(removeCurrent)

/** Returns a function with which consecutive tests share one cluster. Only one cluster runs at a time. @param {() => Promise<Deployment>} start */
export function shared(start) {
  return async () => {
    if (current?.start === start && !current.deployment.isBroken) return current.deployment
    await removeCurrent()
    const deployment = await start()
    current = { start, deployment }
    await deployment.cli.ok(`topic create orders --partitions ${partitions.length}`)
    await deployment.cluster.waitInSync('orders')
    return deployment
  }
}
