import type { Clock, Entropy, Log } from '../../base/ports.ts'
import type { Timestamp, Uuid } from '../../base/units.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { ConsumerGroupConfig, GroupSettings, ShareGroupConfig, StreamsGroupConfig } from '../../coordinators/groups/settings.ts'
import type { GroupEvent, GroupsDeps, GroupTopic, GroupTopics, MovedGroups } from '../../coordinators/groups/state.ts'
import { ResourceType } from '../../metadata/configs-image.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import type { Site } from '../../metadata/site.ts'
import type { TopicImage } from '../../metadata/topics-image.ts'
import { OFFSETS_TOPIC } from '../../protocol/internal-topics.ts'
import type { TopicSettingsCache } from '../metadata/topic-settings.ts'
import { consumerGroupConfigOf, groupSettingsOf, moverGroupConfig, shareGroupConfigOf, streamsGroupConfigOf } from './group-settings.ts'
import { movedGroups } from './moved-groups.ts'
import { deadLetterTopicOfQueue, queueOfMoverGroup } from '../metadata/queues.ts'
import { timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { parseCompanionGroup } from '../../protocol/queues/layout.ts'

export interface BrokerView {
  readonly image: ClusterImage
  readonly site: Site
  /** The effective configuration, including dynamic updates. */
  readonly config: ServerConfig
  readonly settings: TopicSettingsCache
  readonly clock: Clock
  readonly entropy: Entropy
  readonly log: Log
}

const GROUP_VERSION = 'group.version'

/** Gives the group state machines access to the broker's metadata, configuration, clock and randomness. */
export class BrokerGroupsContext implements GroupsDeps {
  readonly topics: GroupTopics
  readonly movedGroups: MovedGroups
  readonly onEvent: (event: GroupEvent) => void
  private readonly broker: BrokerView
  private known: {
    readonly config: ServerConfig
    readonly groupVersion: number
    readonly bytesMax: number
    readonly settings: GroupSettings
  } | null = null

  constructor(broker: BrokerView, onEvent: (event: GroupEvent) => void = () => {}) {
    this.onEvent = onEvent
    this.broker = broker
    this.movedGroups = movedGroups(broker)
    this.topics = new ImageTopics(() => broker.image)
  }

  get entropy(): Entropy {
    return this.broker.entropy
  }

  wallTime(): Timestamp {
    return this.broker.clock.wall()
  }

  get settings(): GroupSettings {
    const { config, image, settings } = this.broker
    const groupVersion = image.features.level(GROUP_VERSION)
    const bytesMax = settings.of(OFFSETS_TOPIC).log.maxMessageBytes
    const { known } = this
    if (known !== null && known.config === config && known.groupVersion === groupVersion && known.bytesMax === bytesMax)
      return known.settings
    this.known = { config, groupVersion, bytesMax, settings: groupSettingsOf(config, groupVersion, bytesMax) }
    return this.known.settings
  }

  keepsOffsets(groupId: string, topic: string): boolean {
    const companion = parseCompanionGroup(groupId)
    if (companion?.role === 'retry') return topic === deadLetterTopicOfQueue(this.broker.image, companion.queue)
    const queue = queueOfMoverGroup(this.broker.image, groupId)
    return queue !== null && topic === timerTopicOf(queue)
  }

  consumerConfig(groupId: string): ConsumerGroupConfig {
    if (queueOfMoverGroup(this.broker.image, groupId) !== null) return moverGroupConfig
    return consumerGroupConfigOf(this.broker.image.configs.of(ResourceType.GROUP, groupId), this.broker.config)
  }

  streamsConfig(groupId: string): StreamsGroupConfig {
    return streamsGroupConfigOf(this.broker.image.configs.of(ResourceType.GROUP, groupId), this.broker.config)
  }

  shareConfig(groupId: string): ShareGroupConfig {
    return shareGroupConfigOf(this.broker.image.configs.of(ResourceType.GROUP, groupId), this.broker.config)
  }
}

class ImageTopics implements GroupTopics {
  private readonly image: () => ClusterImage

  constructor(image: () => ClusterImage) {
    this.image = image
  }

  byName(name: string): GroupTopic | undefined {
    return this.topic(this.image().topics.byName(name))
  }

  byId(id: Uuid): GroupTopic | undefined {
    return this.topic(this.image().topics.byId(id))
  }

  names(): Iterable<string> {
    return this.image().topics.names()
  }

  private topic(topic: TopicImage | undefined): GroupTopic | undefined {
    if (topic === undefined) return undefined
    const { name, id, partitions } = topic
    return { name, id, partitionCount: partitions.length, racks: (partition) => this.racks(topic, partition) }
  }

  private racks(topic: TopicImage, partition: number): readonly string[] {
    const { brokers } = this.image()
    const racks = new Set<string>()
    for (const replica of topic.partitions[partition]?.replicas ?? []) {
      const rack = brokers.byId(replica)?.rack ?? null
      if (rack !== null) racks.add(rack)
    }
    return [...racks].sort()
  }
}
