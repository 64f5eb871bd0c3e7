// The files that `npm run test:changed` selects.
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { test } from 'node:test'
import { referencesOf, usersByPath } from '../../scripts/lib/file-references.mjs'
import { pathsBelow, root } from '../../scripts/lib/paths.mjs'
import { areas } from '../../scripts/lib/test-areas.mjs'
import { jobsAsInCi } from '../../scripts/lib/test-plan.mjs'
import { describeRest, selectTests } from '../../scripts/lib/test-selection.mjs'
import { parseTestFile, testFiles } from '../../scripts/lib/test-tiers.mjs'

const modules = new Map([
  ['src/log/index.ts', "import { a } from './segment.ts'\nimport { b } from './log.ts'"],
  ['src/log/log.ts', "import { a } from './index.ts'"],
  ['src/log/log.test.ts', "import { b } from './log.ts'"],
  ['src/log/segment.test.ts', "import { a } from './segment.ts'"],
  ['src/sim/crash.test.ts', "// @tier integration\nimport { b } from '../log/log.ts'"],
  ['src/cli/types.test.ts', "import type {\n  A,\n} from '../log/segment.ts'"],
  ['test/log/files.test.mjs', ''],
  ['test/node/upgrade.test.mjs', ''],
  ['test/cli/guide.test.mjs', "read(join(root, 'docs', 'guide.md'))"],
])
const project = {
  files: [...modules].filter(([path]) => path.includes('.test.')).map(([path, text]) => parseTestFile(path, text)),
  users: usersByPath(modules),
  areas: { 'src/log/': ['test/node/'] },
}
const pathsOf = (links) => links.map((it) => it.file.path)
const selectedBy = (...paths) => pathsOf(selectTests(paths, project, () => true).selected)

test('a module refers to what it imports, loads, starts and reads', () => {
  const text = "import a from '../rig/a.mjs'\nimport b from '../../dist/b/b.js'\nload('c/c.js')\nsamplesOf('docs/d.md')"
  assert.deepEqual(referencesOf('test/x/x.mjs', text), ['test/rig/a.mjs', 'src/b/b.ts', 'src/c/c.ts', 'docs/d.md'])
  assert.deepEqual(referencesOf('src/x/x.ts', "new URL('./thread.js', url)\nsee('docs/d.md')"), ['src/x/thread.ts'])
})

test('a source selects its users, its area and its directory in test/, the nearest first', () => {
  assert.deepEqual(selectedBy('src/log/segment.ts'), [
    'src/log/segment.test.ts',
    'src/log/log.test.ts',
    'test/node/upgrade.test.mjs',
    'test/log/files.test.mjs',
    'src/sim/crash.test.ts',
  ])
})

test('a slow simulation of another layer comes before real processes if it is named after the source', () => {
  const path = 'src/broker/segments-roll.test.ts'
  const text = modules.get('src/sim/crash.test.ts')
  const files = [...project.files, parseTestFile(path, text)]
  const users = usersByPath(new Map([...modules, [path, text]]))
  const { selected } = selectTests(['src/log/segment.ts'], { ...project, files, users }, () => true)
  assert.deepEqual(pathsOf(selected).slice(2, 4), [path, 'test/node/upgrade.test.mjs'])
})

test('a page selects the tests that read it, a data file those beside it, and a test file itself', () => {
  assert.deepEqual(selectedBy('docs/guide.md'), ['test/cli/guide.test.mjs'])
  assert.deepEqual(selectedBy('test/log/recorded/responses.txt'), ['test/log/files.test.mjs'])
  assert.deepEqual(selectedBy('src/log/log.test.ts', 'src/log/deleted.test.ts'), ['src/log/log.test.ts'])
})

test('the time limit postpones the farthest files but no changed one, and the rest is reported', () => {
  const paths = ['src/log/segment.ts', 'test/cli/guide.test.mjs', 'LICENSE']
  assert.deepEqual(pathsOf(selectTests(paths, project, () => false).selected), ['test/cli/guide.test.mjs'])
  const selection = selectTests(paths, project, (files) => files.length <= 3)
  assert.deepEqual(pathsOf(selection.postponed), ['test/node/upgrade.test.mjs', 'test/log/files.test.mjs', 'src/sim/crash.test.ts'])
  const report = describeRest(selection, (files) => `${files.length} s`).join('\n')
  assert.match(report, /beyond the time limit.*3 s.*1 {2}test\/node\/.*without a known link to the change: 1 .*linked to: LICENSE/s)
})

test('each file runs in its own tier, and over ZooKeeper if CI does so', () => {
  const files = [
    parseTestFile('test/a.test.mjs', ''),
    parseTestFile('test/b.test.mjs', '// @tier integration\n// @zookeeper integration\n'),
  ]
  assert.deepEqual(
    jobsAsInCi(files).map(({ name, env }) => `${name}: ${env.ODRADEK_TIER}`),
    ['test/a.test.mjs: quick', 'test/b.test.mjs: integration', 'test/b.test.mjs over ZooKeeper: integration'],
  )
})

test('the table of areas names only paths that exist, and covers every directory of test/system', () => {
  const paths = [...readdirSync(root), ...['src', 'test', 'scripts', 'bench', 'console', 'deploy', 'docs', 'examples'].flatMap(pathsBelow)]
  const tests = testFiles().map((file) => file.path)
  const starts = Object.values(areas).flat()
  for (const prefix of Object.keys(areas))
    assert.ok(
      paths.some((it) => it.startsWith(prefix)),
      `no file starts with ${prefix}`,
    )
  for (const start of starts)
    assert.ok(
      tests.some((it) => it.startsWith(start)),
      `no test file starts with ${start}`,
    )
  for (const directory of new Set(tests.flatMap((path) => /^test\/system\/[^/]+\//.exec(path) ?? [])))
    assert.ok(
      starts.some((it) => it.startsWith(directory)),
      `add ${directory} to scripts/lib/test-areas.mjs`,
    )
})
