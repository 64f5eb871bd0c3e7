import type { TopicRequest } from '../../admin/arguments/resources.ts'
import { setGroupPaused } from '../../admin/queues/pause-queue.ts'
import { applyResources, createMissing } from '../../admin/resources/apply.ts'
import { warningsOf } from '../../admin/resources/report.ts'
import { creatableTopic } from '../../admin/topic-changes.ts'
import { passwordRequest } from '../../admin/users.ts'
import { sleep } from '../../base/time-slices.ts'
import { type Millis, NO_OFFSET, type NodeId, type Offset, type TopicPartition } from '../../base/units.ts'
import { AdminClient, type RetryOptions } from '../../network/client/admin-client.ts'
import { AdminError, check, isRetriableError } from '../../network/client/admin-error.ts'
import { fetchOffsets } from '../../network/client/group-offsets.ts'
import { printable } from '../../base/log-text.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { Fetcher } from '../../client/records/fetcher.ts'
import { resolvePosition } from '../../client/records/positions.ts'
import type { ConsumedRecord } from '../../client/records/topic-record.ts'
import type { HttpResponse } from '../../base/ports.ts'
import type { RegistryRequest } from '../../client/registry/registry-client.ts'
import { callClusterRegistry } from '../../client/registry/cluster-registry.ts'
import { iterationsMin } from '../../network/security/sasl/scram-keys.ts'
import { clientMechanism } from '../../node/generated-security.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { scramMechanismTypes } from '../../network/security/sasl/scram-credential.ts'
import { ClusterError } from '../cluster-error.ts'
import type { ClusterHost } from '../host/cluster-host.ts'
import type { ClusterErrorCode, GroupMember, RecordPosition, TopicRecord } from '../types.ts'
import type { EncodedRecord } from '../messages.ts'
import { readyMembers } from './assignment.ts'
import { ClusterView } from './cluster-view.ts'
import { type Deadline, Pending } from './deadline.ts'
import type { FetchPositions } from './fetch-positions.ts'
import { produce, withDefaults } from './produce.ts'
import type { InitialResources } from './resources.ts'

/** The client id of the cluster's own requests. Injected failures never match it. */
export const internalClientId = 'odradek-testing'

const retryBackoffMs: Millis = 2
/** A request gets this much time even at the deadline, so that a wait with a short timeout checks its condition once. */
const requestMsMin: Millis = 1_000
/** The longest wait for the records of a producer without acks=all to reach the followers. */
const replicationMsMax: Millis = 1_000
/** After this time, a request is repeated with the brokers that are reachable then. */
const requestMsMax: Millis = 5_000
/** A test may read any batch that a broker accepts. */
const decompressedBytesMax = 2 ** 31 - 1

/**
 * The requests of one call, over the Kafka protocol. Each attempt goes to brokers that are reachable at that time. The operations of
 * `admin/` would also wait for paused brokers.
 */
export class ClusterAdmin {
  private readonly host: ClusterHost
  private readonly deadline: Deadline
  private connection: { readonly brokers: string; readonly client: AdminClient } | null = null

  constructor(host: ClusterHost, deadline: Deadline) {
    this.host = host
    this.deadline = deadline
  }

  async createTopic(topic: TopicRequest): Promise<void> {
    const { name, ifNotExists } = topic
    let attempts = 0
    const create: Send<void> = async (client, options) => {
      attempts += 1
      const response = await client.toAny(apis.createTopics, { topics: [creatableTopic(topic)], timeoutMs: options.timeoutMs }, options)
      for (const { errorCode, errorMessage } of response.topics) check(errorCode, `create topic ${name}`, errorMessage)
    }
    const exists = (): boolean => this.host.image().topics.byName(name) !== undefined
    const alreadyExists = new ClusterError('TOPIC_ALREADY_EXISTS', `Topic ${JSON.stringify(name)} already exists.`)
    if (exists() && !ifNotExists) throw alreadyExists
    try {
      await this.deadline.until(() => (exists() ? undefined : this.attempt(create)))
    } catch (error) {
      if (!(error instanceof AdminError)) throw error
      // An attempt that timed out may have created the topic.
      if (error.code === 'TOPIC_ALREADY_EXISTS' && (ifNotExists || attempts > 1)) return
      if (error.code === 'TOPIC_ALREADY_EXISTS') throw alreadyExists
      throw refusal(error.code === 'INVALID_REPLICATION_FACTOR' ? 'INVALID_STATE' : 'INVALID_ARGUMENT', error)
    }
  }

  /** Only for the start, when no broker is paused. */
  async apply({ declared, hasFile, warnings }: InitialResources): Promise<void> {
    const { host } = this
    // The option `queues` does not turn an existing topic into a queue.
    const queues = declared.queues?.filter((it) => it.ifExists !== 'keep' || host.image().topics.byName(it.name) === undefined)
    const resources = { ...declared, queues }
    const lacksTopic = () => (declared.topics ?? []).some((it) => host.image().topics.byName(it.name) === undefined)
    try {
      if (!hasFile) return await this.deadline.until(() => this.attempt((client) => createMissing(client, resources)))
      const plan = await this.deadline.until(() =>
        this.attempt((client) => applyResources(client, resources, { skipsUnenforced: true, ignoresKeptTopics: true })),
      )
      for (const text of [...warnings, ...warningsOf(plan)]) host.logOf('cluster').write('warn', 'resources-warning', text)
    } catch (error) {
      throw error instanceof AdminError
        ? refusal(error.code === 'INVALID_REPLICATION_FACTOR' && lacksTopic() ? 'INVALID_STATE' : 'INVALID_ARGUMENT', error)
        : error
    }
  }

  /** Runs a repeatable operation of `admin/` until the deadline. `seen` describes it in the error of a timeout. */
  run<T>(seen: string, operation: (client: AdminClient) => Promise<T>): Promise<T> {
    const lastSeen = (): string => [seen, ...new ClusterView(this.host).faults()].join('; ')
    return this.deadline.until<T>(() => this.deadline.race(this.attempt(operation), lastSeen)).catch(rethrowRefusal)
  }

  /** Makes one attempt even after the deadline, so that a failed call does not leave a queue paused. */
  async resume(group: string): Promise<void> {
    await this.deadline.until(() => this.attempt((client) => setGroupPaused(client, group, false))).catch(rethrowRefusal)
  }

  /** Resolves when all reachable brokers have the new credential. */
  async setPassword(username: string, password: string): Promise<void> {
    const alter: Send<void> = async (client, options) => {
      const body = passwordRequest(client, { user: username, mechanism: clientMechanism, iterations: iterationsMin }, password)
      const { results } = await client.toAny(apis.alterUserScramCredentials, body, options)
      for (const { errorCode, errorMessage } of results) check(errorCode, `set the password of user ${username}`, errorMessage)
    }
    try {
      await this.deadline.until(() => this.attempt(alter))
    } catch (error) {
      throw error instanceof AdminError ? refusal('INVALID_ARGUMENT', error) : error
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

  /** -1 if the group has none. Like any FindCoordinator request, it may create `__consumer_offsets`. */
  committedOffset(groupId: string, at: TopicPartition): Promise<Offset | Pending> {
    return this.attempt(async (client, options) => {
      const [committed] = await fetchOffsets(client, groupId, { ...options, partitions: [at] })
      return committed?.offset ?? NO_OFFSET
    }).catch(rethrowRefusal)
  }

  /** Succeeds once the id's coordinator has loaded. It may create `__transaction_state`. */
  loadTransactions(transactionalId: string): Promise<void | Pending> {
    const body = { transactionalIds: [transactionalId] }
    return this.attempt(async (client, options) => {
      const { transactionStates } = await client.toCoordinator({ transactionalId }, apis.describeTransactions, body, options)
      for (const { errorCode } of transactionStates)
        if (errorCode !== ErrorCode.TRANSACTIONAL_ID_NOT_FOUND) check(errorCode, `describe transactional id ${transactionalId}`)
    }).catch(rethrowRefusal)
  }

  readyMembers(fetches: FetchPositions, group: string, count: number | undefined): Promise<GroupMember[] | Pending> {
    return this.attempt((client) => readyMembers(client, fetches, group, count)).catch(rethrowRefusal)
  }

  callRegistry(request: RegistryRequest): Promise<HttpResponse> {
    const call: Send<HttpResponse | Pending> = async (client) => {
      const response = await callClusterRegistry(client, request)
      if (response === null)
        throw new ClusterError('INVALID_STATE', "The topic's codec needs a registry. Pass schemaRegistry: true to startCluster.")
      return response.status >= 500 ? new Pending(`HTTP status ${response.status}`) : response
    }
    return this.deadline.until<HttpResponse>(() => this.attempt(call)).catch(rethrowRefusal)
  }

  async produce(topic: string, given: readonly EncodedRecord[]): Promise<RecordPosition[]> {
    const { host, deadline } = this
    const { partitions } = new ClusterView(host).topic(topic)
    const records = given.map((it) => withDefaults(it, partitions.length, host.now()))
    if (records.length === 0) return []
    for (const partition of new Set(records.map((it) => it.partition)))
      await deadline.until(() => new ClusterView(host).servingLeader({ topic, partition }))
    const client = this.connect(new ClusterView(host).reachableBrokers(), Math.ceil(Math.max(requestMsMin, deadline.remainingMs)))
    const result = await produce(client, topic, records).finally(client.close)
    if (result instanceof Pending) throw deadline.timeout([result.seen, ...new ClusterView(host).faults()].join('; '))
    return result
  }

  /**
   * Reads up to the high watermark or last stable offset at the time of the call, so it ends even while producers continue. `known` is an
   * earlier result, which is not fetched again.
   */
  async records(at: TopicPartition, readCommitted: boolean, known: readonly TopicRecord[] = []): Promise<TopicRecord[]> {
    const records = [...known]
    await this.awaitReplication(at)
    const ranges = await this.fromLeader(at, (client) => resolvePosition(client, [at], { type: 'start' }, { readCommitted }))
    await this.fromLeader(at, async (client) => {
      const last = records.at(-1)
      const unread = last === undefined ? ranges : ranges.map((it) => ({ ...it, offset: last.offset + 1 }))
      for await (const page of new Fetcher(client, unread, { toEnd: true, readCommitted, decompressedBytesMax }).pages())
        records.push(...page.records.map(toTopicRecord))
    })
    return records.filter(({ offset }) => ranges.every((it) => offset >= it.logStartOffset))
  }

  close(): void {
    this.connection?.client.close()
    this.connection = null
  }

  /** Without this wait, a record that was just appended with acks=0 would be missing from some runs of a test. */
  private async awaitReplication(at: TopicPartition): Promise<void> {
    const hosted = await this.deadline.until(() => new ClusterView(this.host).leaderReplica(at))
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

  private fromLeader<T>(at: TopicPartition, send: Send<T>): Promise<T> {
    return this.deadline.until(() => {
      const leader = new ClusterView(this.host).servingLeader(at)
      return leader instanceof Pending ? leader : this.attempt(send).catch(rethrowRefusal)
    })
  }

  private connect(brokers: readonly NodeId[], timeoutMs: Millis): AdminClient {
    const { host } = this
    const bootstrap = brokers.map((id) => host.address(id))
    return new AdminClient(host.clientPorts, {
      bootstrap,
      clientId: internalClientId,
      timeoutMs,
      retryBackoffMs,
      security: host.clientSecurity,
    })
  }

  private async attempt<T>(send: Send<T>): Promise<T | Pending> {
    const view = new ClusterView(this.host)
    const reachable = view.reachableBrokers()
    if (reachable.length === 0) return new Pending(view.faults().join('; '))
    if (this.connection?.brokers !== reachable.join()) this.close()
    this.connection ??= { brokers: reachable.join(), client: this.connect(reachable, requestMsMax) }
    try {
      const timeoutMs = Math.ceil(Math.min(requestMsMax, Math.max(requestMsMin, this.deadline.remainingMs)))
      return await send(this.connection.client, { timeoutMs, retry: false })
    } catch (error) {
      if (!isRetriableError(error)) throw error
      return new Pending([error.message.replace(/\.$/, ''), ...view.faults()].join('; '))
    }
  }
}

type Send<T> = (client: AdminClient, options: Required<RetryOptions>) => Promise<T>

function refusal(code: ClusterErrorCode, error: AdminError): ClusterError {
  const lines = error.message.split('\n').map((it) => printable(it))
  return new ClusterError(code, lines.join('\n'))
}

/** A broker's error response fails the call, but not the cluster. */
function rethrowRefusal(error: unknown): never {
  throw error instanceof AdminError ? refusal('INVALID_STATE', error) : error
}

function toTopicRecord({ timestamp, key, value, headers, ...position }: ConsumedRecord): TopicRecord {
  return {
    ...position,
    timestamp: Number(timestamp),
    key: copy(key),
    value: copy(value),
    headers: headers.map((it) => ({ key: it.key.toString(), value: copy(it.value) })),
  }
}

/** Posting a view would clone the whole buffer behind it. */
function copy(bytes: Buffer | null): Buffer | null {
  return bytes === null ? null : Buffer.from(new Uint8Array(bytes).buffer)
}
