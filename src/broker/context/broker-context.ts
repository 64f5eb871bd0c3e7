import type { ContainedErrors } from '../../base/containment.ts'
import type { Ports } from '../../base/ports.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { DirectoryIdentity, LogDirectory } from '../../log/log-directory.ts'
import type { OpenFiles } from '../../log/open-files.ts'
import type { Histogram } from '../../base/metrics/histogram.ts'
import type { BrokerLinks } from '../channels/broker-channel.ts'
import type { ClusterClock } from '../channels/cluster-clock.ts'
import type { RetentionAgreement } from '../retention/retention-agreement.ts'
import type { BrokerOptions } from './broker-options.ts'
import type { ChangeRecorder } from '../metadata/change-recorder.ts'
import type { MetadataView } from '../metadata/metadata-view.ts'
import type { BrokerTraffic } from './traffic.ts'
import type { TopicSettingsCache } from '../metadata/topic-settings.ts'
import type { WakeQueue } from '../scheduling/wake-queue.ts'
import type { ClientStateLimits } from '../client-state/client-state-limits.ts'
import type { AuditTrail } from '../../network/server/audit/audit-trail.ts'
import type { PeerChanges } from '../channels/peer-changes.ts'

/** The state that the parts of one broker share. A part picks the members that it uses. */
export interface BrokerContext {
  readonly ports: Ports & { readonly containedErrors: ContainedErrors }
  /** The static configuration. `view.config` includes dynamic changes. */
  readonly config: ServerConfig
  readonly options: BrokerOptions
  readonly identity: DirectoryIdentity
  /** The entries of `log.dirs` that could be opened. */
  readonly directories: readonly LogDirectory[]
  readonly files: OpenFiles
  readonly view: MetadataView
  readonly links: BrokerLinks
  readonly clusterClock: ClusterClock
  readonly retention: RetentionAgreement
  readonly recentChanges: ChangeRecorder
  readonly peerChanges: PeerChanges
  readonly audit: AuditTrail
  readonly settings: TopicSettingsCache
  readonly wakeQueue: WakeQueue
  readonly clientState: ClientStateLimits
  readonly traffic: BrokerTraffic
  /** The durations of log flushes. */
  readonly flushTimes: Histogram
}
