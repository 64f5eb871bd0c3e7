// A cluster with a separate proxy on every link: from each broker to each other broker, from each node to each other controller, and from
// the clients to each broker. A link's name starts with the side that connects: `broker 1>2`, `controller 1>2`, `client >2`.
//
// The flow from a to b consists of the forward direction of the links that a opens and the backward direction of those that b opens.
// Network faults target flows, so "2 receives nothing from 1" is one fault, whichever side opened the connection.
import { startCluster } from '../../rig/cluster.mjs'
import { freePorts } from '../../rig/processes.mjs'
import { EnsembleProxies } from './ensemble-proxies.mjs'
import { clientsHost, planes } from './network-model.mjs'
import { seededRandom, clear, FaultyProxy } from './proxy.mjs'

/** @typedef {import('./network-model.mjs').Plane} Plane */
/** @typedef {import('./network-model.mjs').Flow} Flow */
/** @typedef {import('./network-model.mjs').Heal} Heal */
/** @typedef {import('./proxy.mjs').Shape} Shape */
/** @typedef {{ plane: Plane, from: number, to: number, proxy: FaultyProxy }} Link */

/** The proxy network. It implements the operations of `network-model.mjs`, and the faults that only a middlebox can cause. */
export class Links {
  /** @param {readonly Link[]} all */
  constructor(all) {
    this.kind = /** @type {const} */ ('proxies')
    this.all = all
  }

  /** @param {Plane} plane @param {number} from @param {number} to */
  get(plane, from, to) {
    const found = this.all.find((it) => it.plane === plane && it.from === from && it.to === to)
    if (found === undefined) throw new Error(`no link ${plane} ${from}>${to}`)
    return found.proxy
  }

  /**
   * All links between `a` and `b`, or all links of `a` if `b` is omitted.
   * @param {number} a
   * @param {number} [b]
   * @param {readonly Plane[]} [on]
   */
  between(a, b, on = planes) {
    return this.all.filter(
      ({ plane, from, to }) =>
        on.includes(plane) && (b === undefined ? from === a || to === a : (from === a && to === b) || (from === b && to === a)),
    )
  }

  /** The proxies on all links of the nodes, without duplicates. @param {readonly number[]} ids @param {readonly Plane[]} [on] */
  proxiesOf(ids, on = planes) {
    return [...new Set(ids.flatMap((id) => this.between(id, undefined, on)))].map(({ proxy }) => proxy)
  }

  /**
   * Blocks flows. With `isAcked`, the opposite direction keeps working for the whole fault.
   * @param {readonly Flow[]} flows
   * @param {boolean} [isAcked]
   * @returns {Heal}
   */
  block(flows, isAcked = false) {
    for (const flow of flows) this.shape(flow, { isBlocked: true, isAcked })
    return async () => {
      for (const flow of flows) this.shape(flow, { isBlocked: false, isAcked: false })
    }
  }

  /**
   * In each time window, blackholes each direction of each link with probability `share`.
   * @param {readonly number[]} ids
   * @param {{ share: number, windowMs: number, seed: number, planes?: readonly Plane[] }} how
   * @returns {Heal}
   */
  lose(ids, { share, windowMs, seed, planes: on }) {
    const random = seededRandom(seed)
    const proxies = this.proxiesOf(ids, on)
    const draw = () => {
      for (const proxy of proxies) {
        proxy.shape('forward', { isBlocked: random() < share })
        proxy.shape('backward', { isBlocked: random() < share })
      }
    }
    draw()
    const timer = setInterval(draw, windowMs)
    return async () => {
      clearInterval(timer)
      for (const proxy of proxies) proxy.shape('both', { isBlocked: false })
    }
  }

  /** @param {readonly number[]} ids @param {{ bytesPerSecond: number, planes?: readonly Plane[] }} how @returns {Heal} */
  slow(ids, { bytesPerSecond, planes: on }) {
    const proxies = this.proxiesOf(ids, on)
    for (const proxy of proxies) proxy.shape('both', { bytesPerSecond })
    return async () => proxies.forEach((proxy) => proxy.shape('both', { bytesPerSecond: clear.bytesPerSecond }))
  }

  /** @param {readonly number[]} ids @param {readonly Plane[]} [on] */
  reset(ids, on) {
    for (const proxy of this.proxiesOf(ids, on)) proxy.reset()
  }

  /** @param {readonly number[]} ids @param {readonly Plane[]} [on] @returns {Heal} */
  freeze(ids, on) {
    const proxies = this.proxiesOf(ids, on)
    for (const proxy of proxies) proxy.freeze()
    return async () => proxies.forEach((proxy) => proxy.clear())
  }

  /** @param {readonly number[]} ids @param {readonly Plane[]} [on] @returns {Heal} */
  halfOpen(ids, on) {
    const proxies = this.proxiesOf(ids, on)
    for (const proxy of proxies) proxy.halfOpen()
    return async () => proxies.forEach((proxy) => proxy.clear())
  }

  /** @param {readonly number[]} ids @param {readonly Plane[]} [on] @returns {Heal} */
  blockNew(ids, on) {
    const proxies = this.proxiesOf(ids, on)
    for (const proxy of proxies) proxy.isClosedToNew = true
    return async () => proxies.forEach((proxy) => proxy.clear())
  }

  /** Applies traffic shaping to a flow. @param {Flow} flow @param {Partial<Shape>} shape */
  shape({ from, to, planes: on = planes }, shape) {
    for (const link of this.all) {
      if (!on.includes(link.plane)) continue
      if (link.from === from && link.to === to) link.proxy.shape('forward', shape)
      if (link.from === to && link.to === from) link.proxy.shape('backward', shape)
    }
  }

  /** Removes all network faults. */
  clear() {
    for (const { proxy } of this.all) proxy.clear()
  }

  stop() {
    for (const { proxy } of this.all) proxy.stop()
  }
}

/**
 * Starts a cluster with a proxy on every link. The rig's requests and `cluster.bootstrap` bypass the proxies; clients under test use
 * `clients`.
 * @param {{ nodes?: number, seed?: number, properties?: Record<string, string | number>, prepare?: (cluster: Awaited<ReturnType<typeof startCluster>>) => Promise<void> | void, directories?: (id: number, directory: string) => string }} [options]
 * `prepare` runs before the first node starts; `directories` returns a node's log directory
 */
export async function startProxiedCluster({ nodes: count = 3, seed = 1, properties = {}, prepare, directories } = {}) {
  /** @type {Link[]} */
  const all = []
  const link = (/** @type {Plane} */ plane, from, to, port, targetPort) => {
    const proxy = new FaultyProxy({ name: `${plane} ${from === clientsHost ? '' : from}>${to}`, port, targetPort, seed: seed + all.length })
    all.push({ plane, from, to, proxy })
    return port
  }
  /** @type {EnsembleProxies | undefined} */
  let ensembleProxies
  const cluster = await startCluster({
    nodes: count,
    properties,
    start: false,
    perNode: async (addresses, directory, ensemble) => {
      if (ensemble !== undefined)
        ensembleProxies = await EnsembleProxies.create(
          ensemble,
          addresses.map(({ id }) => id),
          seed,
        )
      const spare = await freePorts(addresses.length * (addresses.length * 3 + 2))
      const take = () => spare.pop() ?? 0
      const own = addresses.map(({ id }) => listenersOf(id, addresses, take, link))
      return addresses.map(({ id, port, controllerPort }, index) => {
        const { listeners, advertised, names } = own[index] ?? { listeners: [], advertised: [], names: [] }
        const voters = addresses.map((to) => {
          const at = to.id === id ? to.controllerPort : link('controller', id, to.id, take(), to.controllerPort)
          return `${to.id}@127.0.0.1:${at}`
        })
        return {
          listeners: [`PLAINTEXT://127.0.0.1:${port}`, ...listeners, `CONTROLLER://127.0.0.1:${controllerPort}`].join(),
          'advertised.listeners': [`PLAINTEXT://127.0.0.1:${port}`, ...advertised].join(),
          'listener.security.protocol.map': ['PLAINTEXT', 'CONTROLLER', ...names].map((name) => `${name}:PLAINTEXT`).join(),
          'inter.broker.listener.name': `FROM${id}`,
          ...(ensembleProxies === undefined
            ? { 'controller.quorum.voters': voters.join() }
            : { 'zookeeper.connect': ensembleProxies.connectString(id) }),
          ...(directories === undefined ? {} : { 'log.dirs': directories(id, directory) }),
        }
      })
    },
  })
  cluster.ensembleProxies = ensembleProxies
  const links = new Links(all)
  const clients = cluster.nodes.map(({ id }) => ({ id, port: links.get('client', clientsHost, id).port }))
  try {
    await prepare?.(cluster)
    for (const { proxy } of all) proxy.start()
    ensembleProxies?.start()
    for (const node of cluster.nodes) node.spawn()
    await Promise.all(cluster.nodes.map((node) => node.waitListening()))
    await cluster.waitReady()
    return { cluster, network: links, clients, bootstrap: clients.map(({ port }) => `127.0.0.1:${port}`).join(), enter: [] }
  } catch (error) {
    const logs = cluster.logTails()
    links.stop()
    await cluster.stop()
    throw new Error(`the cluster did not start: ${error instanceof Error ? error.message : String(error)}\n${logs}`, { cause: error })
  }
}

/**
 * A broker's listeners in addition to the rig's: one for clients and one per broker. The one for the broker itself is required but unused.
 */
function listenersOf(id, addresses, take, link) {
  const listeners = []
  const advertised = []
  const names = ['CLIENT']
  const clientPort = take()
  listeners.push(`CLIENT://127.0.0.1:${clientPort}`)
  advertised.push(`CLIENT://127.0.0.1:${link('client', clientsHost, id, take(), clientPort)}`)
  for (const { id: from } of addresses) {
    const port = take()
    names.push(`FROM${from}`)
    listeners.push(`FROM${from}://127.0.0.1:${port}`)
    advertised.push(`FROM${from}://127.0.0.1:${from === id ? port : link('broker', from, id, take(), port)}`)
  }
  return { listeners, advertised, names }
}
