import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fitsThrottleLists, ownEntries, removalSteps, type Throttle, throttleFor, type ThrottleList } from './throttle-changes.ts'

const copy = { topic: 'a', partition: 7, from: [1], to: [2] }
const running = [1, 2]

function text(steps: Throttle['steps']): string[] {
  return steps
    .flat()
    .flatMap(({ name, changes }) =>
      changes.map((it) => `${name} ${it.operation} ${it.name.replace('.replication.throttled', '')} ${it.value}`),
    )
}

test("entries are written before rates, and the operator's rate is kept", () => {
  const throttle = throttleFor([copy], 1000, { lists: [], rates: [{ broker: 1, side: 'leader', bytesPerSecond: 9 }], running })
  assert.deepEqual(text(throttle.steps), [
    'a append leader.replicas 07:1',
    'a append follower.replicas 07:2,02147483647:2',
    '2 set follower.rate 1000',
  ])
  assert.deepEqual(throttle.keptRates, [1])
})

test('a second throttle changes the rate of the first', () => {
  const lists: ThrottleList[] = [{ topic: 'a', side: 'follower', items: ['07:2', '02147483647:2'] }]
  const { steps } = throttleFor([copy], 5, { lists, rates: [{ broker: 2, side: 'follower', bytesPerSecond: 9 }], running })
  assert.ok(text(steps).includes('2 set follower.rate 5'))
})

test("rates are removed before entries, and the operator's entries stay", () => {
  const lists: ThrottleList[] = [
    { topic: 'a', side: 'leader', items: ['0:1', '7:1', '00:1', '07:1'] },
    { topic: 'a', side: 'follower', items: ['07:2', '02147483647:2'] },
  ]
  assert.deepEqual(text(removalSteps(lists, ownEntries(lists), [], running)), [
    '2 delete follower.rate undefined',
    'a subtract leader.replicas 00:1,07:1',
    'a delete follower.replicas undefined',
  ])
})

test('a change of the preferred leader needs no throttle', () => {
  assert.deepEqual(text(throttleFor([{ ...copy, from: [1, 2], to: [2, 1] }], 1, { lists: [], rates: [], running }).steps), [])
})

test('a throttle that cannot be recorded is refused', () => {
  const lists: ThrottleList[] = [{ topic: 'a', side: 'leader', items: ['*'] }]
  assert.throws(() => throttleFor([copy], 1, { lists, rates: [], running }), /leader.replication.throttled.replicas=\*/)
  const copies = Array.from({ length: 5000 }, (_, partition) => ({ ...copy, partition }))
  assert.throws(() => throttleFor(copies, 1, { lists: [], rates: [], running }), /would exceed 32767 bytes/)
  assert.deepEqual([fitsThrottleLists(copies, []), fitsThrottleLists(copies.slice(2000), [])], [false, true])
  assert.equal(throttleFor([copy], 1, { lists: [], rates: [], running }, copies).entries.length, 4, 'later waves take no space')
})
