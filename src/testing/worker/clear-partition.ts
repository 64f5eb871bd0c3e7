import type { Millis, TopicPartition } from '../../base/units.ts'
import type { ClusterHost } from '../host/cluster-host.ts'
import { ClusterView } from './cluster-view.ts'
import { type Deadline, Pending } from './deadline.ts'
import type { FetchPositions } from './fetch-positions.ts'

/** The longest wait for connected consumers to reach the end of the log. */
const catchUpMsMax: Millis = 1_000

/**
 * Moves the log start offset to the log end, as DeleteRecords does. That API refuses compacted topics, so this calls the leader directly.
 * Consumers catch up first: one that is behind would reset its offset, and with `latest` could skip the records of the next test.
 */
export async function clearPartition(host: ClusterHost, fetches: FetchPositions, at: TopicPartition, deadline: Deadline): Promise<void> {
  const { clock } = host.clientPorts
  const catchUpUntil = clock.mono() + Math.min(catchUpMsMax, deadline.remainingMs / 2)
  let end = Infinity
  await deadline.until(() => {
    const view = new ClusterView(host)
    const leader = view.leaderReplica(at)
    if (leader instanceof Pending) return leader
    const { log, replica } = leader
    // Later records stay, and the log of a new leader may be shorter.
    end = Math.min(end, log.logEndOffset)
    if (replica.highWatermark < end) return view.pending(at, 'its last records are not replicated')
    const isBeingRead = fetches.of(at).some(({ offset }) => offset >= log.logStartOffset && offset < end)
    if (isBeingRead && clock.mono() < catchUpUntil) return view.pending(at, 'a consumer is reading it')
    leader.moveLogStart(end)
    return replica.lowWatermark >= end ? undefined : view.pending(at, 'a follower has not deleted its records')
  })
}
