// Starts the servers of a queue system, and the process that sends and works.
import { join } from 'node:path'
import { cliFor } from '../../test/rig/cli.mjs'
import { startCluster, withoutFsync } from '../../test/rig/cluster.mjs'
import { CommandProcess } from '../../test/rig/command-process.mjs'
import { bullmqDirectory, missingTool } from '../../test/rig/peers.mjs'
import { freePorts, spawnBound, temporaryDirectory, until } from '../../test/rig/processes.mjs'
import { releasedClientUrl, releases, runReleased } from '../../test/rig/released.mjs'

/** @type {(() => unknown)[]} */
const stops = []

function startDriver(name, ...args) {
  const driver = new CommandProcess([process.execPath, join(import.meta.dirname, `${name}.mjs`), ...args])
  stops.unshift(() => driver.kill())
  return driver
}

/** @param {number} nodes @param {string} [release] replaces this build in the brokers and the client */
async function startOdradek(nodes, release) {
  // Without transactions, a queue gets no timer topic.
  const properties = {
    ...withoutFsync,
    'transaction.state.log.replication.factor': nodes,
    'transaction.state.log.min.isr': Math.min(nodes, 2),
  }
  const cluster = await startCluster({ kind: release ?? 'odradek', nodes, security: 'plaintext', properties })
  stops.push(() => cluster.stop())
  if (release === undefined) await cliFor(cluster.bootstrap).ok('queue create jobs')
  else await runReleased(releases[release], `queue create jobs -b ${cluster.bootstrap}`)
  const library = release === undefined ? 'odradek/client' : releasedClientUrl(releases[release])
  return { driver: startDriver('odradek', cluster.bootstrap, library), serverPids: cluster.nodes.map((it) => it.pid) }
}

/** Debian's configuration file does not change Redis's persistence, so the server runs without it. */
async function startBullmq(...flags) {
  const missing = missingTool('redis')
  if (missing !== undefined) throw new Error(`the benchmark ${missing}`)
  const port = String((await freePorts(1))[0])
  const argv = ['redis-server', '--bind', '127.0.0.1', '--port', port, '--dir', temporaryDirectory('redis'), ...flags]
  const server = spawnBound(argv, { stdio: ['ignore', 'pipe', 'inherit'] })
  stops.push(() => server.kill('SIGKILL'))
  let log = ''
  server.stdout.on('data', (chunk) => (log += chunk))
  await until('Redis has started', () => log.includes('Ready to accept connections') || server.exitCode !== null)
  if (server.exitCode !== null) throw new Error(`Redis did not start:\n${log}`)
  return { driver: startDriver('bullmq', port, bullmqDirectory()), serverPids: [server.pid] }
}

export const systems = {
  'odradek-3': { title: 'Odradek, three replicas', survives: 'the loss of a host', start: (release) => startOdradek(3, release) },
  'odradek-1': { title: 'Odradek, one replica', survives: 'a crash of the process', start: (release) => startOdradek(1, release) },
  bullmq: { title: "BullMQ, Redis with Debian's defaults", survives: 'a crash only after the next snapshot', start: () => startBullmq() },
  'bullmq-fsync': {
    title: 'BullMQ, Redis with `appendfsync always`',
    survives: 'a power loss, but not a lost disk',
    start: () => startBullmq('--appendonly', 'yes', '--appendfsync', 'always'),
  },
}

/** @param {string} list the value of `--systems`, such as `odradek-1,odradek-1@0.5.0` */
export function systemsOf(list) {
  const known = Object.keys(releases)
  const withQueues = known.slice(known.indexOf('0.5.0'))
  return list.split(',').map((entry) => {
    const [name, release] = entry.split('@')
    if (!Object.hasOwn(systems, name)) throw new Error(`--systems must be among ${Object.keys(systems).join()}`)
    if (release === undefined) return { ...systems[name], hasDelays: true }
    if (!name.startsWith('odradek') || !withQueues.includes(release))
      throw new Error(`in --systems, only Odradek takes a release, which must be among ${withQueues.join()}`)
    const { title, survives, start } = systems[name]
    return { title: `${title}, release ${release}`, survives, start: () => start(release), hasDelays: release !== '0.5.0' }
  })
}

export async function stopSystems() {
  for (const stop of stops.splice(0)) await stop()
}
