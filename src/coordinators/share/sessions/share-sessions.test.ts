import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { closingEpoch, moveToEnd, openingEpoch, type ShareSession, ShareSessions } from './share-sessions.ts'

const partitionsOf = (indexes: readonly number[]) => indexes.map((partition) => ({ topicId: 'topic', partition }))
const indexesOf = (session: ShareSession): number[] => [...session.partitions.values()].map((it) => it.partition)

test('random requests keep the sessions equal to a model, and within both limits', () => {
  const [sessionsMax, partitionsMax] = [3, 8]
  const random = new Prng(42)
  const pick = (count: number): number => random.below(count)
  const sessions = new ShareSessions(sessionsMax, partitionsMax)
  const model = new Map<string, { epoch: number; partitions: Set<number> }>()
  const total = (): number => [...model.values()].reduce((sum, it) => sum + it.partitions.size, 0)
  const seen = new Set<number>()
  for (let step = 0; step < 5_000; step += 1) {
    const [groupId, memberId] = [`g${pick(2)}`, `m${pick(3)}`]
    const key = `${groupId} ${memberId}`
    const known = model.get(key)
    const epoch = [openingEpoch, closingEpoch, 99][pick(8)] ?? known?.epoch ?? 1
    const [added, forgotten] = [Array.from({ length: pick(4) }, () => pick(6)), Array.from({ length: pick(2) }, () => pick(6))]
    const request = { groupId, memberId, epoch, added: partitionsOf(added), forgotten: partitionsOf(forgotten) }
    const partitions = new Set([...(epoch === openingEpoch ? [] : (known?.partitions ?? [])), ...added])
    const fits = total() - (known?.partitions.size ?? 0) + partitions.size <= partitionsMax
    let expected: ErrorCode = ErrorCode.NONE
    if (epoch !== openingEpoch && known === undefined) expected = ErrorCode.SHARE_SESSION_NOT_FOUND
    else if (epoch === closingEpoch) model.delete(key)
    else if (epoch !== openingEpoch && epoch !== known?.epoch) expected = ErrorCode.INVALID_SHARE_SESSION_EPOCH
    else if (!fits || (known === undefined && model.size === sessionsMax)) expected = ErrorCode.SHARE_SESSION_LIMIT_REACHED
    else model.set(key, { epoch: epoch + 1, partitions: new Set([...partitions].filter((it) => epoch === 0 || !forgotten.includes(it))) })

    const result = epoch === openingEpoch ? sessions.open(request) : sessions.resume(request)
    if (typeof result !== 'number' && epoch === closingEpoch)
      assert.deepEqual([sessions.close(result), sessions.close(result)], [true, false])
    assert.equal(typeof result === 'number' ? result : ErrorCode.NONE, expected)
    const actual = sessions
      .all()
      .map((it) => [`${it.groupId} ${it.memberId}`, { epoch: it.epoch, partitions: new Set(indexesOf(it)) }] as const)
    assert.deepEqual(new Map(actual), model)
    assert.deepEqual([sessions.size, sessions.partitionCount], [model.size, total()])
    seen.add(expected)
  }
  assert.equal(seen.size, 4)
})

test('the epoch wraps to 1, a served partition goes last, and a replaced session cannot close its successor', () => {
  const sessions = new ShareSessions(1)
  const request = { groupId: 'g', memberId: 'm', epoch: openingEpoch, added: partitionsOf([0, 1, 2]), forgotten: [] }
  const [replaced, session] = [sessions.open(request), sessions.open(request)]
  assert.ok(typeof replaced !== 'number' && typeof session !== 'number')
  assert.deepEqual([sessions.close(replaced), sessions.isOpen(session)], [false, true])
  session.epoch = 2 ** 31 - 1
  sessions.resume({ ...request, epoch: session.epoch })
  assert.equal(session.epoch, 1)
  moveToEnd(session, [...session.partitions.values()][0] ?? assert.fail())
  assert.deepEqual(indexesOf(session), [1, 2, 0])
})
