import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IsolationState, type Observation, type PeerObservation, recoveryMs } from './isolation-state.ts'

type Contacts = readonly PeerObservation['contact'][]

/** Broker 1 observes brokers 2, 3, … for `ms`. By default every broker is a voter. */
function observe(state: IsolationState, ms: number, contacts: Contacts, changes: Partial<Observation> = {}) {
  const peers = contacts.map((contact, at) => ({ id: at + 2, isFenced: false, contact, fencedAtOffset: null }))
  const quorum = { otherVoters: peers.map((it) => it.id), majority: Math.floor((peers.length + 1) / 2) + 1 }
  for (let at = 0; at < ms; at += 100)
    state.observe({ elapsedMs: 100, hasSession: false, metadataOffset: 10, peers, quorum, splitsIsr: () => true, ...changes })
  return state.cause?.kind ?? null
}

const reports = (fencedAtOffset: number) => ({ peers: [{ id: 2, isFenced: false, contact: 'responded', fencedAtOffset } as const] })

for (const [name, contacts, changes, expected] of [
  ['a broker with a session', ['none', 'none'], { hasSession: true }, null],
  ['a lone broker', [], { quorum: null }, null],
  ['a minority that shares no ISR', ['none', 'none'], { splitsIsr: () => false }, null],
  ['a voter with one exited and one unreachable peer', ['exited', 'none'], {}, null],
  ['half of four voters', ['responded', 'none', 'none'], {}, null],
  ['half of four brokers over ZooKeeper', ['responded', 'none', 'none'], { quorum: null }, 'minority'],
  ['one of two brokers with a dedicated controller', ['none'], { quorum: { otherVoters: [9], majority: 1 } }, 'minority'],
  ['a broker whose peers only accept connections', ['connected', 'connected'], {}, 'minority'],
  ['a broker that older metadata shows as fenced', [], reports(9), null],
  ['a broker that newer metadata shows as fenced', [], reports(11), 'fenced'],
] as const) {
  test(`${name} ${expected === null ? 'keeps serving' : 'is isolated'}`, () => {
    assert.equal(observe(new IsolationState(), 10_000, contacts, changes), expected)
  })
}

test('isolation ends at once with a session, and otherwise after a time without a cause', () => {
  const state = new IsolationState()
  assert.equal(observe(state, 10_000, ['none', 'none']), 'minority')
  assert.equal(observe(state, recoveryMs - 100, ['responded', 'none']), 'minority')
  assert.equal(observe(state, 100, ['responded', 'none']), null)
  assert.equal(observe(state, 1_000, ['none', 'none']), 'minority')
  assert.equal(observe(state, 100, ['none', 'none'], { hasSession: true }), null)
})
