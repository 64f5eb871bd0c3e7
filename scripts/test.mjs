// Runs one tier of the tests (scripts/test-tiers.mjs assigns the files).
//   npm test                              types, unit tests, real clusters with the JavaScript clients; needs only Node
//   npm run test:integration              npm run check, simulations, other clients, Apache Kafka, ZooKeeper, and real faults
//   npm run test:full                     long campaigns, slow variants, power cuts, all mutants, tests of the benchmark
//   npm test -- log raft                  the files of any tier whose path contains one of the words
//   npm test -- --tier=quick src/log/     the same within one tier, if that tier has such files
//   npm test -- --list                    prints the selected files instead of running them
// A test whose tool is missing is skipped and listed. With ODRADEK_REQUIRE_PEERS=1 the tools are fetched first and a skip is a failure.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { missingTool } from '../test/rig/peers.mjs'
import { prepare, root } from './prepare.mjs'
import { runJobs } from './test-jobs.mjs'
import { batchOf, downloadsPackages, isBackground, loadOf, testFiles, tiers, tiersOf } from './test-tiers.mjs'

const args = process.argv.slice(2)
const namedTier = args.findLast((arg) => arg.startsWith('--tier='))?.slice('--tier='.length)
const tier = namedTier ?? 'quick'
const words = args.filter((arg) => !arg.startsWith('--tier=') && arg !== '--list')
if (!Object.hasOwn(tiers, tier)) {
  process.stderr.write(`Unknown tier ${tier}. The tiers are ${Object.keys(tiers).join(', ')}.\n`)
  process.exit(64)
}
const isWholeTier = words.length === 0
const skipsFail = process.env.ODRADEK_REQUIRE_PEERS === '1'
const fetchRetryDelaysMs = [5_000, 20_000]
const slowestFilesListed = 20

/** @type {import('./test-jobs.mjs').Outcome[]} */
const outcomes = []
const sourceOf = (file) => file.replace(/^dist\/(.*)\.js$/, 'src/$1.ts')

/** The files to run, and the files to run over a ZooKeeper ensemble. */
function selectFiles() {
  const matching = testFiles().filter((file) => isWholeTier || words.some((word) => file.includes(word) || sourceOf(file).includes(word)))
  const inTiers = (names) => ({
    files: matching.filter((file) => tiersOf(file).some((name) => names.includes(name))),
    zooKeeperFiles: matching.filter((file) => names.some((name) => tiers[name].overZooKeeper?.test(file))),
  })
  const inTier = inTiers([tier])
  return isWholeTier || (namedTier !== undefined && inTier.files.length > 0) ? inTier : inTiers(Object.keys(tiers))
}

/** @param {string[]} files @returns {import('./test-jobs.mjs').Job[]} */
function jobsFor(files) {
  const jobs = new Map()
  for (const file of files) {
    const batch = batchOf(file)
    const name = batch ?? file
    // Every Node process parses the extra certificates when it starts.
    const env = downloadsPackages(file) ? {} : { NODE_EXTRA_CA_CERTS: undefined }
    const args = batch === undefined ? [] : ['scripts/test-batch.mjs']
    if (!jobs.has(name)) jobs.set(name, { name, args, env, load: loadOf(file), isBackground: isBackground(file) })
    jobs.get(name).args.push(file)
  }
  return [...jobs.values()]
}

function zooKeeperJobsFor(files) {
  if (process.env.ODRADEK_QUORUM === 'zookeeper' || files.length === 0) return []
  const reason = missingTool('zookeeper')
  if (reason !== undefined) {
    outcomes.push(...files.map((file) => ({ name: `over ZooKeeper: ${reason}`, file, result: 'skipped' })))
    return []
  }
  return jobsFor(files).map((job) => ({
    ...job,
    name: `${job.name} over ZooKeeper`,
    load: 1,
    env: { ...job.env, ODRADEK_QUORUM: 'zookeeper' },
  }))
}

function succeeds(script, ...args) {
  const options = { cwd: root, stdio: ['ignore', 'inherit', 'inherit'] }
  return spawnSync(process.execPath, [join(root, script), ...args], options).status === 0
}

async function fetchPeers() {
  for (const delayMs of [0, ...fetchRetryDelaysMs]) {
    await sleep(delayMs)
    if (succeeds('scripts/peers.mjs', `--tier=${tier}`)) return
  }
  process.stdout.write('\nSome clients or tools could not be fetched. The tests that need them will fail.\n')
}

const isBatch = (job) => job.args[0] === 'scripts/test-batch.mjs'

/** Leaves out background jobs, whose durations are mostly time spent waiting for the CPU. */
function slowestFiles(results) {
  const msByFile = new Map()
  for (const result of results.filter(({ job }) => !job.isBackground)) {
    if (isBatch(result.job)) for (const { file, ms = 0 } of result.outcomes) msByFile.set(file, (msByFile.get(file) ?? 0) + ms)
    else msByFile.set(result.job.name, result.ms)
  }
  const slowest = [...msByFile].sort(([, a], [, b]) => b - a).slice(0, slowestFilesListed)
  return slowest.map(([file, ms]) => `${(ms / 1000).toFixed(1).padStart(6)} s  ${sourceOf(file)}`)
}

function list(title, lines) {
  if (lines.length > 0) process.stdout.write(`\n${title}:\n${lines.map((line) => `  ${line}\n`).join('')}`)
}

/** Prints the summary, and returns whether the run passed. */
function summarize() {
  const counted = outcomes.filter((it) => !it.isSuite || it.result === 'skipped')
  const [passed, failed, skipped] = ['passed', 'failed', 'skipped'].map((result) =>
    counted.filter((it) => it.result === result).map(({ name, file }) => `${name} (${sourceOf(file)})`),
  )
  list('Skipped', skipped)
  list('Failed', failed)
  const hasFatalSkips = skipsFail && skipped.length > 0
  if (hasFatalSkips)
    process.stdout.write('\nSkips count as failures (ODRADEK_REQUIRE_PEERS=1). Install the missing tools; see test/README.md.\n')
  process.stdout.write(`\n${passed.length} passed, ${failed.length} failed, ${skipped.length} skipped\n`)
  if (counted.length === 0) process.stdout.write('No test file matches.\n')
  return passed.length > 0 && failed.length === 0 && !hasFatalSkips
}

async function runTests({ files, zooKeeperFiles }) {
  process.env.ODRADEK_TIER = tier
  for (const [name, value] of Object.entries(tiers[tier].env)) process.env[name] ??= value
  // test/rig/peers.mjs then fails any test that asks for a tool, so this tier is the same on every machine.
  if (isWholeTier && tier === 'quick') process.env.ODRADEK_NODE_ONLY = '1'
  else if (isWholeTier && skipsFail) await fetchPeers()

  const jobs = [...jobsFor(files), ...zooKeeperJobsFor(zooKeeperFiles)]
  if (isWholeTier && tier === 'integration')
    jobs.unshift({ name: 'npm run check', args: ['scripts/check.mjs', '--prepared'], load: 1, isBackground: true })
  process.stdout.write(`Running ${files.length} test files in ${jobs.length} processes …\n`)
  // An exit stops the running jobs.
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))
  const results = await runJobs(jobs)
  for (const { job, outcomes: ofJob } of results) outcomes.push(...(isBatch(job) ? ofJob : ofJob.map((it) => ({ ...it, file: job.name }))))
  if (isWholeTier && tier === 'full') {
    const file = 'scripts/sabotage.mjs'
    outcomes.push({ name: 'all mutants are killed', file, result: succeeds(file) ? 'passed' : 'failed' })
  }
  list('Slowest files', slowestFiles(results))
  process.exitCode = summarize() ? 0 : 1
}

prepare()
const selection = selectFiles()
if (args.includes('--list')) for (const file of selection.files) console.log(`${sourceOf(file)} (${tiersOf(file).join(', ')})`)
else await runTests(selection)
