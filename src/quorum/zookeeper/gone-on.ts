import type { Ports } from '../../base/ports.ts'
import type { Epoch } from '../../base/units.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { DirectoryIdentity } from '../../log/checkpoints.ts'
import { valuesOf } from '../metadata-batch.ts'
import { QuorumStorage } from '../quorum-storage.ts'
import { voterOptions } from '../raft-node-options.ts'

/**
 * Whether the log of this voter has records of an epoch later than that in which the cluster was handed over: then KRaft has gone on since, and what the ensemble has is
 * old. That somebody was elected later says nothing: who hands over is elected too. Rejects as a start of the node does.
 */
export async function hasGoneOn(ports: Ports, config: ServerConfig, identity: DirectoryIdentity, handedOverIn: Epoch): Promise<boolean> {
  const storage = new QuorumStorage(ports, voterOptions(config, identity), { onPersisted: () => {}, onError: () => {} })
  const { endOffset, latestSnapshot } = await storage.open()
  try {
    if (latestSnapshot !== null && latestSnapshot.epoch > handedOverIn) return true
    for (const batch of storage.log.committed(latestSnapshot?.offset ?? 0, endOffset))
      if (batch.header.leaderEpoch > handedOverIn && valuesOf(batch).length > 0) return true
    return false
  } finally {
    await storage.log.close()
  }
}
