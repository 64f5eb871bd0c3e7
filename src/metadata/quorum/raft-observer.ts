import type { Ports } from '../../base/ports.ts'
import { withDialer } from '../../network/client/dialer.ts'
import { controllerSecurity } from '../../config/client-security.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { DirectoryIdentity } from '../../log/checkpoints.ts'
import type { MetadataObserver } from './metadata-observer.ts'
import { RaftNode } from './raft-node.ts'

/** Creates a broker's observer of the KRaft quorum. It keeps the log in memory, and has no session apart from the broker's heartbeats. */
export function raftObserver(
  ports: Ports,
  config: ServerConfig,
  { clusterId, directoryId }: Omit<DirectoryIdentity, 'nodeId'>,
): MetadataObserver {
  const node = new RaftNode(withDialer(ports, controllerSecurity(config)), {
    // In combined mode a voter has the same id, and the observer must not be mistaken for it.
    nodeId: config.processRoles.includes('controller') ? -1 : config.nodeId,
    clusterId,
    directoryId,
    voters: config.controllerQuorumVoters,
    bootstrapServers: config.controllerQuorumBootstrapServers,
    directory: null,
    listenerName: config.controllerListenerNames[0] ?? 'CONTROLLER',
    fetchTimeoutMs: config.controllerQuorumFetchTimeoutMs,
    requestTimeoutMs: config.controllerQuorumRequestTimeoutMs,
  })
  return {
    get leader() {
      return node.leader
    },
    get kraftVersion() {
      return node.kraftVersion
    },
    sessionUntil: Infinity,
    voters: () => node.voters.map((it) => it.id),
    start: (listener) => node.start(listener),
    stop: () => node.stop(),
    onRegistered: () => {},
  }
}
