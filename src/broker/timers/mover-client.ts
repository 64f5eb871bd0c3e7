import type { OdradekError } from '../../base/odradek-error.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import { Fetcher } from '../../client/records/fetcher.ts'
import { interBrokerSecurity } from '../../config/node-security.ts'
import { AdminClient, type Endpoint } from '../../network/client/admin-client.ts'
import { ClusterView } from '../../network/client/cluster-view.ts'
import { timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { clientIdOf } from '../../protocol/senders.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { withLocalRoute } from '../channels/local-route.ts'
import { type MovedQueue, partitionBytesMax, runMover } from './mover.ts'
import { SessionWatcher } from './session-watcher.ts'

export type MoverContext = Pick<BrokerContext, 'ports' | 'config' | 'view' | 'identity' | 'settings' | 'clusterClock'>

interface RunOptions {
  readonly signal: AbortSignal
  readonly onError: (error: OdradekError) => void
  readonly topicAgeMs: () => Millis
}

/** Release 0.6.0 accepted any number. Such a record holds up its timer partition, instead of exhausting the heap. */
const headersMax = 100_000
const timeoutMs: Millis = 30_000
const watchFailure = 'Watching the idle timer partitions failed and will be retried'

/** The connections, the metadata and the fetches that all movers of one broker share. */
export class MoverClient {
  private readonly context: MoverContext
  private readonly view: ClusterView
  private readonly watcher: SessionWatcher
  private readonly fetcher: Fetcher

  constructor(context: MoverContext, advertised: Endpoint) {
    const { ports, config } = context
    const network = withLocalRoute(ports.network, context.view)
    const options = {
      bootstrap: [advertised],
      security: interBrokerSecurity(config),
      clientId: clientIdOf('mover', config.nodeId),
      timeoutMs,
    }
    const client = new AdminClient({ ...ports, network }, options)
    this.context = context
    this.view = new ClusterView(client)
    this.watcher = new SessionWatcher(this.view, (error) => ports.containedErrors.report('task', watchFailure, error))
    const shared = { view: this.view, idleWatcher: this.watcher }
    this.fetcher = new Fetcher(client, [], { toEnd: false, readCommitted: true, partitionBytesMax, headersMax, ...shared })
  }

  /** A broker of an earlier release redirects this client like an application. */
  get isInOtherCluster(): boolean {
    return this.view.clusterId !== null && this.view.clusterId !== this.context.identity.clusterId
  }

  run(queue: MovedQueue, { topicAgeMs, ...options }: RunOptions): Promise<void> {
    const { context, view, fetcher } = this
    const isCurrent = (topicId: string): boolean => context.view.image.topics.byName(timerTopicOf(queue.name))?.id === topicId
    const now = (): Timestamp | null => (context.clusterClock.isConfirmed() ? context.clusterClock.earliest() : null)
    return runMover(view, queue, { ...options, host: { fetcher, isCurrent, topicAgeMs, now } })
  }

  /** Never rejects. */
  async close(): Promise<void> {
    await this.watcher.close()
    this.view.client.close()
  }
}
