import { type Millis, NO_NODE, type NodeId, type Offset, partitionName, type TopicPartition } from '../base/units.ts'
import { AdminClient, type AdminClientOptions, type RetryOptions } from '../network/client/admin-client.ts'
import { AdminError, brokerError, check, isRetriableError, onlyResult } from '../network/client/admin-error.ts'
import { listOffsets } from '../network/client/offsets.ts'
import type { PeerPorts, RequestOptions } from '../network/client/peer.ts'
import { apis } from '../protocol/apis.ts'
import { ErrorCode } from '../protocol/errors.ts'
import type { MetadataResponse } from '../protocol/messages/metadata.ts'
import { buildBatch, type NewRecord } from '../protocol/records/batch-builder.ts'
import { addToSequence, batchHeaders } from '../protocol/records/batch-header.ts'
import { type DecodedRecord, decodeRecords } from '../protocol/records/records.ts'

interface NewTopic {
  readonly name: string
  readonly partitions: number
  readonly replicationFactor: number
  readonly configs?: ReadonlyMap<string, string>
}

interface Fetched {
  readonly highWatermark: Offset
  readonly records: readonly DecodedRecord[]
}

interface Producer {
  readonly producerId: number
  readonly producerEpoch: number
  /** The next sequence number, by partition. */
  readonly sequences: Map<string, number>
}

interface ProduceOptions extends RequestOptions {
  /** The default is -1, for acks=all. */
  readonly acks?: 1 | -1
}

type Attempt = Required<RetryOptions>

/** Versions 13 and later of Produce and Fetch identify topics only by id. */
const byName = { versionMax: 12 }
const retryBackoffMs: Millis = 50
/** The timeout of one attempt, after which the request is retried on the same broker or another. */
const attemptMsMax: Millis = 5_000
const fetchBytesMax = 10 * 1024 * 1024

/**
 * Lets tests produce exactly one batch, or see exactly one fetch response, through an AdminClient. `Producer` and `Fetcher` would hide what
 * tests check: they split batches, create topics and reset offsets. Each call retries until its own timeout, and rejects with AdminError.
 */
export class BatchClient {
  private readonly client: AdminClient
  private readonly leaders = new Map<string, NodeId>()
  private producer: Promise<Producer> | null = null
  private readonly inFlight = new Map<string, Promise<unknown>>()

  constructor(ports: PeerPorts, options: Omit<AdminClientOptions, 'timeoutMs'>) {
    this.client = new AdminClient(ports, { retryBackoffMs, ...options, timeoutMs: attemptMsMax })
  }

  metadata(topics: readonly string[] | null, options: RequestOptions): Promise<MetadataResponse> {
    return this.retrying(options, (attempt) => this.client.metadata(topics, attempt))
  }

  /** Resolves when the controller has created all topics. Rejects with TOPIC_ALREADY_EXISTS if one exists. */
  createTopics(wanted: readonly NewTopic[], options: RequestOptions): Promise<void> {
    const topics = wanted.map(({ partitions, configs = [], ...topic }) => ({
      ...topic,
      numPartitions: partitions,
      assignments: [],
      configs: [...configs].map(([name, value]) => ({ name, value })),
    }))
    return this.retrying(options, async (attempt, isRetry) => {
      const response = await this.client.toAny(apis.createTopics, { topics, timeoutMs: attempt.timeoutMs }, attempt)
      for (const { name, errorCode, errorMessage } of response.topics) {
        // An earlier attempt whose response was lost may have created it.
        if (!isRetry || errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS) check(errorCode, `create topic ${name}`, errorMessage)
      }
    })
  }

  /** Sends an idempotent batch, after the partition's earlier batches. Resolves with its base offset. */
  produce(at: TopicPartition, records: readonly NewRecord[], options: ProduceOptions): Promise<Offset> {
    const key = partitionName(at.topic, at.partition)
    const send = (): Promise<Offset> =>
      this.produceNow(at, records, options).catch((error: unknown) => {
        // The batch may or may not be in the log, so the sequence cannot continue. Start over with a new producer id.
        this.producer = null
        throw error
      })
    const own = (this.inFlight.get(key) ?? Promise.resolve()).then(send, send)
    this.inFlight.set(key, own)
    return own
  }

  /** The data records from `offset` on, including those of open and aborted transactions. */
  fetch(at: TopicPartition, offset: Offset, options: RequestOptions & { readonly maxWaitMs: Millis }): Promise<Fetched> {
    const action = `fetch from ${partitionName(at.topic, at.partition)}`
    const partitions = [{ partition: at.partition, fetchOffset: offset, partitionMaxBytes: fetchBytesMax }]
    const body = { maxWaitMs: options.maxWaitMs, minBytes: 1, maxBytes: fetchBytesMax, topics: [{ topic: at.topic, partitions }] }
    return this.retrying(options, async (attempt) => {
      const response = await this.client.toBroker(await this.leaderOf(at, attempt), apis.fetch, body, { ...attempt, ...byName })
      check(response.errorCode, action)
      const found = onlyResult(onlyResult(response.responses, action).partitions, action)
      check(found.errorCode, action)
      const bytes = found.records ?? Buffer.alloc(0)
      const records = [...batchHeaders(bytes)].flatMap((it) => (it.header.isControl ? [] : decodeRecords(bytes, it.at)))
      return { highWatermark: found.highWatermark, records: records.filter((it) => it.offset >= offset) }
    })
  }

  /** The offset for a timestamp; -1 means the latest offset and -2 the earliest. */
  listOffset(at: TopicPartition, timestamp: number, options: RequestOptions): Promise<Offset> {
    const action = `list the offsets of ${partitionName(at.topic, at.partition)}`
    return this.retrying(options, async (attempt) => {
      const { offset, error } = onlyResult(await listOffsets(this.client, [at], timestamp, attempt), action)
      check(ErrorCode[error ?? 'NONE'], action)
      return offset ?? -1
    })
  }

  close(): void {
    this.client.close()
  }

  private async produceNow(at: TopicPartition, records: readonly NewRecord[], options: ProduceOptions): Promise<Offset> {
    this.producer ??= this.retrying(options, async (attempt) => {
      const response = await this.client.toAny(apis.initProducerId, { transactionalId: null, transactionTimeoutMs: 0 }, attempt)
      check(response.errorCode, 'get a producer id')
      return { ...response, sequences: new Map<string, number>() }
    })
    const { producerId, producerEpoch, sequences } = await this.producer
    const key = partitionName(at.topic, at.partition)
    const action = `produce to ${key}`
    const baseSequence = sequences.get(key) ?? 0
    const batch = buildBatch({ producerId, producerEpoch, baseSequence, timestamp: this.client.ports.clock.wall() }, records)
    const topicData = [{ name: at.topic, partitionData: [{ index: at.partition, records: batch }] }]
    return this.retrying(options, async (attempt) => {
      const body = { acks: options.acks ?? -1, timeoutMs: attempt.timeoutMs, topicData }
      const { responses } = await this.client.toBroker(await this.leaderOf(at, attempt), apis.produce, body, { ...attempt, ...byName })
      const { errorCode, errorMessage, baseOffset } = onlyResult(onlyResult(responses, action).partitionResponses, action)
      check(errorCode, action, errorMessage)
      sequences.set(key, addToSequence(baseSequence, records.length))
      return baseOffset
    })
  }

  private async leaderOf({ topic, partition }: TopicPartition, attempt: Attempt): Promise<NodeId> {
    const key = partitionName(topic, partition)
    if (!this.leaders.has(key)) {
      const { topics } = await this.client.metadata([topic], attempt)
      for (const it of topics[0]?.partitions ?? []) this.leaders.set(partitionName(topic, it.partitionIndex), it.leaderId)
    }
    const leader = this.leaders.get(key) ?? NO_NODE
    if (leader === NO_NODE) throw brokerError(ErrorCode.LEADER_NOT_AVAILABLE, `find the leader of ${key}`)
    return leader
  }

  /** Retries after every retriable error, a failed first contact included, and forgets the leaders each time. */
  private async retrying<T>(options: RequestOptions, send: (attempt: Attempt, isRetry: boolean) => Promise<T>): Promise<T> {
    const attempt = (remainingMs: Millis, isRetry: boolean): Promise<T | AdminError> =>
      send({ timeoutMs: Math.ceil(Math.min(attemptMsMax, remainingMs)), retry: false }, isRetry).catch((error: unknown) => {
        if (!isRetriableError(error)) throw error
        this.leaders.clear()
        return error
      })
    const outcome = await this.client.retrying(options, attempt, (it) => it instanceof AdminError)
    if (outcome instanceof AdminError) throw outcome
    return outcome
  }
}
