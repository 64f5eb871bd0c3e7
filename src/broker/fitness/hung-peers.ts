import type { Clock } from '../../base/ports.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import type { NodeFinding } from '../../protocol/health-fields.ts'
import { describeHungDirectory, type HungDirectory } from '../../protocol/hung-directory.ts'

/** A watchdog repeats its report every second, until its broker resumes or exits. */
const reportLifetimeMs: Millis = 5_000

/** The hung directories that other brokers' watchdogs have reported. A hung broker cannot respond to `health`, so its peers do. */
export class HungPeers {
  private readonly clock: Clock
  private readonly clusterId: string
  private readonly isFenced: (id: NodeId) => boolean
  private readonly latest = new Map<NodeId, { readonly report: HungDirectory; readonly expiresAt: Millis }>()

  /** `isFenced` is false for a broker that is not registered, which bounds the number of reports. */
  constructor(clock: Clock, clusterId: string, isFenced: (id: NodeId) => boolean) {
    this.clock = clock
    this.clusterId = clusterId
    this.isFenced = isFenced
  }

  onReport(report: HungDirectory): void {
    if (report.clusterId !== this.clusterId || !this.isFenced(report.nodeId)) return
    this.latest.set(report.nodeId, { report, expiresAt: this.clock.mono() + reportLifetimeMs })
  }

  findings(): readonly NodeFinding[] {
    for (const [id, { expiresAt }] of this.latest) if (this.clock.mono() >= expiresAt || !this.isFenced(id)) this.latest.delete(id)
    return [...this.latest].map(([id, { report }]) => ({
      kind: 'directory-hung',
      message: describeHungDirectory(report),
      nodes: [id],
      partitions: [],
      isWarning: false,
    }))
  }
}
