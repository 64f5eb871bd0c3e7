import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EndOffsetSamples, samplesMax } from './end-offset-samples.ts'

function samplesOf(...observations: (readonly [offset: number, at: number])[]): EndOffsetSamples {
  const samples = new EndOffsetSamples()
  for (const [offset, at] of observations) samples.record(offset, at)
  return samples
}

test('the age of a record is interpolated between the samples around it', () => {
  const samples = samplesOf([0, 0], [100, 10_000])
  assert.equal(samples.ageOf(49, 10_000), 5_000)
  assert.equal(samples.ageOf(100, 20_000), 0)
})

test('an idle period does not count towards the age of the next record', () => {
  assert.equal(samplesOf([5, 0], [5, 3_600_000], [7, 3_610_000]).ageOf(5, 3_610_000), 5_000)
})

test('a record from before the first sample is at least as old as that sample', () => {
  assert.equal(samplesOf([100, 1_000], [200, 2_000]).ageOf(3, 9_000), 8_000)
})

test('truncation removes the samples above the new end', () => {
  const samples = samplesOf([10, 0], [50, 1_000], [20, 2_000])
  assert.equal(samples.latest?.offset, 20)
  assert.equal(samples.ageOf(30, 3_000), 0)
})

test('a day of samples at a changing rate fits the limit, and ages stay within a third', () => {
  const intervalMs = 15_000
  const samples = new EndOffsetSamples()
  const ends = [0]
  for (let scrape = 1; scrape <= 5_760; scrape += 1) ends.push((ends.at(-1) ?? 0) + 1_000 + Math.round(900 * Math.sin(scrape / 100)))
  ends.forEach((end, scrape) => samples.record(end, scrape * intervalMs))
  assert.equal(samples.size, samplesMax)
  for (const scrapesAgo of [1, 4, 40, 400, 4_000]) {
    const age = samples.ageOf(ends.at(-1 - scrapesAgo) ?? 0, 5_760 * intervalMs) / intervalMs
    assert.ok(Math.abs(age - scrapesAgo) < scrapesAgo / 3, `${age} for ${scrapesAgo} scrapes ago`)
  }
})
