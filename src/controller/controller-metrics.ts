import { controllerFamilies, quorumFamilies } from '../base/metrics/families/controller.ts'
import { labels, type MetricWriter } from '../base/metrics/writer.ts'
import type { ControllerStatus } from '../metadata/quorum/controller-status.ts'
import { blockReasons } from './state/repair/plan-repairs.ts'
import { idleRepairStatus } from './state/repair/replica-repair.ts'

/** `status` is null if the controller is starting, stopping or stalled. */
export function writeControllerMetrics(writer: MetricWriter, status: ControllerStatus | null): void {
  const families = controllerFamilies
  writer.add(families.responsive, Number(status !== null))
  if (status === null) return
  const { cluster, counts } = status
  writer.add(families.active, Number(status.isActive))
  writer.add(families.offlinePartitions, cluster.offlinePartitions)
  writer.add(families.imbalancedPartitions, cluster.imbalancedPartitions)
  writer.add(families.topics, cluster.topics)
  writer.add(families.partitions, cluster.partitions)
  writer.add(families.activeBrokers, cluster.activeBrokers)
  writer.add(families.fencedBrokers, cluster.fencedBrokers)
  writer.add(families.brokersInMaintenance, cluster.brokersInMaintenance)
  writer.add(families.errors, status.errors)
  writer.add(families.appliedOffset, status.appliedOffset - 1)
  writer.add(families.appliedLagMs, status.appliedLagMs)
  writer.add(families.expiredSessions, counts.expiredSessions)
  writer.add(families.brokerExclusions, counts.brokerExclusions)
  for (const { broker, cause, subject, outcome, figureMs } of status.degradations ?? []) {
    const pairs = labels({ broker: String(broker), cause, subject, outcome })
    writer.add(families.degradedBroker, 1, pairs)
    writer.add(families.degradedBrokerLatency, figureMs / 1000, pairs)
  }
  writer.add(families.newActiveControllers, counts.newActiveControllers)
  writer.add(families.extendedFetchTimeout, (status.extendedTimeoutsMs?.fetch ?? 0) / 1000)
  writer.add(families.extendedSessionTimeout, (status.extendedTimeoutsMs?.session ?? 0) / 1000)
  writer.add(families.unreachableFailovers, status.unreachableFailovers)
  writer.add(families.ignoredZnodes, status.ignoredZnodes ?? 0)
  writer.add(families.uncleanElections, counts.uncleanElections)
  writer.add(families.partialElections, counts.partialElections)
  writer.add(families.lastUncleanElection, counts.lastUncleanElectionAt / 1000)
  writer.add(families.electionsFromElr, counts.electionsFromElr)
  writer.addDistribution(families.leaderElectionMs, counts.leaderElectionMs)
  writer.addDistribution(families.queueTimeMs, counts.queueTimeMs)
  writer.add(families.queueSize, status.waitingCommands)
  const { waiting, moving, completed, blocked } = status.repair ?? idleRepairStatus
  writer.add(families.repairsWaiting, waiting)
  writer.add(families.automaticMoves, moving)
  writer.add(families.automaticMovesCompleted, completed)
  for (const reason of blockReasons)
    writer.add(families.repairsBlocked, blocked.find((it) => it.reason === reason)?.partitions ?? 0, labels({ reason }))
  writeQuorumMetrics(writer, status)
}

function writeQuorumMetrics(writer: MetricWriter, { quorum, counts }: ControllerStatus): void {
  const families = quorumFamilies
  writer.add(families.state, 1, labels({ current_state: quorum.role }))
  writer.add(families.leader, quorum.leaderId)
  writer.add(families.epoch, quorum.epoch)
  writer.add(families.highWatermark, quorum.highWatermark)
  writer.add(families.logEndOffset, quorum.logEndOffset)
  if (quorum.store === 'kraft') writer.add(families.voters, quorum.voters.length)
  writer.add(families.awaitsVoters, Number(quorum.awaitsVoters))
  writer.add(families.commitLatencyAvg, counts.commitLatencyMs.average)
  writer.add(families.commitLatencyMax, counts.commitLatencyMs.max)
  writer.add(families.electionLatencyAvg, counts.electionLatencyMs.average)
  writer.add(families.electionLatencyMax, counts.electionLatencyMs.max)
  writer.add(families.appendRate, counts.appendedRecords.sumPerSecond)
  writer.add(families.fetchRate, counts.fetchedRecords.sumPerSecond)
}
