// The no-op baseline for Kafka's own tools, which need a real cluster. A baseline process sits in front of each Odradek broker and serves
// Produce and Fetch itself (`offload-proxy.mjs`).
import { startCluster } from '../../test/rig/cluster.mjs'
import { freePorts, removeDirectory, temporaryDirectory } from '../../test/rig/processes.mjs'
import { properties, replicas, Subject } from '../subject.mjs'
import { ProcessGroup } from './process-group.mjs'

export class OffloadedCluster extends Subject {
  /** @param {Awaited<ReturnType<typeof startCluster>>} cluster @param {ProcessGroup} group @param {readonly { directory: string, offload: { brokerPort: number, port: number } }[]} processSettings */
  constructor(cluster, group, processSettings) {
    super('bare', cluster)
    this.group = group
    this.processSettings = processSettings
    this.bootstrap = processSettings.map(({ offload }) => `127.0.0.1:${offload.port}`).join(',')
  }

  /** @param {boolean} replays see `OffloadProxy` */
  static async startWithProxies(replays) {
    const ports = await freePorts(replicas)
    const advertised = ports.map((port) => ({ 'advertised.listeners': `PLAINTEXT://127.0.0.1:${port}` }))
    const cluster = await startCluster({ kind: 'odradek', properties, perNode: () => Promise.resolve(advertised) })
    const processSettings = cluster.nodes.map(({ port }, at) => ({
      directory: temporaryDirectory('baseline'),
      offload: { brokerPort: port, port: ports[at] ?? 0, replays },
    }))
    return new OffloadedCluster(cluster, await ProcessGroup.start(processSettings), processSettings)
  }

  get pids() {
    return [...super.pids, ...this.group.pids]
  }

  /** @type {Subject['create']} */
  async create(partitions, name, settings) {
    await super.create(partitions, name, settings)
    await this.group.command(() => ({ partitions }))
  }

  /** @param {string} topic */
  async leaders(topic) {
    const startWithProxies = new Map(this.processSettings.map(({ offload }) => [offload.brokerPort, offload.port]))
    return (await super.leaders(topic)).map(({ partition, port }) => ({ partition, port: startWithProxies.get(port) ?? port }))
  }

  async stop() {
    await super.stop()
    await this.group.stop()
    for (const { directory } of this.processSettings) removeDirectory(directory)
  }
}
