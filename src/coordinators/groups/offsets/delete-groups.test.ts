import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import { endTransaction, offsetKey, OffsetsHarness, offsetValue } from './fixture.test.ts'

function remove(harness: OffsetsHarness, ...groupsNames: readonly string[]): readonly (readonly [string, number])[] {
  return harness.call('deleteGroups', { groupsNames }).results.map(({ groupId, errorCode }) => [groupId, errorCode])
}

describe('DeleteGroups', () => {
  test('deletes a group with its committed and pending offsets in one batch', () => {
    const harness = new OffsetsHarness()
    harness.commit('g', 'orders', [0, 1], 5)
    harness.commit('h', 'orders', [0], 5)
    for (const partition of [1, 2]) {
      harness.replay({
        type: 'pendingOffset',
        producerId: 7,
        producerEpoch: 0,
        key: offsetKey('g', 'orders', partition),
        value: offsetValue(9),
      })
    }
    assert.deepEqual(remove(harness, 'g'), [['g', 0]])
    assert.deepEqual(harness.writtenKeys, ['-g/orders/0', '-g/orders/1', '-g/orders/2', '-groupMetadata:g'])
    harness.replay(endTransaction(true))
    assert.deepEqual(
      [harness.state.groups.has('g'), harness.state.offsets.hasGroup('g'), harness.state.groups.has('h')],
      [false, false, true],
    )
    assert.deepEqual(remove(harness, 'g'), [['g', ErrorCode.GROUP_ID_NOT_FOUND]])
  })

  test('returns an error code per group, and deletes a group that is named twice once', () => {
    const harness = new OffsetsHarness()
    harness.group('busy', {})
    harness.commit('g', 'orders', [0], 5)
    assert.deepEqual(remove(harness, 'busy', '', 'g', 'nobody', 'g'), [
      ['busy', ErrorCode.NON_EMPTY_GROUP],
      ['', ErrorCode.GROUP_ID_NOT_FOUND],
      ['g', 0],
      ['nobody', ErrorCode.GROUP_ID_NOT_FOUND],
    ])
    assert.deepEqual(harness.writtenKeys, ['-g/orders/0', '-groupMetadata:g'])
  })

  test('deletes the group with the empty id like any other', () => {
    const harness = new OffsetsHarness()
    harness.commit('', 'orders', [0], 5)
    assert.deepEqual(remove(harness, ''), [['', 0]])
    assert.equal(harness.state.groups.size, 0)
  })

  test('leaves a group intact if its tombstones do not fit in the batch', () => {
    const harness = new OffsetsHarness({ recordBatchBytesMax: 800 })
    const some = [0, 1, 2, 3, 4, 5, 6, 7]
    for (const name of ['a', 'b', 'c']) for (const topic of ['orders', 'clicks']) harness.commit(name, topic, some, 5)
    const { results } = harness.call('deleteGroups', { groupsNames: ['a', 'b', 'c'] })
    assert.deepEqual(
      results.map((it) => it.errorCode),
      [0, ErrorCode.UNKNOWN_SERVER_ERROR, ErrorCode.UNKNOWN_SERVER_ERROR],
    )
    assert.equal(results[0]?.errorMessage, undefined)
    assert.match(results[1]?.errorMessage ?? '', /raise max\.message\.bytes/)
    assert.equal(harness.state.offsets.size, 32)
    assert.deepEqual(remove(harness, 'b'), [['b', 0]])
  })
})
