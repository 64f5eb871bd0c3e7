// Measures coordinator failover over many rounds of each signal, while members commit continuously.
//   node test/coordinators/groups/measure.mjs [--rounds 30] [--signals KILL,STOP] [--json FILE]
// CLUSTER=kafka measures Apache Kafka in the same way. The header of coordinator-failover.mjs defines the measurement. Prints a table, and
// exits with status 1 if a commit was lost, an epoch decreased or a partition moved.
import { writeFileSync } from 'node:fs'
import { optionsOf } from '../../../scripts/lib/options.mjs'
import { underTest } from '../../rig/cluster.mjs'
import { CoordinatedGroups, rawTimeoutMs, requestTimeoutMs } from './coordinator-failover.mjs'

const values = optionsOf({
  rounds: { type: 'string', default: '30' },
  signals: { type: 'string', default: 'KILL,STOP' },
  json: { type: 'string' },
})

function quantile(numbers, share) {
  const sorted = numbers.toSorted((a, b) => a - b)
  return sorted[Math.min(sorted.length - 1, Math.ceil(share * sorted.length) - 1)] ?? NaN
}

/**
 * Continuous commits grow the offsets log faster than real workloads do, and a new coordinator loads all of it. So a new cluster is started
 * after this many rounds (about 25,000 records).
 */
const roundsOnOneCluster = 10
/** A round slower than this is printed in full. */
const limitsMs = { KILL: 1500, STOP: 3500, TERM: 1500 }
const ms = (value) => value.toFixed(0).padStart(8)
const rows = []
const failures = []
let commits = 0
process.stdout.write(
  `${underTest}; request timeouts: ${requestTimeoutMs} ms for Java clients, ${rawTimeoutMs} ms for raw clients\n${'signal'.padEnd(8)} ${'client'.padEnd(14)}  rounds      p50      p99      max   (ms until commits resume)\n`,
)
/** In every second round, the coordinator is also the active controller. A slow round is printed with the brokers' logs. */
async function round(groups, number, signal) {
  const it = await groups.round(`SIG${signal}`, number % 2 === 0 ? 'controller' : 'other')
  if (underTest === 'odradek' && Math.max(...Object.values(it.gapsMs)) > limitsMs[signal])
    process.stdout.write(`round ${number}: ${JSON.stringify(it)}\n${groups.cluster.logTails()}\n`)
  return it
}

/**
 * Runs rounds on one cluster, and then verifies all its commits.
 * @param {string} signal @param {number} count
 */
async function rounds(signal, count) {
  const groups = await CoordinatedGroups.start()
  try {
    const done = []
    for (let i = 0; i < count; i += 1) done.push(await round(groups, i, signal))
    failures.push(...(await groups.verify()))
    commits += Object.values(groups.groups).reduce((sum, group) => sum + groups.history.acknowledged(group).length, 0)
    return done
  } catch (error) {
    process.stdout.write(`SIG${signal}: ${error instanceof Error ? error.stack : String(error)}\n${groups.cluster.logTails()}\n`)
    failures.push(`SIG${signal}: ${String(error)}`)
    return []
  } finally {
    await groups.stop()
  }
}

for (const signal of values.signals.split(',').filter((it) => it !== '')) {
  const all = []
  for (let left = Number(values.rounds); left > 0; left -= roundsOnOneCluster)
    all.push(...(await rounds(signal, Math.min(left, roundsOnOneCluster))))
  if (all.length === 0) continue
  for (const kind of Object.keys(all[0].gapsMs)) {
    const gaps = all.map(({ gapsMs }) => gapsMs[kind])
    const figures = [quantile(gaps, 0.5), quantile(gaps, 0.99), Math.max(...gaps)]
    process.stdout.write(`${signal.padEnd(8)} ${kind.padEnd(14)}  ${String(all.length).padStart(6)} ${figures.map(ms).join(' ')}\n`)
  }
  const moved = all.filter((it) => it.moved > 0).length
  const controllers = all.filter(({ wasController }) => wasController).length
  process.stdout.write(`  in ${controllers} rounds the coordinator was the active controller; in ${moved} rounds partitions moved\n`)
  if (moved > 0) failures.push(`SIG${signal}: partitions moved in ${moved} rounds`)
  rows.push({ signal, rounds: all })
}
process.stdout.write(
  `${commits} commits acknowledged; ${failures.length === 0 ? 'none was lost or moved back, and no generation or epoch decreased' : 'see below'}\n`,
)
if (values.json !== undefined) writeFileSync(values.json, JSON.stringify({ underTest, rows, failures }, null, 2))
if (failures.length > 0) process.stdout.write(`\nViolations:\n${failures.slice(0, 30).join('\n')}\n`)
process.exit(failures.length > 0 ? 1 : 0)
