// Gives nodes under load about 5 % of a core each, and counts the causes that the cluster names. Needs Linux.
//   node test/performance/measure/starvation.mjs [--by signals|quota] [--only one|controller] [--seconds 60] [--cycle-ms 100]
// `signals` stops and continues the processes. `quota` needs root and the CPU controller of cgroup v1.
// Exits with 1 if a disk or a link is blamed, if a shared shortage demotes a broker, or if the only starved broker is not named.
import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { optionsOf } from '../../../scripts/lib/options.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { loadProperties, startLoad } from '../../rig/steady-load.mjs'

const cpuShare = 0.05
/** The nodes run short one after another. */
const staggerMs = 1000
const wrongCauses = [/has a slow disk/, /slow or lossy link/, /has a broken link/, /\(link-broken\)/, /\(log-directory-(slow|hung)\)/]
const namesCpu = /is short of CPU time.*\(broker-degraded\)/
const demotes = /It is demoted.*\(broker-degraded\)/
const otherEvents = [/has stalled repeatedly/, /\(broker-isolated\)/, /\(watchdog-failed\)/, /\(broker-fenced\)/, /Check that disk/]

const values = optionsOf({
  by: { type: 'string', default: 'signals' },
  only: { type: 'string' },
  seconds: { type: 'string', default: '60' },
  'cycle-ms': { type: 'string', default: '100' },
})
const cycleMs = Number(values['cycle-ms'])

/** @param {import('../../rig/node.mjs').Node} node @param {number} until */
async function starveBySignals(node, until) {
  while (performance.now() < until) {
    node.kill('SIGSTOP')
    await sleep(cycleMs * (1 - cpuShare))
    node.kill('SIGCONT')
    await sleep(cycleMs * cpuShare)
  }
}

/** @param {import('../../rig/node.mjs').Node} node @param {number} until */
async function starveByQuota({ pid }, until) {
  const parent = `/sys/fs/cgroup/cpu${/^\d+:cpu(?:,cpuacct)?:(.*)$/m.exec(readFileSync(`/proc/${pid}/cgroup`, 'utf8'))?.[1]}`
  const group = `${parent}/odradek-starvation-${pid}`
  mkdirSync(group)
  try {
    writeFileSync(`${group}/cpu.cfs_period_us`, String(cycleMs * 1000))
    writeFileSync(`${group}/cpu.cfs_quota_us`, String(cycleMs * 1000 * cpuShare))
    writeFileSync(`${group}/cgroup.procs`, String(pid))
    await sleep(until - performance.now())
  } finally {
    for (const member of readFileSync(`${group}/cgroup.procs`, 'utf8').match(/\d+/g) ?? []) writeFileSync(`${parent}/cgroup.procs`, member)
    rmdirSync(group)
  }
}

const cluster = await startCluster({ properties: loadProperties })
try {
  const load = await startLoad(cluster)
  await load.progress()
  await sleep(4000)
  const controller = await cluster.activeController()
  const alone = values.only === 'controller' ? controller : cluster.node((controller.id % cluster.nodes.length) + 1)
  const starved = values.only === undefined ? cluster.nodes : [alone]
  const starve = values.by === 'quota' ? starveByQuota : starveBySignals
  const until = performance.now() + Number(values.seconds) * 1000
  console.log(`${new Date().toISOString()} starving nodes ${starved.map(({ id }) => id).join(', ')}`)
  await Promise.all(starved.map((node, at) => sleep(at * staggerMs).then(() => starve(node, until))))
  const lines = cluster.nodes.flatMap(({ logFile }) => readFileSync(logFile, 'utf8').split('\n'))
  const matching = (pattern) => lines.filter((it) => pattern.test(it))
  for (const pattern of [...wrongCauses, namesCpu, demotes, ...otherEvents])
    console.log([`${pattern.source}: ${matching(pattern).length}`, ...matching(pattern).slice(0, 2)].join('\n  '))
  const isRight = starved.length > 1 ? matching(demotes).length === 0 : matching(namesCpu).length > 0
  if (!isRight || wrongCauses.some((it) => matching(it).length > 0)) process.exitCode = 1
  console.log(`${await load.verify()} acknowledged records, all stored`)
} finally {
  await cluster.stop()
}
