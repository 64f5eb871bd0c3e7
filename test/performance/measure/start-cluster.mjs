// Measures odradek/testing: the time from import to a ready cluster, the time of stop(), and memory over many starts and stops.
// Usage: node test/performance/measure/start-cluster.mjs [cycles]
import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

const runs = 9
const self = fileURLToPath(import.meta.url)
const topics = { orders: { partitions: 3 } }

/** Runs in a new process, so that nothing is loaded or compiled in advance. */
async function measureOnce(brokers) {
  const began = performance.now()
  const { startCluster } = await import('odradek/testing')
  const imported = performance.now()
  const cluster = await startCluster({ brokers, topics })
  const ready = performance.now()
  await cluster.stop()
  console.log(JSON.stringify({ import: imported - began, 'import to ready': ready - began, stop: performance.now() - ready }))
}

async function measureMemory(cycles) {
  const { startCluster } = await import('odradek/testing')
  const mib = (bytes) => `${(bytes / 2 ** 20).toFixed(1)} MiB`
  for (let cycle = 1; cycle <= cycles; cycle += 1) {
    await (await startCluster({ brokers: 3, topics })).stop()
    if (cycle !== 1 && cycle % 10 !== 0 && cycle !== cycles) continue
    globalThis.gc()
    const { rss, heapUsed } = process.memoryUsage()
    console.log(`after ${cycle} cycles with 3 brokers: RSS ${mib(rss)}, heap ${mib(heapUsed)}`)
  }
}

function measureAll(cycles) {
  for (const brokers of ['1', '3']) {
    const results = Array.from({ length: runs }, () =>
      JSON.parse(execFileSync(process.execPath, [self, '--once', brokers], { encoding: 'utf8' })),
    )
    for (const name of Object.keys(results[0])) {
      const ms = results.map((it) => Math.round(it[name])).sort((a, b) => a - b)
      console.log(`brokers: ${brokers}, ${name}: median ${ms[runs >> 1]} ms (${ms[0]} to ${ms.at(-1)} in ${runs} runs)`)
    }
  }
  execFileSync(process.execPath, ['--expose-gc', self, '--memory', cycles], { stdio: 'inherit' })
}

const [first = '100', second] = process.argv.slice(2)
if (first === '--once') await measureOnce(Number(second))
else if (first === '--memory') await measureMemory(Number(second))
else if (/^\d+$/.test(first)) measureAll(first)
else {
  console.error('Usage: node test/performance/measure/start-cluster.mjs [cycles]')
  process.exitCode = 2
}
