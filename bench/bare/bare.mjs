// What this machine allows: the benchmark's own works, done with three processes of Node that are no brokers. A broker of three replicas has all of theirs to do, and its own besides.
import { removeFolder, temporaryFolder } from '../../test/rig/processes.mjs'
import { replicas } from '../subject.mjs'
import { Relieved } from './relieved.mjs'
import { Trio } from './trio.mjs'

/** @typedef {import('../cases.mjs').Case} Case */

/** Of these they would have to read or compact what they have written. @type {ReadonlySet<import('../cases.mjs').Tool>} */
const beyondThem = new Set(['raw-fetch', 'raw-tail', 'raw-cold', 'gaps-cold', 'gaps-compaction'])

/** @param {Case} given */
export const canDo = ({ tool }) => !beyondThem.has(tool)

/** @param {Case} given @returns {Promise<import('../subject.mjs').Measurable>} */
export async function startBare({ tool, needsJava, settings }) {
  if (needsJava) return Relieved.before(tool === 'consumer-perf')
  const { batchBytes } = settings
  const own = Array.from({ length: replicas }, () => ({
    folder: temporaryFolder('bare'),
    ...(typeof batchBytes === 'number' ? { batchBytes } : {}),
  }))
  const trio = await Trio.start(own)
  await trio.order((others, at) => ({ rest: others, isController: at === 0 }))
  return new Bare(trio, own)
}

/** They have one topic at a time, whatever its name, and it has no settings. */
class Bare {
  /** @param {Trio} trio @param {readonly import('./process.mjs').Settings[]} settings */
  constructor(trio, settings) {
    this.system = /** @type {const} */ ('bare')
    this.trio = trio
    this.settings = settings
    this.folders = settings.map(({ folder }) => folder)
    /** No client of Kafka's could talk to them. */
    this.bootstrap = ''
    this.restMs = 0
  }

  get pids() {
    return this.trio.pids
  }

  get ports() {
    return this.trio.ports.map(({ ping }) => ping)
  }

  /** @param {number} partitions */
  async topic(partitions) {
    await this.create(partitions)
    return 'bare'
  }

  /** @param {number} partitions */
  create(partitions) {
    return this.trio.order(() => ({ partitions }))
  }

  /** What is made is served. */
  async waitServed() {}

  remove() {
    return this.create(0)
  }

  configure() {
    return Promise.reject(new Error('bare processes have no settings'))
  }

  async led() {
    const { partitions, ports } = this.trio
    return Array.from({ length: partitions }, (_, partition) => ({ partition, port: ports[partition % replicas]?.produce ?? 0 }))
  }

  async hasLeaders() {
    return this.trio.partitions > 0
  }

  /** They elect nobody. */
  async epochs() {
    return null
  }

  async restart() {
    const stopping = performance.now()
    await this.trio.stop()
    const starting = performance.now()
    this.trio = await Trio.start(this.settings)
    return { stopSeconds: (starting - stopping) / 1000, startSeconds: (performance.now() - starting) / 1000 }
  }

  async stop() {
    await this.trio.stop()
    this.folders.forEach(removeFolder)
  }
}
