// Starts a real ZooKeeper ensemble for a test, on free ports and in a temporary directory. Also exports Odradek's ZooKeeper client.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { setTimeout as sleep } from 'node:timers/promises'
import { dist } from '../../rig/build.mjs'
import { without } from '../../rig/peers.mjs'
import { freePorts, removeDirectory, temporaryDirectory } from '../../rig/processes.mjs'

/** @param {string} path */
const load = (path) => import(pathToFileURL(join(dist, path)).href)
export const { ZooKeeperEnsemble } = await load('cli/ensemble/launcher.js')
export const { ZooKeeperClient } = await load('metadata/zookeeper/client/client.js')
const { systemPorts } = await load('node/system/ports.js')

/** For a test's `skip` option. */
export const withoutZooKeeper = () => without('zookeeper')

/** The system I/O ports, with logging discarded. */
export const ports = systemPorts({ write: () => {} })

/**
 * Starts the servers. The default tick of 500 ms allows session timeouts from 1 s. The result has `connect`, `kill(at)`, `launch(at)`,
 * `pause(at)`, `resume(at)`, `leader()` and `serve()`; `remove()` stops the servers and deletes their directory.
 */
export async function startEnsemble({ size = 3, tickMs = 500, ...rest } = {}) {
  const dataDir = temporaryDirectory('zookeeper')
  const found = await freePorts(size * 3)
  const members = Array.from({ length: size }, (_, at) => ({
    clientPort: found[at * 3],
    quorumPort: found[at * 3 + 1],
    electionPort: found[at * 3 + 2],
  }))
  const ensemble = new ZooKeeperEnsemble({ directory: dataDir, members, tickMs, ...rest })
  const remove = async () => {
    await ensemble.stop()
    removeDirectory(dataDir)
  }
  try {
    await ensemble.start()
  } catch (error) {
    // Leftover servers would keep the test process alive.
    await remove()
    throw error
  }
  return Object.assign(ensemble, { dataDir, members, remove })
}

/**
 * Adapts the ensemble to the interface of the scenarios in src/sim/zookeeper. @param {Awaited<ReturnType<typeof startEnsemble>>} ensemble
 */
export function scenarioEnsemble(ensemble) {
  return {
    connect: ensemble.connect,
    ports,
    sessionTimeoutMs: 2_000,
    timerDelayMsMax: 500,
    wait: (ms) => sleep(ms),
    leader: () => ensemble.leader(),
    kill: (at) => ensemble.kill(at),
    launch: (at) => ensemble.launch(at),
    serve: () => ensemble.serve(),
    clientPort: (at) => ensemble.members[at].clientPort,
  }
}
