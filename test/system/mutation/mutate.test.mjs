// @tier integration
// @needs npm-registry
// @seconds 25
// Runs `npm run mutate` in small repositories, each with one listed file and its tests.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { root } from '../../../scripts/lib/paths.mjs'

const testHeader = [
  "import assert from 'node:assert/strict'",
  "import { describe, test } from 'node:test'",
  "import * as rules from './rules.ts'",
]

/** The source is not committed yet. @param {string[]} source @param {string[]} tests */
function repository(t, source, tests) {
  const cwd = mkdtempSync(join(tmpdir(), 'odradek-mutate-'))
  t.after(() => rmSync(cwd, { recursive: true, force: true }))
  const git = (...args) => execFileSync('git', args, { cwd, env: { PATH: process.env.PATH }, stdio: 'pipe' })
  const write = (path, lines) => {
    mkdirSync(dirname(join(cwd, path)), { recursive: true })
    writeFileSync(join(cwd, path), `${lines.join('\n')}\n`)
  }
  const commit = () => {
    git('add', '.')
    git('-c', 'user.name=Test', '-c', 'user.email=test@example.com', 'commit', '--message=Change')
  }
  const mutate = (expectedStatus, ...args) => {
    const { status, stdout, stderr } = spawnSync(process.execPath, [join(root, 'scripts/mutate.mjs'), ...args], { cwd, encoding: 'utf8' })
    assert.equal(status, expectedStatus, `${stdout}${stderr}`)
    return `${stdout}${stderr}`
  }
  git('init', '--initial-branch=main')
  write('scripts/lib/mutation/files.mjs', ["export const testsByFile = { 'src/rules.ts': ['src/rules.test.ts'] }"])
  write('src/rules.test.ts', [...testHeader, ...tests])
  commit()
  write('src/rules.ts', source)
  return { cwd, write, commit, mutate }
}

/** The mutated lines of the survivors. */
const survivorsOf = (output) => [...output.matchAll(/^\+(.*)/gm)].map(([, line]) => line.trim())

test('survivors are printed as diffs, and the source stays as it is', (t) => {
  const source = ['export function isAdult(age: number): boolean {', '  return age >= 18', '}', 'export function unused() { return }']
  const tests = ["describe('age', () => test('both sides', () => assert.deepEqual([10, 30].map(rules.isAdult), [false, true])))"]
  const { cwd, mutate } = repository(t, source, tests)
  const output = mutate(1, 'rules')
  assert.match(output, /^src\/rules\.ts:2:10 EqualityOperator survived\n- {2}return age >= 18\n\+ {2}return age > 18$/m)
  assert.match(output, /^src\/rules\.ts:4:26 BlockStatement survived, because no test runs this code$/m)
  assert.match(output, /6 mutants, 4 killed, 2 survived \(1 uncovered\)/)
  assert.equal(readFileSync(join(cwd, 'src/rules.ts'), 'utf8'), `${source.join('\n')}\n`)
})

test('a mutant that runs at load is killed or survives like any other', (t) => {
  const source = ["export const tested = 'a'", "export const untested = 'b'", "export const parsed = JSON.parse('1')"]
  const { mutate } = repository(t, source, ["test('value', () => assert.equal(rules.tested, 'a'))"])
  assert.deepEqual(survivorsOf(mutate(1, '--all')), ['export const untested = ""'])
})

test('an endless loop and an endless wait are kills', (t) => {
  const source = [
    'export function drain(queue: number[]) { while (queue.length) { queue.pop() } }',
    // The test loops on this result, where the counter of hits does not see it.
    'export const isReady = true',
    'export function notify(listener: () => void) { listener() }',
  ]
  const tests = [
    "test('drain', () => { const queue = [1]; rules.drain(queue); assert.deepEqual(queue, []) })",
    "test('spin', () => { while (!rules.isReady); })",
    "test('wait', () => new Promise<void>((resolve) => rules.notify(resolve)))",
  ]
  assert.match(repository(t, source, tests).mutate(0, '--all'), /7 mutants, 7 killed/)
})

for (const [place, state] of [
  ['a module', '{}'],
  ['the process', 'globalThis'],
]) {
  test(`state that a failed test leaves in ${place} does not kill the next mutant`, (t) => {
    const source = ['export function tested() { return 1 }', 'export function untested() { return 2 }']
    const tests = [
      `const state = ${state}`,
      "test('leaks if it fails', () => {",
      '  rules.untested()',
      '  assert.ok(!state.isBusy)',
      '  state.isBusy = true',
      '  assert.equal(rules.tested(), 1)',
      '  state.isBusy = false',
      '})',
    ]
    assert.deepEqual(survivorsOf(repository(t, source, tests).mutate(1, '--all')), ['export function untested() {}'])
  })
}

test('by default, only new files and changed lines are mutated', (t) => {
  const { write, commit, mutate } = repository(t, ["export const a = 'a'", "export const b = 'b'"], ["test('loads', () => rules)"])
  assert.equal(survivorsOf(mutate(1)).length, 2)
  commit()
  assert.match(mutate(0), /No file of .* differs from main/)
  write('src/rules.ts', ["export const a = 'a'", "export const b = 'changed'"])
  assert.deepEqual(survivorsOf(mutate(1)), ['export const b = ""'])
  commit()
  assert.deepEqual(survivorsOf(mutate(1, '--base', 'HEAD~1')), ['export const b = ""'])
})

test('a comment disables a mutant only with a reason and a known mutator', (t) => {
  const sourceWith = (comment) => [`// Stryker disable next-line ${comment}`, "export const a = 'a'"]
  const { write, mutate } = repository(t, sourceWith('StringLiteral: only a label'), ["test('loads', () => rules)"])
  assert.match(mutate(0), /0 mutants, .* 1 more disabled by comments/)
  write('src/rules.ts', sourceWith('StringLiteral'))
  assert.match(mutate(2), /src\/rules\.ts:1: write this comment as/)
  write('src/rules.ts', sourceWith('Strings: only a label'))
  assert.match(mutate(2), /'Strings' not found/)
})

test('tests that fail without a mutant are refused', (t) => {
  const { mutate } = repository(t, ["export const a = 'a'"], ["test('wrong', () => assert.equal(rules.a, 'b'))"])
  assert.match(mutate(2), /must pass without a mutant\. The test "wrong" failed/)
})

test('bad usage exits with 64', (t) => {
  const { mutate } = repository(t, [], [])
  assert.match(mutate(0, '--help'), /npm run mutate -- --all/)
  for (const args of [['--unknown'], ['unlisted'], ['--all', 'rules'], ['--base', 'missing']]) assert.match(mutate(64, ...args), /--help/)
})
