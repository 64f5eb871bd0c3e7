// For Kafka's own tools, which need a real cluster to talk to: ours, with a bare process before each broker that takes from it all that weighs (`stand-in.mjs`).
import { startCluster } from '../../test/rig/cluster.mjs'
import { freePorts, removeFolder, temporaryFolder } from '../../test/rig/processes.mjs'
import { properties, replicas, Subject } from '../subject.mjs'
import { Trio } from './trio.mjs'

export class Relieved extends Subject {
  /** @param {Awaited<ReturnType<typeof startCluster>>} cluster @param {Trio} trio @param {readonly { folder: string, standIn: { brokerPort: number, port: number } }[]} places */
  constructor(cluster, trio, places) {
    super('bare', cluster)
    this.trio = trio
    this.places = places
    this.bootstrap = places.map(({ standIn }) => `127.0.0.1:${standIn.port}`).join(',')
  }

  /** @param {boolean} replays as `StandIn` has it */
  static async before(replays) {
    const ports = await freePorts(replicas)
    const advertised = ports.map((port) => ({ 'advertised.listeners': `PLAINTEXT://127.0.0.1:${port}` }))
    const cluster = await startCluster({ kind: 'odradek', properties, perNode: () => Promise.resolve(advertised) })
    const places = cluster.nodes.map(({ port }, at) => ({
      folder: temporaryFolder('bare'),
      standIn: { brokerPort: port, port: ports[at] ?? 0, replays },
    }))
    return new Relieved(cluster, await Trio.start(places), places)
  }

  get pids() {
    return [...super.pids, ...this.trio.pids]
  }

  /** @type {Subject['create']} */
  async create(partitions, name, settings) {
    await super.create(partitions, name, settings)
    await this.trio.order(() => ({ partitions }))
  }

  /** @param {string} topic */
  async led(topic) {
    const before = new Map(this.places.map(({ standIn }) => [standIn.brokerPort, standIn.port]))
    return (await super.led(topic)).map(({ partition, port }) => ({ partition, port: before.get(port) ?? port }))
  }

  async stop() {
    await super.stop()
    await this.trio.stop()
    for (const { folder } of this.places) removeFolder(folder)
  }
}
