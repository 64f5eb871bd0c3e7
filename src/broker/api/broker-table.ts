import type { DiskError, Ports } from '../../base/ports.ts'
import type { DirectoryIdentity } from '../../log/log-directory.ts'
import type { FetchSessions } from '../../replication/fetch-sessions.ts'
import { type HandlerTable, handlerTable } from '../../server/handlers.ts'
import type { ControllerChannel } from '../metadata/controller-channel.ts'
import type { GroupCoordinator } from '../coordinators/group-coordinator.ts'
import { fetchHandler } from './fetch/fetch.ts'
import type { Gate } from '../gate.ts'
import { brokerHandlers } from './broker-handlers.ts'
import type { ServedDirectory } from './context.ts'
import type { GroupHandlersContext } from './groups/context.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import type { BrokerLifecycle } from '../metadata/lifecycle.ts'
import type { MetadataView } from '../metadata/metadata-view.ts'
import type { ReplicaMoves } from '../log-dirs/moves/replica-moves.ts'
import type { LongAppendOptions } from './produce/long-appends.ts'
import { produceHandler } from './produce/produce.ts'
import type { SettingsOfTopics } from '../replicas/topic-settings.ts'
import type { WakeQueue } from '../replicas/wake-queue.ts'

/** The parts of the broker that its handlers use. */
export interface BrokerParts {
  readonly ports: Ports
  readonly identity: DirectoryIdentity
  readonly view: MetadataView
  readonly settings: SettingsOfTopics
  readonly hosted: HostedPartitions
  readonly sessions: FetchSessions
  readonly channel: ControllerChannel
  readonly lifecycle: BrokerLifecycle
  readonly groups: GroupCoordinator
  readonly gate: Gate
  readonly wakeQueue: WakeQueue
  readonly directories: readonly ServedDirectory[]
  readonly longAppends: LongAppendOptions
  readonly moves: ReplicaMoves
  onDiskError(partition: HostedPartition, error: DiskError): void
}

/** The handler table of a broker's listeners. Requests wait at the gate until the broker is ready to serve. */
export function brokerTable(parts: BrokerParts): HandlerTable {
  const { ports, view, hosted, sessions, settings, wakeQueue } = parts
  const shared = {
    clock: ports.clock,
    log: ports.log,
    wakeQueue,
    hosted,
    sessions,
    settings,
    deletedTopics: view.deletedTopics,
    longAppends: parts.longAppends,
    fetchMaxBytes: view.config.fetchMaxBytes,
    replicaFetchMaxBytes: view.config.replicaFetchResponseMaxBytes,
    get image() {
      return view.image
    },
    onDiskError: (partition: HostedPartition, error: DiskError) => parts.onDiskError(partition, error),
  }
  const others = brokerHandlers(contextOf(parts), () => table)
  const handlers = parts.gate.guard({ ...others, produce: produceHandler(shared), fetch: fetchHandler(shared) })
  // Produce is decoded in place, except while it has to wait at the gate.
  const table: HandlerTable = handlerTable(handlers, () => !parts.gate.isOpen)
  return table
}

function contextOf({
  ports,
  identity,
  view,
  settings,
  hosted,
  channel,
  lifecycle,
  groups,
  directories,
  moves,
}: BrokerParts): GroupHandlersContext {
  return {
    brokerId: view.config.nodeId,
    clusterId: identity.clusterId,
    get image() {
      return view.image
    },
    get metadataOffset() {
      return view.appliedOffset
    },
    waitForMetadata: (offset, timeoutMs) => view.waitForOffset(ports.clock, offset, timeoutMs),
    get config() {
      return view.config
    },
    get layers() {
      return settings.layers()
    },
    get brokerEpoch() {
      return lifecycle.brokerEpoch
    },
    clock: ports.clock,
    entropy: ports.entropy,
    log: ports.log,
    controller: channel,
    partition: (topic, partition) => hosted.byName(topic, partition),
    directories,
    moveReplica: (topic, partition, path) => moves.request(topic, partition, path),
    groups,
  }
}
