import { optional, timeoutMsDefault } from '../../client/arguments/checks.ts'
import { int32Max, ranges } from '../../client/arguments/values.ts'
import type { TopicPartition } from '../../base/units.ts'
import { ClusterError } from '../cluster-error.ts'
import type { Broker, Cluster, ClusterEvents, SecureCluster } from '../types.ts'
import type { Login, Started } from '../messages.ts'
import { check, timeoutOf } from './checks.ts'
import { clientSettings } from './client-settings.ts'
import { ClusterWorker } from './cluster-worker.ts'
import { RecentEvents } from './recent-events.ts'
import { warnOfIgnored } from './http-keys.ts'
import { injectionMethods } from './injection.ts'
import { checkClusterOptions, checkTopic } from './options.ts'
import { recordMethods } from './records.ts'

/** 100 years. */
const advanceMsMax = 100 * 365 * 24 * 3_600_000

export async function openCluster(options: unknown, entryUrl: string): Promise<Cluster> {
  const checked = checkClusterOptions(options)
  const recent = new RecentEvents()
  const worker = new ClusterWorker(entryUrl, recent)
  try {
    const started = await worker.call('start', checked)
    if (checked.listenerPort !== undefined && started.consoleUrl === null) warnOfIgnored(`port ${checked.listenerPort} is not available`)
    return createCluster(worker, started, recent.publicView(worker))
  } catch (error) {
    await worker.end()
    throw error
  }
}

/** The methods are closures, so that `afterAll(cluster.stop)` works. They are `async`, so that a failed check rejects. */
function createCluster(worker: ClusterWorker, started: Started, events: ClusterEvents): Cluster {
  const brokers = started.brokers.map(({ id, address }) => createBroker(worker, id, address))
  const broker = (id: unknown): Broker => {
    if (typeof id !== 'number') throw check.invalid('The broker id', 'a number', id)
    const found = brokers.find((it) => it.id === id)
    if (found !== undefined) return found
    throw new ClusterError('UNKNOWN_BROKER', `There is no broker ${id}. The broker ids are ${brokers.map((it) => it.id).join(', ')}.`)
  }
  const stop = (): Promise<void> => worker.stop()
  return {
    bootstrapServers: brokers.map((it) => it.address),
    brokerIds: brokers.map((it) => it.id),
    clusterId: started.clusterId,
    consoleUrl: started.consoleUrl,
    schemaRegistryUrl: started.schemaRegistryUrl,
    events,
    broker,
    createTopic: async (name, options) => worker.call('createTopic', checkTopic(name, options, brokers.length), timeoutMsDefault),
    describeTopic: async (name) => worker.call('describeTopic', check.string('topic', name)),
    leaderOf: async (topic, partition) => worker.call('waitForLeader', checkPartition(topic, partition), undefined, timeoutMsDefault),
    ...recordMethods(worker),
    waitForAssignment: async (group, options) => {
      const { members, timeoutMs } = check.options('the options of waitForAssignment', options, ['members', 'timeoutMs'])
      const count = optional(members, (it) => check.integer('members', it, 1, int32Max))
      return worker.call('waitForAssignment', check.string('group', group), count, check.timeout(timeoutMs))
    },
    waitForLeader: async (topic, partition, options) => {
      const { not, timeoutMs } = check.options('the options of waitForLeader', options, ['not', 'timeoutMs'])
      return worker.call('waitForLeader', checkPartition(topic, partition), optional(not, broker)?.id, check.timeout(timeoutMs))
    },
    waitForIsr: async (topic, partition, size, options) => {
      const at = checkPartition(topic, partition)
      return worker.call('waitForIsr', at, check.integer('size', size, 0, brokers.length), timeoutOf('waitForIsr', options))
    },
    waitForCommittedOffset: async (group, topic, partition, offset, options) =>
      worker.call(
        'waitForCommittedOffset',
        check.string('group', group),
        checkPartition(topic, partition),
        check.integer('offset', offset, 0, Number.MAX_SAFE_INTEGER),
        timeoutOf('waitForCommittedOffset', options),
      ),
    ...injectionMethods(worker, broker),
    ...(started.admin === null ? {} : secureMembers(worker, started.admin)),
    advanceClock: async (ms) => worker.call('advanceClock', check.duration('ms', ms, 0, advanceMsMax)),
    heal: async (options) => worker.call('heal', timeoutOf('heal', options)),
    stop,
    [Symbol.asyncDispose]: stop,
  }
}

function secureMembers(worker: ClusterWorker, admin: Login): Omit<SecureCluster, keyof Cluster> {
  return {
    admin: clientSettings(admin),
    createUser: async (username, password) => {
      const checked = optional(password, (it) => check.string('password', it))
      return clientSettings(await worker.call('createUser', check.string('username', username), checked, timeoutMsDefault))
    },
  }
}

function createBroker(worker: ClusterWorker, id: number, address: string): Broker {
  return {
    id,
    address,
    kill: () => worker.call('fault', id, 'kill'),
    stop: () => worker.call('fault', id, 'stop'),
    restart: () => worker.call('fault', id, 'restart'),
    pause: () => worker.call('fault', id, 'pause'),
    resume: () => worker.call('fault', id, 'resume'),
    isolate: () => worker.call('fault', id, 'isolate'),
    reconnect: () => worker.call('fault', id, 'reconnect'),
    setLatency: async (ms) => worker.call('setLatency', id, check.duration('ms', ms)),
  }
}

function checkPartition(topic: unknown, partition: unknown): TopicPartition {
  return { topic: check.string('topic', topic), partition: check.integer('partition', partition, ...ranges.partition) }
}
