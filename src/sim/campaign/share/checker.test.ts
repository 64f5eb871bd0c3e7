import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Violation } from '../../violation.ts'
import { checkShareHistory, type DeadLetterRecord, type Delivery } from './checker.ts'

const record = { partition: 0, offset: 0, value: 'v' }

/** A delivery at time `at`, and its confirmed acknowledgement 10 ms later. */
function delivery(at: number, deliveryCount: number, type: 'accept' | 'release' | 'reject' | null, epoch = 0): Delivery {
  const exchange = (sentAt: number) => ({ sentAt, receivedAt: sentAt + 2, firstEpoch: epoch, lastEpoch: epoch })
  const outcome = type === null ? null : { type, sentAt: at + 10, confirmed: exchange(at + 10) }
  return {
    ...record,
    ...exchange(at),
    consumer: `at ${at}`,
    deliveryCount,
    session: { aliveAt: Infinity },
    lockedUntil: at + 1_000,
    outcome,
  }
}

function violatedRule(deliveries: Delivery[], deadLetters: DeadLetterRecord[] = []): string | null {
  try {
    checkShareHistory({ records: [record], deliveries, deadLetters, deliveryCountLimit: 3 })
    return null
  } catch (error) {
    assert.ok(error instanceof Violation)
    return error.rule
  }
}

test('a record may be delivered again after a release, a lock expiry, a closed session or a leader change', () => {
  assert.equal(violatedRule([delivery(0, 1, 'release'), delivery(20, 2, 'accept')]), null)
  assert.equal(violatedRule([delivery(0, 1, null), delivery(1_000, 2, 'accept')]), null)
  assert.equal(violatedRule([{ ...delivery(0, 1, null), session: { aliveAt: 10 } }, delivery(20, 2, 'accept')]), null)
  assert.equal(violatedRule([delivery(0, 1, null), delivery(20, 1, 'reject', 1)], [{ ...record, deliveryCount: 1 }]), null)
})

test("only a worker's attempt repeats, after its lock may have ended and unless it has failed", () => {
  const workerLock = { mayEndAt: 100, grantedAt: 0 }
  const held = { ...delivery(0, 1, null), lockedUntil: 0 }
  assert.equal(violatedRule([{ ...held, workerLock }, delivery(200, 1, 'accept')]), null)
  assert.equal(violatedRule([held, delivery(200, 1, 'accept')]), 'Q-2')
  assert.equal(violatedRule([{ ...held, workerLock }, delivery(50, 1, 'accept')]), 'Q-2')
  assert.equal(violatedRule([{ ...delivery(0, 1, 'release'), workerLock }, delivery(200, 1, 'accept')]), 'Q-2')
})

test('each rule catches its anomaly', () => {
  assert.equal(violatedRule([]), 'Q-1')
  assert.equal(violatedRule([delivery(0, 1, 'release')]), 'Q-1')
  assert.equal(violatedRule([delivery(0, 1, null), delivery(500, 2, 'accept')]), 'Q-2')
  assert.equal(violatedRule([delivery(0, 1, 'accept'), delivery(20, 2, 'accept')]), 'Q-3')
  assert.equal(violatedRule([delivery(0, 1, 'accept'), delivery(5, 1, null, 1)]), 'Q-3')
  assert.equal(violatedRule([delivery(0, 1, 'reject')]), 'Q-4')
  assert.equal(violatedRule([delivery(0, 1, 'release')], [{ ...record, deliveryCount: 1 }]), 'Q-4')
  assert.equal(violatedRule([delivery(0, 4, 'accept')]), 'Q-5')
  assert.equal(violatedRule([{ ...delivery(0, 1, 'accept'), value: 'other' }]), 'Q-5')
})
