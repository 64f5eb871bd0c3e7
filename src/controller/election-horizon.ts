import type { Millis } from '../base/units.ts'
import type { QuorumDescription } from '../metadata/quorum/raft-node-options.ts'
import { electionHorizonField } from '../protocol/election-horizon.ts'
import type { Tagged } from '../protocol/schema.ts'

const int32Max = 0x7fff_ffff

/**
 * Limits the read lease that a heartbeat response grants (decision 0012). A voter supports no election for a fetch timeout after its last
 * fetch, but a leader that is cut off resigns later than that.
 */
export function withElectionHorizon<R extends Tagged>(response: R, quorum: QuorumDescription | null, fetchTimeoutMs: Millis): R {
  if (quorum === null || quorum.voters.length < 2) return response
  // The leader's own time is the present.
  const times = quorum.voters.map((it) => it.lastFetchAt).sort((a, b) => b - a)
  const silentMs = (times[0] ?? 0) - (times[Math.floor(times.length / 2)] ?? 0)
  return { ...response, ...electionHorizonField.write({ inMs: Math.max(-int32Max, fetchTimeoutMs - silentMs) }, response) }
}
