// Proxies between each node and each ZooKeeper server. The forward direction is from the node to the server.
import { freePorts } from '../../rig/processes.mjs'
import { FaultyProxy } from './proxy.mjs'

/** @typedef {import('../../rig/cluster.mjs').Ensemble} Ensemble */

export class EnsembleProxies {
  /** @param {ReadonlyMap<number, readonly FaultyProxy[]>} proxies by node */
  constructor(proxies) {
    this.proxies = proxies
  }

  /** @param {Ensemble} ensemble @param {readonly number[]} ids of the nodes @param {number} seed */
  static async create(ensemble, ids, seed) {
    const ports = await freePorts(ids.length * ensemble.members.length)
    const proxies = ids.map((id) => {
      const own = ensemble.members.map(({ clientPort }, at) => {
        const port = ports.pop() ?? 0
        return new FaultyProxy({ name: `ensemble ${id}>${at + 1}`, port, targetPort: clientPort, seed: seed + port })
      })
      return /** @type {const} */ ([id, own])
    })
    return new EnsembleProxies(new Map(proxies))
  }

  /** The value of `zookeeper.connect` for a node. @param {number} id */
  connectString(id) {
    return `${(this.proxies.get(id) ?? []).map(({ port }) => `127.0.0.1:${port}`).join()}/kafka`
  }

  start() {
    for (const proxy of [...this.proxies.values()].flat()) proxy.start()
  }

  stop() {
    for (const proxy of [...this.proxies.values()].flat()) proxy.stop()
  }

  /** @param {readonly number[]} ids @param {'both' | 'in' | 'out'} way the blocked direction: to the nodes (`in`) or from them (`out`) */
  blocked(ids, way) {
    const direction = /** @type {const} */ ({ both: 'both', in: 'backward', out: 'forward' })[way]
    const blocked = ids.flatMap((id) => this.proxies.get(id) ?? [])
    for (const proxy of blocked) proxy.shape(direction, { isBlocked: true })
    return async () => {
      for (const proxy of blocked) proxy.shape('both', { isBlocked: false })
    }
  }
}
