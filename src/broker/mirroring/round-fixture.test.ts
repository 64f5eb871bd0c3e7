// One round of a link between two scripted sites, for tests of states that a simulated cluster passes too briefly.
import assert from 'node:assert/strict'
import { ContainedErrors } from '../../base/containment.ts'
import { sleep } from '../../base/time-slices.ts'
import type { Millis, NodeId, Offset, TopicPartition } from '../../base/units.ts'
import { ChangeLog } from '../../metadata/changes.ts'
import { ConfigsImage, ResourceType } from '../../metadata/configs-image.ts'
import { blankMirror, mirrorConfigs, type TopicMirror } from '../../metadata/mirrors.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { MirrorReplicaStatus } from '../../protocol/messages/mirrors.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import type { DescribedMirror, SourceTopic } from './sync/cluster-state.ts'
import type { LinkTopic, TopicUpdate } from './sync/link-topics.ts'
import type { SourceRound } from './sync/round.ts'

/** Stands in for the AdminClient of two brokers. Each topic has one partition, and its name is also its id. */
class ScriptedSite {
  /** The results of ListOffsets, by topic. */
  readonly offsets = new Map<string, Offset>()
  private readonly clusterId: string
  private readonly clock: ManualClock
  private readonly replicas = new Map([1, 2].map((id) => [id, new Map<string, object>()]))
  private readonly handlers = new Map<number, (request: never, broker: NodeId) => object>()

  constructor(clusterId: string, clock: ManualClock) {
    this.clock = clock
    this.clusterId = clusterId
    this.on(apis.describeMirrors, (_, broker) => ({ topics: [...(this.replicas.get(broker)?.values() ?? [])] }))
    this.on(apis.listGroups, () => ({ groups: [] }))
  }

  on(api: { readonly key: number }, handler: (request: never, broker: NodeId) => object): void {
    this.handlers.set(api.key, handler)
  }

  /** By default, broker 1 is the leader and has committed all records below `end`. */
  setReplica(name: string, end: Offset, status: Partial<MirrorReplicaStatus> = {}, topic: Partial<DescribedMirror> = {}, broker = 1): void {
    const offsets = {
      logStartOffset: 0,
      logEndOffset: end,
      highWatermark: end,
      lastStableOffset: end,
      sourceLogStartOffset: 0,
      skippedTo: 0,
    }
    const replicas = [{ partition: 0, isLeader: broker === 1, leaderEpoch: 0, isReady: true, ...offsets, ...status }]
    this.replicas.get(broker)?.set(name, { ...blankMirror, name, topicId: name, partitionCount: 1, version: 1, ...topic, replicas })
  }

  sleep(delayMs: Millis): Promise<void> {
    return sleep(this.clock, delayMs)
  }

  metadata() {
    return Promise.resolve({ clusterId: this.clusterId, brokers: [{ nodeId: 1 }, { nodeId: 2 }], topics: [] })
  }

  toBroker(broker: NodeId, api: { readonly key: number }, request: never): Promise<object> {
    const handler = this.handlers.get(api.key) ?? assert.fail(`unexpected request with API key ${api.key}`)
    return Promise.resolve({ errorCode: ErrorCode.NONE, ...handler(request, broker) })
  }

  toAny(api: { readonly key: number }, request: never): Promise<object> {
    return this.toBroker(1, api, request)
  }

  toController(api: { readonly key: number }, request: never): Promise<object> {
    return this.toAny(api, request)
  }

  toLeaders(partitions: readonly TopicPartition[]) {
    return Promise.resolve(partitions.map((it) => ({ ...it, errorCode: ErrorCode.NONE, offset: this.offsets.get(it.topic) ?? -1 })))
  }
}

/** The link `east` mirrors these topics, each in version 1 of its mirror state. */
export function scriptedRound(names: readonly string[], initial: Partial<TopicMirror> = {}) {
  const clock = new ManualClock()
  const [source, local] = [new ScriptedSite('east', clock), new ScriptedSite('west', clock)]
  const configs = new ConfigsImage()
  const configure = (resourceType: ResourceType, resourceName: string, name: string, value: string) =>
    configs.set({ resourceType, resourceName, name, value }, new ChangeLog())
  /** Changes the metadata image. The round keeps its snapshot. */
  const setMirror = (name: string, changes: Partial<TopicMirror>): LinkTopic => {
    const origin = { link: 'east', sourceClusterId: 'east', sourceTopicId: name }
    const mirror: TopicMirror = { ...blankMirror, ...origin, state: 'mirroring', version: 1, ...changes }
    for (const [key, value] of mirrorConfigs(mirror)) configure(ResourceType.TOPIC, name, key, value)
    return { name, partitionCount: 1, mirror }
  }
  const localTopics = new Map(names.map((name) => [name, { partitions: [{ partition: 0, replicas: [1, 2], leader: 1, leaderEpoch: 0 }] }]))
  const sourceTopics = new Map<string, SourceTopic>(names.map((name) => [name, { name, topicId: name, partitionCount: 1, mirror: null }]))
  const localAcls: object[] = []
  const updates: TopicUpdate[] = []
  const image = {
    configs,
    brokers: { all: () => [] },
    topics: { byName: (name: string) => localTopics.get(name), names: () => localTopics.keys() },
    security: { accessControlEntries: () => localAcls },
  }
  const round = {
    context: {
      ports: { clock, containedErrors: new ContainedErrors({ write: (_level, _event, text) => assert.fail(text) }) },
      view: { image, config: { listeners: [], schemaRegistryListener: null, staticConfig: new Map() } },
      identity: { clusterId: 'west' },
      local,
      updateTopics: ({ topics }: { topics: TopicUpdate[] }) => {
        updates.push(...topics)
        return Promise.resolve({ errorCode: ErrorCode.NONE, topics: [] })
      },
    },
    link: { name: 'east', state: 'active', sourceClusterId: 'east', topics: names, excludedTopics: [], groups: [] },
    topics: names.map((name) => setMirror(name, initial)),
    client: source,
    source: { clusterId: 'east', brokers: [1, 2], mirrorStates: 'known', topics: sourceTopics, redirect: null },
    shareGroups: new Map(),
  } as unknown as SourceRound
  return { round, clock, source, local, sourceTopics, localTopics, localAcls, updates, configure, setMirror }
}
