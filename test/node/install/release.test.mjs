// @tier integration
// The refusals of `npm run release`, in small repositories. install.test.mjs is the command's test of the tarball.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { linksOf } from '../../../scripts/lib/markdown-links.mjs'
import { releaseProblems } from '../../../scripts/lib/release-checks.mjs'
import { root, runOrThrow } from '../../rig/peers.mjs'
import { temporaryDirectory } from '../../rig/processes.mjs'

const section = (version) => `## ${version}\n\n### Upgrade notes\n\nNone.\n\n`
const lockFile = (outer, inner) => JSON.stringify({ version: outer, packages: { '': { version: inner } } })
const releasable = {
  'package.json': '{ "version": "1.10.0" }',
  'package-lock.json': lockFile('1.10.0', '1.10.0'),
  'src/base/version.ts': "export const version = '1.10.0'",
  'deploy/helm/odradek/Chart.yaml': 'version: 1.10.0\nappVersion: 1.10.0',
  'deploy/kubernetes/without-login/kustomization.yaml': 'newTag: 1.10.0',
  'CHANGELOG.md': section('1.10.0') + section('1.9.0'),
}

/** @param {Record<string, string>} files */
function write(files, directory = temporaryDirectory('release')) {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true })
    writeFileSync(join(directory, name), text)
  }
  return directory
}

const git = (cwd, ...args) => runOrThrow('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.com', ...args], { cwd })
const commit = (cwd) => git(cwd, 'commit', '--allow-empty', '--no-gpg-sign', '--no-verify', '-m', 'Change')

function repository(changes = {}) {
  const directory = write({ ...releasable, ...changes })
  git(directory, 'init')
  git(directory, 'add', '.')
  commit(directory)
  return directory
}

for (const { what, file, text, problem } of [
  { what: 'a malformed version', file: 'package.json', text: '{ "version": "1.10" }', problem: /three numbers/ },
  { what: 'a stale lock file', file: 'package-lock.json', text: lockFile('1.10.0', '1.9.0'), problem: /to 1\.10\.0/ },
  { what: 'a stale version in the program', file: 'src/base/version.ts', text: "version = '1.9.0'", problem: /to 1\.10\.0/ },
  { what: 'a missing image tag', file: 'deploy/kubernetes/without-login/kustomization.yaml', text: '', problem: /to 1\.10\.0/ },
  { what: 'a stale chart', file: 'deploy/helm/odradek/Chart.yaml', text: 'version: 1.10.0\nappVersion: 1.9.0', problem: /to 1\.10\.0/ },
  { what: 'unreleased changes', file: 'CHANGELOG.md', text: section('Unreleased') + section('1.10.0'), problem: /first section/ },
  { what: 'a repeated version', file: 'CHANGELOG.md', text: section('1.10.0').repeat(2), problem: /must be higher/ },
  { what: 'missing upgrade notes', file: 'CHANGELOG.md', text: `## 1.10.0\n\n${section('1.9.0')}`, problem: /Upgrade notes/ },
]) {
  test(`refuses ${what}`, () => {
    const problems = releaseProblems(repository({ [file]: text }))
    assert.deepEqual(
      problems.map((it) => it.split(':')[0]),
      [file],
    )
    assert.match(problems[0], problem)
  })
}

test('refuses a version whose tag is on another commit', () => {
  const directory = repository()
  git(directory, 'tag', '--no-sign', 'v1.10.0')
  assert.deepEqual(releaseProblems(directory), [])
  commit(directory)
  assert.deepEqual(releaseProblems(directory), ['another commit has the tag v1.10.0: raise the version'])
})

/** A repository with the command, whose build fails. test/rig/long-run.test.mjs tests the real `longRunGaps`. */
function withCommand(gaps, files = {}) {
  const scripts = [
    'scripts/release',
    'scripts/lib/release-archive',
    'scripts/lib/release-checks',
    'scripts/lib/options',
    'scripts/lib/paths',
  ]
  const cwd = repository({
    ...Object.fromEntries(scripts.map((name) => [`${name}.mjs`, readFileSync(join(root, `${name}.mjs`), 'utf8')])),
    'scripts/prepare.mjs': "throw new Error('a type error')",
    'scripts/lib/long-run/release-gate.mjs': `export const longRunGaps = async () => (${JSON.stringify(gaps)})`,
    'test/rig/processes.mjs': `export * from '${import.meta.resolve('../../rig/processes.mjs')}'`,
    '.gitignore': '.build/',
    ...files,
  })
  const expect = (args, code, output) => {
    const { status, stdout, stderr } = spawnSync(process.execPath, ['scripts/release.mjs', ...args], { cwd, encoding: 'utf8' })
    assert.match(stdout + stderr, output)
    assert.equal(status, code)
  }
  return { cwd, expect }
}

test('the command accepts a clean tree, refuses a changed one, and leaves no tarball after a failed build', () => {
  const tarball = '.build/release/odradek-1.10.0.tgz'
  const { cwd, expect } = withCommand({ missing: [], failures: [] }, { [tarball]: 'from an earlier run' })
  expect(['--check'], 0, /ready for 1\.10\.0/)
  expect([], 1, /a type error.*No release was built/s)
  assert.equal(existsSync(join(cwd, tarball)), false)
  write({ 'CHANGELOG.md': section('1.10.0'), 'notes.txt': '' }, cwd)
  expect([], 1, /^CHANGELOG\.md: commit or discard.*\nnotes\.txt: commit or discard/)
})

test('the command names the checks that the long run lacks, and its flag overrides those but no failure', () => {
  const incomplete = withCommand({ missing: ['mutant: a vote is not persisted'], failures: [] })
  for (const args of [[], ['--check']]) incomplete.expect(args, 1, /a vote is not persisted.*--allow-unchecked.\nNo release was built/s)
  incomplete.expect(['--allow-unchecked'], 1, /a vote is not persisted.*a type error/s)
  withCommand({ missing: [], failures: ['Failure 0123abcd'] }).expect(
    ['--check', '--allow-unchecked'],
    1,
    /open failures:\nFailure 0123abcd/,
  )
})

test('finds links to missing files and headings, outside fenced code', () => {
  const directory = write({
    'a.md': '```\n[a](code.md)\n```\n[a](b.md#the-heading) [a](https://example.com)\n![a](c.png)\n[a](b.md#comment)',
    'b.md': '# The `heading`\n```sh\n# comment\n```',
  })
  const broken = linksOf(join(directory, 'a.md')).filter((it) => !it.exists)
  assert.deepEqual(
    broken.map(({ line, href }) => `${line} ${href}`),
    ['5 c.png', '6 b.md#comment'],
  )
})
