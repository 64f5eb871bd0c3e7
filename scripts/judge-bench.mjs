// node scripts/judge-bench.mjs [OPERATIONS] [SEED]: benchmarks the history checker on a generated valid history (default: one million
// operations) and prints the time and memory used. The target for one million operations is 30 s and 1.5 GB. Exits 1 if the checker misses
// the target or reports an anomaly.
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from './lib/paths.mjs'
import { prepare } from './prepare.mjs'

const goalMs = 30_000
const goalBytes = 1.5e9
const operations = Number(process.argv[2] ?? 1_000_000)
const seed = Number(process.argv[3] ?? 1)
if (!Number.isSafeInteger(operations) || operations < 1 || !Number.isSafeInteger(seed)) {
  process.stderr.write('usage: node scripts/judge-bench.mjs [OPERATIONS] [SEED]   (integers)\n')
  process.exit(64)
}
if (process.env.ODRADEK_DIST === undefined) prepare()
const dist = resolve(process.env.ODRADEK_DIST ?? join(root, 'dist'))
const load = (name) => import(pathToFileURL(join(dist, 'sim', 'history', name)).href)
const { recordValidHistory, modelOptions } = await load('valid-history.js')
const { HistoryRecorder } = await load('recorder.js')
const { examine } = await load('checker.js')
const { describeVerdict } = await load('describe.js')

const begin = performance.now()
const history = recordValidHistory(seed, operations, new HistoryRecorder())
const recorded = performance.now()
const verdict = examine(history, modelOptions)
const tookMs = performance.now() - recorded
const bytes = process.resourceUsage().maxRSS * 1024
process.stdout.write(`${describeVerdict(verdict).join('\n')}\n`)
process.stdout.write(
  `recorded in ${((recorded - begin) / 1000).toFixed(1)} s, checked in ${(tookMs / 1000).toFixed(1)} s, peak memory ${(bytes / 1e6).toFixed(0)} MB\n`,
)
process.exitCode = verdict.errors.length === 0 && (operations > 1_000_000 || (tookMs <= goalMs && bytes <= goalBytes)) ? 0 : 1
