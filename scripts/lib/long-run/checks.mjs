// The checks of the long run: the seeds of each workload, each mutant, and each test file of the full tier.
import { createHash } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { isCode } from '../../../dist/sim/long-run/git-history.js'
import { mutants } from '../../../test/system/sabotage/mutants.mjs'
import { isModule, referencesOf } from '../file-references.mjs'
import { root } from '../paths.mjs'
import { coreSimulations, workloads } from '../sim-workloads.mjs'
import { jobsFor, zooKeeperJobsFor } from '../test-plan.mjs'
import { testFiles } from '../test-tiers.mjs'

/**
 * A check of src/sim/long-run/coverage.ts, with its subject.
 * @typedef {import('../../../src/sim/long-run/coverage.ts').Check & { simulation?: object, mutant?: object, file?: object, jobs?: object[] }} Check
 */

/** The CPU minutes that a release needs of each workload. With the mutants and the test files, two cores take about six hours. */
const minimumMinutes = { core: 5, kraft: 10, zookeeper: 3 }
/** The default workload draws the most kinds of faults and clients. */
const weights = { mixed: 4 }
/** It runs the first seeds of the same workloads for hours, and cannot be resumed. */
const campaignTest = 'test/system/simulation/campaign.test.mjs'
const mutantEstimateMs = 20_000

const isFile = (path) => statSync(join(root, path), { throwIfNoEntry: false })?.isFile() ?? false

/** @param {string[]} paths @param {unknown} [definition] */
function fingerprintOf(paths, definition) {
  const hash = createHash('sha256').update(JSON.stringify([definition]))
  for (const path of paths.filter(isFile)) hash.update(`\0${path}\0`).update(readFileSync(join(root, path)))
  return hash.digest('hex').slice(0, 16)
}

/** @type {Map<string, string[]>} */
const referencesByPath = new Map()

function referencesIn(path) {
  if (!referencesByPath.has(path))
    referencesByPath.set(path, isFile(path) ? referencesOf(path, readFileSync(join(root, path), 'utf8')) : [])
  return referencesByPath.get(path)
}

/** A test file, the files that it names, and the pages and fixtures that its helpers name, because those do not count as code. */
function filesOfTest(path) {
  const isHelper = (it) => isModule(it) && (it.startsWith('test/') || it.endsWith('.test.ts'))
  const reached = new Set([path])
  for (const it of reached) if (isHelper(it)) for (const target of referencesIn(it)) reached.add(target)
  return [...new Set([path, ...referencesIn(path), ...[...reached].filter((it) => !isCode(it))])]
}

/** @returns {Check[]} */
function seedChecks() {
  const checkOf = (name, simulation, minutes) => ({ kind: 'seeds', name, fingerprint: '', minimumMs: minutes * 60_000, simulation })
  const clusters = Object.keys(workloads).flatMap((workload) => {
    const weight = weights[workload] ?? 1
    return [
      checkOf(`seeds of ${workload}`, { workload, quorum: 'kraft' }, weight * minimumMinutes.kraft),
      checkOf(`seeds of ${workload} over ZooKeeper`, { workload, quorum: 'zookeeper' }, weight * minimumMinutes.zookeeper),
    ]
  })
  const cores = Object.keys(coreSimulations).map((workload) => checkOf(`seeds of the ${workload} core`, { workload }, minimumMinutes.core))
  return [...clusters, ...cores]
}

/** @returns {Check[]} */
function mutantChecks() {
  return mutants.map((mutant) => {
    const { name, edits, detectors } = mutant
    const tests = detectors.flatMap(({ test }) => (test === undefined ? [] : filesOfTest(`src/${test}`)))
    const fingerprint = fingerprintOf([...edits.map(({ file }) => `src/${file}`), ...tests], { edits, detectors })
    return { kind: 'mutant', name: `mutant: ${name}`, fingerprint, estimateMs: mutantEstimateMs, mutant }
  })
}

/** @returns {Check[]} */
function fileChecks() {
  const checkOf = (file, suffix, jobs) => ({
    kind: 'file',
    name: `file: ${file.path}${suffix}`,
    fingerprint: fingerprintOf(filesOfTest(file.path)),
    estimateMs: 1000 * jobs.reduce((sum, job) => sum + job.seconds, 0),
    file,
    jobs,
  })
  const files = testFiles().filter((file) => file.path !== campaignTest)
  return [
    ...files.filter((file) => file.tiers.includes('full')).map((file) => checkOf(file, '', jobsFor([file]))),
    ...files
      .filter((file) => file.zooKeeperTiers.includes('full'))
      .map((file) => checkOf(file, ' over ZooKeeper', zooKeeperJobsFor([file]))),
  ]
}

/** The checks whose name contains one of the words, or all of them. @param {string[]} words @returns {Check[]} */
export function checksOf(words = []) {
  const checks = [...seedChecks(), ...mutantChecks(), ...fileChecks()]
  return checks.filter(({ name }) => words.length === 0 || words.some((word) => name.includes(word)))
}
