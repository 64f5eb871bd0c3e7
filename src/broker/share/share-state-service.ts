import { NO_NODE, type NodeId } from '../../base/units.ts'
import { permitCommandOf } from '../../coordinators/share/state/commands.ts'
import { permitLeaseMs, type PermitRequest, type Permits } from '../../coordinators/share/state/rate-budget.ts'
import { coordinatorKeyOf } from '../../coordinators/share/state/share-state.ts'
import { PeerError } from '../../network/client/peer.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { SHARE_STATE_TOPIC } from '../../protocol/internal-topics.ts'
import { AutoTopicCreator } from '../channels/auto-topics.ts'
import type { ControllerRequests } from '../channels/controller-channel.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { CoordinatorOptions } from '../coordinators/coordinator-ports.ts'
import { ShareCoordinator } from '../coordinators/share-coordinator.ts'
import { BrokerChannel } from '../channels/broker-channel.ts'
import { CoordinatorPersister } from './coordinator-persister.ts'
import { sendStateRequests } from './state-requests.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'view' | 'links' | 'settings' | 'wakeQueue'>

/** Connects this broker's share coordinator, and the persister that reaches it and the coordinators on other brokers. */
export class ShareStateService {
  readonly coordinator: ShareCoordinator
  readonly persister: CoordinatorPersister
  readonly topicCreator: AutoTopicCreator
  private readonly channel: BrokerChannel
  private readonly nodeId: NodeId

  constructor(context: Context, controller: ControllerRequests, options: CoordinatorOptions) {
    const { ports, config, view } = context
    this.topicCreator = new AutoTopicCreator({
      ...ports,
      controller,
      get image() {
        return view.image
      },
      get config() {
        return view.config
      },
      get metadataOffset() {
        return view.appliedOffset
      },
      waitForMetadata: (offset, timeoutMs) => view.waitForOffset(ports.clock, offset, timeoutMs),
    })
    this.nodeId = config.nodeId
    this.coordinator = new ShareCoordinator(context, options)
    this.channel = new BrokerChannel(context, 'sharePersister')
    this.persister = new CoordinatorPersister({
      ...ports,
      brokerId: config.nodeId,
      image: () => view.image,
      createStateTopic: () => void this.topicCreator.createMissing([SHARE_STATE_TOPIC], null),
      send: (brokerId, batch, timeoutMs) =>
        brokerId === config.nodeId
          ? Promise.all(batch.requests.map((it) => this.coordinator.submit(it)))
          : sendStateRequests(this.channel, brokerId, batch, timeoutMs),
    })
    view.subscribe(() => this.persister.onMetadata())
  }

  /** Resolves with the reason if the request fails. It bypasses the persister's queues, so no acknowledgement waits behind it. */
  readonly requestPermits = async (request: PermitRequest): Promise<Permits | string> => {
    const command = permitCommandOf(request)
    const { leader } = this.persister.coordinatorOf({ id: coordinatorKeyOf(command.key) })
    if (leader === NO_NODE) return `its partition of ${SHARE_STATE_TOPIC} has no leader`
    const refusal = (errorCode: number): string => `broker ${leader} returned ${errorName(errorCode)}`
    if (leader === this.nodeId) {
      const { errorCode, permits } = await this.coordinator.submit(command)
      return permits ?? refusal(errorCode)
    }
    try {
      const response = await this.channel.request(leader, apis.acquireSharePermits, request, { timeoutMs: permitLeaseMs })
      return response.errorCode === ErrorCode.NONE ? response : refusal(response.errorCode)
    } catch (error) {
      if (!(error instanceof PeerError)) throw error
      return `the request to broker ${leader} failed (${error.message})`
    }
  }

  stop(): void {
    this.persister.stop()
    this.coordinator.stop()
    this.channel.close()
  }
}
