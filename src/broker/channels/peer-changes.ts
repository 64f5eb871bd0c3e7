import type { Clock } from '../../base/ports.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import { PeerError } from '../../network/client/peer.ts'
import { apis } from '../../protocol/apis.ts'
import { changeReportField, changesRequestField } from '../../protocol/cluster-fields.ts'
import type { ChangeRecorder } from '../metadata/change-recorder.ts'
import type { ChangeReport, Gap } from '../metadata/change-report.ts'
import type { BrokerChannel } from './broker-channel.ts'

interface PeerChangesDeps {
  readonly clock: Clock
  readonly recentChanges: ChangeRecorder
  readonly openChannel: () => BrokerChannel
  /** The other unfenced brokers. */
  readonly peers: () => readonly NodeId[]
}

const timeoutMs: Millis = 1_000
const retryMs: Millis = 5_000

/**
 * Fills the gaps in a broker's recent changes from its peers, when somebody reads the timeline. A peer reports only what it has, and asks
 * nobody else. The broker keeps the result, and the timeline filters it by the reader's ACLs like the broker's own changes.
 */
export class PeerChanges {
  private readonly deps: PeerChangesDeps
  private round: Promise<void> | null = null
  private retryAt: Millis = -Infinity

  constructor(deps: PeerChangesDeps) {
    this.deps = deps
  }

  async ask(): Promise<void> {
    if (this.deps.clock.mono() >= this.retryAt) await (this.round ??= this.fillGaps().finally(() => (this.round = null)))
  }

  private async fillGaps(): Promise<void> {
    const { clock, recentChanges, openChannel, peers } = this.deps
    const channel = openChannel()
    try {
      const fill = async (gap: Gap): Promise<void> => {
        const areFinal = await Promise.all(peers().map((id) => this.fillFrom(channel, id, gap)))
        if (areFinal.length > 0 && areFinal.every(Boolean)) recentChanges.gaps.delete(gap)
        else this.retryAt = clock.mono() + retryMs
      }
      await Promise.all([...recentChanges.gaps].map(fill))
    } finally {
      channel.close()
    }
  }

  /** Returns false if the peer may know more later. Kafka sends no report. */
  private async fillFrom(channel: BrokerChannel, id: NodeId, gap: Gap): Promise<boolean> {
    const request = { includeClusterAuthorizedOperations: false, ...changesRequestField.write(gap) }
    try {
      const field = changeReportField.read(await channel.request(id, apis.describeCluster, request, { timeoutMs }))
      if (field === null) return true
      const report = JSON.parse(field.json.toString()) as ChangeReport | null
      if (report !== null) this.deps.recentChanges.onReport(gap, report)
      return report !== null
    } catch (error) {
      if (!(error instanceof PeerError)) throw error
      return false
    }
  }
}
