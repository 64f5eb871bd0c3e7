// The simulated cluster and the clients of this directory's tests.
import { changeConfigs } from '../admin/propagation.ts'
import { createQueue } from '../admin/queues/create-queue.ts'
import type { NewQueue } from '../admin/queues/queue.ts'
import { SimulatedProcess } from '../base/simulated-process.ts'
import type { Millis } from '../base/units.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { alterConfigs } from '../network/client/configs.ts'
import { apis } from '../protocol/apis.ts'
import { timersPendingKey } from '../protocol/queues/job-timers.ts'
import type { BrokerName, BrokerProfile } from '../sim/client/broker-profiles.ts'
import { imitateBroker } from '../sim/client/imitated-broker.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../sim/cluster-world.ts'
import { singleBrokerProperties } from '../sim/single-broker.ts'
import { type ClientOptions, openClient } from './client.ts'
import type { Reporter } from './events.ts'
import type { ClientError, ClientEvent } from './types.ts'

export type Settings = Readonly<Record<string, string>>

interface ClusterOptions extends ClusterWorldOptions {
  readonly brokers?: number
  readonly properties?: Settings
  /** The simulated time after which `run` and `until` fail. */
  readonly limitMs?: Millis
}

interface OpenOptions extends Partial<Omit<ClientOptions, 'reporter'>>, Partial<Reporter> {
  /** The client's name in network faults. */
  readonly place?: string
  /** The client sees the API versions and limits of this broker. */
  readonly profile?: BrokerName | BrokerProfile | undefined
}

/** A resource is open to everyone until it has an ACL. */
export const authorizerProperties: Settings = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
}

const timeoutMs: Millis = 5_000
const propagationMs: Millis = 200

/** Each internal topic has one partition, with a replica on every broker. */
function propertiesFor(brokers: number): Settings {
  if (brokers === 1) return singleBrokerProperties
  return Object.fromEntries(
    ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'].flatMap((it) => [
      [`${it}.num.partitions`, '1'],
      [`${it}.replication.factor`, String(brokers)],
    ]),
  )
}

/** The queue also gets no timer topic on first use, like one that was created on Kafka. */
export async function createQueueWithoutTimers(admin: AdminClient, queue: NewQueue): Promise<void> {
  await createQueue(admin, queue)
  await changeConfigs(admin, { type: 'group', name: queue.name, changes: [{ name: timersPendingKey, operation: 'delete' }] })
}

export async function startCluster({ brokers = 1, properties, limitMs = 60_000, ...options }: ClusterOptions = {}) {
  const world = new ClusterWorld(brokers, 1, { ...propertiesFor(brokers), ...properties }, options)
  await world.startAll()
  const admin = world.admin()
  const run = <T>(promise: Promise<T>): Promise<T> => world.run(promise, limitMs)
  return {
    world,
    admin,
    run,
    until: (condition: () => boolean, withinMs = limitMs) => world.until(condition, withinMs),
    createTopic: async (name: string, numPartitions = 1, replicationFactor = brokers): Promise<void> => {
      const topics = [{ name, numPartitions, replicationFactor, assignments: [], configs: [] }]
      await run(admin.toController(apis.createTopics, { topics, timeoutMs }))
      await world.clock.advance(propagationMs)
    },
    deleteTopic: (name: string) => run(admin.toController(apis.deleteTopics, { topics: [{ name }], timeoutMs })),
    growTopic: (name: string, count: number) =>
      run(admin.toController(apis.createPartitions, { topics: [{ name, count, assignments: null }], timeoutMs, validateOnly: false })),
    configure: (type: 'group' | 'topic', resource: string, settings: Settings) => {
      const changes = Object.entries(settings).map(([name, value]) => ({ name, value, operation: 'set' as const }))
      return run(alterConfigs(admin, [{ type, name: resource, changes }]))
    },
    open: (own: OpenOptions = {}) => run(openRecordedClient(world, own)),
  }
}

/** Opens a client in a process of its own, and records its events, its errors and their codes. */
async function openRecordedClient(world: ClusterWorld, { place, profile, emit, onError, ...options }: OpenOptions) {
  const ports = imitateBroker(world.clientPorts(place), profile)
  const host = new SimulatedProcess(ports)
  const [events, errors, codes]: [ClientEvent[], ClientError[], string[]] = [[], [], []]
  const reporter: Reporter = {
    emit: (event) => {
      events.push(event)
      emit?.(event)
    },
    onError: (error) => {
      errors.push(error)
      codes.push(error.code)
      onError?.(error)
    },
  }
  const client = await openClient({ ...ports, clock: host, network: host }, { bootstrap: world.endpoints, reporter, ...options })
  return { client, host, events, errors, codes }
}
