import type { Disk } from '../../../base/ports.ts'
import type { LogDirectory } from '../../../log/log-directory.ts'
import type { RemoteStatus } from '../../../protocol/remote-status.ts'
import { spaceOf } from '../../log-dirs/directories.ts'
import type { ServedDirectory } from '../context.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../../replicas/hosted-partitions.ts'
import type { ReplicaMoves } from '../../replicas/moves/replica-moves.ts'

/** Adapts the log directories to the view that the DescribeLogDirs handler needs. */
export function servedDirectories(
  disk: Disk,
  directories: readonly LogDirectory[],
  hosted: HostedPartitions,
  moves: ReplicaMoves,
  remoteStatusOf: (partition: HostedPartition) => RemoteStatus | undefined,
): readonly ServedDirectory[] {
  return directories.map((directory) => ({
    path: directory.path,
    get id() {
      return directory.identity?.directoryId ?? null
    },
    get offline() {
      return directory.failure !== null
    },
    get isFull() {
      return directory.failure === null && directory.isFull
    },
    get partitions() {
      return [...hosted.all()].filter((it) => it.directory === directory)
    },
    *futures() {
      for (const { partition, future, lag } of moves.into(directory))
        if (future !== null) yield { topic: partition.topic, partition: partition.partition, sizeBytes: future.sizeBytes, lag }
    },
    remoteStatus({ topicId, partition }) {
      const replica = hosted.get(topicId, partition)
      return replica && remoteStatusOf(replica)
    },
    space: () => spaceOf(disk, directory),
  }))
}
