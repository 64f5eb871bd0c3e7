import assert from 'node:assert/strict'
import { test } from 'node:test'
import { chooseGateway } from './gateway-choice.ts'

const refresh = { self: 1, unfenced: [1, 2, 3], leaders: [1, 2, 3], unreachable: [], isStarting: false, isRepeated: true }

test('a producer keeps its gateway, and learns of all brokers', () => {
  assert.deepEqual(chooseGateway(refresh), { gateway: 1, listed: [1, 2, 3] })
})

test('a fenced broker names a leader, if possible one that it can reach', () => {
  const fenced = { ...refresh, unfenced: [2, 3], leaders: [2, 3] }
  assert.deepEqual(chooseGateway({ ...fenced, unreachable: [2] }), { gateway: 3, listed: [2, 3] })
  assert.equal(chooseGateway({ ...fenced, unreachable: [2, 3] }).gateway, 2)
})

test('a gateway that cannot reach a leader names that one, and no longer lists itself', () => {
  assert.deepEqual(chooseGateway({ ...refresh, unreachable: [3] }), { gateway: 3, listed: [2, 3] })
})

test("a new client's second broker is a reachable one", () => {
  assert.deepEqual(chooseGateway({ ...refresh, isStarting: true, isRepeated: false, unreachable: [2] }), { gateway: 1, listed: [1, 3] })
})
