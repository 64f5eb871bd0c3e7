import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Millis, NodeId } from '../../base/units.ts'
import type { QuorumReplica } from '../quorum.ts'
import { voterState } from './voter-state.ts'

/** A replica that was caught up at its last fetch. */
function replica(id: NodeId, agoMs: Millis | null): QuorumReplica {
  const progress = { logEndOffset: null, lag: null, lastFetchAgoMs: agoMs, lastCaughtUpAgoMs: agoMs }
  return { id, directoryId: null, ...progress, isCaughtUp: agoMs !== null && agoMs <= 3_000, endpoints: [] }
}

const replacedBy = (voter: QuorumReplica, ...observers: QuorumReplica[]) =>
  voterState({ replacedVoters: [voter.id], observers }, voter).replacedBy

test('a voter is replaced by an observer that has its id and has fetched since', () => {
  assert.equal(replacedBy(replica(1, 1_000), replica(1, 100)), 'observer')
  assert.equal(replacedBy(replica(1, null), replica(1, 100)), 'observer')
  assert.equal(replacedBy(replica(1, 1_000), replica(1, 2_900), replica(1, 100)), 'observer')
})

test('a disk that was a voter a moment ago does not hide a second cluster', () => {
  assert.equal(replacedBy(replica(1, 1_000), replica(1, 2_900)), 'stranger')
})

test('an observer that has stopped, or has another id, does not hide a second cluster', () => {
  assert.equal(replacedBy(replica(1, 9_000), replica(1, 4_000), replica(4, 100)), 'stranger')
})
