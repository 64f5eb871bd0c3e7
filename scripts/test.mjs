// Runs one tier of the tests. Each file declares its tier in its first lines; see test/README.md.
//   npm test                              types, unit tests, real clusters with the JavaScript clients; needs only Node
//   npm run test:integration              npm run check, simulations, other clients, Apache Kafka, ZooKeeper, and real faults
//   npm run test:full                     more seeds, more variants, and all mutants
//   npm test -- log raft                  the files of any tier whose path contains one of the words
//   npm test -- --tier=quick src/log/     the same within one tier, if that tier has such files
//   npm test -- raft --name 'pre-vote'    only the tests and suites whose name matches a regular expression
//   npm test -- --shard 2/4               the second of four parts of about equal duration
//   npm test -- --list                    prints the selected files instead of running them
// A test whose tool is missing is skipped and listed. With ODRADEK_REQUIRE_PEERS=1 the tools are fetched first and a skip is a failure.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { missingTool } from '../test/rig/peers.mjs'
import { compile } from './lib/compile.mjs'
import { root } from './lib/paths.mjs'
import { runJobs } from './lib/test-jobs.mjs'
import { isBatch, jobsFor, shardsOf, zooKeeperJobsFor } from './lib/test-plan.mjs'
import { sourcePath, testFiles, tiers } from './lib/test-tiers.mjs'
import { prepare } from './prepare.mjs'

function parseCommandLine() {
  try {
    const options = { tier: { type: 'string' }, name: { type: 'string' }, shard: { type: 'string' }, list: { type: 'boolean' } }
    const { values, positionals } = parseArgs({ options, allowPositionals: true })
    if (!Object.hasOwn(tiers, values.tier ?? 'quick'))
      throw new Error(`Unknown tier ${String(values.tier)}. The tiers are ${Object.keys(tiers).join(', ')}.`)
    const [, index, count] = (/^(\d+)\/(\d{1,3})$/.exec(values.shard ?? '1/1') ?? []).map(Number)
    if (!(index >= 1 && index <= count)) throw new Error('--shard takes I/N with 1 ≤ I ≤ N < 1000, such as 2/4.')
    const namePattern = values.name === undefined ? undefined : new RegExp(values.name, 'i')
    return { words: positionals, namedTier: values.tier, namePattern, shard: { index, count }, listsOnly: values.list }
  } catch (error) {
    process.stderr.write(`${error.message}\n`)
    return process.exit(64)
  }
}

const { words, namedTier, namePattern, shard, listsOnly } = parseCommandLine()
const tier = namedTier ?? 'quick'
const isWholeTier = words.length === 0 && namePattern === undefined
const skipsFail = process.env.ODRADEK_REQUIRE_PEERS === '1'
const newestNode = [process.execPath, ''].includes(process.env.ODRADEK_NEWEST_NODE) ? undefined : process.env.ODRADEK_NEWEST_NODE
const fetchRetryDelaysMs = [5_000, 20_000]
const slowestFilesListed = 20

/** @type {import('./lib/test-jobs.mjs').Outcome[]} */
const outcomes = []

/** @param {import('./lib/test-tiers.mjs').TestFile[]} files */
function selectJobs(files) {
  const staysInTier = words.length === 0 || (namedTier !== undefined && files.some((file) => file.tiers.includes(tier)))
  const isSelected = (name) => !staysInTier || name === tier
  const jobs = jobsFor(
    files.filter((file) => file.tiers.some(isSelected)),
    newestNode,
  )
  if (process.env.ODRADEK_QUORUM !== 'zookeeper')
    jobs.push(
      ...zooKeeperJobsFor(
        files.filter((file) => file.zooKeeperTiers.some(isSelected)),
        newestNode,
      ),
    )
  if (isWholeTier && tier === 'integration')
    jobs.push({
      name: 'npm run check',
      args: ['scripts/check.mjs', '--prepared'],
      load: 1,
      seconds: 90,
      isBackground: true,
      node: newestNode,
    })
  return shardsOf(jobs, shard.count)[shard.index - 1]
}

/** Records the job as skipped if it needs an ensemble and ZooKeeper is not installed. */
function maybeSkip(job) {
  const reason = job.env?.ODRADEK_QUORUM === 'zookeeper' ? missingTool('zookeeper') : undefined
  if (reason !== undefined) outcomes.push({ name: reason, file: job.name, result: 'skipped' })
  return reason !== undefined
}

function succeeds(script, ...args) {
  const options = { cwd: root, stdio: ['ignore', 'inherit', 'inherit'] }
  return spawnSync(process.execPath, [join(root, script), ...args], options).status === 0
}

async function fetchPeers() {
  for (const delayMs of [0, ...fetchRetryDelaysMs]) {
    await sleep(delayMs)
    if (succeeds('scripts/peers.mjs')) return
  }
  process.stdout.write('\nSome clients or tools could not be fetched. The tests that need them will fail.\n')
}

/** Leaves out background jobs, whose durations are mostly time spent waiting for the CPU. */
function slowestFiles(results) {
  const msByFile = new Map()
  for (const result of results.filter(({ job }) => !job.isBackground)) {
    if (isBatch(result.job)) for (const { file, ms = 0 } of result.outcomes) msByFile.set(file, (msByFile.get(file) ?? 0) + ms)
    else msByFile.set(result.job.name, result.ms)
  }
  const slowest = [...msByFile].sort(([, a], [, b]) => b - a).slice(0, slowestFilesListed)
  return slowest.map(([file, ms]) => `${(ms / 1000).toFixed(1).padStart(6)} s  ${sourcePath(file)}`)
}

function list(title, lines) {
  if (lines.length > 0) process.stdout.write(`\n${title}:\n${lines.map((line) => `  ${line}\n`).join('')}`)
}

/** Prints the summary, and returns whether the run passed. */
function summarize() {
  const counted = outcomes.filter((it) => !it.isSuite || it.result === 'skipped')
  const [passed, failed, skipped] = ['passed', 'failed', 'skipped'].map((result) =>
    counted
      .filter((it) => it.result === result)
      .map(({ name, file, cause }) => `${name} (${sourcePath(file)})${cause ? `\n    ${cause}` : ''}`),
  )
  list('Skipped', skipped)
  list('Failed', failed)
  const hasFatalSkips = skipsFail && skipped.length > 0
  if (hasFatalSkips)
    process.stdout.write('\nSkips count as failures (ODRADEK_REQUIRE_PEERS=1). Install the missing tools; see test/README.md.\n')
  process.stdout.write(`\n${passed.length} passed, ${failed.length} failed, ${skipped.length} skipped\n`)
  if (counted.length === 0) process.stdout.write('No test matches.\n')
  return passed.length > 0 && failed.length === 0 && !hasFatalSkips
}

async function runTests(jobs) {
  // Unit tests that share a process need neither types nor bundles, which take most of the time after an edit.
  if (!isWholeTier && jobs.every(isBatch)) compile()
  else prepare()
  process.env.ODRADEK_TIER = tier
  for (const [name, value] of Object.entries(tiers[tier])) process.env[name] ??= value
  // test/rig/peers.mjs then fails any test that asks for a tool, so this tier is the same on every machine.
  if (isWholeTier && tier === 'quick') process.env.ODRADEK_NODE_ONLY = '1'
  else if (isWholeTier && skipsFail) await fetchPeers()

  process.stdout.write(`Running tests in ${jobs.length} ${jobs.length === 1 ? 'process' : 'processes'} …\n`)
  // An exit stops the running jobs.
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))
  const nodeFlags = namePattern === undefined ? [] : [`--test-name-pattern=${namePattern}`]
  const results = await runJobs(jobs.filter((job) => !maybeSkip(job)).map((job) => ({ ...job, nodeFlags })))
  for (const { job, outcomes: ofJob } of results) outcomes.push(...(isBatch(job) ? ofJob : ofJob.map((it) => ({ ...it, file: job.name }))))
  if (isWholeTier && tier === 'full' && shard.index === 1) {
    const file = 'scripts/sabotage.mjs'
    outcomes.push({ name: 'all mutants are killed', file, result: succeeds(file) ? 'passed' : 'failed' })
  }
  list('Slowest files', slowestFiles(results))
  process.exitCode = summarize() ? 0 : 1
}

const files = testFiles(words)
const jobs = selectJobs(files)
if (listsOnly) {
  const selected = new Set(jobs.flatMap((job) => job.args.map(sourcePath)))
  for (const file of files) if (selected.has(file.path)) console.log(`${file.path} (${file.tiers.join(', ')})`)
} else await runTests(jobs)
