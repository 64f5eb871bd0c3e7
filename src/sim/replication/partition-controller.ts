import { assert } from '../../base/assert.ts'
import { Prng } from '../../base/prng.ts'
import type { Epoch, NodeId } from '../../base/units.ts'
import { configRules } from '../../config/config-rules.ts'
import type { ControllerApi, ControllerCommand, ControllerReply } from '../../controller/state/commands.ts'
import { ControllerStateMachine } from '../../controller/state/controller-state-machine.ts'
import { defaultControllerSettings } from '../../controller/state/settings.ts'
import { initialLevels } from '../../metadata/kafka-features.ts'
import { METADATA_VERSION_LATEST } from '../../metadata/metadata-version.ts'
import { newRecord } from '../../metadata/new-record.ts'
import type { PartitionImage } from '../../metadata/partition-image.ts'
import { defaultSessionTimes } from '../../config/session-times.ts'
import { sessionFeatures } from '../../metadata/session-times.ts'
import { supportedFeatures } from '../../metadata/supported-features.ts'
import { apis } from '../../protocol/apis.ts'
import { decode, encode } from '../../protocol/codec.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { revokeEligibilityField } from '../../protocol/revoke-eligibility.ts'
import type { Draft, Message, Schema } from '../../protocol/schema.ts'
import type { IsrResponse, PartitionEffect } from '../../broker/replication/partition-replica.ts'

export interface Registration {
  readonly brokerEpoch: number
  readonly fenced: boolean
}

/** The metadata at one point in time. */
export interface Image {
  readonly leader: NodeId
  readonly leaderEpoch: Epoch
  readonly partitionEpoch: Epoch
  readonly isr: readonly NodeId[]
  readonly elr: readonly NodeId[]
  readonly brokers: ReadonlyMap<NodeId, Registration>
}

export type Proposal = Extract<PartitionEffect, { readonly type: 'proposeIsr' }>

const clusterId = 'simulated-cluster'
const topic = 'simulated'
/** Sessions never expire; the simulation fences brokers explicitly. */
const sessionMs = 1e9
/** Time between two commands, long enough that the controller does not limit consecutive fences. */
const stepMs = 10_000

/** The production controller over a log that commits at once. Registrations, heartbeats and ISR changes reach it as broker requests. */
export class PartitionController {
  /** Each change adds an image. Brokers apply the images in order, with independent delays. */
  readonly history: Image[] = []
  readonly replicas: readonly NodeId[]
  private readonly stateMachine: ControllerStateMachine
  private readonly prng = new Prng(1)
  private now = 0
  private nextOffset = 0
  private tickets = 0

  constructor(replicas: readonly NodeId[], minIsr: number) {
    this.replicas = replicas
    const limits = { sessionTimeoutMs: sessionMs, leaderRebalanceEnable: false }
    const settings = { ...defaultControllerSettings, ...limits, nodeId: 100, clusterId }
    this.stateMachine = new ControllerStateMachine(settings, configRules(new Map()), this.prng)
    const levels = initialLevels(METADATA_VERSION_LATEST)
    this.submit({ api: 'activate', bootstrap: levels.map((level) => newRecord('featureLevel', METADATA_VERSION_LATEST, level)) })
    for (const id of replicas) this.unfence(id, this.register(id, false))
    const configs = [{ name: 'min.insync.replicas', value: String(minIsr) }]
    const assignments = [{ partitionIndex: 0, brokerIds: [...replicas] }]
    this.call('createTopics', { topics: [{ name: topic, numPartitions: -1, replicationFactor: -1, assignments, configs }] })
    this.recordImage()
  }

  get image(): Image {
    const last = this.history.at(-1)
    assert(last !== undefined, 'the history starts with an image')
    return last
  }

  /** Registers a new incarnation on the same disk, and returns its epoch. A broker that lost records sends no previous broker epoch. */
  register(id: NodeId, lossy: boolean): number {
    const before = this.stateMachine.image.brokers.byId(id)
    if (before !== undefined) this.submit({ api: 'brokerConnectionLost', brokerId: id, brokerEpoch: before.epoch })
    const { brokerEpoch, errorCode } = this.call('brokerRegistration', {
      brokerId: id,
      clusterId,
      incarnationId: this.prng.uuid(),
      listeners: [{ name: 'PLAINTEXT', host: `broker${id}`, port: 9092, securityProtocol: 0 }],
      features: [
        ...supportedFeatures.map(({ name, min, max }) => ({ name, minSupportedVersion: min, maxSupportedVersion: max })),
        ...sessionFeatures(defaultSessionTimes),
      ],
      rack: null,
      logDirs: [directoryOf(id)],
      previousBrokerEpoch: lossy ? -1 : (before?.epoch ?? -1),
    })
    assert(errorCode === ErrorCode.NONE && brokerEpoch !== undefined, `the registration of broker ${id} failed with error ${errorCode}`)
    return brokerEpoch
  }

  fence(id: NodeId): void {
    const broker = this.stateMachine.image.brokers.byId(id)
    if (broker !== undefined && !broker.fenced)
      this.submit({ api: 'fence', brokerId: id, brokerEpoch: broker.epoch, why: 'the simulation requested it' })
  }

  /** Has no effect if the broker epoch is stale. */
  unfence(id: NodeId, brokerEpoch: number): void {
    this.call('brokerHeartbeat', {
      brokerId: id,
      brokerEpoch,
      currentMetadataOffset: this.nextOffset - 1,
      wantFence: false,
      wantShutDown: false,
    })
  }

  /** Makes `to` the preferred replica, then runs a preferred leader election. */
  move(to: NodeId): void {
    const { isr, leader } = this.partition
    if (leader === to || !isr.includes(to)) return
    const replicas = [to, ...this.replicas.filter((id) => id !== to)]
    this.call('alterPartitionReassignments', { topics: [{ name: topic, partitions: [{ partitionIndex: 0, replicas }] }] })
    this.call('electLeaders', { electionType: 0, topicPartitions: [{ topic, partitions: [0] }] })
  }

  alterPartition(from: NodeId, brokerEpoch: number, proposal: Proposal): IsrResponse {
    const { leaderEpoch, partitionEpoch, leaderRecoveryState } = proposal
    const newIsrWithEpochs = proposal.isr.map((member) => ({ ...member }))
    const requested = {
      partitionIndex: 0,
      leaderEpoch,
      partitionEpoch,
      leaderRecoveryState,
      newIsr: [],
      newIsrWithEpochs,
      ...(proposal.revokesEligibility && revokeEligibilityField.write({})),
    }
    const topics = [{ topicId: this.partition.topicId, partitions: [requested] }]
    const response = this.call('alterPartition', { brokerId: from, brokerEpoch, topics })
    const result = response.topics[0]?.partitions[0]
    const error = result?.errorCode ?? response.errorCode
    if (result !== undefined && error === ErrorCode.NONE)
      return {
        error,
        isr: result.isr ?? [],
        leaderEpoch: result.leaderEpoch ?? -1,
        partitionEpoch: result.partitionEpoch ?? -1,
        isRevoked: revokeEligibilityField.isIn(result),
      }
    const refusal = Object.values(ErrorCode).find((code) => code === error)
    assert(refusal !== undefined && refusal !== ErrorCode.NONE, `unknown error code ${error}`)
    return { error: refusal }
  }

  private get partition(): PartitionImage {
    const found = this.stateMachine.image.topics.byName(topic)?.partitions[0]
    assert(found !== undefined, 'the topic exists')
    return found
  }

  /** Encodes and decodes the request, which fills in the defaults. */
  private call<K extends ControllerApi>(api: K, request: Draft<(typeof apis)[K]['request']>): Message<(typeof apis)[K]['response']> {
    const schema: Schema = apis[api].request
    const version: number = apis[api].versionMax
    const message = decode(schema, version, encode(schema, version, request as Draft<Schema>))
    const reply = this.submit({ api, request: message, context: { version } } as unknown as ControllerCommand)
    return reply.response as unknown as Message<(typeof apis)[K]['response']>
  }

  private submit(command: ControllerCommand): ControllerReply {
    this.now += stepMs
    this.tickets += 1
    this.stateMachine.expectOffset(this.nextOffset)
    const { records, replies } = this.stateMachine.decide(this.now, this.tickets, command)
    for (const record of records) this.stateMachine.replay(record)
    this.nextOffset += records.length
    if (records.length > 0 && this.history.length > 0) this.recordImage()
    const [result] = replies
    assert(result !== undefined, 'every command gets a response')
    return result.reply
  }

  private recordImage(): void {
    const { leader, leaderEpoch, partitionEpoch, isr, eligibleLeaderReplicas: elr } = this.partition
    const brokers = new Map<NodeId, Registration>()
    for (const { id, epoch, fenced } of this.stateMachine.image.brokers.all()) brokers.set(id, { brokerEpoch: epoch, fenced })
    this.history.push({ leader, leaderEpoch, partitionEpoch, isr, elr, brokers })
  }
}

function directoryOf(id: NodeId): string {
  const bytes = Buffer.alloc(16, 7)
  bytes.writeInt32BE(id, 0)
  return bytes.toString('base64url')
}
