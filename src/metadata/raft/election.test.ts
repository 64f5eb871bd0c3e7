import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Fixture, voteRequest } from './fixture.test.ts'

/** Grants every pre-vote. Returns the time from the first one to the candidacy. */
function deferralMs(node: Fixture): number {
  let since: number | null = null
  for (;;) {
    while (node.raft.role !== 'prospective') node.wake(Infinity)
    since ??= node.now
    const { epoch } = node.raft
    node.respond(2, 'vote', { granted: true })
    if (node.raft.epoch > epoch) return node.now - since
  }
}

function leadWithoutFetches(node: Fixture): void {
  node.persist()
  node.respond(2, 'vote', { granted: true })
  while (node.raft.role === 'leader') node.wake(Infinity)
}

test('a leader that no voter reached defers its candidacy for a growing time, until a request reaches it', () => {
  const node = new Fixture()
  for (const seconds of [0, 1, 2, 4, 4]) {
    assert.equal(Math.floor(deferralMs(node) / 1000), seconds)
    leadWithoutFetches(node)
  }
  node.request(voteRequest({ epoch: node.raft.epoch, preVote: true }))
  assert.equal(deferralMs(node), 0)
})
