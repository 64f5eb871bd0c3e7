import type { OdradekError } from '../../base/odradek-error.ts'
import type { DialOptions, OutgoingNetwork } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { Fetcher } from '../../client/records/fetcher.ts'
import { type MovedQueue, partitionBytesMax, runMover } from '../../client/worker/mover.ts'
import { interBrokerSecurity } from '../../config/node-security.ts'
import { AdminClient, type Endpoint } from '../../network/client/admin-client.ts'
import { ClusterView, isSameEndpoint } from '../../network/client/cluster-view.ts'
import { timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { clientIdOf } from '../../protocol/senders.ts'
import type { BrokerContext } from '../context/broker-context.ts'

export type MoverContext = Pick<BrokerContext, 'ports' | 'config' | 'view' | 'identity' | 'settings'>

interface RunOptions {
  readonly signal: AbortSignal
  readonly onError: (error: OdradekError) => void
  readonly topicAgeMs: () => Millis
}

const timeoutMs: Millis = 30_000
const loopbackOfWildcard: Readonly<Record<string, string>> = { '': '127.0.0.1', '0.0.0.0': '127.0.0.1', '::': '::1' }

/** The connections, the metadata and the fetches that all movers of one broker share. */
export class MoverClient {
  private readonly context: MoverContext
  private readonly view: ClusterView
  private readonly fetcher: Fetcher

  constructor(context: MoverContext, advertised: Endpoint) {
    const { ports, config } = context
    const { host, port } = config.listeners.find((it) => it.name === config.interBrokerListenerName) ?? advertised
    const network = withLocalRoute(ports.network, advertised, { host: loopbackOfWildcard[host] ?? host, port: port || advertised.port })
    const options = {
      bootstrap: [advertised],
      security: interBrokerSecurity(config),
      clientId: clientIdOf('mover', config.nodeId),
      timeoutMs,
    }
    const client = new AdminClient({ ...ports, network }, options)
    this.context = context
    this.view = new ClusterView(client)
    this.fetcher = new Fetcher(client, [], { toEnd: false, readCommitted: true, partitionBytesMax, view: this.view })
  }

  /** A broker of an earlier release redirects this client like an application. */
  get isInOtherCluster(): boolean {
    return this.view.clusterId !== null && this.view.clusterId !== this.context.identity.clusterId
  }

  run(queue: MovedQueue, { topicAgeMs, ...options }: RunOptions): Promise<void> {
    const { context, view, fetcher } = this
    const isCurrent = (topicId: string): boolean => context.view.image.topics.byName(timerTopicOf(queue.name))?.id === topicId
    return runMover(view.client, queue, { ...options, view, host: { fetcher, isCurrent, topicAgeMs } })
  }

  close(): void {
    this.view.client.close()
  }
}

/** A broker behind a port mapping may not reach its advertised address. That address comes first, because ACLs can name hosts. */
function withLocalRoute(network: OutgoingNetwork, advertised: Endpoint, bound: Endpoint): OutgoingNetwork {
  let usesBound = false
  const dialOwn = (options: DialOptions) => {
    const via = usesBound ? bound : undefined
    return network.dial(advertised.host, advertised.port, { ...options, via }).catch((error: unknown) => {
      usesBound = via === undefined
      throw error
    })
  }
  return {
    dial: (host, port, options) => (isSameEndpoint(advertised, { host, port }) ? dialOwn(options) : network.dial(host, port, options)),
  }
}
