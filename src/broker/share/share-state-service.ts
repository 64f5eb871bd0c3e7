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

  stop(): void {
    this.persister.stop()
    this.coordinator.stop()
    this.channel.close()
  }
}
