// The lasting faults of `npm run outages`. docs/performance.md describes them.
import { slowDisks } from '../../system/chaos/slow-disks.mjs'

/**
 * @typedef {object} Target
 * @property {import('../../system/chaos/layout.mjs').Cluster} cluster
 * @property {import('../../system/chaos/kernel-network.mjs').KernelNetwork} network
 * @property {import('../../rig/node.mjs').Node} victim
 *
 * @typedef {object} Fault
 * @property {(target: Target) => Promise<import('../../system/chaos/network-model.mjs').Heal | void>} inject
 * @property {boolean} [hitsController] the victim is the active controller; by default it is another node
 * @property {boolean} [addsLatency] clients may keep flowing, so their stalls do not show the whole cost
 */

/** @type {Record<string, Fault>} */
export const faults = {
  'killed-leader': { inject: async ({ victim }) => victim.kill('SIGKILL') },
  'isolated-broker': { inject: ({ network, victim }) => network.block(network.flowsOf([victim.id], ['broker', 'controller'])) },
  'followers-cut': {
    inject: ({ network, victim: { id } }) => network.lan.host(id).filter([`tcp dport ${network.ports.get(id)?.broker} drop`]),
  },
  'vanished-host': { inject: ({ network, victim }) => network.block(network.flowsOf([victim.id])) },
  'slow-election': {
    hitsController: true,
    inject: async ({ cluster, victim }) => {
      const heal = slowDisks(cluster.nodes, { pathPart: '/__cluster_metadata-0', fsyncMs: 300 })
      victim.kill('SIGKILL')
      return heal
    },
  },
  'slow-disk': {
    addsLatency: true,
    inject: async ({ victim }) => slowDisks([victim], { pathPart: `/data-${victim.id}`, writeMs: 30, fsyncMs: 30 }),
  },
  'slow-link': { addsLatency: true, inject: ({ network, victim }) => network.lan.delay(victim.id, 100) },
  'lossy-link': { addsLatency: true, inject: ({ network, victim }) => network.lose([victim.id], { share: 0.2 }) },
}
