// @tier integration, full
// @needs npm-registry
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { root, without } from '../../rig/peers.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'

for (const systems of [['odradek-1'], ...(runsAllVariants ? [['odradek-3', 'bullmq', 'bullmq-fsync']] : [])])
  test(`the queue benchmark measures ${systems.join(', ')}`, { skip: systems.includes('bullmq') && without('redis') }, async () => {
    const args = [join(root, 'bench', 'queues.mjs'), '--rounds', '1', '--window-ms', '50', '--systems', systems.join()]
    const { stdout } = await promisify(execFile)(process.execPath, args)
    assert.equal(stdout.match(/\| [\d,.]+ \(.*\) \| [\d,.]+ ms \| [\d,.]+ ms \|$/gm)?.length, systems.length, stdout)
    assert.equal(stdout.match(/ ms \| \d+\.\d\d \|$/gm)?.length, systems.length, stdout)
  })

if (runsAllVariants)
  test('the benchmark of delayed jobs measures both systems', { skip: without('redis') }, async () => {
    const args = [join(root, 'bench', 'delayed-jobs.mjs'), '--jobs', '250', '--min-delay-ms', '100', '--max-delay-ms', '500']
    const { stdout } = await promisify(execFile)(process.execPath, args)
    assert.equal(stdout.match(/(\| [\d,.]+ (ms|MiB|s) ){7}\|$/gm)?.length, 2, stdout)
  })
