import { revokeEligibilityField } from '../../protocol/revoke-eligibility.ts'
import { transferReadinessField } from '../../protocol/transfer-readiness.ts'
import { unreachableBrokersField } from '../../protocol/unreachable-brokers.ts'
import assert from 'node:assert/strict'
import { Prng } from '../../base/prng.ts'
import { configRules } from '../../config/config-rules.ts'
import { StateMachineHost } from '../../base/state-machine/state-machine-host.ts'
import { ClusterImage } from '../../metadata/image.ts'
import { METADATA_VERSION_LATEST } from '../../metadata/metadata-version.ts'
import { newRecord } from '../../metadata/new-record.ts'
import { decodeRecord, encodeRecord } from '../../metadata/record-frame.ts'
import type { MetadataRecord } from '../../metadata/record-types.ts'
import type { PartitionImage } from '../../metadata/partition-image.ts'
import type { RegisteredFeature } from '../../metadata/session-times.ts'
import { ELR_VERSION, METADATA_VERSION } from '../../metadata/supported-features.ts'
import { apis } from '../../protocol/apis.ts'
import { openRestoreField, restoreStateField } from '../../protocol/deleted-topics.ts'
import { type FlushClaim, flushClaimField } from '../../protocol/log-end-fields.ts'
import { decode, encode } from '../../protocol/codec.ts'
import type { Draft, Message, Schema } from '../../protocol/schema.ts'
import type { ControllerApi, ControllerCommand, ControllerReply, InternalCommand, RequestContext } from './commands.ts'
import { ControllerStateMachine } from './controller-state-machine.ts'
import { type ControllerSettings, defaultControllerSettings } from './settings.ts'

type Request<K extends ControllerApi> = Draft<(typeof apis)[K]['request']>
type Response<K extends ControllerApi> = Message<(typeof apis)[K]['response']>

export const clusterId = 'AAAAAAAAAAAAAAAAAAAAeA'

/**
 * A controller with an in-memory log and a fake clock. Requests, responses and records are encoded and decoded. A second image replays the
 * decoded records, as a standby does.
 */
export class TestController {
  /** What each broker reports in its heartbeats. The others run Kafka. */
  readonly transferReadiness = new Map<number, boolean>()
  now = 1_000_000
  readonly prng: Prng
  readonly log: MetadataRecord[] = []
  readonly follower = new ClusterImage()
  readonly host: StateMachineHost<ControllerCommand, MetadataRecord, ControllerReply>
  readonly epochs = new Map<number, number>()
  /** The broken links that heartbeats report. */
  links: readonly (readonly [from: number, to: number])[] = []
  private readonly settings: ControllerSettings

  constructor(
    options: {
      readonly seed?: number
      readonly settings?: Partial<ControllerSettings>
      readonly given?: ReadonlyMap<string, string>
      /** Bootstraps the cluster with ELR enabled. */
      readonly elr?: boolean
      /** The log that an earlier controller has written. */
      readonly stored?: readonly MetadataRecord[]
    } = {},
  ) {
    this.prng = new Prng(options.seed ?? 1)
    this.settings = {
      ...defaultControllerSettings,
      sessionTimeoutMs: 2000,
      heartbeatIntervalMs: 250,
      nodeId: 100,
      clusterId,
      ...options.settings,
    }
    const rules = configRules(options.given ?? new Map())
    this.host = new StateMachineHost<ControllerCommand, MetadataRecord, ControllerReply>({
      create: () => new ControllerStateMachine(this.settings, rules, this.prng),
      refuse: ControllerStateMachine.refuse,
    })
    const { stored = [] } = options
    if (stored.length > 0) this.host.onCommitted(0, this.append(stored), () => stored)
    this.lead(options.elr === true ? [METADATA_VERSION, ELR_VERSION] : null)
  }

  get image(): ClusterImage {
    return (this.host.stateMachine as ControllerStateMachine).image
  }

  lead(features: readonly string[] | null = null): void {
    this.host.lead({ nextOffset: () => this.log.length, append: (records) => this.append(records) })
    const bootstrap = features?.map((name) => {
      const featureLevel = name === METADATA_VERSION ? METADATA_VERSION_LATEST : 1
      return newRecord('featureLevel', METADATA_VERSION_LATEST, { name, featureLevel })
    })
    this.internal({ api: 'activate', bootstrap: bootstrap ?? null })
  }

  private append(records: readonly MetadataRecord[]): number {
    for (const record of records) {
      const read = decodeRecord(encodeRecord(record))
      assert.deepEqual(JSON.stringify(read), JSON.stringify(record), 'a record must survive encoding unchanged')
      this.log.push(read)
      this.follower.apply(read)
    }
    return this.log.length - 1
  }

  private submit(command: ControllerCommand): ControllerReply {
    let reply: ControllerReply | undefined
    this.host.submit(this.now, command, (given) => (reply = given))
    this.commit()
    assert.ok(reply !== undefined, 'no response after everything was committed')
    return reply
  }

  private commit(): void {
    if (this.log.length > 0) this.host.onCommitted(0, this.log.length - 1, () => assert.fail('replayed already'))
  }

  internal(command: InternalCommand): boolean {
    const reply = this.submit(command)
    assert.ok('done' in reply.response, 'an internal command has an internal reply')
    return reply.response.done
  }

  call<K extends ControllerApi>(
    api: K,
    request: Request<K>,
    version: number = apis[api].versionMax,
    context: Partial<RequestContext> = {},
  ): Response<K> {
    const schema: Schema = apis[api].request
    const message = decode(schema, version, encode(schema, version, request as Draft<Schema>))
    const reply = this.submit({ api, request: message, context: { ...context, version } } as unknown as ControllerCommand)
    assert.equal(reply.api, api)
    const responseSchema: Schema = apis[api].response
    return decode(responseSchema, version, encode(responseSchema, version, reply.response as Draft<Schema>)) as unknown as Response<K>
  }

  pass(ms: number): void {
    const until = this.now + ms
    while (this.host.wakeAt() <= until) {
      this.now = Math.max(this.now, this.host.wakeAt())
      this.host.wake(this.now)
      this.commit()
    }
    this.now = until
  }

  /** Advances time while the listed brokers send heartbeats. */
  passWithHeartbeats(ms: number, ...ids: readonly number[]): void {
    for (const until = this.now + ms; this.now < until; this.pass(Math.min(until - this.now, this.settings.heartbeatIntervalMs)))
      for (const id of ids) this.heartbeat(id)
  }

  register(
    id: number,
    options: {
      readonly rack?: string
      readonly incarnation?: string
      readonly dirs?: readonly string[]
      readonly cluster?: string
      /** The highest supported `group.version`; null for a release without that feature. */
      readonly groupVersion?: number | null
      /** The previous broker epoch, which a broker sends if it lost no data in the restart. */
      readonly previousEpoch?: number
      readonly flushClaim?: FlushClaim
      /** Further features. Without them the broker registers as the first release of Odradek does. */
      readonly features?: readonly RegisteredFeature[]
    } = {},
  ) {
    const response = this.call('brokerRegistration', {
      brokerId: id,
      clusterId: options.cluster ?? clusterId,
      incarnationId: options.incarnation ?? this.prng.uuid(),
      listeners: [{ name: 'PLAINTEXT', host: `broker${id}`, port: 9092, securityProtocol: 0 }],
      features: [
        { name: 'metadata.version', minSupportedVersion: 7, maxSupportedVersion: 33 },
        ...(options.groupVersion === null
          ? []
          : [{ name: 'group.version', minSupportedVersion: 0, maxSupportedVersion: options.groupVersion ?? 1 }]),
        { name: ELR_VERSION, minSupportedVersion: 0, maxSupportedVersion: 1 },
        ...(options.features ?? []),
      ],
      rack: options.rack ?? null,
      logDirs: options.dirs ?? [directory(id)],
      previousBrokerEpoch: options.previousEpoch ?? -1,
      ...(options.flushClaim && flushClaimField.write(options.flushClaim)),
    })
    if (response.errorCode === 0) this.epochs.set(id, response.brokerEpoch)
    return response
  }

  heartbeat(
    id: number,
    options: {
      readonly offset?: number
      readonly wantFence?: boolean
      readonly wantShutDown?: boolean
      readonly epoch?: number
      readonly offlineLogDirs?: readonly string[]
      readonly cordonedLogDirs?: readonly string[]
    } = {},
  ) {
    const links = unreachableBrokersField(
      this.links.flatMap(([from, to]) => (from === id ? [{ id: to, address: `broker${to}:9092` }] : [])),
    )
    const isReady = this.transferReadiness.get(id)
    return this.call('brokerHeartbeat', {
      brokerId: id,
      brokerEpoch: options.epoch ?? this.epochs.get(id) ?? -1,
      currentMetadataOffset: options.offset ?? this.log.length - 1,
      wantFence: options.wantFence ?? false,
      wantShutDown: options.wantShutDown ?? false,
      offlineLogDirs: options.offlineLogDirs ?? [],
      cordonedLogDirs: options.cordonedLogDirs ?? null,
      ...(isReady === undefined ? links : transferReadinessField.write({ isReady }, links)),
    })
  }

  /** Returns the id with which a restore may create the topic. */
  openRestore(name: string): string {
    const field = openRestoreField.write({ name, id: this.prng.uuid() })
    const topics = [{ name, numPartitions: 1, replicationFactor: -1, assignments: [], configs: [], ...field }]
    const [result] = this.call('createTopics', { topics, validateOnly: true }).topics
    return (result && restoreStateField.read(result)?.topicId) ?? assert.fail('the restore was not opened')
  }

  /** Registers and unfences the brokers. */
  up(...ids: readonly number[]): this {
    for (const id of ids) {
      assert.equal(this.register(id).errorCode, 0)
      assert.equal(this.heartbeat(id).isFenced, false)
    }
    return this
  }

  createTopic(name: string, assignments: readonly (readonly number[])[], configs: Readonly<Record<string, string>> = {}): void {
    const { topics } = this.call('createTopics', {
      topics: [
        {
          name,
          numPartitions: -1,
          replicationFactor: -1,
          assignments: assignments.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
          configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
        },
      ],
    })
    assert.equal(topics[0]?.errorCode, 0, topics[0]?.errorMessage ?? '')
  }

  partition(topic: string, partition = 0): PartitionImage {
    const found = this.image.topics.byName(topic)?.partitions[partition]
    assert.ok(found !== undefined, `${topic}-${partition}`)
    return found
  }

  /** Sends AlterPartition as the partition's leader. */
  alterIsr(topic: string, isr: readonly number[], options: AlterIsr = {}) {
    const partition = this.partition(topic, options.partition)
    const id = this.image.topics.byName(topic)?.id ?? ''
    const leader = options.leader ?? partition.leader
    const response = this.call('alterPartition', {
      brokerId: leader,
      brokerEpoch: options.brokerEpoch ?? this.epochs.get(leader) ?? -1,
      topics: [
        {
          topicId: id,
          partitions: [
            {
              partitionIndex: options.partition ?? 0,
              leaderEpoch: options.leaderEpoch ?? partition.leaderEpoch,
              partitionEpoch: options.partitionEpoch ?? partition.partitionEpoch,
              leaderRecoveryState: options.recovery ?? 0,
              ...(options.revokesEligibility === true && revokeEligibilityField.write({})),
              newIsr: [],
              newIsrWithEpochs: isr.map((brokerId) => ({
                brokerId,
                brokerEpoch: options.memberEpochs?.[brokerId] ?? this.epochs.get(brokerId) ?? -1,
              })),
            },
          ],
        },
      ],
    })
    return { ...response.topics[0]?.partitions[0], top: response.errorCode }
  }
}

interface AlterIsr {
  readonly partition?: number
  readonly leader?: number
  readonly brokerEpoch?: number
  readonly leaderEpoch?: number
  readonly partitionEpoch?: number
  readonly recovery?: number
  readonly revokesEligibility?: boolean
  readonly memberEpochs?: Readonly<Record<number, number>>
}

export function directory(broker: number, at = 0): string {
  const bytes = Buffer.alloc(16, 7)
  bytes.writeInt32BE(broker, 0)
  bytes.writeInt32BE(at, 4)
  return bytes.toString('base64url')
}

/** Formats a partition as `leader/epoch [isr] {elr} (replicas) +adding -removing`. An empty ELR is omitted. */
export function formatPartition(partition: PartitionImage): string {
  const { leader, leaderEpoch, isr, replicas, addingReplicas: adding, removingReplicas: removing, eligibleLeaderReplicas } = partition
  const elr = eligibleLeaderReplicas.length === 0 ? '' : ` {${[...eligibleLeaderReplicas].sort((a, b) => a - b).join(',')}}`
  const moving = adding.length + removing.length === 0 ? '' : ` +${adding.join(',')} -${removing.join(',')}`
  return `${leader}/${leaderEpoch} [${isr.join(',')}]${elr} (${replicas.join(',')})${moving}`
}
