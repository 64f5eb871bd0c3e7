// Scripted brokers in simulated time, for the tests of routing. They keep no state, so a test decides what each one reports.
import { type BorrowedBytes, copyBytes } from '../../base/borrowed.ts'
import type { Connection, OutgoingNetwork } from '../../base/ports.ts'
import { Prng } from '../../base/prng.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import { type Api, apiByKey, apis } from '../../protocol/apis.ts'
import { codec } from '../../protocol/codec.ts'
import { FrameAssembler } from '../../protocol/frame-assembler.ts'
import { readRequestHeader, writeResponse } from '../../protocol/frames.ts'
import { markedAsIsolated } from '../../protocol/isolated-broker.ts'
import type { MetadataResponseDraft } from '../../protocol/messages/metadata.ts'
import type { Draft, Message, Schema } from '../../protocol/schema.ts'
import { hasSettled, ManualClock } from '../../sim/manual-clock.ts'
import { MemoryNetwork } from '../../sim/memory-network.ts'
import { AdminClient, type AdminClientOptions, type Endpoint } from './admin-client.ts'

/** The codec fills in the missing fields. */
type Sparse<T> = { readonly [K in keyof T]?: Sparse<T[K]> }
type Handler<Req extends Schema, Res extends Schema> = (
  request: Message<Req>,
  version: number,
) => Sparse<Draft<Res>> | Promise<Sparse<Draft<Res>>>

/** A bootstrap name, which `routes` resolves. */
export const alias: Endpoint = { host: 'bootstrap', port: 9092 }

export const topicId = 'dGVzdC10b3BpYy1pZC0wMQ'

/** A handler that never responds. */
export const hang = (): Promise<never> => new Promise(() => {})

export class ScriptedBroker {
  readonly nodeId: NodeId
  readonly endpoint: Endpoint
  readonly connections = new Set<Connection>()
  /** Replaces fields of the cluster's Metadata response. */
  metadata: Partial<MetadataResponseDraft> = {}
  isIsolated = false
  private readonly received: number[] = []
  private readonly served = new Map<number, { readonly api: Api; readonly maxVersion: number; readonly handler: Handler<Schema, Schema> }>()

  constructor(nodeId: NodeId, cluster: ScriptedCluster) {
    this.nodeId = nodeId
    this.endpoint = { host: `b${nodeId}`, port: nodeId }
    this.on(apis.apiVersions, () => ({
      apiKeys: [...this.served.values()].map(({ api, maxVersion }) => ({ apiKey: api.key, minVersion: api.versionMin, maxVersion })),
    }))
    this.on(apis.metadata, () => {
      const response = { clusterId: 'own', brokers: cluster.listed.map((it) => it.address), topics: cluster.topics, ...this.metadata }
      return this.isIsolated ? markedAsIsolated(response) : response
    })
    this.on(apis.findCoordinator, () => ({ coordinators: [cluster.coordinator.address] }))
    this.on(apis.listGroups, () => ({}))
    this.on(apis.deleteGroups, () => ({}))
  }

  get address() {
    return { nodeId: this.nodeId, ...this.endpoint }
  }

  on<Req extends Schema, Res extends Schema>(api: Api<Req, Res>, handler: NoInfer<Handler<Req, Res>>, maxVersion = api.versionMax): void {
    this.served.set(api.key, { api, maxVersion, handler })
  }

  count(api: Api): number {
    return this.received.filter((key) => key === api.key).length
  }

  readonly accept = (connection: Connection): void => {
    const assembler = new FrameAssembler(1 << 20)
    let previous = Promise.resolve()
    const onData = (bytes: BorrowedBytes): void => {
      assembler.push(bytes)
      for (let frame = assembler.next(); frame !== null; frame = assembler.next()) {
        const response = this.respond(copyBytes(frame))
        previous = previous.then(async () => void connection.write(await response))
      }
      assembler.copyUnread()
    }
    this.connections.add(connection)
    connection.start({ onData, onDrain: () => {}, onClose: () => void this.connections.delete(connection) })
  }

  private async respond(frame: Buffer): Promise<Buffer[]> {
    const { header, body } = readRequestHeader(frame, (key) => apiByKey.get(key))
    const { requestApiKey: key, requestApiVersion: version, correlationId } = header
    const served = this.served.get(key)
    if (served === undefined) throw new Error(`broker ${this.nodeId} has no handler for API ${key}`)
    const { api, handler } = served
    this.received.push(key)
    return writeResponse(api, version, correlationId, (await handler(codec(api.request, version).read(body), version)) as Draft<Schema>)
  }
}

export class ScriptedCluster {
  readonly clock = new ManualClock()
  readonly network = new MemoryNetwork(this.clock, { latencyMs: 1 })
  readonly brokers = [new ScriptedBroker(1, this), new ScriptedBroker(2, this), new ScriptedBroker(3, this)] as const
  /** By host: the broker that new connections reach instead. */
  readonly routes = new Map([[alias.host, this.brokers[0]]])
  /** The brokers that are not fenced. */
  listed: readonly ScriptedBroker[] = this.brokers
  coordinator = this.brokers[0]
  topics: MetadataResponseDraft['topics'] = []

  /** Creates or changes the only partition of topic `t`. */
  setLeader(leaderId: NodeId, leaderEpoch: number): void {
    const partitions = [{ errorCode: 0, partitionIndex: 0, leaderId, leaderEpoch, replicaNodes: [], isrNodes: [] }]
    this.topics = [{ errorCode: 0, name: 't', topicId, partitions }]
  }

  /** By default, the client bootstraps from broker 1. */
  client(options: Partial<AdminClientOptions> = {}): AdminClient {
    const dial: OutgoingNetwork['dial'] = (host, port, limits) => {
      const to = this.routes.get(host)?.endpoint ?? { host, port }
      return this.network.dial(to.host, to.port, limits)
    }
    const ports = { clock: this.clock, network: { dial }, entropy: new Prng(1) }
    return new AdminClient(ports, { bootstrap: [this.brokers[0].endpoint], timeoutMs: 30_000, ...options })
  }

  async connect(options: Partial<AdminClientOptions> = {}): Promise<AdminClient> {
    const client = this.client(options)
    await this.run(client.metadata([]))
    return client
  }

  async run<T>(work: Promise<T>, limitMs: Millis = 3_000): Promise<T> {
    await this.clock.until(hasSettled(work), limitMs, () => 'the call has not settled')
    return work
  }

  after<T>(delayMs: Millis, value: T): Promise<T> {
    return new Promise((resolve) => void this.clock.after(delayMs, () => resolve(value)))
  }

  freeze({ endpoint }: ScriptedBroker): void {
    this.network.freeze(endpoint.host, endpoint.port)
  }

  thaw({ endpoint }: ScriptedBroker): void {
    this.network.thaw(endpoint.host, endpoint.port)
  }
}

export async function scriptedCluster() {
  const cluster = new ScriptedCluster()
  for (const { endpoint, accept } of cluster.brokers) await cluster.network.listen(endpoint.host, endpoint.port, accept)
  const [b1, b2, b3] = cluster.brokers
  return { cluster, clock: cluster.clock, b1, b2, b3 }
}
