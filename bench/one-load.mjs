// Compares the systems at their best. Each case gets new clusters, which take only its load: a JVM compiles faster code for one kind of
// load than for a mixed one. The systems then take turns in short windows. It needs an idle machine, and about ten minutes for each case.
//   node bench/one-load.mjs
//   --only raw-16k,java-1k,raw-fetch   the cases; npm run bench -- --list names them
//   --systems odradek,kafka            also a release, such as 0.7.0, or the dist directory of another build
//   --kafka-seconds 360                Kafka's warm-up; the other systems get a sixth of it
//   --rounds 5                         the measured windows of each system
import { exitWithUsage } from '../scripts/lib/options.mjs'
import { releasedDist, releases } from '../test/rig/released.mjs'
import { cases } from './cases.mjs'
import { comparisonOptions, inTurn, medianAndRange } from './comparison.mjs'
import { startPeer } from './java.mjs'
import { prefaultMemory } from './machine.mjs'
import { waitUntilQuiet } from './meter.mjs'
import { table } from './report.mjs'
import { Subject } from './subject.mjs'
import { timesBetter } from './warm-up.mjs'
import { prepareJob, workloads } from './workloads.mjs'

const warmUpWindowSeconds = 20
const quietWaitSeconds = 4

const options = comparisonOptions({ only: 'raw-16k,java-1k,raw-fetch', systems: 'odradek,kafka', 'kafka-seconds': 360, rounds: 5 })
const { 'kafka-seconds': kafkaSeconds, rounds } = options
const systems = options.systems.split(',')
const steadyCases = cases.filter((it) => it.warmsUp && it.kafkaVariant === undefined)
const caseOf = (name) => steadyCases.find((it) => it.name === name) ?? exitWithUsage(`${name} is no case with a steady load`)

/** Starts a system's cluster and warms it up. Returns its job. */
async function warmUp(system, it, peer, subjects) {
  const program = Object.hasOwn(releases, system) ? releasedDist(releases[system]) : system
  const subject = await Subject.start(program, { tls: it.settings.tls === true })
  subjects.push(subject)
  const job = await prepareJob(subject, peer, it)
  for (let left = system === 'kafka' ? kafkaSeconds : kafkaSeconds / 6; left > 0; left -= warmUpWindowSeconds) {
    const { value } = await workloads[it.tool]({ ...job, seconds: Math.min(left, warmUpWindowSeconds) })
    console.error(`${it.name}, ${system}, warm-up: ${value.toFixed(1)} ${it.unit}`)
  }
  return job
}

/** The results of each system's windows. @returns {Promise<Map<string, number[]>>} */
async function measure(it) {
  const peer = it.needsJava ? startPeer() : undefined
  const subjects = []
  try {
    const jobs = new Map()
    for (const system of systems) jobs.set(system, await warmUp(system, it, peer, subjects))
    const results = new Map(systems.map((system) => [system, []]))
    for (let round = 0; round < rounds; round += 1) {
      for (const system of inTurn(systems, round)) {
        await waitUntilQuiet(
          subjects.flatMap(({ pids }) => pids),
          quietWaitSeconds,
        )
        if (it.tool.endsWith('-produce')) await prefaultMemory(0.5)
        const { value } = await workloads[it.tool](jobs.get(system))
        console.error(`${it.name}, ${system}: ${value.toFixed(1)} ${it.unit}`)
        results.get(system).push(value)
      }
    }
    return results
  } finally {
    await Promise.all([peer?.kill(), ...subjects.map((subject) => subject.stop())])
  }
}

const [first, ...others] = systems
const rows = []
for (const it of options.only.split(',').map(caseOf)) {
  const results = await measure(it)
  const ratiosTo = (other) => results.get(first).map((value, round) => timesBetter(it.unit, value, results.get(other)[round]))
  const values = systems.map((system) => medianAndRange(results.get(system)))
  rows.push([`${it.title}, ${it.unit}`, ...values, ...others.map((other) => medianAndRange(ratiosTo(other)))])
}
console.log(table(['Case', ...systems, ...others.map((other) => `Times ${other}`)], rows).join('\n'))
process.exit(0)
