import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type LogSample, writeRates } from './write-rates.ts'

function sample(at: number, offsets: Record<string, number>, sizes: Record<string, number>): LogSample {
  return { at, offsets: new Map(Object.entries(offsets)), sizes: new Map(Object.entries(sizes)) }
}

test('rates are the growth of offsets and sizes per second', () => {
  const earlier = sample(1000, { 'a-0': 10, 'a-1': 0 }, { 'a-0': 100, 'a-1': 0 })
  const later = sample(3000, { 'a-0': 30, 'a-1': 4 }, { 'a-0': 300, 'a-1': 40 })
  assert.deepEqual(writeRates(earlier, later), { recordsIn: 12, bytesIn: 120 })
})

test('a new leadership, a deleted segment and a recreated topic add nothing', () => {
  const earlier = sample(0, { 'a-0': 10, 'b-0': 500 }, { 'a-0': 9000, 'b-0': 5000 })
  const later = sample(1000, { 'a-0': 12, 'a-1': 1e9, 'b-0': 0 }, { 'a-0': 200, 'a-1': 1e12, 'b-0': 0 })
  assert.deepEqual(writeRates(earlier, later), { recordsIn: 2, bytesIn: 0 })
})
