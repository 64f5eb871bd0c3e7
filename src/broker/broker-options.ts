import type { OnBurst } from '../base/burst.ts'
import type { MetadataObserver, ObservedCluster } from '../quorum/metadata-observer.ts'
import type { QuorumEndpoint } from '../quorum/metadata-quorum.ts'
import type { LongAppendOptions } from './api/produce/long-appends.ts'

/** What a broker is given by whoever runs it, beside its ports and its configuration. */
export interface BrokerNodeOptions {
  /** The broker cannot go on (its last log directory has failed): the process should end. */
  readonly onFatal: (reason: string) => void
  /** How this broker of its cluster follows the metadata; without it as an observer of the KRaft quorum of the configuration. */
  readonly observe?: (cluster: ObservedCluster) => MetadataObserver
  /** Is told of each heartbeat, to stand in for the next (`membership/deputy.ts`). */
  readonly deputy?: { onHeartbeat(brokerEpoch: number, controller: QuorumEndpoint | null): void }
  readonly onBurst?: OnBurst
  readonly longAppends?: LongAppendOptions
  /** So many records of the metadata are decoded in one turn. */
  readonly metadataPerTurn?: number
  /** Files of partitions that are open at once. */
  readonly openFilesMax?: () => number
  /** What answers take together (`MemoryBudget`). */
  readonly answerBytesMax?: number
}
