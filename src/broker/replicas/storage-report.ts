import type { StorageReport } from '../../protocol/repair-fields.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { spaceOf } from '../log-dirs/directories.ts'
import type { HostedPartition } from './hosted-partition.ts'

interface Context extends Pick<BrokerContext, 'directories'> {
  readonly ports: Pick<BrokerContext['ports'], 'disk'>
  readonly view: Pick<BrokerContext['view'], 'cordonedLogDirs'>
}

/** The free space and replica sizes by which the controller places its automatic moves. */
export function storageReport({ ports, directories, view }: Context, partitions: Iterable<HostedPartition>): StorageReport {
  const byDirectory = Map.groupBy(partitions, (it) => it.directory)
  return {
    directories: directories.flatMap((directory) => {
      const space = directory.failure === null ? spaceOf(ports.disk, directory) : null
      if (space === null) return []
      // Spare copies are erased when their space is needed.
      const spareBytes = directory.setAside.replaced().reduce((sum, it) => sum + it.sizeBytes, 0)
      return {
        // Elastic file systems report 8 EiB.
        totalBytes: Math.min(space.total, Number.MAX_SAFE_INTEGER),
        freeBytes: Math.min(space.free + spareBytes, space.total, Number.MAX_SAFE_INTEGER),
        takesReplicas: !directory.isFull && !view.cordonedLogDirs.includes(directory.path),
        replicas: (byDirectory.get(directory) ?? []).map(({ topicId, partition, log, isLeader, replica }) => ({
          topicId,
          partition,
          bytes: log.sizeBytes,
          isInSync: isLeader || replica.isInSyncFollower,
        })),
      }
    }),
  }
}
