// How the runner divides a machine into lanes, and a tier into shards.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { estimateSeconds, lanesOf, parseCpuList, runQueue } from '../../scripts/lib/test-lanes.mjs'
import { jobsFor, shardsOf } from '../../scripts/lib/test-plan.mjs'
import { testFiles } from '../../scripts/lib/test-tiers.mjs'

const machine = (cores, gibibytes = 256) => ({ cores, memoryBytes: gibibytes * 2 ** 30, cpus: parseCpuList(`0-${cores - 1}`) })
const jobsWith = (load, count) => Array.from({ length: count }, () => ({ load, seconds: 10 }))

/** The highest number of jobs that ran at once. Fails if a lane is overloaded, or a job does not run once. */
async function peakOf(jobs, lanes) {
  const running = new Map()
  let peak = 0
  const results = await runQueue(jobs, lanes, async (job, lane) => {
    peak = Math.max(peak, running.set(job, lane).size)
    assert.ok([...running].reduce((sum, [other, it]) => sum + (it === lane ? other.load : 0), 0) <= 1)
    await setImmediate()
    running.delete(job)
    return job
  })
  assert.deepEqual([results.length, new Set(results).size], [jobs.length, jobs.length])
  return peak
}

test('a machine has one lane for every two cores, as far as memory and ports allow', () => {
  for (const cores of [1, 2, 3]) assert.deepEqual(lanesOf(machine(cores)), [{}])
  assert.deepEqual(lanesOf({ ...machine(5), cpus: parseCpuList('0-1,4,8-9') }), [{ cpus: [0, 1] }, { cpus: [4, 8, 9] }])
  assert.equal(lanesOf(machine(16, 16)).length, 2)
  assert.equal(lanesOf(machine(16, 2)).length, 1)
  assert.equal(lanesOf(machine(64)).length, 8)
})

test('each lane runs one, two or three jobs at a time', async () => {
  for (const lanes of [lanesOf(machine(2)), lanesOf(machine(8))]) {
    for (const count of [1, 2, 3]) assert.equal(await peakOf(jobsWith(1 / count, 20), lanes), count * lanes.length)
    await peakOf([...jobsWith(1 / 3, 9), ...jobsWith(1, 5), ...jobsWith(1 / 2, 7)], lanes)
    assert.equal(estimateSeconds(jobsWith(1 / 2, 16), lanes), 80 / lanes.length)
  }
})

test('without pinning, a job that must run alone gets the whole machine', async () => {
  const lanes = lanesOf({ ...machine(8), cpus: undefined })
  assert.equal(await peakOf([...jobsWith(1, 5), ...jobsWith(1 / 2, 1)], lanes), 1)
  assert.equal(await peakOf(jobsWith(1 / 2, 20), lanes), 8)
})

test('the shards of a tier hold every job once, and are as even as whole jobs allow', () => {
  const files = testFiles()
  const workOf = (jobs) => jobs.reduce((sum, job) => sum + job.seconds * job.load, 0)
  for (const tier of ['quick', 'integration']) {
    const jobs = jobsFor(
      files.filter((file) => file.tiers.includes(tier)),
      '/bin/newest',
    )
    for (const count of [1, 2, 4, 7, 999]) {
      const shards = shardsOf(jobs, count)
      assert.deepEqual([shards.flat().length, new Set(shards.flat()).size], [jobs.length, jobs.length])
      for (const isBackground of [false, true]) {
        const queues = shards.map((shard) => shard.filter((job) => job.isBackground === isBackground))
        const least = Math.min(...queues.map(workOf))
        // A shard's last job is its smallest, and moving it would not help.
        for (const queue of queues) assert.ok(workOf(queue.slice(0, -1)) <= least)
      }
    }
  }
})
