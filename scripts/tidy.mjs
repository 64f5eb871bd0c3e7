// Project rules that no linter checks: layers, the replicated core's boundary, import cycles, I/O classes, banned globals, matches on
// messages, hidden file errors, TLS trust, links in docs and unused files. Prints each violation with its location,
// and exits 1 if there is any.
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve, sep } from 'node:path'
import { forbiddenClientImports } from './lib/client-layer.mjs'
import { boundaryProblems } from './lib/core-boundary.mjs'
import { hiddenFileErrors } from './lib/hidden-file-errors.mjs'
import { importCycles } from './lib/import-cycles.mjs'
import { missingPlatforms } from './lib/lock-file.mjs'
import { brokenMentions, linksForContributors } from './lib/manual-rules.mjs'
import { linksOf, proseOf } from './lib/markdown-links.mjs'
import { messageMatches } from './lib/message-matches.mjs'
import { root } from './lib/paths.mjs'
import { versionProblems } from './lib/release-checks.mjs'
import { tlsTrustProblem } from './lib/tls-trust.mjs'

/**
 * The layer and I/O class of each directory of src/. A directory imports only from itself and lower layers; `mayImport` lists exceptions
 * within its own layer.
 */
const DIRECTORIES = {
  base: { layer: 0, ioClass: 'pure' },
  'base/concurrency': { layer: 0, ioClass: 'ported', mayImport: ['base'] },
  'base/metrics': { layer: 1, ioClass: 'pure' },
  'base/state-machine': { layer: 1, ioClass: 'pure', mayImport: ['protocol'] },
  protocol: { layer: 1, ioClass: 'pure' },
  config: { layer: 1, ioClass: 'pure' },
  schemas: { layer: 1, ioClass: 'pure' },
  log: { layer: 1, ioClass: 'ported', mayImport: ['protocol', 'config'] },
  'network/security': { layer: 2, ioClass: 'pure', mayImport: ['metadata'] },
  'network/client': { layer: 3, ioClass: 'ported' },
  'network/server': { layer: 3, ioClass: 'ported' },
  metadata: { layer: 2, ioClass: 'pure' },
  'metadata/raft': { layer: 1, ioClass: 'pure', mayImport: ['protocol'] },
  'metadata/quorum': { layer: 4, ioClass: 'ported' },
  'metadata/zookeeper/client': { layer: 1, ioClass: 'ported', mayImport: ['protocol'] },
  'metadata/zookeeper/znodes': { layer: 3, ioClass: 'pure' },
  'metadata/zookeeper/quorum': { layer: 4, ioClass: 'ported', mayImport: ['metadata/quorum'] },
  controller: { layer: 4, ioClass: 'ported', mayImport: ['metadata/quorum'] },
  'controller/state': { layer: 3, ioClass: 'pure' },
  'coordinators/groups': { layer: 3, ioClass: 'pure' },
  'coordinators/schemas': { layer: 3, ioClass: 'pure' },
  'coordinators/share': { layer: 3, ioClass: 'pure' },
  'coordinators/transactions': { layer: 3, ioClass: 'pure' },
  broker: { layer: 4, ioClass: 'ported', mayImport: ['metadata/quorum'] },
  'broker/replication': { layer: 2, ioClass: 'pure' },
  'broker/mirroring/queues': { layer: 2, ioClass: 'pure' },
  admin: { layer: 4, ioClass: 'ported' },
  'admin/arguments': { layer: 4, ioClass: 'shell', mayImport: ['admin', 'client/arguments'] },
  'admin/resources/file': { layer: 5, ioClass: 'shell', mayImport: ['node'] },
  'admin/schema-registry': { layer: 4, ioClass: 'shell', mayImport: ['admin', 'client/registry'] },
  'admin/backup': { layer: 4, ioClass: 'ported', mayImport: ['admin', 'admin/schema-registry', 'client/registry'] },
  'admin/http': {
    layer: 4,
    ioClass: 'shell',
    mayImport: ['admin', 'admin/arguments', 'admin/schema-registry', 'client/arguments', 'client/registry', 'broker', 'metadata/quorum'],
  },
  client: { layer: 3, ioClass: 'ported', mayImport: ['network/client', 'client/records'] },
  'client/records': { layer: 3, ioClass: 'ported', mayImport: ['network/client'] },
  'client/arguments': { layer: 4, ioClass: 'shell' },
  'client/registry': { layer: 4, ioClass: 'shell' },
  'client/node': { layer: 5, ioClass: 'shell', mayImport: ['node'] },
  node: { layer: 5, ioClass: 'shell', mayImport: ['admin/resources/file'] },
  sim: { layer: 5, ioClass: 'shell' },
  cli: { layer: 6, ioClass: 'shell' },
  api: { layer: 6, ioClass: 'shell' },
  'sim/client/conditions': { layer: 6, ioClass: 'shell' },
  'sim/long-run': { layer: 6, ioClass: 'shell' },
  kafkajs: { layer: 6, ioClass: 'shell' },
  opentelemetry: { layer: 6, ioClass: 'shell' },
  testing: { layer: 6, ioClass: 'shell' },
}
/** The directories of src/broker. Each imports only from those before it, types included. The files beside them come last. */
const BROKER_ORDER = [
  'replication',
  'scheduling',
  'metadata',
  'channels',
  'retention',
  'client-state',
  'context',
  'logins',
  'listeners',
  'log-dirs',
  'lifecycle',
  'replicas',
  'log-tasks',
  'transactions',
  'coordinators',
  'share',
  'lag',
  'schema-registry',
  'mirroring',
  'tiered-storage',
  'fitness',
  'metrics',
  'api',
  'timers',
  'client-workarounds',
  'redirect',
]
/** The most files that may import each other, directly or indirectly. Type imports and dynamic imports count. */
const CYCLE_FILES_MAX = 6
/** Globals that pure and ported code must not use: the pattern, a description and the replacement. */
const BANNED = [
  [
    /\bDate\.now\(|\bnew Date\(\)|\bperformance\.now\(|\bprocess\.hrtime/,
    'a clock',
    'take `now` as an argument, or Clock of base/ports.ts',
  ],
  [/\bMath\.random\(|\brandomUUID\(|\brandomBytes\(/, 'randomness', 'Entropy of base/ports.ts, or a seeded Prng'],
  [
    /\bsetTimeout\(|\bsetInterval\(|\bsetImmediate\(|\bqueueMicrotask\(|\bprocess\.nextTick\(/,
    'a timer',
    'wakeAt()/wake() in pure code, Clock.after in ported code',
  ],
  [
    /\bprocess\.(env|exit|argv|memoryUsage|on)\b/,
    'the process object',
    'pass configuration in; only shell code (node/, cli/) accesses the process',
  ],
  [/\bconsole\.\w+\(/, 'the console', 'Log of base/ports.ts'],
]
const PURE_ONLY = [
  [
    /\basync\s+(function|\(|\w+\s*\(|\w+\s*=>)|\bawait\s|\bPromise\b/,
    'a Promise',
    'pure code is synchronous: return an effect to the driver, and take its result as an input',
  ],
]
/** The files of base/ that serve ported code, and so may use promises. */
const PORTS = new Set([
  'base/object-store-probe.ts',
  'base/object-store.ts',
  'base/ports.ts',
  'base/refreshed-value.ts',
  'base/reply-to.ts',
  'base/simulated-process.ts',
  'base/time-slices.ts',
])
const NODE_MODULES_ALLOWED = {
  pure: new Set(),
  ported: new Set(),
  'admin/backup': new Set(['node:crypto', 'node:zlib']),
  'client/records': new Set(['node:zlib']),
  'coordinators/schemas': new Set(['node:crypto']),
  'metadata/zookeeper/client': new Set(['node:crypto']),
  'network/security': new Set(['node:crypto']),
  protocol: new Set(['node:crypto', 'node:zlib', 'node:module', 'node:vm']),
  schemas: new Set(['node:util']),
}

/** Files that choose or load a package or its binary, which is not I/O, and the Node modules that each needs for it. */
const CODE_LOADERS = new Map([
  ['base/lazy-package.ts', ['node:module', 'node:vm']],
  ['protocol/records/native-crc32c.ts', ['node:fs']],
])

const problems = []
const report = (file, line, text) => problems.push(`${relative(root, file)}${line === 0 ? '' : `:${line}`}: ${text}`)

function walk(directory, filter) {
  if (!existsSync(directory)) return []
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name)
    return entry.isDirectory() ? walk(path, filter) : filter(entry.name) ? [path] : []
  })
}

const src = join(root, 'src')
/** A path below src/, with forward slashes on every platform. */
const sourceName = (file) => relative(src, file).replaceAll(sep, '/')
const longestFirst = Object.keys(DIRECTORIES).sort((a, b) => b.length - a.length)
/** The innermost entry of DIRECTORIES that contains the file. */
const directoryOf = (file) => longestFirst.find((directory) => sourceName(file).startsWith(`${directory}/`))
const sources = walk(src, (name) => name.endsWith('.ts'))
const importPattern =
  /(?:^|\n)\s*(?:(?:import|export)\s[^'"`;]*?from|import)\s+['"]([^'"]+)['"]|\bimport\(\s*['"]([^'"]+)['"]\s*\)|new URL\(\s*['"](\.[^'"]+)['"]/g
const imported = new Set()
const importsByFile = new Map(sources.map((file) => [file, []]))
const loadedByFile = new Map(sources.map((file) => [sourceName(file), []]))

/** The position of a file in BROKER_ORDER; -1 in an unlisted directory, and undefined outside src/broker. */
function brokerRankOf(file) {
  const [top, directory, ...rest] = sourceName(file).split('/')
  if (top !== 'broker') return undefined
  return rest.length === 0 ? BROKER_ORDER.length : BROKER_ORDER.indexOf(directory)
}

function withoutComments(text) {
  return text.replace(/\/\*[\s\S]*?\*\//g, (block) => block.replace(/[^\n]/g, ' ')).replace(/(^|[^:'"`\\])\/\/[^\n]*/g, '$1')
}

for (const file of sources) {
  const isTest = file.endsWith('.test.ts')
  const directory = directoryOf(file)
  const rules = DIRECTORIES[directory]
  if (rules === undefined) {
    report(file, 0, 'its directory has no layer: add it to scripts/tidy.mjs and docs/internals/architecture.md')
    continue
  }
  const rank = brokerRankOf(file)
  if (rank === -1 && !isTest) report(file, 0, 'add its directory to BROKER_ORDER in scripts/tidy.mjs and to docs/internals/architecture.md')
  const code = withoutComments(readFileSync(file, 'utf8'))
  for (const match of code.matchAll(importPattern)) {
    const target = match[1] ?? match[2] ?? match[3]
    const line = code.slice(0, match.index).split('\n').length
    if (target.startsWith('.')) {
      const path = resolve(dirname(file), target)
      if (!isTest) imported.add(path.replace(/\.js$/, '.ts'))
      if (sourceName(path).startsWith('../') || isTest) continue
      // A URL names the entry point of another thread, which is not an import.
      if (match[3] === undefined) importsByFile.get(file).push(path)
      if (!/^\s*(?:import|export) type\b/.test(match[0])) loadedByFile.get(sourceName(file)).push(sourceName(path))
      if (rank >= 0 && brokerRankOf(path) > rank)
        report(file, line, `${sourceName(path)} comes later in BROKER_ORDER: move the shared code down, or declare an interface here`)
      const other = directoryOf(path)
      if (other === directory || DIRECTORIES[other] === undefined) continue
      const lower = DIRECTORIES[other].layer < rules.layer
      if (!lower && !(rules.mayImport ?? []).includes(other))
        report(file, line, `${directory} (layer ${rules.layer}) may not import ${other} (layer ${DIRECTORIES[other].layer})`)
    } else if (target.startsWith('node:') && rules.ioClass !== 'shell' && !isTest) {
      const allowed = NODE_MODULES_ALLOWED[directory] ?? NODE_MODULES_ALLOWED[rules.ioClass]
      const loadsCode = CODE_LOADERS.get(sourceName(file))?.includes(target)
      if (!allowed.has(target) && !loadsCode) report(file, line, `${rules.ioClass} code may not import ${target}: go through base/ports.ts`)
    }
  }
  if (isTest || rules.ioClass === 'shell') continue
  code.split('\n').forEach((text, at) => {
    const synchronous = rules.ioClass === 'pure' && !PORTS.has(sourceName(file))
    const bans = synchronous ? [...BANNED, ...PURE_ONLY] : BANNED
    for (const [pattern, what, instead] of bans) {
      if (pattern.test(text.replace(/'(?:[^'\\]|\\.)*'/g, "''")))
        report(file, at + 1, `${what} in ${rules.ioClass} code; instead: ${instead}`)
    }
  })
}

for (const cycle of importCycles(importsByFile)) {
  if (cycle.length > CYCLE_FILES_MAX)
    report(cycle[0], 0, `import cycle of ${cycle.length} files (limit ${CYCLE_FILES_MAX}): ${cycle.map(sourceName).join(', ')}`)
}

const namedImports = new Map(Array.from(importsByFile, ([file, imports]) => [sourceName(file), imports.map(sourceName)]))
for (const { file, problem } of boundaryProblems(namedImports)) report(join(src, file), 0, problem)

for (const chain of forbiddenClientImports(loadedByFile))
  report(join(src, chain.at(-2)), 0, `the client may not load ${chain.at(-1)} (see scripts/lib/client-layer.mjs): ${chain.join(' > ')}`)

for (const file of [...sources, ...walk(join(root, 'console'), (name) => /\.tsx?$/.test(name))]) {
  for (const line of messageMatches(relative(root, file).replaceAll(sep, '/'), withoutComments(readFileSync(file, 'utf8'))))
    report(file, line, "decision by a message's text: use a code or a reason; network/client/refusals.ts parses a broker's text")
}

for (const file of sources) {
  for (const { line, problem } of hiddenFileErrors(sourceName(file), withoutComments(readFileSync(file, 'utf8'))))
    report(file, line, problem)
}

for (const file of sources) {
  const problem = tlsTrustProblem(`src/${sourceName(file)}`, withoutComments(readFileSync(file, 'utf8')))
  if (problem !== null) report(file, 0, problem)
}

// Unused files. Entry points are started by name, so nothing imports them.
const ENTRIES = new Set([
  'api/index.ts',
  'cli/deploy/hosts/remote/host-program.ts',
  'cli/embedded-node.ts',
  'client/node/index.ts',
  'kafkajs/index.ts',
  'opentelemetry/index.ts',
  'testing/index.ts',
  'testing/cluster-thread.ts',
  'cli/bin.ts',
  'cli/main.ts',
  'cli/kafka-tools/main.ts',
  'node/server-main.ts',
  'node/controller-thread.ts',
  'node/tls/test-authority.ts',
])
for (const file of sources) {
  const name = sourceName(file)
  if (file.endsWith('.test.ts') || ENTRIES.has(name) || name.startsWith('sim/') || imported.has(file)) continue
  report(file, 0, 'no file imports this one: delete it, or add it to ENTRIES in scripts/tidy.mjs')
}

// The reference would describe an unused configuration field as if it had an effect.
const configFile = join(src, 'config', 'server-config.ts')
const ofServer = /interface ServerConfig .*?\n}/s.exec(readFileSync(configFile, 'utf8'))?.[0] ?? ''
const readers = sources.filter((file) => !file.endsWith('.test.ts') && !sourceName(file).startsWith('config/'))
const read = new Set(readers.flatMap((file) => withoutComments(readFileSync(file, 'utf8')).match(/\w+/g)))
for (const [, field] of ofServer.matchAll(/^ {2}readonly (\w+)/gm)) {
  if (!read.has(field)) report(configFile, 0, `${field} is never read: remove it, and remove \`does\` from its entry in config/tables`)
}

// The compiler checks that every logged event is in the catalogue. This checks the other direction.
const catalogueFile = join(src, 'base', 'log-events.ts')
const productSources = sources.filter((file) => file !== catalogueFile && !file.endsWith('.test.ts'))
const productCode = productSources.map((file) => readFileSync(file, 'utf8')).join('\n')
for (const [, id] of readFileSync(catalogueFile, 'utf8').matchAll(/^ {4}('[a-z-]+'):/gm)) {
  if (!productCode.includes(id)) report(catalogueFile, 0, `event ${id} is never logged`)
}

const { files: packagedPaths } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const isPackaged = (file) => ['package.json', ...packagedPaths].some((path) => `${file}${sep}`.startsWith(join(root, path, sep)))

// Broken links and paths in Markdown files. The package has the manual but no sources, so the manual names a source by its path.
const filesOf = (...patterns) =>
  execFileSync('git', ['ls-files', '--cached', '--others', '--exclude-standard', ...patterns], { cwd: root, encoding: 'utf8' })
    .split('\n')
    .filter((name) => name !== '' && existsSync(join(root, name)))
for (const name of filesOf('*.md')) {
  const file = join(root, name)
  if (/^(<{7}|>{7}) /m.test(readFileSync(file, 'utf8'))) report(file, 0, 'has the markers of a merge conflict')
  for (const { href, line } of linksForContributors(root, name))
    report(file, line, `link to ${href}, which is for contributors: state the fact on a page for users`)
  for (const { href, line, target, exists } of linksOf(file)) {
    if (!exists) report(file, line, `link to ${href}, which does not exist`)
    else if (isPackaged(file) && !isPackaged(target))
      report(file, line, `link to ${href}, which is not in the package: write \`${relative(root, target)}\` without a link`)
  }
  for (const [, path] of proseOf(file).matchAll(/`((?:src|test|scripts|bench)\/[\w/.-]+\.(?:ts|mjs|md))`/g)) {
    if (name.startsWith('docs/') && !existsSync(join(root, path))) report(file, 0, `${path} does not exist`)
  }
}

// Errors, help texts, alert rules and comments name pages too. test/ is left out, because its fixtures invent pages.
for (const name of filesOf('src', 'console', 'deploy', 'examples', 'bench', 'scripts', 'site', ':!*.md')) {
  for (const { mention, line } of brokenMentions(root, readFileSync(join(root, name), 'utf8')))
    report(join(root, name), line, `${mention} does not exist`)
}

// `npm ci` fails on every platform if the lock file lacks the packages of one.
for (const { name } of missingPlatforms(JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')).packages))
  report(join(root, 'package-lock.json'), 0, `${name} is missing: run node scripts/lock.mjs`)

problems.push(...versionProblems(root))

for (const file of walk(join(root, 'test'), (name) => name.endsWith('.mjs'))) {
  const text = readFileSync(file, 'utf8')
  if (text.includes("from 'kafkajs'") && text.includes('.consumer(') && !text.includes('/kafkajs-guard.mjs'))
    report(file, 0, 'a kafkajs consumer can block the process when it disconnects: import test/rig/kafkajs-guard.mjs')
}

// Unfinished work and disabled tests.
for (const file of [
  ...sources,
  ...walk(join(root, 'scripts'), (name) => name.endsWith('.mjs')),
  ...walk(join(root, 'test'), (name) => name.endsWith('.mjs')),
  ...walk(join(root, 'bench'), (name) => name.endsWith('.mjs')),
]) {
  const text = readFileSync(file, 'utf8')
  const lines = text.split('\n')
  lines.forEach((line, at) => {
    if (/\b(TO[D]O|FIX[M]E|X{3}|HA[C]K)\b/.test(line))
      report(file, at + 1, 'marker of unfinished work: finish it, reject the case with a clear error, or remove the marker')
    if (/\b(test|it|describe)\.(only|todo)\b/.test(line)) report(file, at + 1, 'this test disables other tests or does not run')
  })
}

if (problems.length > 0) process.stdout.write(`${problems.join('\n')}\n${problems.length} violations of the project rules\n`)
process.exit(problems.length === 0 ? 0 : 1)
