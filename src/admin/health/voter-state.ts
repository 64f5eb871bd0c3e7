import type { QuorumDescription, QuorumReplica } from '../quorum.ts'
import type { VoterState } from './cluster-state.ts'

export function voterState(
  { replacedVoters = [], observers }: Pick<QuorumDescription, 'replacedVoters' | 'observers'>,
  voter: QuorumReplica,
): VoterState {
  const { id, isCaughtUp, lastCaughtUpAgoMs } = voter
  if (!replacedVoters.includes(id)) return { id, isCaughtUp, lastCaughtUpAgoMs }
  const replacedBy = observers.some((it) => it.isCaughtUp && isSuccessor(it, voter)) ? 'observer' : 'stranger'
  return { id, isCaughtUp: false, lastCaughtUpAgoMs, replacedBy }
}

/** The leader also lists a node's earlier disks as observers, after their removal from the voters. Those fetched before the voter did. */
function isSuccessor(observer: QuorumReplica, voter: QuorumReplica): boolean {
  return observer.id === voter.id && (observer.lastFetchAgoMs ?? Infinity) < (voter.lastFetchAgoMs ?? Infinity)
}
