import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Wave } from './wave.ts'

const limits = { movesMax: 5, movesPerBrokerMax: 3, bytesPerBrokerMax: 100 }
const move = (source: number, target: number, bytes = 1) => ({ source, targets: [target], bytes })

test('a wave bounds the moves per sender, per receiver and in total', () => {
  const wave = new Wave([move(1, 2), move(1, 2), move(1, 2)], limits)
  const offers = [move(1, 3), move(3, 2), move(2, 1), move(3, 4), move(5, 6), { source: 1, targets: [], bytes: 0 }]
  assert.deepEqual(
    offers.map((it) => wave.admit(it)),
    [false, false, true, true, false, true],
  )
})

test('a move above the byte limit starts on an idle broker, and later moves do not overtake it on a busy one', () => {
  assert.ok(new Wave([], limits).admit(move(1, 2, 1000)))
  const wave = new Wave([move(1, 2), move(1, 2)], limits)
  assert.deepEqual([wave.admit(move(1, 2, 1000)), wave.admit(move(1, 2))], [false, false])
})
