import { sleep } from '../../base/time-slices.ts'
import type { Millis, Offset, TopicPartition } from '../../base/units.ts'
import { ApiError, ClusterClient, isRetriableError } from '../../network/client/cluster-client.ts'
import type { RequestOptions } from '../../network/client/peer.ts'
import { printable } from '../../config/look-alikes.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { clientMechanism } from '../../node/generated-security.ts'
import type { DecodedRecord } from '../../protocol/records/records.ts'
import { scramMechanismTypes } from '../../network/security/sasl/scram-credential.ts'
import { ClusterError } from '../cluster-error.ts'
import type { ClusterHost } from '../host/cluster-host.ts'
import type { ClusterErrorCode, TopicRecord } from '../index.ts'
import type { NamedTopic } from '../messages.ts'
import { ClusterView } from './cluster-view.ts'
import { type Deadline, Pending } from './deadline.ts'

/** The client id of the cluster's own requests. Injected failures never match it. */
export const internalClientId = 'odradek-testing'

const retryBackoffMs: Millis = 2
/** A request gets this much time even at the deadline, so that a wait with a short timeout checks its condition once. */
const requestMsMin: Millis = 1_000
/** The longest wait for the records of a producer without acks=all to reach the followers. */
const replicationMsMax: Millis = 1_000
const earliestTimestamp = -2
const latestTimestamp = -1
/** In a CreateTopics request, selects the server's default. */
const serverDefault = -1

/** The requests of one call, over the Kafka protocol. Each attempt goes to brokers that are reachable at that time. */
export class ClusterAdmin {
  private readonly host: ClusterHost
  private readonly deadline: Deadline
  private connection: { readonly brokers: string; readonly client: ClusterClient } | null = null

  constructor(host: ClusterHost, deadline: Deadline) {
    this.host = host
    this.deadline = deadline
  }

  async createTopic({ name, partitions = serverDefault, replicationFactor = serverDefault, config = {} }: NamedTopic): Promise<void> {
    const configs = new Map(Object.entries(config).map(([key, value]) => [key, String(value)]))
    const exists = (): boolean => this.host.image().topics.byName(name) !== undefined
    const alreadyExists = new ClusterError('TOPIC_ALREADY_EXISTS', `Topic ${JSON.stringify(name)} already exists.`)
    if (exists()) throw alreadyExists
    try {
      // An attempt that timed out may have created the topic.
      await this.deadline.until(() =>
        exists()
          ? undefined
          : this.attempt((client, options) => client.createTopics([{ name, partitions, replicationFactor, configs }], options)),
      )
    } catch (error) {
      if (!(error instanceof ApiError)) throw error
      if (error.error === 'TOPIC_ALREADY_EXISTS') throw alreadyExists
      throw refusal(error.error === 'INVALID_REPLICATION_FACTOR' ? 'INVALID_STATE' : 'INVALID_ARGUMENT', error)
    }
  }

  /** Resolves when all reachable brokers have the new credential. */
  async setPassword(username: string, password: string): Promise<void> {
    try {
      await this.deadline.until(() =>
        this.attempt((client, options) => client.setScramPassword(username, clientMechanism, password, options)),
      )
    } catch (error) {
      throw error instanceof ApiError ? refusal('INVALID_ARGUMENT', error) : error
    }
    const saltOn = (image: ClusterImage | null) =>
      image?.security.scramCredential(username, scramMechanismTypes[clientMechanism])?.salt.toString('hex')
    await this.deadline.until(() => {
      const late = new ClusterView(this.host)
        .reachableBrokers()
        .find((id) => saltOn(this.host.brokerImage(id)) !== saltOn(this.host.image()))
      return late === undefined ? undefined : new Pending(`broker ${late} does not have the credential`)
    })
  }

  committedOffset(group: string, at: TopicPartition): Promise<Offset | Pending> {
    return this.attempt((client, options) => client.committedOffset(group, at, options)).catch(rethrowRefusal)
  }

  transactionState(transactionalId: string): Promise<string | null | Pending> {
    return this.attempt((client, options) => client.transactionState(transactionalId, options)).catch(rethrowRefusal)
  }

  /** Reads up to the high watermark or last stable offset at the time of the call, so it ends even while producers continue. */
  async records(at: TopicPartition, readCommitted: boolean): Promise<TopicRecord[]> {
    const records: TopicRecord[] = []
    await this.awaitReplication(at)
    const end = await this.fromLeader(at, (client, options) => client.listOffset(at, latestTimestamp, { ...options, readCommitted }))
    for (let offset = 0; offset < end;) {
      offset = await this.fromLeader(at, async (client, options) => {
        try {
          const fetched = await client.fetch(at, offset, { ...options, readCommitted, maxWaitMs: 0 })
          for (const record of fetched.records) if (record.offset < end) records.push(toTopicRecord(at, record))
          // An empty response means that compaction has removed the rest, unless a new leader's high watermark is still behind.
          if (fetched.nextOffset > offset) return fetched.nextOffset
          const [name, limit] = readCommitted ? ['last stable offset', fetched.lastStableOffset] : ['high watermark', fetched.highWatermark]
          return limit >= end ? end : new Pending(`the ${name} is ${limit} instead of ${end}`)
        } catch (error) {
          if (!(error instanceof ApiError && error.error === 'OFFSET_OUT_OF_RANGE')) throw error
          const start = await client.listOffset(at, earliestTimestamp, options)
          // Otherwise an unclean election has truncated the log.
          return start > offset ? start : end
        }
      })
    }
    return records
  }

  close(): void {
    this.connection?.client.close()
    this.connection = null
  }

  /** Without this wait, a record that was just acknowledged with acks=1 would be missing from some runs of a test. */
  private async awaitReplication(at: TopicPartition): Promise<void> {
    const leader = await this.deadline.until(() => new ClusterView(this.host).servingLeader(at))
    const hosted = [...this.host.partitions(leader)].find((it) => it.topic === at.topic && it.partition === at.partition)
    if (hosted === undefined) return
    const { replica, log } = hosted
    const end = log.logEndOffset
    const { clock } = this.host.clientPorts
    const limit = clock.mono() + replicationMsMax
    const isReplicating = (): boolean => {
      const reachable = new ClusterView(this.host).reachableBrokers()
      return hosted.isLeader && replica.highWatermark < end && replica.isr.every((id) => reachable.includes(id))
    }
    while (isReplicating() && clock.mono() < limit) await sleep(clock, retryBackoffMs)
  }

  private fromLeader<T>(at: TopicPartition, send: Send<T | Pending>): Promise<T> {
    return this.deadline.until(() => {
      const leader = new ClusterView(this.host).servingLeader(at)
      return leader instanceof Pending ? leader : this.attempt(send).catch(rethrowRefusal)
    })
  }

  private async attempt<T>(send: Send<T>): Promise<T | Pending> {
    const view = new ClusterView(this.host)
    const reachable = view.reachableBrokers()
    if (reachable.length === 0) return new Pending(view.faults().join('; '))
    if (this.connection?.brokers !== reachable.join()) this.close()
    const bootstrap = reachable.map((id) => this.host.address(id))
    this.connection ??= {
      brokers: reachable.join(),
      client: new ClusterClient(this.host.clientPorts, {
        bootstrap,
        clientId: internalClientId,
        retryBackoffMs,
        security: this.host.clientSecurity,
      }),
    }
    try {
      return await send(this.connection.client, { timeoutMs: Math.max(requestMsMin, this.deadline.remainingMs) })
    } catch (error) {
      if (!(error instanceof Error && isRetriableError(error))) throw error
      return new Pending([error.message, ...view.faults()].join('; '))
    }
  }
}

type Send<T> = (client: ClusterClient, options: RequestOptions) => Promise<T>

function refusal(code: ClusterErrorCode, error: ApiError): ClusterError {
  return new ClusterError(code, `Cannot ${printable(error.message)}`)
}

/** A broker's error response fails the call, but not the cluster. */
function rethrowRefusal(error: unknown): never {
  throw error instanceof ApiError ? refusal('INVALID_STATE', error) : error
}

function toTopicRecord(at: TopicPartition, { offset, timestamp, key, value, headers }: DecodedRecord): TopicRecord {
  return {
    ...at,
    offset,
    timestamp,
    key: copy(key),
    value: copy(value),
    headers: headers.map((it) => ({ key: it.key, value: copy(it.value) })),
  }
}

/** Posting a view would clone the whole buffer behind it. */
function copy(bytes: Buffer | null): Buffer | null {
  return bytes === null ? null : Buffer.from(new Uint8Array(bytes).buffer)
}
