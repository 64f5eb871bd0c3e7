// Cuts the power of nodes under load. The brokers run on loop-mounted ext4 images (disks.mjs), under verifying producers
// (verifying-producers.mjs).
//   node test/log/power-cut.mjs [--rounds 3] [--all 3] [--mode durable|unflushed|both] [--seconds 2]
// --rounds is the number of rounds that hit one node; --all is the number that hit all three at once.
//
// In durable mode (flush.messages=1), no acknowledged record may ever be lost. Without fsyncs, that holds as long as one in-sync replica
// keeps its page cache. If all nodes lose power, nothing is guaranteed and the script only reports the loss.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { setTimeout as sleep } from 'node:timers/promises'
import { optionsOf } from '../../scripts/lib/options.mjs'
import { startCluster, withoutFsync } from '../rig/cluster.mjs'
import { temporaryDirectory, until } from '../rig/processes.mjs'
import { VerifyingProducers } from './verifying-producers.mjs'
import { clusterClient } from './cluster-client.mjs'
import { needsLoopDevices, PowerDisks } from './disks.mjs'

const partitions = 6
const acknowledgedMin = 100
const topic = 'cut'

const modes = {
  // The default journal does not fit the disks. This one also wraps within seconds.
  durable: { 'odradek.log.journal.bytes': 2 * 1024 * 1024 },
  unflushed: withoutFsync,
}

/** A cluster whose disks can lose power. */
export class PowerRig {
  /** @param {keyof typeof modes} mode @param {object} more extra broker properties */
  static async start(mode) {
    const disks = new PowerDisks(temporaryDirectory('power'))
    try {
      const cluster = await startCluster({
        kind: 'odradek',
        properties: { ...modes[mode], 'controlled.shutdown.enable': 'true' },
        perNode: async (addresses) => addresses.map(({ id }) => ({ 'log.dirs': disks.mount(id) })),
      })
      return new PowerRig(cluster, disks, mode === 'durable')
    } catch (error) {
      disks.unmount()
      throw error
    }
  }

  constructor(cluster, disks, usesJournals) {
    this.usesJournals = usesJournals
    this.cluster = cluster
    this.disks = disks
    this.topics = 0
  }

  /**
   * Produces to a new topic, cuts and restores the power of some nodes, and audits the topic.
   * @param {number} seconds of load before the cut @param {(id: number) => boolean} hits selects the nodes
   */
  async round(seconds, hits) {
    const { cluster, disks } = this
    this.topics += 1
    const name = `${topic}-${this.topics}`
    await this.createTopic(name)
    const producers = new VerifyingProducers(cluster.nodes, name, partitions)
    producers.start()
    const hasJournal = ({ id }) => /^version=J$/m.test(readFileSync(join(disks.pathOf(id), 'data/meta.properties'), 'utf8'))
    if (this.usesJournals) await until('every node has a journal', () => cluster.nodes.every(hasJournal))
    const restoredBefore = this.restoredBytes()
    await sleep(seconds * 1000)
    await until('the producers have acknowledgements to lose', () => producers.count >= acknowledgedMin)
    const nodes = cluster.nodes.filter(({ id }) => hits(id))
    const ids = nodes.map(({ id }) => id)
    const begin = performance.now()
    // Pause all nodes first, so that none acknowledges a write that its copied disk lacks.
    for (const node of nodes) node.kill('SIGSTOP')
    disks.cut(ids)
    for (const node of nodes) node.kill('SIGKILL')
    await Promise.all(nodes.map((node) => node.waitDown()))
    disks.restore(ids)
    await Promise.all(nodes.map((node) => node.restart()))
    await cluster.waitInSync(name)
    const recoveredMs = performance.now() - begin
    await sleep(500)
    await producers.stop()
    const sum = await producers.audit()
    return {
      ...sum,
      unknown: producers.unknown,
      recoveredMs,
      restoredBytes: this.restoredBytes() - restoredBefore,
      errors: producers.errors,
    }
  }

  /** The bytes that segments have lost in all power cuts so far, and that journals have restored. */
  restoredBytes() {
    const replays = this.cluster.nodes.flatMap((it) => [
      ...readFileSync(it.logFile, 'utf8').matchAll(/Replayed the journal.* grew by (\d+)/g),
    ])
    return replays.reduce((sum, [, bytes]) => sum + Number(bytes), 0)
  }

  async createTopic(name) {
    const client = clusterClient(this.cluster.nodes)
    const limit = { timeoutMs: 30_000 }
    await client.createTopics([{ name, partitions, replicationFactor: 3 }], limit)
    client.close()
    await this.cluster.waitInSync(name)
  }

  async stop() {
    await this.cluster.stop()
    this.disks.unmount()
  }
}

const line = (name, it) =>
  `${name}: ${it.acknowledged} acknowledged, ${it.lost} lost, ${it.doubled} duplicated, ${it.moved} at another offset, ${it.unknown} unknown; ${it.restoredBytes} bytes from journals; in sync after ${(it.recoveredMs / 1000).toFixed(1)} s\n`

/** Limited by the size of the disk images. */
const roundsPerCluster = 30

/** @param {keyof typeof modes} mode @param {number} ones @param {number} alls @param {number} seconds */
async function rounds(mode, ones, alls, seconds, print = (/** @type {string} */ _text) => {}) {
  const results = { one: [], all: [] }
  for (let done = 0; done < ones; done += roundsPerCluster)
    await someRounds(mode, { ones: Math.min(roundsPerCluster, ones - done), alls: 0, seconds, results, print })
  for (let done = 0; done < alls; done += roundsPerCluster)
    await someRounds(mode, { ones: 0, alls: Math.min(roundsPerCluster, alls - done), seconds, results, print })
  return results
}

/** Runs rounds on one cluster. */
async function someRounds(mode, { ones, alls, seconds, results, print }) {
  const rig = await PowerRig.start(mode)
  try {
    for (let i = 0; i < ones; i += 1) {
      const id = 1 + (i % 3)
      // A random duration lets the cut hit different moments, such as an fsync, a roll or an election.
      results.one.push(await rig.round(seconds * (0.6 + 0.8 * Math.random()), (it) => it === id))
      print(line(`${mode}, node ${id} (${i + 1} of ${ones})`, results.one.at(-1)))
    }
    for (let i = 0; i < alls; i += 1) {
      results.all.push(await rig.round(seconds * (0.6 + 0.8 * Math.random()), () => true))
      print(line(`${mode}, all at once (${i + 1} of ${alls})`, results.all.at(-1)))
    }
  } catch (error) {
    throw new Error(`${error instanceof Error ? error.stack : String(error)}\n${rig.cluster.logTails()}`, { cause: error })
  } finally {
    await rig.stop()
  }
}

async function main() {
  const values = optionsOf({
    rounds: { type: 'string', default: '3' },
    all: { type: 'string', default: '3' },
    mode: { type: 'string', default: 'both' },
    seconds: { type: 'string', default: '2' },
  })
  const reason = needsLoopDevices()
  if (reason !== undefined) {
    process.stderr.write(`${reason}\n`)
    return 69
  }
  let lost = 0
  for (const mode of values.mode === 'both' ? ['durable', 'unflushed'] : [values.mode]) {
    const found = await rounds(mode, Number(values.rounds), Number(values.all), Number(values.seconds), (text) =>
      process.stdout.write(text),
    )
    for (const kind of ['one', 'all']) {
      const of = found[kind]
      if (of.length === 0) continue
      const sum = (name) => of.reduce((all, it) => all + it[name], 0)
      const share = ((100 * sum('lost')) / Math.max(1, sum('acknowledged'))).toFixed(3)
      process.stdout.write(
        `${mode}, ${kind}: ${of.length} rounds, ${sum('acknowledged')} acknowledged, ${sum('lost')} lost (${share} %), ` +
          `${sum('doubled')} duplicated, ${sum('moved')} at another offset\n`,
      )
      if (mode === 'durable' || kind === 'one') lost += sum('lost') + sum('moved') + sum('doubled')
    }
  }
  return lost === 0 ? 0 : 1
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) process.exit(await main())
