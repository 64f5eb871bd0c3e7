// @tier integration
// @needs little-cpu
// @seconds 15
// `npm run test:full -- --minutes N` in a small repository, which has the real scripts and stand-ins for the checks.
import assert from 'node:assert/strict'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { commandFor } from '../../scripts/lib/sim-seeds.mjs'
import { load } from './build.mjs'
import { temporaryDirectory } from './processes.mjs'
import { mutantOf, Repository, testFile } from './small-repository.mjs'

const { readHistory } = await load('sim/long-run/git-history.js')

const simulation = (body) => `export async function simulateLogCrash(seed: number) {\n${body}\n}\n`

async function untilLines(path, count, signal) {
  while (!existsSync(path) || readFileSync(path, 'utf8').split('\n').length <= count) await sleep(20, undefined, { signal })
}

test('a killed run keeps its results, and the next one repeats only the file that it stopped', { timeout: 120_000 }, async (t) => {
  const startsFile = join(temporaryDirectory('marks'), 'starts')
  const repository = new Repository({
    'test/a.test.mjs': testFile("test('passes', () => {})"),
    'test/b.test.mjs': testFile(`test('hangs the first time', async () => {
      fs.appendFileSync(${JSON.stringify(startsFile)}, '\\n')
      if (fs.statSync(${JSON.stringify(startsFile)}).size === 1) await new Promise(() => setInterval(() => {}, 1000))
    })`),
  })
  await repository.expect(0, /Test files: 1 of 1 covered/, 5, 'test/a')
  const killed = repository.start(5, 'file:')
  await untilLines(startsFile, 1, t.signal)
  killed.child.kill('SIGKILL')
  assert.match((await killed.ended).output, /Missing:\n {2}file: test\/b.test.mjs\n/)

  // The results outlive the copy, and uncommitted changes are not tested.
  rmSync(repository.cache, { recursive: true })
  repository.write({ 'test/b.test.mjs': testFile('process.exit(1)') })
  await repository.expect(0, /leaves out your uncommitted changes.*Test files: 2 of 2 covered/s, 5, 'file:')
  assert.deepEqual([repository.outcomesOf('test/a'), repository.outcomesOf('test/b')], [['passed'], ['stopped', 'passed']])
})

test('an interrupted run keeps its seeds, and the next one adds new ones', { timeout: 120_000 }, async (t) => {
  const seedsFile = join(temporaryDirectory('marks'), 'seeds')
  const repository = new Repository({
    'src/sim/log-crash.ts': simulation(`(await import('node:fs')).appendFileSync(${JSON.stringify(seedsFile)}, seed + '\\n')`),
  })
  const runUntil = async (signal, ...options) => {
    writeFileSync(seedsFile, '')
    const { child, ended } = repository.start(5, 'log core', ...options)
    await untilLines(seedsFile, 100, t.signal)
    child.kill(signal)
    const { status, output } = await ended
    const total = Number(/Missing:\n {2}seeds of the log core: (\d+) seeds/.exec(output)?.[1])
    return { status, total, seeds: readFileSync(seedsFile, 'utf8').split('\n').slice(0, -1) }
  }
  const first = await runUntil('SIGKILL')
  assert.ok(first.total > 0 && first.total <= first.seeds.length, `${first.total} of ${first.seeds.length} seeds were counted`)
  const second = await runUntil('SIGINT', '--background')
  assert.equal(second.status, 0)
  assert.ok(second.total > first.total && second.total <= first.total + second.seeds.length)
  assert.ok(!first.seeds.includes(second.seeds[0]))
})

test('a failure prints its command, is not retried, and stays open until a commit names it', { timeout: 120_000 }, async () => {
  const repository = new Repository({
    'src/sim/log-crash.ts': simulation("if (seed % 2 === 0) throw new Error('a record is lost')\nprocess.exit(3)"),
    'test/fails.test.mjs': testFile("test('counts', () => { throw new Error('one too few') })"),
    'test/skips.test.mjs': testFile("test('passes', () => {})\ntest('compares', { skip: 'needs Java' }, () => {})"),
  })
  const output = await repository.expect(1, /Mutants: 1 of 2 covered\n {2}Test files: 0 of 2 covered/, 5, 'log core', 'mutant:', 'file:')
  assert.match(output, /log core: seed (\d+): (an invariant|crash)\n.*: npm run sim -- --only log --from \1 --seeds 1\n/)
  assert.match(output, /too high: survived.*\n.*: npm run sabotage -- --only 'too high'\n/)
  assert.match(output, /counts: one too few\n.*: ODRADEK_PROPERTY_SEED=\d+ npm run test:full -- test\/fails.test.mjs\n/)
  assert.match(output, /test\/skips.test.mjs \(skipped: compares: needs Java\)/)

  repository.commit('Change the test', { 'test/fails.test.mjs': testFile("test('counts', () => {})") })
  // The number of failed seeds depends on how many ran at once.
  const [total] = /Open failures: \d+$/m.exec(output)
  await repository.expect(1, new RegExp(`${total}$`, 'm'), 5, 'test/fails')
  assert.deepEqual(repository.outcomesOf('test/fails'), ['failed'])
  const printGaps = "console.log(JSON.stringify(await (await import('./scripts/lib/long-run/release-gate.mjs')).longRunGaps()))"
  const gaps = async () => JSON.parse((await repository.node('--input-type=module', '--eval', printGaps).ended).output)
  assert.match((await gaps()).failures.join('\n'), /one too few/)

  repository.commit(`Fix everything\n\n${output.match(/Fixes: .*/g).join('\n')}`)
  await repository.expect(0, /Test files: 1 of 1 covered/, 5, 'test/fails')
  const { missing, failures } = await gaps()
  assert.deepEqual(failures, [])
  assert.deepEqual(missing.slice(-2), ['mutant: too high', 'file: test/skips.test.mjs (skipped: compares: needs Java)'])

  // The mutant's pass depends on its own test, although tests do not count as code.
  repository.commit('Weaken the test', { 'src/limit.test.ts': '' })
  assert.ok((await gaps()).missing.includes('mutant: too low'))
  await repository.expect(64, /No check has "kublet" in its name/, 5, 'test/fails', 'kublet')
})

test('a mutant fails if it does not build, or if its test also fails without it', { timeout: 120_000 }, async () => {
  const alwaysFails = { ...mutantOf('unproven', '2'), detectors: [{ test: 'fails.test.ts' }] }
  const mutants = [mutantOf('does not build', '('), alwaysFails, mutantOf('too low', '2')]
  const repository = new Repository({
    'test/system/sabotage/mutants.mjs': `export const mutants = ${JSON.stringify(mutants)}`,
    'src/fails.test.ts': "import './limit.ts'\nthrow new Error('a bug of the product')",
  })
  await repository.expect(1, /Mutants: 1 of 3 covered\n {2}Open failures: 2/, 5, 'mutant:')
})

test('a pass ends when a page changes that the test reads through a helper, and a skip fails in CI', { timeout: 120_000 }, async () => {
  const repository = new Repository({
    'docs/page.md': 'a',
    'test/page.mjs': "export const page = 'docs/page.md'",
    'test/follows.test.mjs': testFile("import './page.mjs'\ntest('follows', () => {})"),
    'test/skips.test.mjs': testFile("test('compares', { skip: 'needs Java' }, () => {})"),
  })
  await repository.expect(0, /Test files: 1 of 2 covered/, 5, 'file:')
  repository.commit('Change the page', { 'docs/page.md': 'b' })
  await repository.expect(0, /Test files: 0 of 2 covered/, 0, 'file:')
  repository.env.ODRADEK_REQUIRE_PEERS = '1'
  await repository.expect(1, /Skips count as failures.*test\/skips.test.mjs/, 5, 'file:')
})

test('the command for state that leaks between seeds runs the earlier seeds in the same process', () => {
  assert.equal(commandFor({ workload: 'mixed', quorum: 'kraft' }, 100, 98), 'npm run sim -- --kind cluster --from 98 --seeds 3 --jobs 1')
})

test('the distance to an earlier tree counts the changed lines of code', () => {
  const repository = new Repository({})
  const distanceAfter = (files) => {
    repository.commit('Change', files)
    const earlier = [{ tree: 'HEAD~1^{tree}' }]
    return readHistory(repository.directory, 'HEAD', earlier).changedLinesSince(earlier[0].tree)
  }
  assert.equal(distanceAfter({ 'docs/a.md': 'a\n', 'src/a.test.ts': 'a\n', 'test/system/sabotage/mutants/a.mjs': 'a\n' }), 0)
  assert.equal(distanceAfter({ 'src/limit.ts': 'a\nb\n', 'deploy/a.yaml': 'a\n' }), 4)
  assert.equal(distanceAfter({ 'src/a.wasm': '\0' }), Infinity)
  const unknown = '1'.repeat(40)
  assert.equal(readHistory(repository.directory, 'HEAD', [{ tree: unknown }]).changedLinesSince(unknown), Infinity)
})
