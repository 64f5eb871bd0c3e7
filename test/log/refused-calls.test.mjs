// @tier integration
// The page cache under real seccomp filters. ENOSYS is also the result of cachestat before Linux 6.5.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { load } from '../rig/build.mjs'
import { temporaryDirectory } from '../rig/processes.mjs'
import { buildRefuseCalls } from '../rig/refuse-calls.mjs'

const { mayHaveKernelCalls } = await load('node/system/sendfile/kernel-calls.js')
const options = { skip: !mayHaveKernelCalls() && 'needs Linux and node:ffi' }
const misses = { hole: false, beyondEnd: false, evicted: false, isMapped: false }

function reportWithout(calls, refusal) {
  // Pages of a tmpfs cannot be evicted.
  const path = join(temporaryDirectory('residency', '/var/tmp'), 'segment')
  const program = [process.execPath, join(import.meta.dirname, 'report-residency.mjs'), path]
  return JSON.parse(execFileSync(buildRefuseCalls(), [refusal, calls, ...program], { encoding: 'utf8' }))
}

for (const refusal of ['ENOSYS', 'KILL']) {
  test(`cached pages are found if cachestat ends with ${refusal}`, options, () => {
    assert.deepEqual(reportWithout('cachestat', refusal), { ...misses, written: true, causes: [null, 'file-system', null] })
  })
}

for (const refusal of ['EPERM', 'KILL']) {
  test(`the filter is reported if both calls end with ${refusal}`, options, () => {
    assert.deepEqual(reportWithout('cachestat,mincore', refusal), { ...misses, written: false, causes: ['blocked', 'blocked', 'blocked'] })
  })
}
