import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Histogram } from './histogram.ts'
import { MovingRate } from './moving-rate.ts'

test('a quantile overstates a duration by at most a quarter', () => {
  for (let ms = 1 / 64; ms < 3_600_000; ms *= 1.07) {
    const histogram = new Histogram()
    histogram.record(ms, 0)
    const [bound = 0] = histogram.quantiles([0.5], 0)
    assert.ok(bound >= ms && bound <= ms * 1.25, `${ms} ms reads as ${bound}`)
  }
})

test('quantiles separate rare slow samples, also across merged histograms', () => {
  const [fast, slow] = [new Histogram(), new Histogram()]
  for (let at = 0; at < 98; at += 1) fast.record(at < 50 ? 0 : 0.99, 0)
  slow.record(127, 0)
  slow.record(Infinity, 0)
  const merged = Histogram.merge([fast, slow], 0)
  assert.equal(merged.count, 100)
  assert.deepEqual(merged.quantiles([0.5, 0.98, 0.99, 1], 0), [0, 1, 128, 2 ** 22])
})

test('a sample leaves the quantiles within two minutes, but stays in the count', () => {
  const histogram = new Histogram()
  histogram.record(127, 0)
  histogram.record(0.99, 61_000)
  assert.deepEqual(histogram.quantiles([1], 119_000), [128])
  assert.deepEqual(histogram.quantiles([1], 120_000), [1])
  assert.deepEqual(histogram.quantiles([1], 600_000), [0])
  assert.equal(histogram.count, 2)
})

test('a moving rate follows a steady counter from the start, and decays by 1/e per window', () => {
  const rate = new MovingRate(900_000, 0)
  assert.equal(rate.read(0, 0), 0)
  for (const now of [10, 5_000, 60_000, 36_000_000]) assert.equal(Math.round(rate.read(now, now)), 1000)
  assert.equal(Math.round(rate.read(36_000_000, 36_900_000)), 368)
})
