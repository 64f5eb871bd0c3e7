// @tier integration
// @always lost records
// @alone brokers compare their latencies
// @seconds 40
// Slow disks and links on real processes. The test asserts states; `npm run outages` measures the times. Skipped unless run as root.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { dist } from '../../rig/build.mjs'
import { without } from '../../rig/peers.mjs'
import { until } from '../../rig/processes.mjs'
import { loadProperties, startLoad } from '../../rig/steady-load.mjs'
import { needsHosts } from '../../system/chaos/hosts.mjs'
import { startHostedCluster } from '../../system/chaos/kernel-network.mjs'
import { waitUntilStable } from '../../system/chaos/layout.mjs'
import { clientsHost } from '../../system/chaos/network-model.mjs'
import { prepareSlowDisk } from '../../system/chaos/slow-disks.mjs'
import { faults } from './faults.mjs'

const patience = { timeoutMs: 90_000, everyMs: 250 }

/** Each fault has its own victim, because a broker that is demoted again stays out for longer. */
const degradations = [
  { fault: 'slow-disk', id: 1, message: /^Broker 1 has a slow disk: .*\/data-1 .*\d+ ms/ },
  { fault: 'slow-link', id: 2, message: /^Broker 2 has a slow or lossy link: .* brokers? [13].* \d+ ms/ },
]

void describe('slow faults', { skip: needsHosts() ?? without('python', 'cc') }, () => {
  /** @type {import('./faults.mjs').Target['cluster']} */
  let cluster
  /** @type {import('./faults.mjs').Target['network']} */
  let network
  /** @type {Awaited<ReturnType<typeof startLoad>>} */
  let load

  before(async () => {
    const prepare = ({ nodes }) => nodes.forEach(prepareSlowDisk)
    ;({ cluster, network } = await startHostedCluster({ kind: 'odradek', properties: loadProperties, prepare }))
    load = await startLoad(cluster)
    await load.progress()
  })

  after(async () => {
    load?.cancel()
    await cluster?.stop().finally(() => network.stop())
  })

  /** Runs `odradek health` over the network without faults, and rejects unless it exits with `status`. @param {number} status */
  async function health(status, ...flags) {
    const bootstrap = cluster.nodes.map(({ id, port }) => `${network.lan.host(id).sideAddress}:${port}`).join()
    const argv = [process.execPath, join(dist, 'app', 'main.js'), 'health', '-b', bootstrap, '-o', 'json', ...flags]
    return JSON.parse(await network.lan.host(clientsHost).run(['sh', '-c', `"$@"; test $? = ${status}`, 'sh', ...argv]))
  }

  for (const { fault, id, message } of degradations) {
    void test(`${fault}: the broker is demoted, health names the cause, and the broker returns`, async (t) => {
      await waitUntilStable(cluster)
      const heal = await faults[fault].inject({ cluster, network, victim: cluster.node(id) })
      try {
        const isDemoted = async () => (await cluster.partitions(load.topic)).every((it) => it.isr.length === 2 && !it.isr.includes(id))
        await until(`broker ${id} has left every ISR`, isDemoted, patience)
        const assertNamed = async () => {
          const problem = (await health(2)).problems.find((it) => it.kind === 'broker-degraded' && it.nodes.includes(id))
          assert.match(problem?.message, message)
          return problem.message
        }
        t.diagnostic(await until('health names the cause', assertNamed, patience))
        await load.advance()
      } finally {
        await heal?.()
      }
      await load.progress()
      await until('health passes', () => health(0, '--wait', '10s'), patience)
    })
  }

  void test('slow-election: the controller is replaced and writes resume, while the disks are still slow', async () => {
    const victim = await cluster.activeController()
    const heal = await faults['slow-election'].inject({ cluster, network, victim })
    try {
      await until('another controller is active', async () => (await cluster.activeController()) !== victim, patience)
      await load.advance()
    } finally {
      await heal?.()
    }
  })

  void test('every acknowledged record and offset is stored', async () => assert.ok((await load.verify()) > 0))
})
