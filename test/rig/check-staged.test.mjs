// @tier integration
// @seconds 20
// Installs the hook of CONTRIBUTING.md in a small repository, and commits there.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, before, beforeEach, test } from 'node:test'
import { root } from '../../scripts/lib/paths.mjs'

const cwd = mkdtempSync(join(tmpdir(), 'odradek-staged-'))
const env = { PATH: process.env.PATH, HOME: join(cwd, '.build'), npm_config_update_notifier: 'false' }

function sh(command, status = 0) {
  const result = spawnSync('sh', ['-c', `exec 2>&1\n${command}`], { cwd, env, encoding: 'utf8' })
  assert.equal(result.status, status, result.stdout)
  return result.stdout
}

function write(path, text) {
  mkdirSync(dirname(join(cwd, path)), { recursive: true })
  writeFileSync(join(cwd, path), `${text}\n`)
}

before(() => {
  for (const name of ['.oxlintrc.json', '.prettierrc.json', '.prettierignore']) cpSync(join(root, name), join(cwd, name))
  symlinkSync(join(root, 'node_modules'), join(cwd, 'node_modules'))
  const compilerOptions = { lib: ['es5'], types: [], skipLibCheck: true }
  write('.gitignore', 'node_modules\n.build')
  write('package.json', JSON.stringify({ scripts: { 'check:staged': `node "${join(root, 'scripts/check-staged.mjs')}"` } }))
  write('tsconfig.json', JSON.stringify({ compilerOptions, include: ['src'] }))
  write('console/tsconfig.json', JSON.stringify({ compilerOptions }))
  write('console/view.ts', "export { limit } from '../src/limit.js'")
  write('src/limit.ts', 'export const limit = 1')
  write('src/main.ts', "export { limit } from './limit.js'")
  sh('git init -q && git config user.name test && git config user.email test@example.invalid')
  sh(/^ +hook=.*\n.*/m.exec(readFileSync(join(root, 'CONTRIBUTING.md'), 'utf8'))[0])
  sh('git add . && git commit -m first')
})
beforeEach(() => sh('git reset --hard && git clean -fd'))
after(() => rmSync(cwd, { recursive: true }))

test('a commit that needs an unstaged file is refused', () => {
  write('src/other.ts', 'export const other = 2')
  write('src/main.ts', "export { other } from './other.js'")
  assert.match(sh('git commit -am change', 1), /src\/main\.ts.*other\.js[^]*FAIL types/)
})

test('the deletion of an imported file is refused', () => {
  assert.match(sh('git rm src/limit.ts && git commit -m change', 1), /FAIL types[^]*FAIL console types/)
})

test('lint and formatting errors are refused', () => {
  write('src/with space.ts', 'export const loose: any  = 1')
  assert.match(sh('git add . && git commit -m change', 1), /FAIL formatting[^]*no-explicit-any[^]*FAIL lint/)
})

test('a function with over 20 paths is refused, unless it is listed and has not grown, or is exempt with a reason', () => {
  const withPaths = (count) => `export function f(a: number) {\n${'  if (a++ > 9) return 1\n'.repeat(count - 1)}  return 0\n}`
  const commit = (text, status) => {
    write('src/f.ts', text)
    return sh('git add . && git commit -m change', status)
  }
  commit(withPaths(20), 0)
  assert.match(commit(withPaths(21), 1), /src\/f\.ts:1: f has 21 paths, and may have 20[^]*FAIL paths/)
  write('scripts/complex-functions.json', JSON.stringify({ 'src/f.ts': { f: [21] } }))
  commit(withPaths(21), 0)
  assert.match(commit(withPaths(22), 1), /f has 22 paths, and may have 21/)
  const rule = 'complexity'
  const exemption = `// oxlint-disable-next-line ${rule}`
  assert.match(commit(`${exemption}\n${withPaths(22)}`, 1), /src\/f\.ts:1: exempt one function, with its reason/)
  commit(`${exemption} -- a flat table\n${withPaths(22)}`, 0)
})

test('conflict markers are refused', () => {
  write('notes.md', `${'<'.repeat(7)} HEAD`)
  assert.match(sh('git add . && git commit -m change', 1), /notes\.md:1: leftover conflict marker/)
})

test('an unstaged error neither fails the commit nor is lost', () => {
  write('test/README.md', 'No code.')
  write('src/limit.ts', 'export const limit = 2')
  sh('git add .')
  write('src/limit.ts', 'unfinished(')
  sh('git commit -m change')
  assert.equal(sh('git show HEAD:src/limit.ts && cat src/limit.ts'), 'export const limit = 2\nunfinished(\n')
})
