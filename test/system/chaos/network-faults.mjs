// Network faults, expressed through the operations of network-model.mjs: partitions, degraded links and broken connections.
import { clientsHost, planes } from './network-model.mjs'
import { clear } from './proxy.mjs'

/** @typedef {import('./faults.mjs').Testbed} Testbed */
/** @typedef {import('./faults.mjs').Node} Node */
/** @typedef {import('./faults.mjs').FaultType} FaultType */
/** @typedef {import('./network-model.mjs').Plane} Plane */
/** @typedef {import('./network-model.mjs').Flow} Flow */

/** Runs `work` now and then periodically, until the returned function is called. @param {number} everyMs @param {() => void} work */
export function repeatedly(everyMs, work) {
  work()
  const timer = setInterval(work, everyMs)
  return () => clearInterval(timer)
}

const idsOf = (/** @type {readonly Node[]} */ nodes) => nodes.map(({ id }) => id)

/** @param {number} a @param {number} b @param {readonly Plane[]} [on] @returns {Flow[]} */
const bothWays = (a, b, on = planes) => [
  { from: a, to: b, planes: on },
  { from: b, to: a, planes: on },
]

/** The ids of the other nodes. @param {Testbed} testbed @param {Node} node */
const peersOf = ({ cluster }, node) => idsOf(cluster.nodes.filter((it) => it !== node))

/** The network, for faults that need proxies. @param {Testbed} testbed @returns {import('./links.mjs').Links} */
function proxies({ network }) {
  if (network.kind !== 'proxies') throw new Error('this network has no proxies')
  return network
}

/** The network, for faults that need virtual hosts. @param {Testbed} testbed @returns {import('./kernel-network.mjs').KernelNetwork} */
function kernel({ network }) {
  if (network.kind !== 'kernel') throw new Error('this network has no virtual hosts')
  return network
}

/**
 * Defines a fault that shapes all links of the nodes, by default in both directions.
 * @param {(params: Record<string, any>) => Partial<import('./proxy.mjs').Shape>} shapeOf
 * @returns {FaultType}
 */
function shaping(shapeOf) {
  return {
    network: 'proxies',
    inject(testbed, nodes, params) {
      const links = proxies(testbed).proxiesOf(idsOf(nodes), params.planes)
      const shape = shapeOf(params)
      for (const proxy of links) proxy.shape(params.direction ?? 'both', shape)
      const before = Object.fromEntries(Object.keys(shape).map((name) => [name, clear[/** @type {keyof typeof clear} */ (name)]]))
      return async () => {
        for (const proxy of links) proxy.shape('both', before)
      }
    },
  }
}

export const networkFaults = {
  /** Blocks all traffic to and from a node. With `clients: true`, clients can still reach it. */
  isolate: /** @type {FaultType} */ ({
    inject(testbed, nodes, { clients = false, planes: on = planes }) {
      const otherHosts = (/** @type {Node} */ node) => [...peersOf(testbed, node), ...(clients ? [] : [clientsHost])]
      return testbed.network.block(nodes.flatMap((node) => otherHosts(node).flatMap((id) => bothWays(node.id, id, on))))
    },
  }),
  /**
   * Blocks a node's incoming (`in`) or outgoing (`out`) traffic, including that of clients unless `clients: true`. With `isAcked`, the
   * other direction keeps working for the whole fault. Plain TCP would stall without acknowledgements, but a middlebox can behave like
   * this.
   */
  oneWay: /** @type {FaultType} */ ({
    inject(testbed, nodes, { way = 'in', clients = false, planes: on = planes, isAcked = false }) {
      const flows = nodes.flatMap((node) =>
        [...peersOf(testbed, node), ...(clients ? [] : [clientsHost])].map((id) =>
          way === 'in' ? { from: id, to: node.id, planes: on } : { from: node.id, to: id, planes: on },
        ),
      )
      return isAcked ? proxies(testbed).block(flows, true) : testbed.network.block(flows)
    },
  }),
  /** Partitions two nodes from each other; the third reaches both. */
  bridge: /** @type {FaultType} */ ({
    inject: ({ network }, nodes, { planes: on = planes }) => network.block(bothWays(nodes[0]?.id ?? 0, nodes[1]?.id ?? 0, on)),
  }),
  /** Partitions every node from all others; clients reach all of them. */
  split: /** @type {FaultType} */ ({
    inject: (testbed, nodes) =>
      testbed.network.block(nodes.flatMap((node) => peersOf(testbed, node).map((id) => ({ from: node.id, to: id })))),
  }),
  /** Partitions the clients from the nodes; the nodes still reach each other. */
  partitionClients: /** @type {FaultType} */ ({
    inject: ({ network }, nodes) => network.block(nodes.flatMap(({ id }) => bothWays(id, clientsHost))),
  }),
  /** Loses a share of the traffic. The kernel network drops packets; proxies blackhole a direction of a link for `windowMs` at a time. */
  loss: /** @type {FaultType} */ ({
    inject: ({ network, seed }, nodes, { share = 0.2, windowMs = 150, planes: on = planes }) =>
      network.lose(idsOf(nodes), { share, windowMs, seed, planes: on }),
  }),
  delay: shaping(({ delayMs = 50, jitterMs = 20 }) => ({ delayMs, jitterMs })),
  /** Gives each new connection its own delay, so that a client's requests on different connections overtake each other. */
  reorder: /** @type {FaultType} */ ({
    network: 'proxies',
    inject(testbed, nodes, { spreadMs = 200, resetEveryMs = 700 }) {
      const links = proxies(testbed).proxiesOf(idsOf(nodes))
      for (const proxy of links) proxy.shape('both', { spreadMs })
      const end = repeatedly(resetEveryMs, () => links.forEach((proxy) => proxy.reset()))
      return async () => {
        end()
        for (const proxy of links) {
          proxy.shape('both', { spreadMs: 0 })
          proxy.reset()
        }
      }
    },
  }),
  /** Limits bandwidth: per link with proxies, per host with the kernel network. */
  limitBandwidth: /** @type {FaultType} */ ({
    inject: ({ network }, nodes, { bytesPerSecond = 100_000, planes: on = planes }) =>
      network.slow(idsOf(nodes), { bytesPerSecond, planes: on }),
  }),
  dribble: shaping(({ pieceBytes = 50, pieceMs = 2 }) => ({ pieceBytes, pieceMs })),
  /** Resets each connection after a number of bytes, in the middle of a message. */
  resetMidMessage: shaping(({ resetAfterBytes = 20_000 }) => ({ resetAfterBytes })),
  /** Resets all connections periodically. */
  resets: /** @type {FaultType} */ ({
    inject({ network }, nodes, { everyMs = 300, planes: on = planes }) {
      /** @type {Promise<void> | void} */
      let last
      const end = repeatedly(everyMs, () => {
        last = network.reset(idsOf(nodes), on)
      })
      return async () => {
        end()
        await last
      }
    },
  }),
  /** Silently stalls existing connections; new connections work. */
  freezeConnections: /** @type {FaultType} */ ({
    inject: ({ network }, nodes, { planes: on = planes }) => network.freeze(idsOf(nodes), on),
  }),
  /** Closes connections at one end without notifying the other. In the kernel network, the other end notices when it sends. */
  halfOpen: /** @type {FaultType} */ ({ inject: ({ network }, nodes, { planes: on = planes }) => network.halfOpen(idsOf(nodes), on) }),
  /** Blackholes new connections; existing connections work. */
  blockNew: /** @type {FaultType} */ ({
    async inject({ network }, nodes, { planes: on = planes, resetOnce = false }) {
      const heal = await network.blockNew(idsOf(nodes), on)
      if (resetOnce) await network.reset(idsOf(nodes), on)
      return heal
    },
  }),
  /** Takes a host's link down, without notifying either side. With `clients: true`, it unplugs the clients' host instead. */
  unplug: /** @type {FaultType} */ ({
    network: 'kernel',
    inject: (testbed, nodes, { clients = false }) => kernel(testbed).unplug(clients ? [clientsHost] : idsOf(nodes)),
  }),
  /** Simulates a power loss: the host vanishes silently, and has lost its connections when it returns. */
  powerLoss: /** @type {FaultType} */ ({
    network: 'kernel',
    async inject(testbed, nodes) {
      const network = kernel(testbed)
      const plugIn = await network.unplug(idsOf(nodes))
      for (const node of nodes) testbed.cluster.signal(node, 'SIGKILL')
      await Promise.all(nodes.map((node) => node.waitDown()))
      // Discard the killed process's sockets while the link is down, so that no FIN or RST reaches a peer
      await network.reset(idsOf(nodes))
      return async () => {
        await plugIn()
        await Promise.all(nodes.map((node) => node.restart()))
      }
    },
  }),
}
