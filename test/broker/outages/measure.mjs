// Measures the outage that one lasting fault causes for stock clients, on three nodes in network namespaces. The victim leads one of
// each topic's three partitions and coordinates every consumer group.
import { copyFileSync, mkdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { needsHosts } from '../../system/chaos/hosts.mjs'
import { startHostedCluster } from '../../system/chaos/kernel-network.mjs'
import { applyLayout, createOffsetsTopic, groupCoordinatedBy, waitUntilStable } from '../../system/chaos/layout.mjs'
import { clientsHost } from '../../system/chaos/network-model.mjs'
import { prepareSlowDisk } from '../../system/chaos/slow-disks.mjs'
import { root, without } from '../../rig/peers.mjs'
import { until } from '../../rig/processes.mjs'
import { Clients, libraries } from './clients.mjs'
import { faults } from './faults.mjs'

export const resultsDir = join(root, '.build', 'outages')
/** Clients flow while no partition stalls for this long. */
const flowingGapMs = 1500
const warmUpMs = 3000
/** The ages of a fault between which the write latency is measured. */
const latencyFromMs = 10_000
const latencyToMs = 20_000

/** The reason why this machine cannot measure outages, or false. */
export const missingPrerequisite = () => needsHosts() ?? without('java', 'python', 'kcat', 'cc')

/** @param {Clients} clients @param {number} forMs */
const haveFlowed = (clients, forMs) =>
  clients.stallsSince(performance.now() - forMs).every(({ write, read }) => Math.max(write.ms, read.ms) < flowingGapMs)

/** Returns the acknowledged values that the topics lack. @param {import('../../system/chaos/hosts.mjs').Host} host @param {Clients} clients */
async function findLost(host, { target, progress, acknowledged }) {
  const read = (topic) => host.run(['timeout', '60', 'kcat', '-C', '-e', '-q', '-b', target.bootstrap, '-t', topic])
  const outputs = await Promise.all([...progress.keys()].map(read))
  const stored = new Set(outputs.flatMap((it) => it.split('\n')))
  return acknowledged.filter((value) => !stored.has(value))
}

/**
 * Starts a cluster and injects the fault. The watch ends when all clients have flowed for `steadyMs`, or after `watchMs`. A fault
 * that adds latency is watched at least until that is measured.
 * @param {{ kind: 'odradek' | 'kafka', fault: string, profiles: readonly ('default' | 'tuned')[], steadyMs: number, watchMs: number }} options
 */
export async function measureOutage({ kind, fault, profiles, steadyMs, watchMs }) {
  const { inject, hitsController = false, addsLatency = false } = faults[fault]
  const logDir = join(resultsDir, `${kind}-${fault}`)
  mkdirSync(logDir, { recursive: true })
  const { cluster, network, bootstrap, enter } = await startHostedCluster({ kind, prepare: ({ nodes }) => nodes.forEach(prepareSlowDisk) })
  const clients = new Clients({ enter, bootstrap, logDir })
  const topics = Object.keys(libraries).flatMap((library) => profiles.map((profile) => `${library}-${profile}`))
  try {
    await createOffsetsTopic(cluster)
    await waitUntilStable(cluster)
    const { roles } = await applyLayout(cluster, 'spread', topics)
    const victim = hitsController ? roles.controller : roles.coordinator
    for (const [library, { tuned }] of Object.entries(libraries)) {
      const plans = profiles.map(async (profile) => {
        const name = `${library}-${profile}`
        return { name, group: await groupCoordinatedBy(cluster, victim.id, name), settings: profile === 'tuned' ? tuned : {} }
      })
      clients.start(library, await Promise.all(plans))
    }
    await until(`all clients write and read (logs: ${logDir})`, () => haveFlowed(clients, warmUpMs), { timeoutMs: 90_000, everyMs: 200 })
    if (!(await cluster.partitions(topics[0])).some(({ leader }) => leader === victim.id))
      throw new Error(`node ${victim.id} lost its leadership before the fault; the machine is overloaded`)

    const heal = await inject({ cluster, network, victim })
    const start = performance.now()
    await sleep(Math.max(steadyMs, addsLatency ? latencyToMs : 0))
    while (!haveFlowed(clients, steadyMs) && performance.now() - start < watchMs) await sleep(200)
    const stalls = clients.stallsSince(start)
    const latencies = addsLatency ? clients.latenciesBetween(start + latencyFromMs, start + latencyToMs) : undefined

    clients.stop()
    await heal?.()
    // The victim must have truncated its log, or it could serve records that the cluster has lost.
    if (victim.isUp) await cluster.waitInSync(...topics)
    return { stalls, latencies, lost: await findLost(network.lan.host(clientsHost), clients), acknowledged: clients.acknowledged.length }
  } finally {
    clients.stop()
    for (const node of cluster.nodes) {
      node.kill('SIGKILL')
      copyFileSync(node.logFile, join(logDir, basename(node.logFile)))
    }
    await cluster.stop().finally(() => network.stop())
  }
}
