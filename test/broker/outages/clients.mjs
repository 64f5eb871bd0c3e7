// Runs stock clients and records their progress. A client is a producer and a group consumer with one library and one profile of settings.
// Its name is also the name of its topic.
// Each library has a probe program, whose argument is JSON: { bootstrap, partitions, intervalMs, clients: [{ name, group, settings }] }.
// A probe prints "NAME write PARTITION SEQUENCE SENT_AT" for an acknowledged record, whose value is that line, and
// "NAME read PARTITION OFFSET". SENT_AT is in milliseconds since 1970.
import { createWriteStream } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { partitionCount } from '../../system/chaos/layout.mjs'
import { longestOutage, quantile } from '../../system/chaos/outage.mjs'
import { javaProgram } from '../../rig/java.mjs'
import { pythonProgram } from '../../rig/peers.mjs'
import { spawnBound } from '../../rig/processes.mjs'

const intervalMs = 200

/**
 * docs/build/other-clients.md publishes the tuned settings. `isStrict`: the library must not duplicate, reorder or skip a record, and its
 * probe reports every record from the start of the log.
 */
export const libraries = {
  odradek: { title: 'odradek/client', isStrict: true, probe: () => [process.execPath, join(import.meta.dirname, 'odradek-probe.mjs')] },
  Java: {
    probe: () => javaProgram('odradek.peer.OutageProbe'),
    tuned: { 'request.timeout.ms': 2000, 'socket.connection.setup.timeout.ms': 1000, 'socket.connection.setup.timeout.max.ms': 1000 },
  },
  librdkafka: {
    probe: () => pythonProgram('outage_probe.py'),
    tuned: {
      'socket.timeout.ms': 2000,
      'socket.connection.setup.timeout.ms': 1000,
      'topic.metadata.refresh.interval.ms': 1000,
      'metadata.max.age.ms': 900_000,
    },
  },
  kafkajs: {
    probe: () => [process.execPath, join(import.meta.dirname, 'kafkajs-probe.mjs')],
    tuned: {
      requestTimeout: 1000,
      connectionTimeout: 500,
      retry: { initialRetryTime: 50, maxRetryTime: 100 },
      metadataMaxAge: 1000,
      maxWaitTimeInMs: 300,
      sessionTimeout: 6000,
      heartbeatInterval: 1000,
    },
  },
}

/** The clients of a library. One without tuned settings has only the default profile. @param {string} library @param {readonly string[]} profiles */
export const clientsOf = (library, profiles) =>
  profiles.flatMap((profile) => {
    const settings = profile === 'tuned' ? libraries[library].tuned : {}
    return settings === undefined ? [] : [{ name: `${library}-${profile}`, settings }]
  })

/** The times at which one producer or consumer advanced on each partition. A record that is read again is no progress. */
class Progress {
  /** @type {Map<number, number[]>} */
  times = new Map(Array.from({ length: partitionCount }, (_, partition) => [partition, []]))
  /** @type {Map<number, number>} */
  positions = new Map()
  /** The positions that were passed without a report. */
  skipped = 0

  /** @param {number} partition @param {number} position */
  record(partition, position) {
    const last = this.positions.get(partition) ?? -1
    if (position <= last) return
    this.skipped += position - last - 1
    this.positions.set(partition, position)
    this.times.get(partition)?.push(performance.now())
  }

  /** The longest stall of any partition from a time until now, and whether that stall continues. @param {number} from */
  stallSince(from) {
    const { key = 0, begin, ms } = longestOutage(this.times, from, performance.now())
    return { ms: Math.round(ms), isOngoing: (this.times.get(key)?.at(-1) ?? 0) <= begin }
  }
}

export class Clients {
  /** @type {Map<string, { write: Progress, read: Progress }>} by client name */
  progress = new Map()
  /** @type {string[]} record values */
  acknowledged = []
  /** @type {{ name: string, at: number, ms: number }[]} the time and latency of each acknowledgement */
  latencies = []
  /** @type {import('node:child_process').ChildProcess[]} */
  probes = []

  /** @param {{ enter: readonly string[], bootstrap: string, logDir: string }} target */
  constructor(target) {
    this.target = target
  }

  /** @param {string} library @param {readonly { name: string, group: string, settings: object }[]} clients */
  start(library, clients) {
    const { enter, bootstrap, logDir } = this.target
    for (const { name } of clients) this.progress.set(name, { write: new Progress(), read: new Progress() })
    const plan = JSON.stringify({ bootstrap, partitions: partitionCount, intervalMs, clients })
    const probe = spawnBound([...enter, ...libraries[library].probe(), plan], { stdio: ['ignore', 'pipe', 'pipe'] })
    probe.stderr?.pipe(createWriteStream(join(logDir, `${library}.log`)))
    if (probe.stdout !== null) createInterface({ input: probe.stdout }).on('line', (line) => this.onLine(line))
    this.probes.push(probe)
  }

  /** @param {string} line */
  onLine(line) {
    const [name = '', kind = '', partition, position, sentAt] = line.split(' ')
    this.progress.get(name)?.[kind].record(Number(partition), Number(position))
    if (kind !== 'write') return
    this.acknowledged.push(line)
    this.latencies.push({ name, at: performance.now(), ms: Date.now() - Number(sentAt) })
  }

  /** Each client's write latency, over the records acknowledged in a period; NaN without any. @param {number} from @param {number} to */
  latenciesBetween(from, to) {
    return [...this.progress.keys()].map((name) => {
      const all = this.latencies.filter((it) => it.name === name && it.at >= from && it.at < to).map((it) => it.ms)
      return { name, medianMs: quantile(all, 0.5), p99Ms: quantile(all, 0.99) }
    })
  }

  /** @param {number} from */
  stallsSince(from) {
    if (this.probes.some(({ exitCode }) => exitCode !== null)) throw new Error(`a client exited; its log is in ${this.target.logDir}`)
    return [...this.progress].map(([name, { write, read }]) => ({ name, write: write.stallSince(from), read: read.stallSince(from) }))
  }

  stop() {
    for (const probe of this.probes) probe.kill('SIGKILL')
  }
}
