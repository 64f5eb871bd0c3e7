// @tier integration
// @needs little-cpu
// `npm run test:full -- --minutes N` in a small repository, which has the real scripts and stand-ins for the checks.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { load } from './build.mjs'
import { root, runOrThrow } from './peers.mjs'
import { temporaryDirectory } from './processes.mjs'

const { readHistory } = await load('sim/long-run/git-history.js')
const { readResults } = await load('sim/long-run/results.js')

const copied = ['package.json', 'package-lock.json', 'tsconfig.json', 'scripts', 'src/sim/long-run', 'test/rig', 'test/system/sabotage']
const simulation = (body) => `export async function simulateLogCrash(seed: number) {\n${body}\n}\n`
const testFile = (body) => `// @tier integration, full\nimport { test } from 'node:test'\nimport * as fs from 'node:fs'\n${body}\n`
const mutantOf = (name, replace) => ({
  name,
  edits: [{ file: 'limit.ts', find: '3', replace }],
  detectors: [{ test: 'limit.test.ts' }],
})

class Repository {
  directory = temporaryDirectory('long-run')
  results = temporaryDirectory('results')
  cache = temporaryDirectory('cache')

  constructor(files) {
    const filter = (path) => !/\.test\.(ts|mjs)$|node_modules$/.test(path)
    for (const path of copied) cpSync(join(root, path), join(this.directory, path), { recursive: true, filter })
    mkdirSync(join(this.directory, 'bench'))
    symlinkSync(join(root, 'node_modules'), join(this.directory, 'node_modules'))
    this.git('init')
    this.commit('Start', {
      '.gitignore': 'dist/\n.build/\n',
      'scripts/prepare.mjs': 'export function prepare() {}',
      'scripts/lib/release-archive.mjs': 'export function shareArchive() {}',
      'test/system/sabotage/detectors.mjs': '',
      'test/system/sabotage/mutants.mjs': `export const mutants = ${JSON.stringify([mutantOf('too low', '2'), mutantOf('too high', '4')])}`,
      'src/limit.ts': 'export const limit = 3',
      'src/limit.test.ts': "import { limit } from './limit.ts'\nif (limit < 3) throw new Error('too low')",
      ...files,
    })
  }

  git(...args) {
    const settings = ['user.name=test', 'user.email=test@example.com', 'commit.gpgsign=false'].flatMap((it) => ['-c', it])
    runOrThrow('git', [...settings, ...args], { cwd: this.directory })
  }

  write(files) {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(this.directory, name)), { recursive: true })
      writeFileSync(join(this.directory, name), text)
    }
  }

  commit(message, files = {}) {
    this.write(files)
    this.git('add', '--all')
    this.git('commit', '--allow-empty', '--no-verify', '--message', message)
  }

  /** `ended` waits for the output of the run's own process, which outlives a killed command. */
  node(...args) {
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined, ODRADEK_LONG_RUN_RESULTS: this.results, XDG_CACHE_HOME: this.cache }
    const child = spawn(process.execPath, args, { cwd: this.directory, env })
    after(() => child.kill())
    let output = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
    return { child, ended: once(child, 'close').then(([status]) => ({ status, output })) }
  }

  start(minutes, ...words) {
    return this.node('scripts/test.mjs', '--tier=full', '--minutes', String(minutes), ...words)
  }

  async expect(status, pattern, minutes, ...words) {
    const result = await this.start(minutes, ...words).ended
    assert.match(result.output, pattern)
    assert.equal(result.status, status, result.output)
    return result.output
  }

  outcomesOf(word) {
    return readResults(this.results)
      .filter((it) => it.check.includes(word))
      .map((it) => it.outcome)
  }
}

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
  await repository.expect(64, /No check has one of these words/, 5, 'no such word')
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
