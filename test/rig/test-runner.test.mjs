// @tier integration
// @needs little-cpu
// @seconds 20
// The tags of test files, the time limit of a process, and the options of scripts/test.mjs.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { changedFiles } from '../../scripts/lib/changed-files.mjs'
import { root } from '../../scripts/lib/paths.mjs'
import { runJobs, withSourcePositions } from '../../scripts/lib/test-jobs.mjs'
import { parseTestOptions } from '../../scripts/lib/test-options.mjs'
import { parseTestFile } from '../../scripts/lib/test-tiers.mjs'
import { runOrThrow } from './peers.mjs'
import { temporaryDirectory } from './processes.mjs'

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
    ['// @always important\n', /"important" is not one of lost records/],
    ['// @alone\n', /needs a reason/],
    ['// @seconds many\n', /positive number/],
    ['// A comment.\n// @tier integration\n', /first lines/],
  ])
    assert.throws(() => parseTestFile('test/a.test.mjs', text), problem)
})

test('wrong options are refused', () => {
  for (const line of ['--shard 5/4', '--cores 0', '--base HEAD', '--changed raft', '--changed --minutes x', '--changed --base no-such-ref'])
    assert.equal(run('--list', ...line.split(' ')).status, 64, line)
  for (const [line, problem] of [
    ['--minutes 5', /--minutes belongs to/],
    ['--tier=full --background', /does not take --background/],
    ['--tier=full --minutes 5 --name vote', /does not take --name/],
    ['--tier=full --minutes Infinity', /a number from 0 to/],
    ['--tier=integration --minutes 5 --shard 1/2', /does not take --shard/],
    ['--tier=integration --minutes 5 raft', /selects the files itself/],
  ])
    assert.throws(() => parseTestOptions(line.split(' ')), problem)
})

test('a change consists of the commits since the merge base, the working tree and untracked files', () => {
  const cwd = temporaryDirectory('change')
  const git = (line) => runOrThrow('git', `-c user.name=a -c user.email=a@example.com -c commit.gpgsign=false ${line}`.split(' '), { cwd })
  const commit = (...names) => {
    for (const name of names) writeFileSync(join(cwd, name), name)
    git('add --all')
    git('commit --message=a')
  }
  git('init --initial-branch=main')
  commit('edited', 'old name', 'unchanged')
  commit('only on main')
  git('switch --create topic HEAD~1')
  renameSync(join(cwd, 'old name'), join(cwd, 'new name'))
  commit()
  for (const name of ['edited', 'untracked']) writeFileSync(join(cwd, name), '')
  assert.deepEqual(changedFiles(cwd).paths, ['edited', 'new name', 'old name', 'untracked'])
  assert.deepEqual(changedFiles(cwd, 'HEAD').paths, ['edited', 'untracked'])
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

test('a process whose event loop is blocked is killed after its time limit, and fails', async () => {
  const script = join(temporaryDirectory('blocked'), 'blocked.mjs')
  writeFileSync(script, "process.on('SIGTERM', () => process.exit(1))\nAtomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)\n")
  const [{ outcomes }] = await runJobs([{ name: 'blocked', args: [script], load: 1, seconds: 1, timeoutMs: 2_000 }], [{}])
  assert.deepEqual(outcomes, [{ name: 'the process timed out', file: 'blocked', result: 'failed' }])
})
