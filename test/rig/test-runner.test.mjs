// @tier integration
// The tags of test files, and the options of scripts/test.mjs.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { root } from '../../scripts/lib/paths.mjs'
import { withSourcePositions } from '../../scripts/lib/test-jobs.mjs'
import { jobsFor, shardsOf } from '../../scripts/lib/test-plan.mjs'
import { parseTestFile, testFiles } from '../../scripts/lib/test-tiers.mjs'

const run = (...args) =>
  spawnSync(process.execPath, ['scripts/test.mjs', ...args], {
    cwd: root,
    encoding: 'utf8',
    env: { ...process.env, NODE_TEST_CONTEXT: undefined },
  })

test('tags are read with either line ending', () => {
  for (const end of ['\n', '\r\n']) {
    const text = ['@tier integration, full', '@alone limits an outage', '@seconds 30', 'A comment.'].map((it) => `// ${it}${end}`).join('')
    const { tiers, runsAlone, seconds } = parseTestFile('test/a.test.mjs', text)
    assert.deepEqual({ tiers, runsAlone, seconds }, { tiers: ['integration', 'full'], runsAlone: true, seconds: 30 })
  }
})

test('a wrong or misplaced tag is refused', () => {
  for (const [text, problem] of [
    ['// @tier integraton\n', /"integraton" is not one of/],
    ['// @teir integration\n', /@teir is not a tag/],
    ['// @tier full\n', /CI must run every file/],
    ['// @node 26\n', /"26" is not one of both, newest/],
    ['// @alone\n', /needs a reason/],
    ['// @seconds many\n', /positive number/],
    ['// A comment.\n// @tier integration\n', /first lines/],
  ])
    assert.throws(() => parseTestFile('test/a.test.mjs', text), problem)
})

test('tagged files and simulations run on the newest Node, if there is one', () => {
  for (const [header, nodes] of [
    ['', [undefined]],
    ['// @node both\n', [undefined, '/bin/newest']],
    ['// @node newest\n', ['/bin/newest']],
    ['// @needs only-cpu\n', ['/bin/newest']],
  ]) {
    const nodesWith = (newestNode) => jobsFor([parseTestFile('test/a.test.mjs', header)], newestNode).map((job) => job.node)
    assert.deepEqual(nodesWith('/bin/newest'), nodes)
    assert.deepEqual(nodesWith(undefined), [undefined])
  }
})

test('shards hold every job once, and about equal work', () => {
  const jobs = jobsFor(testFiles())
  const shards = shardsOf(jobs, 4)
  assert.equal(shards.flat().length, jobs.length)
  assert.equal(new Set(shards.flat()).size, jobs.length)
  const work = shards.map((shard) => shard.reduce((sum, job) => sum + job.seconds * job.load, 0))
  assert.ok(Math.max(...work) < 1.1 * Math.min(...work))
  assert.equal(run('--shard', '5/4').status, 64)
})

test('a position in dist/ is printed as the same place in src/', () => {
  const positionIn = (file) => {
    const lines = readFileSync(join(root, file), 'utf8').split('\n')
    return `${file}:${lines.findIndex((line) => line.startsWith('export function backoffMs')) + 1}:17`
  }
  assert.equal(withSourcePositions(`at (${positionIn('dist/base/backoff.js')})`), `at (${positionIn('src/base/backoff.ts')})`)
  assert.equal(withSourcePositions('dist/app/main.js:1:1'), 'dist/app/main.js:1:1')
})

test('a name filter runs only the matching tests, and fails if there are none', () => {
  assert.match(run('rig/test-runner', '--name', '^Tags are read').stdout, /^1 passed, 0 failed, 0 skipped$/m)
  const { status, stdout } = run('rig/test-runner', '--name', '^no such test')
  assert.match(stdout, /No test matches/)
  assert.equal(status, 1)
})
