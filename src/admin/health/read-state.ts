// Reads the state of a cluster. A broker or quorum that does not respond becomes part of the state, and is not an error.
import { addressOf } from '../../base/address.ts'
import { type Millis, NO_NODE, type NodeId, partitionName, type TopicPartition } from '../../base/units.ts'
import { ResourceType } from '../../metadata/configs-image.ts'
import { BROKER_HOSTS, parseHosts } from '../../metadata/hosts.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { check, hasCode, isBrokerUnavailable } from '../../network/client/admin-error.ts'
import { type HealthReport, healthReportOf, healthRequestField } from '../../protocol/health-fields.ts'
import { nodeWaitMs } from '../brief-wait.ts'
import { describeCluster } from '../cluster.ts'
import { describeConfigs } from '../../network/client/configs.ts'
import { type BrokerLogs, describeLogs } from '../log-dirs.ts'
import { describeMirrors, type MirrorsDescription } from '../mirrors/describe-mirrors.ts'
import { describeQuorum, quorumType } from '../quorum.ts'
import { listReassignments, type Reassignment } from '../rebalance/reassignments.ts'
import { describeTopics, nameOf } from '../topics.ts'
import { type BrokerState, type ClusterState, type HealthState, isUp, type QuorumState } from './cluster-state.ts'
import { voterState } from './voter-state.ts'
import { readMetadataConflict } from './conflict-findings.ts'
import { readClocks } from './clock-drift.ts'
import { readDataSettings } from './setting-drift.ts'
import { type BlockedRepair, repairStatusField } from '../../protocol/repair-fields.ts'

export type ControllerHealth = Pick<HealthState, 'blockedRepairs' | 'controllerReport'>

/** A broker or quorum that takes longer counts as unavailable. */
const responseWaitMs: Millis = 5000

export function probeTimeoutMs(client: AdminClient): Millis {
  return nodeWaitMs(client, responseWaitMs)
}

/** Rejects without an active controller. */
export async function readClusterState(client: AdminClient): Promise<ClusterState> {
  return withHosts(client, await readWith(client, await listReassignments(client), true))
}

export async function withHosts<S extends ClusterState>(client: AdminClient, state: S): Promise<S> {
  return { ...state, hosts: await readHosts(client, state.brokers.filter(isUp)) }
}

/**
 * Any Odradek broker knows all hosts; Kafka's brokers return no entry. Without a response, or without the right to
 * describe the cluster's configuration, a plan ignores hosts and the controller refuses the moves that break the rule.
 */
export async function readHosts(client: AdminClient, brokers: readonly Pick<BrokerState, 'id'>[]): Promise<ReadonlyMap<NodeId, NodeId>> {
  const body = { resources: [{ resourceType: ResourceType.BROKER, resourceName: '', configurationKeys: [BROKER_HOSTS] }] }
  for (const { id } of brokers) {
    try {
      const { results } = await client.toBroker(id, apis.describeConfigs, body, { retry: false, timeoutMs: probeTimeoutMs(client) })
      if (results[0]?.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) break
      const entry = results[0]?.configs.find((it) => it.name === BROKER_HOSTS)
      if (entry !== undefined) return new Map(parseHosts(entry.value ?? ''))
    } catch (error) {
      if (!isBrokerUnavailable(error)) throw error
    }
  }
  return new Map()
}

/** Works without an active controller. Partition sizes are 0 unless `sizes` is set. */
export async function readHealthState(client: AdminClient, { sizes = false } = {}): Promise<HealthState> {
  // An unreachable cluster is an error, and must not pass for a lost quorum.
  await client.metadata([])
  const { reassignments, ...controller } = await askController(client)
  const state = await readWith(client, reassignments, sizes, controller.controllerReport)
  return {
    ...state,
    ...controller,
    metadataConflict: await readMetadataConflict(client),
    minIsr: await readMinIsr(client, state.partitions),
  }
}

/** The state on which to decide whether a node may stop: it counts no node that had stopped before the call. */
export async function readFreshHealthState(client: AdminClient): Promise<HealthState> {
  await waitForVoterFetches(client)
  return readHealthState(client)
}

export async function readRollState(client: AdminClient): Promise<HealthState> {
  return withHosts(client, await readFreshHealthState(client))
}

/** Adds the parts that cause only warnings. */
export async function readFullHealthState(client: AdminClient) {
  const state = await readHealthState(client)
  const up = state.brokers.filter(isUp).map((it) => it.id)
  const compared = up.length > 1 ? up : []
  const mirrors = await readMirrors(client)
  const [dataSettings, clocks] = await Promise.all([readDataSettings(client, compared), readClocks(client, compared)])
  return { ...state, mirrors, dataSettings, clocks }
}

/** Empty if the cluster does not support mirroring, if the user may not describe it, or after a failure that the broker probes report. */
export async function readMirrors(client: AdminClient): Promise<Omit<MirrorsDescription, 'unavailableBrokers'>> {
  try {
    if (await usesMirroring(client)) return await describeMirrors(client)
  } catch (error) {
    if (!hasCode(error, 'UNSUPPORTED_VERSION', 'UNREACHABLE', 'REQUEST_TIMED_OUT', 'AUTHENTICATION_FAILED')) throw error
  }
  return { links: [], topics: [] }
}

/** Asks one broker, so that a hung one does not delay a cluster without mirrors. A refusal lists nothing. */
async function usesMirroring(client: AdminClient): Promise<boolean> {
  if ((await client.version(apis.describeMirrors)) === undefined) return false
  const { links, topics, redirect } = await client.toAny(apis.describeMirrors, { topics: null }, { timeoutMs: probeTimeoutMs(client) })
  return links.length > 0 || topics.length > 0 || redirect !== null
}

/** `min.insync.replicas` by topic. */
export async function readMinIsr(client: AdminClient, partitions: readonly TopicPartition[]): Promise<Map<string, number>> {
  const topics = [...new Set(partitions.map((it) => it.topic))].map((name) => ({ type: 'topic' as const, name }))
  const configs = await describeConfigs(client, topics, { keys: ['min.insync.replicas'], ignoreMissing: true })
  return new Map(configs.map((it) => [it.name, Number(it.configs[0]?.value ?? 1)]))
}

/**
 * A voter counts as caught up for some seconds after it has stopped. This waits until each voter has either fetched again or lost that
 * status, so that a state read afterwards does not count a stopped voter.
 */
async function waitForVoterFetches(client: AdminClient): Promise<void> {
  const { clock } = client.ports
  const start = clock.mono()
  const isUncertain = async (): Promise<boolean> => {
    const elapsedMs = clock.mono() - start
    const quorum = await readQuorum(client)
    return quorum.kind === 'kraft' && quorum.voters.some((it) => it.isCaughtUp && (it.lastCaughtUpAgoMs ?? 0) > elapsedMs)
  }
  await client.retrying({ timeoutMs: responseWaitMs }, isUncertain, (it) => it)
}

async function askController(
  client: AdminClient,
): Promise<ControllerHealth & { quorum: QuorumState; reassignments: readonly Reassignment[] }> {
  const quorum = await readQuorum(client)
  try {
    if (quorum.kind !== 'unavailable') {
      const reassignments = await listReassignments(client, { timeoutMs: probeTimeoutMs(client) })
      return { quorum, reassignments, ...(await readControllerHealth(client)) }
    }
  } catch (error) {
    // A leader that has just lost its majority still describes the quorum.
    if (!hasCode(error, 'REQUEST_TIMED_OUT', 'NOT_CONTROLLER')) throw error
  }
  return { quorum: { kind: 'unavailable' }, reassignments: [] }
}

export async function readControllerHealth(client: AdminClient, timeoutMs?: Millis): Promise<ControllerHealth> {
  const status = await readControllerStatus(client, timeoutMs)
  check(status.errorCode, 'read the status of the active controller', status.errorMessage)
  return { blockedRepairs: repairStatusField.read(status)?.blocked ?? [], controllerReport: healthReportOf(status) }
}

/** Null if the request is refused. */
export async function readRepairStatus(client: AdminClient): Promise<{ isEnabled: boolean; blocked: readonly BlockedRepair[] } | null> {
  const response = await readControllerStatus(client)
  return response.errorCode === ErrorCode.NONE ? (repairStatusField.read(response) ?? { isEnabled: false, blocked: [] }) : null
}

/** The status is in the tagged fields of the response. */
function readControllerStatus(client: AdminClient, timeoutMs = probeTimeoutMs(client)) {
  return client.toAny(apis.listPartitionReassignments, { topics: [], timeoutMs, ...healthRequestField.write({}) }, { timeoutMs })
}

async function readWith(
  client: AdminClient,
  reassignments: readonly Reassignment[],
  sizes: boolean,
  controllerReport?: HealthReport | null,
): Promise<ClusterState> {
  const [cluster, topics] = await Promise.all([describeCluster(client), describeTopics(client, null)])
  const largest = new Map<string, number>()
  const brokers = await Promise.all(
    cluster.brokers.map(async (broker): Promise<BrokerState> => {
      const known = { id: broker.id, address: addressOf(broker), rack: broker.rack, isFenced: broker.isFenced }
      if (broker.isFenced) return { ...known, failure: null, directories: [] }
      const logs = await probeBroker(client, broker.id, { sizes })
      for (const [name, bytes] of logs.sizes) largest.set(name, Math.max(bytes, largest.get(name) ?? 0))
      const { failure, directories, cannotReach, report, tieredTopics, clientFindings } = logs
      return { ...known, failure, directories, cannotReach, report, tieredTopics, clientFindings }
    }),
  )
  const moving = new Map(reassignments.map((it) => [nameOf(it), it]))
  const partitions = topics.flatMap(({ name: topic, partitions: own }) =>
    own.map(({ partition, leader, replicas, isr }) => {
      const name = partitionName(topic, partition)
      const move = moving.get(name) ?? { replicas, adding: [], removing: [] }
      return { topic, partition, ...move, leader: leader ?? NO_NODE, isr, bytes: largest.get(name) ?? 0 }
    }),
  )
  for (const id of new Set(partitions.flatMap((it) => it.replicas))) {
    if (!brokers.some((it) => it.id === id)) brokers.push({ id, address: null, rack: null, isFenced: true, failure: null, directories: [] })
  }
  const held = controllerReport?.brokersInMaintenance ?? brokers.flatMap((it) => it.report?.brokersInMaintenance ?? [])
  const marked = brokers.map((it) => ({ ...it, inMaintenance: held.includes(it.id) }))
  return { clusterId: cluster.clusterId, brokers: marked.sort((a, b) => a.id - b.id), partitions }
}

/** If another broker accepts this client, a failed handshake or login is a fault of this one, such as an expired certificate. */
export async function probeBroker(
  client: AdminClient,
  id: NodeId,
  { sizes = false, timeoutMs = probeTimeoutMs(client) },
): Promise<BrokerLogs> {
  try {
    return await describeLogs(client, id, sizes ? null : [], { retry: false, timeoutMs })
  } catch (error) {
    if (!hasCode(error, 'AUTHENTICATION_FAILED')) throw error
    // Rejects if the client's own credentials are at fault.
    await client.metadata([], { timeoutMs })
    return { failure: error.message, directories: [], cannotReach: [], sizes: new Map() }
  }
}

export async function readQuorum(client: AdminClient): Promise<QuorumState> {
  // Kafka over ZooKeeper has no DescribeQuorum.
  if ((await client.version(apis.describeQuorum)) === undefined) {
    const { controllerId } = await client.metadata([])
    return controllerId < 0 ? { kind: 'unavailable' } : { kind: 'zookeeper', leader: controllerId }
  }
  try {
    const quorum = await describeQuorum(client, { timeoutMs: probeTimeoutMs(client) })
    const { leaderId: leader, leaderEpoch: epoch, voters } = quorum
    // Over ZooKeeper, the active controller is listed as the only voter, although any broker can replace it.
    if (voters.length === 1 && (await quorumType(client)) === 'zookeeper') return { kind: 'zookeeper', leader }
    return { kind: 'kraft', leader, epoch, voters: voters.map((it) => voterState(quorum, it)) }
  } catch (error) {
    if (!hasCode(error, 'NOT_CONTROLLER')) throw error
    return { kind: 'unavailable' }
  }
}
