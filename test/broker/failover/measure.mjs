// Measures failover over many rounds of each signal. In half of the rounds, the partition leader is also the active controller.
//   node test/broker/failover/measure.mjs [--rounds 30] [--signals KILL,STOP,TERM] [--roles controller,other] [--rolling 3] [--all 3] [--json FILE]
// CLUSTER=kafka measures Apache Kafka, and ODRADEK_SECURITY=sasl_ssl a secured cluster.
// ODRADEK_QUORUM=zookeeper measures a cluster over a real ensemble, with the default session timeout.
// Prints a table, and exits with 1 if a record was lost, duplicated or reordered.
import { writeFileSync } from 'node:fs'
import { optionsOf } from '../../../scripts/lib/options.mjs'
import { quorumMode, underTest } from '../../rig/cluster.mjs'
import { violations, LoadedCluster } from './load.mjs'

const values = optionsOf({
  rounds: { type: 'string', default: '30' },
  signals: { type: 'string', default: 'KILL,STOP,TERM' },
  roles: { type: 'string', default: 'controller,other' },
  rolling: { type: 'string', default: '3' },
  all: { type: 'string', default: '3' },
  json: { type: 'string' },
})

/** A paused broker neither responds nor closes its connections. The default 30 s request timeout would hide the failover time. */
const producers = { KILL: {}, TERM: {}, STOP: { 'request.timeout.ms': 1500 } }

/** The rig shortens the session timeout for tests. */
const properties = quorumMode === 'zookeeper' ? { 'zookeeper.session.timeout.ms': 6000 } : {}

function quantile(numbers, share) {
  const sorted = numbers.toSorted((a, b) => a - b)
  return sorted[Math.min(sorted.length - 1, Math.ceil(share * sorted.length) - 1)] ?? NaN
}

const ms = (value) => value.toFixed(value < 100 ? 1 : 0).padStart(8)
const rows = []
const failures = []
let hasTitle = false

/** @param {string} name @param {number[]} numbers @param {number[]} returns @param {number[]} backs */
function report(name, numbers, returns, backs) {
  if (!hasTitle)
    process.stdout.write(
      `${underTest}\n${'scenario'.padEnd(30)}  rounds      p50      p99      max   return p50/max     in sync again p50/max   (ms)\n`,
    )
  hasTitle = true
  const figures = [quantile(numbers, 0.5), quantile(numbers, 0.99), Math.max(...numbers)]
  const rest = [returns, backs].map((list) => `${ms(quantile(list, 0.5))} /${ms(Math.max(...list))}`).join('  ')
  process.stdout.write(`${name.padEnd(30)}  ${String(numbers.length).padStart(6)} ${figures.map(ms).join(' ')}  ${rest}\n`)
  rows.push({ scenario: name, figures: numbers, returns, backs })
}

/** @param {string} name @param {LoadedCluster} load */
async function verify(name, load) {
  const result = await load.verify()
  const found = violations(result)
  const state = found.length === 0 ? 'none lost, duplicated or reordered' : found.join('; ')
  process.stdout.write(`  ${name}: ${result.acknowledged} acknowledged, ${result.read} read: ${state}\n`)
  if (found.length > 0) failures.push(`${name}: ${state}`)
}

/** @param {string} name @param {Record<string, string | number>} producer @param {(load: LoadedCluster) => Promise<void>} work */
async function withLoad(name, producer, work) {
  const load = await LoadedCluster.start({ producer, properties })
  try {
    await work(load)
    await verify(name, load)
  } catch (error) {
    process.stdout.write(`${name}: ${error instanceof Error ? error.message : String(error)}\n${load.cluster.logTails()}\n`)
    failures.push(name)
  } finally {
    await load.stop()
  }
}

const roles = values.roles.split(',')
for (const signal of values.signals.split(',').filter((it) => it !== '')) {
  await withLoad(`SIG${signal}`, producers[signal], async (load) => {
    for (const role of roles) {
      const rounds = []
      for (let i = 0; i < Math.ceil(Number(values.rounds) / roles.length); i += 1) rounds.push(await load.round(`SIG${signal}`, role))
      report(
        `SIG${signal}, leader is ${role === 'controller' ? 'controller' : role === 'other' ? 'not controller' : 'any'}`,
        rounds.map(({ gapMs, stallMs }) => (signal === 'TERM' ? stallMs : gapMs)),
        rounds.map(({ returnMs }) => returnMs),
        rounds.map(({ backMs }) => backMs),
      )
    }
  })
}
for (const [name, count] of [
  ['rollingRestart', Number(values.rolling)],
  ['killAll', Number(values.all)],
]) {
  if (count === 0) continue
  await withLoad(name, {}, async (load) => {
    const runs = []
    for (let i = 0; i < count; i += 1) runs.push(await (name === 'killAll' ? load.killAll() : load.rollingRestart()))
    report(
      name === 'killAll' ? 'SIGKILL and restart of all' : 'rolling restart of all',
      runs.map(({ stallMs }) => stallMs),
      [NaN],
      runs.map(({ tookMs }) => tookMs),
    )
  })
}
if (values.json !== undefined) writeFileSync(values.json, JSON.stringify({ underTest, rows, failures }, null, 2))
if (failures.length > 0) process.stdout.write(`\nViolations:\n${failures.join('\n')}\n`)
process.exit(failures.length > 0 ? 1 : 0)
