import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Claim, isInLineage } from '../../../log/remote/lineage.ts'
import { ownershipOf } from '../../../metadata/bucket-ownership.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { OwnershipStep } from '../../../protocol/messages/bucket-ownership.ts'
import { TestController } from '../fixture.test.ts'

function claimed() {
  const controller = new TestController()
  const run = (step: OwnershipStep, subject = '', listed: readonly Claim[] = []) => {
    assert.equal(controller.call('updateBucketOwnership', { step, subject, listed }).errorCode, ErrorCode.NONE)
    return ownershipOf(controller.follower)
  }
  const begin = (token: string) => run('begin', token).pending.at(-1) ?? assert.fail('no claim')
  const first = begin('first')
  run('confirm', 'first', [first])
  return { run, begin, first, rival: { ...first, sequence: 2, token: 'rival' } }
}

test('concurrent and repeated claims of one cluster are no conflict', () => {
  const { run, begin } = claimed()
  const listed = [begin('a'), begin('b'), begin('b')]
  run('confirm', 'b', listed)
  const { sequence, rival, pending } = run('confirm', 'a', listed)
  assert.deepEqual([sequence, rival, pending], [3, '', []])
})

test('a claim is not confirmed until a rival of the same number withdraws', () => {
  const { run, begin, rival } = claimed()
  const own = begin('own')
  const refused = run('confirm', 'own', [own, rival])
  assert.deepEqual([refused.rival, isInLineage(refused, own)], [rival.branch, false])
  const confirmed = run('confirm', 'own', [own])
  assert.deepEqual([confirmed.rival, isInLineage(confirmed, own)], ['', true])
})

for (const step of ['take-over', 'branch'] as const) {
  test(`the step ${step} can be repeated, and never adopts the later numbers of the old branch`, () => {
    const { run, begin, first, rival } = claimed()
    const listed = step === 'branch' ? [] : [rival]
    assert.deepEqual(run(step, first.branch, listed), run(step, first.branch, listed))
    const after = run('confirm', 'b', [...listed, begin('a'), begin('b')])
    assert.deepEqual([after.sequence, isInLineage(after, first), isInLineage(after, rival)], [2, true, false])
  })
}

test('the loss of the claims keeps the history of a known rival', () => {
  const { run, begin, first, rival } = claimed()
  run('check', '', [rival])
  run('branch', first.branch)
  assert.deepEqual(run('confirm', 'a', [begin('a')]).kept, [{ branch: rival.branch }])
})

test("a broker's stored claim is ignored unless the metadata was recovered", () => {
  const { run } = claimed()
  assert.equal(run('adopt', JSON.stringify({ ...run('check'), sequence: 9 })).sequence, 1)
})

test('an unknown step and an oversized token are refused', () => {
  for (const step of ['other', 'begin']) {
    const { errorCode } = new TestController().call('updateBucketOwnership', { step, subject: 'x'.repeat(32_700), listed: [] })
    assert.equal(errorCode, ErrorCode.INVALID_REQUEST)
  }
})
