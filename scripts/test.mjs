// Runs one tier of the tests (scripts/test-tiers.mjs assigns the files).
//   npm test                    checks, unit tests, a few simulated clusters, real clusters with the JavaScript clients; needs only Node
//   npm run test:integration    Java, Go and Python clients, kcat, Apache Kafka, ZooKeeper, and real faults
//   npm run test:full           long campaigns, power cuts, all mutants, tests of the benchmark
//   npm test -- log raft        the files of any tier whose path contains one of the words
// A test whose tool is missing is skipped and listed. With ODRADEK_REQUIRE_PEERS=1 the tools are fetched first and a skip is a failure.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { constants, setPriority } from 'node:os'
import { join, relative } from 'node:path'
import { text } from 'node:stream/consumers'
import { run } from 'node:test'
import { spec } from 'node:test/reporters'
import { setTimeout as sleep } from 'node:timers/promises'
import { prepare, root } from './prepare.mjs'
import { concurrencyOf, testFiles, tiers, tiersOf } from './test-tiers.mjs'

const args = process.argv.slice(2)
const tier = args.findLast((arg) => arg.startsWith('--tier='))?.slice('--tier='.length) ?? 'quick'
const words = args.filter((arg) => !arg.startsWith('--tier='))
if (!Object.hasOwn(tiers, tier)) {
  process.stderr.write(`Unknown tier ${tier}. The tiers are ${Object.keys(tiers).join(', ')}.\n`)
  process.exit(64)
}
const isWholeTier = words.length === 0
const skipsFail = process.env.ODRADEK_REQUIRE_PEERS === '1'

/** The campaign needs only CPU and lowers its own priority, so it runs beside the tests that use real processes. */
const campaign = 'test/system/simulation/campaign.test.mjs'

/** Files that each tier runs over a ZooKeeper ensemble. ODRADEK_QUORUM=zookeeper runs any file that way. */
const overZooKeeper = {
  integration: /^test\/(system\/compat\/(java-clients|transactions-java)|coordinators\/groups\/differential)\./,
  full: /^test\/system\/compat\/(kcat|transactions-(clients|streams|tools))\./,
}

const fetchRetryDelaysMs = [5_000, 20_000]
const slowestFilesListed = 12

/** @type {{ name: string, file: string, result: 'passed' | 'failed' | 'skipped' }[]} */
const outcomes = []
/** @type {Map<string, number>} */
const durationMsByFile = new Map()
const withResult = (result) => outcomes.filter((it) => it.result === result)

/** `label` goes before the file names in the summary. `minutesMax` limits each file. */
function runFiles(title, files, { concurrency = 1, label = '', minutesMax = 20 } = {}) {
  if (files.length === 0) return Promise.resolve()
  const started = Date.now()
  process.stdout.write(`\n── ${title}: ${files.length} files\n`)
  return new Promise((resolve) => {
    const events = run({ files: files.map((file) => join(root, file)), concurrency, timeout: minutesMax * 60_000 })
    const record = (data, result) => {
      const file = label + relative(root, data.file ?? root).replaceAll('\\', '/')
      if (data.nesting === 0) durationMsByFile.set(file, (durationMsByFile.get(file) ?? 0) + (data.details?.duration_ms ?? 0))
      const reason = data.skip === true ? 'no reason given' : data.skip
      if (result === 'skipped') outcomes.push({ name: `${data.name}: ${reason}`, file, result })
      else if (data.details?.type !== 'suite') outcomes.push({ name: data.name, file, result })
    }
    events.on('test:pass', (data) => record(data, data.skip === undefined ? 'passed' : 'skipped'))
    events.on('test:fail', (data) => record(data, 'failed'))
    events.on('end', () => {
      process.stdout.write(`── ${title}: ${((Date.now() - started) / 1000).toFixed(1)} s\n`)
      resolve()
    })
    events.compose(spec).pipe(process.stdout, { end: false })
  })
}

function succeeds(script, ...args) {
  const options = { cwd: root, stdio: ['ignore', 'inherit', 'inherit'] }
  return spawnSync(process.execPath, [join(root, 'scripts', script), ...args], options).status === 0
}

/** Runs a script as one test. */
function runScript(name, script) {
  process.stdout.write(`\n── ${name}\n`)
  outcomes.push({ name, file: '', result: succeeds(script) ? 'passed' : 'failed' })
}

/** Runs `npm run check` as one test. Its low priority lets it use the CPU time that the tests with real processes leave idle. */
async function runCheck() {
  const child = spawn(process.execPath, [join(root, 'scripts', 'check.mjs'), '--prepared'], {
    cwd: root,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  setPriority(child.pid, constants.priority.PRIORITY_BELOW_NORMAL)
  const [output, [status]] = await Promise.all([text(child.stdout), once(child, 'close')])
  process.stdout.write(`\n── npm run check\n${output}`)
  outcomes.push({ name: 'npm run check', file: '', result: status === 0 ? 'passed' : 'failed' })
}

async function fetchPeers() {
  for (const delayMs of [0, ...fetchRetryDelaysMs]) {
    await sleep(delayMs)
    if (succeeds('peers.mjs', `--tier=${tier}`)) return
  }
  process.stdout.write('\nSome clients or tools could not be fetched. The tests that need them will fail.\n')
}

async function runProcessFiles(files) {
  for (const concurrency of [...new Set(files.map(concurrencyOf))].sort((a, b) => a - b)) {
    const group = files.filter((file) => concurrencyOf(file) === concurrency)
    await runFiles(`real processes, ${concurrency} at a time`, group, { concurrency })
  }
}

async function runOverZooKeeper(files) {
  const { ODRADEK_QUORUM: quorum = 'kraft' } = process.env
  if (quorum === 'zookeeper' || files.length === 0) return
  const { missingTool } = await import('../test/rig/peers.mjs')
  const reason = missingTool('zookeeper')
  if (reason !== undefined) return void outcomes.push({ name: `tests over a ZooKeeper ensemble: ${reason}`, file: '', result: 'skipped' })
  process.env.ODRADEK_QUORUM = 'zookeeper'
  await runFiles('over a ZooKeeper ensemble', files, { label: 'over ZooKeeper: ' })
  process.env.ODRADEK_QUORUM = quorum
}

function list(title, tests) {
  const lines = tests.map(({ name, file }) => `  ${file === '' ? name : `${name} (${file})`}\n`)
  if (lines.length > 0) process.stdout.write(`\n${title}:\n${lines.join('')}`)
}

prepare()
for (const [name, value] of Object.entries(tiers[tier].env)) process.env[name] ??= value
const isQuickTier = isWholeTier && tier === 'quick'
if (isQuickTier) {
  // test/rig/peers.mjs then fails any test that asks for a tool, so this tier is the same on every machine.
  process.env.ODRADEK_NODE_ONLY = '1'
  // This tier downloads nothing, and each of its hundreds of processes would parse these certificates.
  delete process.env.NODE_EXTRA_CA_CERTS
} else if (isWholeTier && skipsFail) await fetchPeers()

const allFiles = testFiles()
const files = allFiles.filter((file) => (isWholeTier ? tiersOf(file).includes(tier) : words.some((word) => file.includes(word))))
const unitFiles = files.filter((file) => file.startsWith('dist/'))
const processFiles = files.filter((file) => file.startsWith('test/') && file !== campaign)
const zooKeeperFiles = isWholeTier
  ? allFiles.filter((file) => overZooKeeper[tier]?.test(file))
  : files.filter((file) => Object.values(overZooKeeper).some((pattern) => pattern.test(file)))

// The campaign starts first, so it has copied the environment before runOverZooKeeper changes it.
await Promise.all([
  runFiles('simulated clusters', files.includes(campaign) ? [campaign] : [], { minutesMax: 60 }),
  isQuickTier ? runCheck() : undefined,
  runProcessFiles(processFiles).then(() => runOverZooKeeper(zooKeeperFiles)),
])
await runFiles('unit tests and simulations', unitFiles, { concurrency: 2 })
if (isWholeTier && tier === 'full') runScript('all mutants are killed', 'sabotage.mjs')

const [passed, failed, skipped] = [withResult('passed'), withResult('failed'), withResult('skipped')]
if (isWholeTier) {
  const slowest = [...durationMsByFile].sort(([, a], [, b]) => b - a).slice(0, slowestFilesListed)
  process.stdout.write(`\nSlowest files:\n${slowest.map(([file, ms]) => `  ${(ms / 1000).toFixed(0).padStart(4)} s  ${file}\n`).join('')}`)
}
list('Skipped', skipped)
list('Failed', failed)
const hasFatalSkips = skipsFail && skipped.length > 0
if (hasFatalSkips)
  process.stdout.write('\nSkips count as failures (ODRADEK_REQUIRE_PEERS=1). Install the missing tools; see test/README.md.\n')
process.stdout.write(`\n${passed.length} passed, ${failed.length} failed, ${skipped.length} skipped\n`)
const nothingRan = passed.length + failed.length === 0
if (nothingRan) process.stdout.write('No test file matches.\n')
process.exit(failed.length > 0 || nothingRan || hasFatalSkips ? 1 : 0)
