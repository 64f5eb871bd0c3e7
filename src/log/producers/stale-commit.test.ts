// Commit markers of transaction protocol 1, from a coordinator that may have lost the producer's later transactions.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { readBatchHeader } from '../../protocol/records/batch-header.ts'
import { endTransactionBatch, transactionNumberModulus } from '../../protocol/records/control-batches.ts'
import { producerAppendOf } from './producer-append.ts'
import { decodeProducers, encodeProducers } from './producer-snapshots.ts'
import { ProducerState } from './producer-state.ts'

const now = 1_700_000_000_000
const producer = { producerId: 9, producerEpoch: 3 }
const data = (producerEpoch = 3): Buffer =>
  buildBatch({ ...producer, producerEpoch, baseSequence: 0, isTransactional: true, timestamp: now }, [{ value: Buffer.from('v') }])
const commit = (transactionNumber?: number, producerEpoch = 3): Buffer =>
  endTransactionBatch({ ...producer, producerEpoch, coordinatorEpoch: 0, committed: true, transactionNumber }, now)
const abort = endTransactionBatch({ ...producer, coordinatorEpoch: 0, committed: false }, now)
const appendOf = (batch: Buffer, offset: number) => producerAppendOf(readBatchHeader(batch, 0), batch, offset) ?? assert.fail('no producer')

function verdictAfter(steps: readonly (Buffer | 'snapshot')[], lowestNumber: number): string {
  const state = new ProducerState(Infinity)
  for (const [offset, step] of steps.entries()) {
    if (step === 'snapshot') state.load(decodeProducers(encodeProducers(state.list())), offset, now)
    else state.apply(appendOf(step, offset))
  }
  const origin = { kind: 'coordinator', transactionVersion: 0, lowestNumber } as const
  return state.check(appendOf(commit(lowestNumber), steps.length), state.entry(producer.producerId), origin).kind
}

const cases: Record<string, readonly [steps: readonly (Buffer | 'snapshot')[], lowestNumber: number, verdict: string]> = {
  "the producer's first transaction": [[data()], 10, 'accept'],
  'a first transaction from a snapshot': [[data(), 'snapshot'], 10, 'accept'],
  'the first transaction of an epoch': [[data(2), commit(undefined, 2), data()], 10, 'accept'],
  'a transaction after an earlier commit and an abort': [[data(), commit(9), data(), abort, data()], 10, 'accept'],
  'a partition without an open transaction': [[data(), commit(10)], 10, 'accept'],
  'an earlier number that has wrapped': [[commit(transactionNumberModulus - 1), data()], transactionNumberModulus + 2, 'accept'],
  'the next transaction': [[data(), commit(10), data()], 10, 'refuse'],
  'a transaction after its own commit and an abort': [[data(), commit(10), data(), abort, data()], 10, 'refuse'],
  'a later number that has wrapped': [[commit(transactionNumberModulus + 2), data()], transactionNumberModulus - 1, 'refuse'],
  'a transaction after a commit without a number': [[commit(), data()], 10, 'refuse'],
  'a transaction after a commit that only a snapshot knows': [[commit(10), 'snapshot', data()], 10, 'refuse'],
}

for (const [name, [steps, lowestNumber, verdict]] of Object.entries(cases))
  test(`${verdict} the marker for ${name}`, () => assert.equal(verdictAfter(steps, lowestNumber), verdict))
