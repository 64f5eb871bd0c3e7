import { assert } from '../../base/assert.ts'
import { type Millis, type NodeId, type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import { adminUser, generatePassword } from '../../node/generated-security.ts'
import { OFFSETS_TOPIC } from '../../protocol/internal-topics.ts'
import { ClusterError } from '../cluster-error.ts'
import { ClusterHost } from '../host/cluster-host.ts'
import { UsageError } from '../host/usage-error.ts'
import type { ClusterEventType, TopicDescription, TopicRecord } from '../index.ts'
import {
  failureData,
  type Fault,
  type InjectionRequest,
  type FromWorker,
  type Login,
  type NamedTopic,
  type Operations,
  type Started,
  type StartOptions,
} from '../messages.ts'
import { ClusterAdmin, internalClientId } from './cluster-admin.ts'
import { ClusterView, describePartition } from './cluster-view.ts'
import { Deadline, Pending } from './deadline.ts'
import { EventSource } from './event-source.ts'
import { Injections } from './injections.ts'

type Post = (message: FromWorker) => void

/** Executes the facade's calls on a `ClusterHost`. */
export class RunningCluster implements Operations {
  private readonly host: ClusterHost
  private readonly injections: Injections
  private readonly post: Post
  /** Null until the cluster is ready, so that the history holds only the changes during the test. */
  private events: EventSource | null = null

  static async create(options: StartOptions, post: Post): Promise<RunningCluster> {
    let host: ClusterHost | undefined
    const injections = new Injections((id) => host?.brokerImage(id)?.topics)
    try {
      host = await ClusterHost.start({
        ...options,
        writeLine: (line) => post({ type: 'log', line }),
        wrapHandlers: (id, handlers, clock) => injections.injector.wrap(id, handlers, clock),
      })
      return new RunningCluster(host, injections, post)
    } catch (error) {
      throw new ClusterError(error instanceof UsageError ? 'INVALID_ARGUMENT' : 'START_FAILED', messageOf(error))
    }
  }

  private constructor(host: ClusterHost, injections: Injections, post: Post) {
    this.host = host
    this.injections = injections
    this.post = post
    host.onFailure(({ nodeId, error }) => post({ type: 'failed', error: failureData(`Node ${nodeId}`, error) }))
    host.onMetadata(() => this.sendEvents())
  }

  /** Creates the initial topics, and waits until clients need no retries. */
  async prepare({ topics, config, brokers, timeoutMs }: StartOptions): Promise<Started> {
    const { host } = this
    const deadline = this.deadline(timeoutMs, 'the cluster to become ready')
    const createTopics = async (admin: ClusterAdmin): Promise<void> => {
      for (const topic of topics) if (host.image().topics.byName(topic.name) === undefined) await admin.createTopic(topic)
    }
    // A coordinator lookup creates its topic. Without it, the first group or transaction would wait for its client's retry backoff.
    const loadGroups = (admin: ClusterAdmin): Promise<Offset> =>
      deadline.until(() => admin.committedOffset(internalClientId, { topic: OFFSETS_TOPIC, partition: 0 }))
    const loadTransactions = (admin: ClusterAdmin): Promise<unknown> => deadline.until(() => admin.loadTransactions(internalClientId))
    const hasBrokersFor = (replicationFactorKey: string): boolean => Number(config?.[replicationFactorKey] ?? 1) <= brokers
    await Promise.all([
      this.withAdmin(deadline, createTopics),
      hasBrokersFor('offsets.topic.replication.factor') && this.withAdmin(deadline, loadGroups),
      hasBrokersFor('transaction.state.log.replication.factor') && this.withAdmin(deadline, loadTransactions),
    ])
    await deadline.until(() => this.view().health())
    const admin = host.secrets === null ? null : await this.createUser(adminUser, host.secrets.adminPassword, timeoutMs)
    this.events = new EventSource(host, (events) => this.post({ type: 'events', events }))
    const addressOf = (id: NodeId): string => `${host.address(id).host}:${host.address(id).port}`
    return { admin, clusterId: host.clusterId, brokers: host.brokerIds.map((id) => ({ id, address: addressOf(id) })) }
  }

  sendEvents(): void {
    this.events?.update()
  }

  close(): Promise<void> {
    this.events = null
    return this.host.close()
  }

  fault(id: NodeId, fault: Fault): Promise<void> {
    return this.host[fault](id)
  }

  setLatency(id: NodeId, ms: Millis): void {
    this.host.setLatency(id, ms)
  }

  advanceClock(ms: Millis): Promise<void> {
    return this.host.advanceClock(ms)
  }

  inject(request: InjectionRequest): number {
    return this.injections.add(request)
  }

  timesFired(id: number): number {
    return this.injections.rule(id).fired
  }

  waitUntilFired(id: number, times: number | undefined, timeoutMs: Millis): Promise<void> {
    return this.injections.waitUntilFired(id, times, (goal) => this.deadline(timeoutMs, goal))
  }

  cancelInjection(id: number): void {
    this.injections.rule(id).cancel()
  }

  async heal(timeoutMs: Millis): Promise<void> {
    this.injections.injector.clear()
    const deadline = this.deadline(timeoutMs, 'the cluster to heal')
    await deadline.race(this.host.heal(), () => this.view().health()?.seen ?? 'a fault is being undone')
    await deadline.until(() => this.view().health())
  }

  async createTopic(topic: NamedTopic, timeoutMs: Millis): Promise<void> {
    const deadline = this.deadline(timeoutMs, `the creation of topic ${JSON.stringify(topic.name)}`)
    await this.withAdmin(deadline, (admin) => admin.createTopic(topic))
    await deadline.until(() => this.view().readiness([topic.name]))
  }

  async createUser(username: string, given: string | undefined, timeoutMs: Millis): Promise<Login> {
    const { secrets } = this.host
    assert(secrets !== null, 'only a secure cluster offers createUser')
    const password = given ?? generatePassword()
    const deadline = this.deadline(timeoutMs, `the creation of user ${JSON.stringify(username)}`)
    await this.withAdmin(deadline, (admin) => admin.setPassword(username, password))
    return { ca: secrets.ca, username, password }
  }

  describeTopic(name: string): TopicDescription {
    const { partitions } = this.view().topic(name)
    return { name, partitions: partitions.flatMap((it) => (it === undefined ? [] : describePartition(it))) }
  }

  async records(topic: string, only: number | undefined, readCommitted: boolean, timeoutMs: Millis): Promise<TopicRecord[]> {
    const partitions = only === undefined ? [...this.view().topic(topic).partitions.keys()] : [only]
    return this.withAdmin(this.deadline(timeoutMs, `the records of topic ${JSON.stringify(topic)}`), async (admin) => {
      const records: TopicRecord[][] = []
      if (readCommitted) await this.host.awaitMarkers()
      for (const partition of partitions) records.push(await admin.records({ topic, partition }, readCommitted))
      return records.flat()
    })
  }

  waitForLeader(at: TopicPartition, not: NodeId | undefined, timeoutMs: Millis): Promise<NodeId> {
    return this.deadline(timeoutMs, `a leader of ${nameOf(at)}${not === undefined ? '' : ` other than broker ${not}`}`).until(() => {
      const view = this.view()
      const leader = view.servingLeader(at)
      return leader === not ? view.pending(at) : leader
    })
  }

  waitForIsr(at: TopicPartition, size: number, timeoutMs: Millis): Promise<NodeId[]> {
    return this.deadline(timeoutMs, `an ISR of size ${size} for ${nameOf(at)}`).until(() => {
      const view = this.view()
      const { isr } = describePartition(view.partition(at))
      return isr.length === size ? (view.propagation(at) ?? isr) : view.pending(at)
    })
  }

  waitForCommittedOffset(group: string, at: TopicPartition, offset: Offset, timeoutMs: Millis): Promise<Offset> {
    const deadline = this.deadline(timeoutMs, `group ${JSON.stringify(group)} to commit offset ${offset} of ${nameOf(at)}`)
    return this.withAdmin(deadline, (admin) =>
      deadline.until(async () => {
        this.view().partition(at)
        const committed = await admin.committedOffset(group, at)
        if (committed instanceof Pending || committed >= offset) return committed
        return new Pending(committed < 0 ? 'no committed offset' : `committed offset ${committed}`)
      }),
    )
  }

  waitForEvent(type: ClusterEventType, received: number, timeoutMs: Millis): Promise<void> {
    return this.deadline(timeoutMs, `the next ${type} event`).until(() =>
      this.events?.hasSentAfter(type, received) === true ? undefined : new Pending(this.events?.describeLatest() ?? 'no event'),
    )
  }

  private view(): ClusterView {
    return new ClusterView(this.host)
  }

  private deadline(timeoutMs: Millis, goal: string): Deadline {
    return new Deadline(this.host.clientPorts.clock, timeoutMs, goal)
  }

  private async withAdmin<T>(deadline: Deadline, use: (admin: ClusterAdmin) => Promise<T>): Promise<T> {
    const admin = new ClusterAdmin(this.host, deadline)
    try {
      return await use(admin)
    } finally {
      admin.close()
    }
  }
}

function nameOf({ topic, partition }: TopicPartition): string {
  return partitionName(topic, partition)
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
