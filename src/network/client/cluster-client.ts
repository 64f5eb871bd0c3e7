import { sleep } from '../../base/time-slices.ts'
import type { Millis, NodeId, Offset, TopicPartition } from '../../base/units.ts'
import { partitionName } from '../../base/units.ts'
import type { ClientSecurity } from '../../config/client-security.ts'
import type { Api } from '../../protocol/apis.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode, errorName, type ErrorName, isRetriable } from '../../protocol/errors.ts'
import type { FetchResponse } from '../../protocol/messages/fetch.ts'
import type { MetadataResponse } from '../../protocol/messages/metadata.ts'
import { addToSequence, batchHeaders } from '../../protocol/records/batch-header.ts'
import { buildBatch, type NewRecord } from '../../protocol/records/batch-builder.ts'
import { type DecodedRecord, decodeRecords } from '../../protocol/records/records.ts'
import type { Draft, Message, Schema } from '../../protocol/schema.ts'
import { scramMechanismTypes } from '../security/sasl/scram-credential.ts'
import { iterationsMin, saltPassword, type ScramMechanism } from '../security/sasl/scram-keys.ts'
import { Connections, type Endpoint } from './connections.ts'
import { withDialer } from './dialer.ts'
import { PeerError, type PeerPorts, type RequestOptions } from './peer.ts'
import { VisibleBatches } from './records/visible-batches.ts'

/** A broker returned an error that is not retriable, or that persisted until the timeout. */
export class ApiError extends Error {
  override readonly name = 'ApiError'
  readonly error: ErrorName
  constructor(code: number, action: string, detail: string | null = null) {
    super(`${action}: ${errorName(code)}${detail === null ? '' : ` (${detail})`}`)
    this.error = errorName(code)
  }
}

export interface ClusterClientOptions {
  /** Some brokers of the cluster. The others are discovered through them. */
  readonly bootstrap: readonly Endpoint[]
  readonly clientId: string
  /** TLS and SASL, for example from `parseClientProperties`; default PLAINTEXT. */
  readonly security?: ClientSecurity
  /** The delay between attempts; default 50. */
  readonly retryBackoffMs?: Millis
}

export interface NewTopic {
  readonly name: string
  readonly partitions: number
  readonly replicationFactor: number
  readonly configs?: ReadonlyMap<string, string>
}

export interface Fetched {
  readonly highWatermark: Offset
  readonly lastStableOffset: Offset
  readonly logStartOffset: Offset
  readonly records: readonly DecodedRecord[]
  /** The offset for the next fetch. It also passes control batches and batches that compaction has emptied. */
  readonly nextOffset: Offset
}

export interface ReadOptions extends RequestOptions {
  /** Reads end at the last stable offset and omit aborted records. Default: false. */
  readonly readCommitted?: boolean
}

type AbortedTransactions = NonNullable<FetchResponse['responses'][number]['partitions'][number]['abortedTransactions']>

const finalCodes: ReadonlySet<PeerError['code']> = new Set(['ESHUTDOWN', 'EUNSUPPORTED', 'EAUTHENTICATION'])
const transactionKeyType = 1
/** Versions 13 and later identify topics only by id. */
const produceByNameMax = 12
const fetchByNameMax = 12
/** Version 10 identifies topics only by id. */
const offsetFetchByNameMax = 9
const retryBackoffMs: Millis = 50
/** The timeout of one attempt, after which the request is retried on the same broker or another. */
const attemptMsMax: Millis = 5_000
const fetchBytesMax = 10 * 1024 * 1024

interface Producer {
  readonly id: number
  readonly epoch: number
  /** The next sequence number, by partition. */
  readonly sequences: Map<string, number>
}

/**
 * A small cluster client for the command line and for tests. It finds leaders, follows leadership changes, and retries until the caller's
 * timeout. It produces idempotently: each partition has at most one batch in flight, and a retry sends the same batch. Methods reject with
 * ApiError or PeerError.
 */
export class ClusterClient {
  private readonly ports: PeerPorts
  private readonly options: ClusterClientOptions
  private readonly connections: Connections
  private brokers: ReadonlyMap<NodeId, Endpoint> = new Map()
  private readonly leaders = new Map<string, NodeId>()
  private nextBootstrap = 0
  private producer: Promise<Producer> | null = null
  private readonly inFlight = new Map<string, Promise<unknown>>()

  constructor(ports: PeerPorts, options: ClusterClientOptions) {
    this.ports = options.security === undefined ? ports : withDialer(ports, options.security)
    this.options = options
    this.connections = new Connections(this.ports, { clientId: options.clientId })
  }

  /** Null requests all topics. */
  async metadata(topics: readonly string[] | null, options: RequestOptions): Promise<MetadataResponse> {
    const body = { topics: topics?.map((name) => ({ name })) ?? null, allowAutoTopicCreation: false }
    const response = await this.retrying(options, (left) => this.sendToAny(apis.metadata, body, left))
    this.updateMetadata(response)
    return response
  }

  /** Resolves when the controller has created all topics. Rejects with TOPIC_ALREADY_EXISTS if one exists. */
  async createTopics(topics: readonly NewTopic[], options: RequestOptions): Promise<void> {
    const wanted = topics.map((topic) => ({
      name: topic.name,
      numPartitions: topic.partitions,
      replicationFactor: topic.replicationFactor,
      assignments: [],
      configs: [...(topic.configs ?? [])].map(([name, value]) => ({ name, value })),
    }))
    let wasSent = false
    await this.retrying(options, async (left) => {
      const again = wasSent
      wasSent = true
      const response = await this.sendToAny(apis.createTopics, { topics: wanted, timeoutMs: Math.ceil(left.timeoutMs) }, left)
      for (const topic of response.topics) {
        // An earlier attempt whose response was lost may have created it.
        if (again && topic.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) continue
        check(topic.errorCode, `create topic ${topic.name}`, topic.errorMessage)
      }
    })
  }

  /** Creates or replaces the user's credential. The password itself is not sent. */
  async setScramPassword(name: string, mechanism: ScramMechanism, password: string, options: RequestOptions): Promise<void> {
    const salt = Buffer.from(this.ports.entropy.uuid())
    const saltedPassword = saltPassword(mechanism, password, salt, iterationsMin)
    const upsertions = [{ name, mechanism: scramMechanismTypes[mechanism], iterations: iterationsMin, salt, saltedPassword }]
    await this.retrying(options, async (left) => {
      const { results } = await this.sendToAny(apis.alterUserScramCredentials, { deletions: [], upsertions }, left)
      for (const { errorCode, errorMessage } of results) check(errorCode, `set the password of user ${name}`, errorMessage)
    })
  }

  /** Resolves when every bootstrap broker has a credential of the user. */
  async waitForScramUser(name: string, options: RequestOptions): Promise<void> {
    const api = apis.describeUserScramCredentials
    await this.retrying(options, async (left) => {
      for (const endpoint of this.options.bootstrap) {
        const { errorCode, results } = await this.send(endpoint, api, { users: [{ name }] }, left, api.versionMax)
        const code = results[0]?.errorCode ?? errorCode
        check(code === ErrorCode.RESOURCE_NOT_FOUND ? ErrorCode.REQUEST_TIMED_OUT : code, `wait for user ${name} on port ${endpoint.port}`)
      }
    })
  }

  /** Sends one batch with acks=all, and resolves with its base offset. */
  produce(at: TopicPartition, records: readonly NewRecord[], options: RequestOptions): Promise<Offset> {
    const key = partitionName(at.topic, at.partition)
    const before = this.inFlight.get(key) ?? Promise.resolve()
    const own = before.catch(() => {}).then(() => this.produceNow(at, key, records, options))
    this.inFlight.set(key, own)
    return own
  }

  async fetch(at: TopicPartition, offset: Offset, options: ReadOptions & { readonly maxWaitMs: Millis }): Promise<Fetched> {
    const { topic, partition } = at
    const partitions = [{ partition, fetchOffset: offset, partitionMaxBytes: fetchBytesMax }]
    const isolationLevel = isolationLevelOf(options)
    const body = { maxWaitMs: options.maxWaitMs, isolationLevel, minBytes: 1, maxBytes: fetchBytesMax, topics: [{ topic, partitions }] }
    return this.retrying(options, async (left) => {
      const response = await this.sendToLeader(at, apis.fetch, body, left, fetchByNameMax)
      const found = response.responses[0]?.partitions[0]
      check(response.errorCode, 'fetch')
      check(found?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR, `fetch from ${partitionName(topic, partition)}`)
      return {
        highWatermark: found?.highWatermark ?? -1,
        lastStableOffset: found?.lastStableOffset ?? -1,
        logStartOffset: found?.logStartOffset ?? -1,
        ...dataRecords(found?.records ?? null, offset, found?.abortedTransactions ?? []),
      }
    })
  }

  /** The offset for a timestamp; -1 means the latest offset and -2 the earliest. */
  async listOffset(at: TopicPartition, timestamp: number, options: ReadOptions): Promise<Offset> {
    const { topic, partition } = at
    const body = {
      replicaId: -1,
      isolationLevel: isolationLevelOf(options),
      topics: [{ name: topic, partitions: [{ partitionIndex: partition, timestamp }] }],
    }
    return this.retrying(options, async (left) => {
      const found = (await this.sendToLeader(at, apis.listOffsets, body, left)).topics[0]?.partitions[0]
      check(found?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR, `list offsets of ${partitionName(topic, partition)}`)
      return found?.offset ?? -1
    })
  }

  /** The group's committed offset, or -1 if it has none. Like any FindCoordinator request, it may auto-create `__consumer_offsets`. */
  async committedOffset(groupId: string, at: TopicPartition, options: RequestOptions): Promise<Offset> {
    const body = { groups: [{ groupId, topics: [{ name: at.topic, partitionIndexes: [at.partition] }] }] }
    return this.retrying(options, async (left) => {
      const [coordinator] = (await this.sendToAny(apis.findCoordinator, { coordinatorKeys: [groupId] }, left)).coordinators
      if (coordinator?.errorCode !== ErrorCode.NONE)
        throw new ApiError(coordinator?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR, `find the coordinator of group ${groupId}`)
      const [group] = (await this.send(coordinator, apis.offsetFetch, body, left, offsetFetchByNameMax)).groups
      const found = group?.topics[0]?.partitions[0]
      check(group?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR, `fetch the offsets of group ${groupId}`)
      check(found?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR, `fetch the offset of ${partitionName(at.topic, at.partition)}`)
      return found?.committedOffset ?? -1
    })
  }

  /** The state of a transactional id, or null if it is unknown. Like any FindCoordinator request, it may auto-create `__transaction_state`. */
  async transactionState(transactionalId: string, options: RequestOptions): Promise<string | null> {
    return this.retrying(options, async (left) => {
      const lookup = { keyType: transactionKeyType, coordinatorKeys: [transactionalId] }
      const [coordinator] = (await this.sendToAny(apis.findCoordinator, lookup, left)).coordinators
      if (coordinator?.errorCode !== ErrorCode.NONE)
        throw new ApiError(
          coordinator?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR,
          `find the coordinator of transactional id ${transactionalId}`,
        )
      const api = apis.describeTransactions
      const [found] = (await this.send(coordinator, api, { transactionalIds: [transactionalId] }, left, api.versionMax)).transactionStates
      if (found?.errorCode === ErrorCode.TRANSACTIONAL_ID_NOT_FOUND) return null
      check(found?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR, `describe transactional id ${transactionalId}`)
      return found?.transactionState ?? null
    })
  }

  close(): void {
    this.connections.close()
  }

  private async produceNow(at: TopicPartition, key: string, records: readonly NewRecord[], options: RequestOptions): Promise<Offset> {
    const { id, epoch, sequences } = await this.producerIdentity(options)
    const baseSequence = sequences.get(key) ?? 0
    const timestamp = this.ports.clock.wall()
    const batch = buildBatch({ producerId: id, producerEpoch: epoch, baseSequence, timestamp }, records)
    const offset = await this.retrying(options, async (left) => {
      const topicData = [{ name: at.topic, partitionData: [{ index: at.partition, records: batch }] }]
      const response = await this.sendToLeader(
        at,
        apis.produce,
        { acks: -1, timeoutMs: Math.ceil(left.timeoutMs), topicData },
        left,
        produceByNameMax,
      )
      const found = response.responses[0]?.partitionResponses[0]
      check(found?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR, `produce to ${key}`, found?.errorMessage ?? null)
      return found?.baseOffset ?? -1
    }).catch((error: unknown) => {
      // The batch may or may not be in the log, so the sequence cannot continue. Start over with a new producer id.
      this.producer = null
      throw error
    })
    sequences.set(key, addToSequence(baseSequence, records.length))
    return offset
  }

  private producerIdentity(options: RequestOptions): Promise<Producer> {
    this.producer ??= this.retrying(options, async (left) => {
      const response = await this.sendToAny(apis.initProducerId, { transactionalId: null, transactionTimeoutMs: 0 }, left)
      check(response.errorCode, 'get a producer id')
      return { id: response.producerId, epoch: response.producerEpoch, sequences: new Map<string, number>() }
    }).catch((error: unknown) => {
      this.producer = null
      throw error
    })
    return this.producer
  }

  private updateMetadata(response: MetadataResponse): void {
    this.brokers = new Map(response.brokers.map((it) => [it.nodeId, { host: it.host, port: it.port }]))
    for (const topic of response.topics) {
      for (const partition of topic.partitions)
        this.leaders.set(partitionName(topic.name ?? '', partition.partitionIndex), partition.leaderId)
    }
  }

  private async sendToLeader<Req extends Schema, Res extends Schema>(
    at: TopicPartition,
    api: Api<Req, Res>,
    body: Draft<Req>,
    options: RequestOptions,
    versionMax = api.versionMax,
  ): Promise<Message<Res>> {
    const key = partitionName(at.topic, at.partition)
    const known = this.leaderEndpoint(key)
    if (known === undefined)
      this.updateMetadata(await this.sendToAny(apis.metadata, { topics: [{ name: at.topic }], allowAutoTopicCreation: false }, options))
    const leader = known ?? this.leaderEndpoint(key)
    if (leader === undefined) throw new ApiError(ErrorCode.LEADER_NOT_AVAILABLE, `find the leader of ${key}`)
    return this.send(leader, api, body, options, versionMax)
  }

  private leaderEndpoint(key: string): Endpoint | undefined {
    return this.brokers.get(this.leaders.get(key) ?? -1)
  }

  /** Sends to any broker, starting with the one that responded last and moving on after a failure. */
  private async sendToAny<Req extends Schema, Res extends Schema>(
    api: Api<Req, Res>,
    body: Draft<Req>,
    options: RequestOptions,
  ): Promise<Message<Res>> {
    const all = [...this.options.bootstrap, ...this.brokers.values()]
    const endpoint = all[this.nextBootstrap % all.length]
    if (endpoint === undefined) throw new PeerError('EUNREACHABLE', 'no broker is known')
    try {
      return await this.send(endpoint, api, body, options, api.versionMax)
    } catch (error) {
      this.nextBootstrap += 1
      throw error
    }
  }

  private send<Req extends Schema, Res extends Schema>(
    endpoint: Endpoint,
    api: Api<Req, Res>,
    body: Draft<Req>,
    options: RequestOptions,
    versionMax: number,
  ): Promise<Message<Res>> {
    return this.connections.send(endpoint, api, body, { ...options, versionMax })
  }

  /** Retries after retriable errors until the timeout, clearing the cached leaders each time. */
  private async retrying<T>(options: RequestOptions, attempt: (left: RequestOptions) => Promise<T>): Promise<T> {
    const deadline = this.ports.clock.mono() + options.timeoutMs
    for (;;) {
      try {
        return await attempt({ timeoutMs: Math.min(attemptMsMax, deadline - this.ports.clock.mono()) })
      } catch (error) {
        const backoff = this.options.retryBackoffMs ?? retryBackoffMs
        if (!isRetriableError(error) || this.ports.clock.mono() + backoff >= deadline) throw error
        this.leaders.clear()
        await sleep(this.ports.clock, backoff)
      }
    }
  }
}

export function isRetriableError(error: unknown): boolean {
  if (error instanceof ApiError) return isRetriable(ErrorCode[error.error])
  return error instanceof PeerError && !finalCodes.has(error.code)
}

function check(code: number, action: string, detail: string | null = null): void {
  if (code !== ErrorCode.NONE) throw new ApiError(code, action, detail)
}

function isolationLevelOf({ readCommitted = false }: ReadOptions): number {
  return readCommitted ? 1 : 0
}

/** The data records from `offset` on. Skips control batches, the batches of `aborted` transactions, and a truncated last batch. */
function dataRecords(bytes: Buffer | null, offset: Offset, aborted: AbortedTransactions): Pick<Fetched, 'records' | 'nextOffset'> {
  const records: DecodedRecord[] = []
  let nextOffset = offset
  if (bytes === null) return { records, nextOffset }
  const visible = new VisibleBatches(bytes, aborted)
  for (const batch of batchHeaders(bytes)) {
    nextOffset = Math.max(nextOffset, batch.header.lastOffset + 1)
    if (visible.admit(batch)) for (const record of decodeRecords(bytes, batch.at)) if (record.offset >= offset) records.push(record)
  }
  return { records, nextOffset }
}
