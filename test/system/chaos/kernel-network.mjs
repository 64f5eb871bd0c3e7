// A cluster with each node on its own virtual host (hosts.mjs). Faults happen in the kernel: packets are dropped at the receiver, TCP backs
// off exponentially, and peers are not notified when a host vanishes.
import { startCluster } from '../../rig/cluster.mjs'
import { freePorts } from '../../rig/processes.mjs'
import { namespaceDialers } from '../../rig/wire.mjs'
import { Lan } from './hosts.mjs'
import { clientsHost, planes } from './network-model.mjs'

/** @typedef {import('./network-model.mjs').Plane} Plane */
/** @typedef {import('./network-model.mjs').Flow} Flow */
/** @typedef {import('./network-model.mjs').Heal} Heal */
/** @typedef {Record<Plane, number>} Ports a node's listener port for each plane */

/** An endpoint in the output of ss, which prints the IPv4 address of an IPv6 socket in brackets. */
const endpoint = /([\d.]+)\]?:(\d+)/g
const synPackets = 'tcp flags & (fin | syn | rst | ack) == syn'
/** The maximum queueing delay and the burst size of a rate-limited link. */
const queueMs = 400
const burstBytes = 8192

export class KernelNetwork {
  /** @param {Lan} lan @param {ReadonlyMap<number, Ports>} ports by node */
  constructor(lan, ports) {
    this.kind = /** @type {const} */ ('kernel')
    this.lan = lan
    this.ports = ports
    /** @type {number[]} */
    this.dialled = []
  }

  /** Routes the rig's connections for a port to the address of a virtual host. @param {string} address @param {number} port */
  addRoute(address, port) {
    namespaceDialers.set(port, (timeoutMs) => this.lan.dial(address, port, timeoutMs))
    this.dialled.push(port)
  }

  /** @param {readonly Flow[]} flows */
  block(flows) {
    return this.filter(flows, 'drop')
  }

  /** Drops packets at random. @param {readonly number[]} ids @param {{ share: number, planes?: readonly Plane[] }} how */
  lose(ids, { share, planes: on }) {
    return this.filter(this.flowsOf(ids, on), `numgen random mod 1000 < ${Math.round(share * 1000)} drop`)
  }

  /**
   * Limits the bandwidth of hosts in both directions.
   * @param {readonly number[]} ids
   * @param {{ bytesPerSecond: number }} how
   * @returns {Promise<Heal>}
   */
  async slow(ids, { bytesPerSecond }) {
    const ends = ids.flatMap((id) => [
      { host: this.lan.host(id), device: 'lan' },
      { host: this.lan.bridgeHost, device: `lan-${id}` },
    ])
    const rate = ['rate', `${bytesPerSecond * 8}bit`, 'burst', String(burstBytes), 'latency', `${queueMs}ms`]
    for (const { host, device } of ends) await host.run(['tc', 'qdisc', 'add', 'dev', device, 'root', 'tbf', ...rate])
    return async () => {
      for (const { host, device } of ends) await host.run(['tc', 'qdisc', 'del', 'dev', device, 'root'])
    }
  }

  /** Resets all connections of the nodes at both ends. @param {readonly number[]} ids @param {readonly Plane[]} [on] */
  async reset(ids, on = planes) {
    await Promise.all(ids.map((id) => this.lan.host(id).run(['ss', '-K', '-tnH', this.expression(id, on)])))
  }

  /**
   * Drops the packets of existing connections; new connections work.
   * @param {readonly number[]} ids
   * @param {readonly Plane[]} [on]
   * @returns {Promise<Heal>}
   */
  async freeze(ids, on = planes) {
    /** The rules to install, by host. @type {Map<number, string[]>} */
    const rules = new Map()
    for (const id of ids) {
      const sockets = await this.lan.host(id).run(['ss', '-tnH', this.expression(id, on)])
      for (const line of sockets.split('\n').filter((it) => it !== '')) {
        const [local, peer] = [...line.matchAll(endpoint)].map(([, address, port]) => ({ address, port }))
        const other = this.lan.hosts.find(({ address }) => address === peer?.address)
        if (local === undefined || peer === undefined || other === undefined) throw new Error(`a connection has an unknown peer: ${line}`)
        const from = (/** @type {typeof local} */ a, /** @type {typeof local} */ b) =>
          `ip saddr ${a.address} tcp sport ${a.port} tcp dport ${b.port} drop`
        rules.set(id, [...(rules.get(id) ?? []), from(peer, local)])
        rules.set(other.id, [...(rules.get(other.id) ?? []), from(local, peer)])
      }
    }
    return this.filterAt(rules)
  }

  /**
   * Discards the nodes' connections without an RST, as a power loss does. A peer notices only when it sends.
   * @param {readonly number[]} ids
   * @param {readonly Plane[]} [on]
   * @returns {Promise<Heal>}
   */
  async halfOpen(ids, on = planes) {
    for (const id of ids) {
      const end = await this.lan.host(id).filter([], ['tcp flags & rst == rst drop'])
      await this.reset([id], on)
      await end()
    }
    return async () => {}
  }

  /** Drops SYN packets. @param {readonly number[]} ids @param {readonly Plane[]} [on] */
  blockNew(ids, on) {
    return this.filter(this.flowsOf(ids, on), `${synPackets} drop`)
  }

  /** Takes the hosts' links down. @param {readonly number[]} ids @returns {Promise<Heal>} */
  async unplug(ids) {
    for (const id of ids) await this.lan.plug(id, 'down')
    return async () => {
      for (const id of ids) await this.lan.plug(id, 'up')
    }
  }

  /**
   * Every flow to or from the nodes, without duplicates.
   * @param {readonly number[]} ids
   * @param {readonly Plane[]} [on]
   * @returns {Flow[]}
   */
  flowsOf(ids, on = planes) {
    const all = this.lan.hosts.map(({ id }) => id)
    return all.flatMap((from) =>
      all.filter((to) => to !== from && (ids.includes(from) || ids.includes(to))).map((to) => ({ from, to, planes: on })),
    )
  }

  /** @param {readonly Flow[]} flows @param {string} verdict */
  filter(flows, verdict) {
    /** @type {Map<number, string[]>} */
    const rules = new Map()
    for (const flow of flows) rules.set(flow.to, [...(rules.get(flow.to) ?? []), ...this.matches(flow).map((it) => `${it} ${verdict}`)])
    return this.filterAt(rules)
  }

  /** @param {ReadonlyMap<number, readonly string[]>} rules @returns {Promise<Heal>} */
  async filterAt(rules) {
    const ends = await Promise.all([...rules].map(([id, hostRules]) => this.lan.host(id).filter(hostRules)))
    return async () => {
      await Promise.all(ends.map((end) => end()))
    }
  }

  /**
   * The nftables matches for a flow at its receiver: packets to a listener of the receiver, and packets from a listener of the sender.
   * @param {Flow} flow
   */
  matches({ from, to, planes: on = planes }) {
    const source = `ip saddr ${this.lan.host(from).address}`
    if (planes.every((plane) => on.includes(plane))) return [source]
    const listed = (/** @type {number} */ id) => on.flatMap((plane) => this.ports.get(id)?.[plane] ?? []).join(', ')
    return [
      ...(to === clientsHost ? [] : [`${source} tcp dport { ${listed(to)} }`]),
      ...(from === clientsHost ? [] : [`${source} tcp sport { ${listed(from)} }`]),
    ]
  }

  /** The ss filter for a node's connections on the given planes. @param {number} id @param {readonly Plane[]} on */
  expression(id, on) {
    const own = on.map((plane) => `sport = :${this.ports.get(id)?.[plane]}`)
    const others = [...this.ports].flatMap(([other, ports]) => (other === id ? [] : on.map((plane) => `dport = :${ports[plane]}`)))
    return `( ${[...own, ...others].join(' or ')} )`
  }

  /** Does nothing: healed faults leave no state, and active ones end with the hosts. */
  clear() {}

  stop() {
    for (const port of this.dialled) namespaceDialers.delete(port)
    this.lan.stop()
  }
}

/**
 * Starts a cluster with a virtual host for each node. Returns the same shape as `startProxiedCluster`.
 * @param {{ kind?: 'odradek' | 'kafka', nodes?: number, properties?: Record<string, string | number>, prepare?: (cluster: Awaited<ReturnType<typeof startCluster>>) => Promise<void> | void, directories?: (id: number, directory: string) => string }} [options]
 */
export async function startHostedCluster({ kind, nodes: count = 3, properties = {}, prepare, directories } = {}) {
  const lan = await Lan.open(count)
  /** @type {Map<number, Ports>} */
  const ports = new Map()
  const cluster = await startCluster({
    kind,
    nodes: count,
    properties,
    start: false,
    perNode: async (addresses, directory) => {
      const spare = await freePorts(addresses.length * 2)
      for (const { id, controllerPort } of addresses)
        ports.set(id, { broker: spare.pop() ?? 0, client: spare.pop() ?? 0, controller: controllerPort })
      const voters = addresses.map(({ id, controllerPort }) => `${id}@${lan.host(id).address}:${controllerPort}`).join()
      return addresses.map(({ id, port, controllerPort }) => {
        const { address, sideAddress } = lan.host(id)
        const own = ports.get(id)
        const listeners = [`PLAINTEXT://${sideAddress}:${port}`, `CLIENT://${address}:${own?.client}`, `BROKER://${address}:${own?.broker}`]
        return {
          listeners: [...listeners, `CONTROLLER://${address}:${controllerPort}`].join(),
          'advertised.listeners': listeners.join(),
          'listener.security.protocol.map': ['PLAINTEXT', 'CLIENT', 'BROKER', 'CONTROLLER'].map((name) => `${name}:PLAINTEXT`).join(),
          'inter.broker.listener.name': 'BROKER',
          'controller.quorum.voters': voters,
          ...(directories === undefined ? {} : { 'log.dirs': directories(id, directory) }),
        }
      })
    },
  })
  const clients = cluster.nodes.map(({ id }) => ({ id, port: ports.get(id)?.client ?? 0 }))
  const network = new KernelNetwork(lan, ports)
  for (const { id, port } of cluster.nodes) network.addRoute(lan.host(id).sideAddress, port)
  for (const { id, port } of clients) network.addRoute(lan.host(id).address, port)
  try {
    for (const node of cluster.nodes) node.startedBy = lan.host(node.id).enter
    await prepare?.(cluster)
    for (const node of cluster.nodes) node.spawn()
    await Promise.all(cluster.nodes.map((node) => node.waitListening()))
    await cluster.waitReady()
    const bootstrap = clients.map(({ id, port }) => `${lan.host(id).address}:${port}`).join()
    return { cluster, network, clients, bootstrap, enter: lan.host(clientsHost).enter }
  } catch (error) {
    const logs = cluster.logTails()
    await cluster.stop()
    network.stop()
    throw new Error(`the cluster did not start: ${error instanceof Error ? error.message : String(error)}\n${logs}`, { cause: error })
  }
}
