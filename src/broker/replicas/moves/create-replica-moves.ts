import { DiskError, type Ports } from '../../../base/ports.ts'
import type { ServerConfig } from '../../../config/server-config.ts'
import type { LogDirectory } from '../../../log/log-directory.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { directoryOf } from '../../../metadata/partition-image.ts'
import type { HostedPartitions } from '../hosted-partitions.ts'
import { lowWatermark } from '../../log-dirs/free-space-state.ts'
import type { DirectoryAssignments } from '../../log-dirs/directory-assignments.ts'
import type { CorruptReplicas } from '../corrupt-replicas.ts'
import { type TaskFailureDeps, TaskFailures } from '../../log-dirs/task-failures.ts'
import type { TopicSettingsCache } from '../../metadata/topic-settings.ts'
import { MoveThrottle } from './move-throttle.ts'
import { ReplicaMoves } from './replica-moves.ts'

/** A move leaves twice the low watermark free in its target directory. */
const spareFactor = 2

export interface ReplicaMovesDeps {
  readonly directories: readonly LogDirectory[]
  readonly settings: TopicSettingsCache
  readonly assignments: Pick<DirectoryAssignments, 'report'>
  readonly corruptReplicas: CorruptReplicas
  hosted(): HostedPartitions
  image(): ClusterImage
  isCordoned(directory: LogDirectory): boolean
  /** A write to the directory ran out of space. */
  onOutOfSpace(directory: LogDirectory): void
}

export function createReplicaMoves(ports: Ports & TaskFailureDeps, config: ServerConfig, broker: ReplicaMovesDeps): ReplicaMoves {
  const { directories, settings, assignments, corruptReplicas } = broker
  return new ReplicaMoves({
    log: ports.log,
    failures: new TaskFailures(ports, 'Moving the replica to another log directory'),
    directories,
    paths: config.logDirs,
    throttle: new MoveThrottle(ports.clock, settings, config.logDirs.length),
    partition: (topic, partition) => broker.hosted().byName(topic, partition),
    exists: (topic, partition) => broker.image().topics.byName(topic)?.partitions[partition] !== undefined,
    isCordoned: (directory) => broker.isCordoned(directory),
    isCorrupt: (partition) => corruptReplicas.isCorrupt(partition),
    assignedDirectory: ({ topicId, partition }) => {
      const state = broker.image().partition(topicId, partition)
      return state === undefined ? undefined : directoryOf(state, config.nodeId)
    },
    reportDirectory: ({ topicId, partition }, { identity }) => {
      if (identity !== null) assignments.report({ topicId, partition, directory: identity.directoryId })
    },
    hasFreeSpace: (directory, bytes) => hasFreeSpace(ports, config, directory, bytes),
    onOutOfSpace: (directory) => broker.onOutOfSpace(directory),
  })
}

function hasFreeSpace({ disk }: Ports, config: ServerConfig, { path }: LogDirectory, bytes: number): boolean {
  try {
    const { free, total } = disk.space(path)
    return free - bytes >= lowWatermark(config.logDirLowSpaceBytes, total) * spareFactor
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return false
  }
}
