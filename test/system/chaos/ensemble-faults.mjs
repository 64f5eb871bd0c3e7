// Faults of the ZooKeeper ensemble and of the nodes' links to it. They need `npm run chaos -- --quorum zookeeper`.
import { quorumMode } from '../../rig/cluster.mjs'

/** @typedef {import('./faults.mjs').FaultType} FaultType */
/** @typedef {import('./faults.mjs').Testbed} Testbed */

const needs = () => (quorumMode === 'zookeeper' ? undefined : 'needs --quorum zookeeper')

/** @param {Testbed} testbed */
function ensembleOf({ cluster }) {
  if (cluster.ensemble === undefined) throw new Error('the cluster does not use ZooKeeper')
  return cluster.ensemble
}

/** The indexes of the targeted servers. @param {Testbed} testbed @param {string} which `leader`, `follower` or `all` */
async function serversOf(testbed, which) {
  const ensemble = ensembleOf(testbed)
  const all = ensemble.members.map((_, at) => at)
  const leader = await ensemble.leader()
  if (which === 'all') return all
  return which === 'leader' ? [leader] : all.filter((at) => at !== leader).slice(0, 1)
}

export const ensembleFaults = {
  /** Kills ZooKeeper servers with SIGKILL, and restarts them when the fault ends. */
  killServers: /** @type {FaultType} */ ({
    needs,
    async inject(testbed, _nodes, { which = 'leader' }) {
      const ensemble = ensembleOf(testbed)
      const targets = await serversOf(testbed, which)
      testbed.log(`killing ZooKeeper servers ${targets.map((at) => at + 1).join(', ')}`)
      await Promise.all(targets.map((at) => ensemble.kill(at)))
      return async () => {
        for (const at of targets) ensemble.launch(at)
        await ensemble.serve()
      }
    },
  }),
  /** Pauses ZooKeeper servers with SIGSTOP, and sends SIGCONT when the fault ends. */
  pauseServers: /** @type {FaultType} */ ({
    needs,
    async inject(testbed, _nodes, { which = 'leader' }) {
      const ensemble = ensembleOf(testbed)
      const targets = await serversOf(testbed, which)
      for (const at of targets) ensemble.pause(at)
      return async () => {
        for (const at of targets) ensemble.resume(at)
      }
    },
  }),
  /** Blocks traffic between nodes and the ensemble, in one or both directions. */
  partitionFromEnsemble: /** @type {FaultType} */ ({
    needs,
    inject(testbed, nodes, { way = 'both' }) {
      const { ensembleProxies } = testbed.cluster
      if (ensembleProxies === undefined) throw new Error('the links to ZooKeeper have no proxies')
      return ensembleProxies.blocked(
        nodes.map(({ id }) => id),
        way,
      )
    },
  }),
}
