import type { Ports } from '../base/ports.ts'
import type { BrokerNode } from '../broker/broker-node.ts'
import type { BrokerNodeOptions } from '../broker/broker-parts.ts'
import type { ServerConfig, ZooKeeperConfig } from '../config/server-config.ts'
import type { MetricWriter } from '../base/metrics/writer.ts'
import type { BrokerIdRequest, GeneratedBrokerId } from '../metadata/zookeeper/quorum/generated-broker-id.ts'
import { childOfEnvironment } from './brokers/child.ts'
import { withEnsembleDialer } from './ensemble-dialer.ts'
import type { NodePorts } from './system/ports.ts'
import { heapLimitBytes } from './system/heap-limit.ts'

export interface MetricCollector {
  /** Adds the current samples. It may be called at any time, also before the start and after the stop. Long work yields to the event loop. */
  collectMetrics?(writer: MetricWriter): Promise<void>
}

/** A broker or a controller. */
export interface NodePart extends MetricCollector {
  /** Resolves when it is serving. Rejects with NetworkError, DiskError or StartProblem. */
  start(): Promise<void>
  /** Shuts down gracefully. Idempotent. */
  stop(): Promise<void>
}

// The imports are lazy, so a node loads only the code of its roles.

/** `onFatal` is called if the broker cannot continue. @throws DirectoryProblem */
export async function createBroker(ports: NodePorts, config: ServerConfig, onFatal: (reason: string) => void): Promise<BrokerNode> {
  const [{ BrokerNode }, { BackupHeartbeatWorker }] = await Promise.all([
    import('../broker/broker-node.ts'),
    import('./backup-heartbeat/backup-heartbeat-worker.ts'),
  ])
  const { zookeeper } = config
  const options: BrokerNodeOptions = {
    onFatal,
    backupHeartbeat: new BackupHeartbeatWorker(ports, config),
    restarts: childOfEnvironment()?.restarts ?? 0,
    readClientProperties: async (path: string) => (await import('./client-properties.ts')).readClientProperties(path, process.env),
    createSchemaAnalyzer: async (stopped) =>
      (await import('./schema-analyzer.ts')).schemaAnalyzer(ports.clock, stopped, config.memory.codecHeapBytes),
    heapBytes: heapLimitBytes(undefined, config.memory.brokerHeapBytes),
    openFilesMax: () => ports.connectionBudget.logFilesMax,
  }
  // A log directory whose meta.properties cannot be opened would count as failed.
  const create = (all: BrokerNodeOptions): BrokerNode => ports.disk.descriptors.waitingIfShort(() => new BrokerNode(ports, config, all))
  if (zookeeper === null) return create(options)
  const [{ observerFor }, withEnsemble] = await Promise.all([
    import('../metadata/zookeeper/quorum/for-node.ts'),
    withEnsembleDialer(ports, zookeeper),
  ])
  return create({ ...options, createObserver: (cluster) => observerFor(withEnsemble, config, zookeeper, cluster) })
}

/** The ensemble's cluster id. An empty ensemble gets `proposed`. */
export async function clusterIdOfEnsemble(ports: Ports, zookeeper: ZooKeeperConfig, proposed: string): Promise<string> {
  const [{ clusterIdFor }, withEnsemble] = await Promise.all([
    import('../metadata/zookeeper/quorum/for-node.ts'),
    withEnsembleDialer(ports, zookeeper),
  ])
  return clusterIdFor(withEnsemble, zookeeper, proposed)
}

/** A new broker id from the ensemble. */
export async function brokerIdOfEnsemble(ports: Ports, zookeeper: ZooKeeperConfig, request: BrokerIdRequest): Promise<GeneratedBrokerId> {
  const [{ brokerIdFor }, withEnsemble] = await Promise.all([
    import('../metadata/zookeeper/quorum/for-node.ts'),
    withEnsembleDialer(ports, zookeeper),
  ])
  return brokerIdFor(withEnsemble, zookeeper, request)
}
