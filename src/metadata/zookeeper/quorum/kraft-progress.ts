import type { Ports } from '../../../base/ports.ts'
import type { Epoch } from '../../../base/units.ts'
import type { ServerConfig } from '../../../config/server-config.ts'
import type { DirectoryIdentity } from '../../../log/checkpoints.ts'
import { valuesOf } from '../../quorum/metadata-batch.ts'
import { QuorumStorage } from '../../quorum/quorum-storage.ts'
import { voterOptions } from '../../quorum/raft-node-options.ts'

/**
 * Whether this voter's log has data records from an epoch after the migration to ZooKeeper. If so, the cluster has run with KRaft since,
 * and the metadata in ZooKeeper is stale. A later election alone proves nothing, because the migration holds elections too. Rejects with
 * the same errors as a node's startup.
 */
export async function hasKRaftAdvanced(
  ports: Ports,
  config: ServerConfig,
  identity: DirectoryIdentity,
  migrationEpoch: Epoch,
): Promise<boolean> {
  const storage = new QuorumStorage(ports, voterOptions(config, identity), { onPersisted: () => {}, onError: () => {} })
  const { endOffset, latestSnapshot } = await storage.open()
  try {
    if (latestSnapshot !== null && latestSnapshot.epoch > migrationEpoch) return true
    for (const batch of storage.log.committed(latestSnapshot?.offset ?? 0, endOffset))
      if (batch.header.leaderEpoch > migrationEpoch && valuesOf(batch).length > 0) return true
    return false
  } finally {
    await storage.log.close()
  }
}
