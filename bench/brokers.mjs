// Compares `odradek server --brokers 2` with one broker, at replication factor 1. The two alternate, each time with a new node.
//
//   node bench/brokers.mjs [--brokers 2] [--batch-bytes 16384] [--seconds 4] [--rounds 3]
//
// The load generator shares the machine. With fewer cores than brokers plus one, compare the brokers' CPU time per MB instead of the throughput.
import { once } from 'node:events'
import { availableParallelism } from 'node:os'
import { optionsOf } from '../scripts/lib/options.mjs'
import { cliFor } from '../test/rig/cli.mjs'
import { programs } from '../test/rig/node.mjs'
import { consecutivePorts, removeDirectory, spawnBound, temporaryDirectory, until } from '../test/rig/processes.mjs'
import { generate } from './generator/generator.mjs'
import { loadAverage } from './machine.mjs'
import { Meter } from './meter.mjs'

const defaults = { brokers: 2, 'batch-bytes': 16_384, seconds: 4, rounds: 3 }
const values = optionsOf(Object.fromEntries(Object.keys(defaults).map((name) => [name, { type: 'string' }])))
/** @param {keyof typeof defaults} name */
function option(name) {
  const value = Number(values[name] ?? defaults[name])
  if (!Number.isInteger(value) || value < 1) throw new Error(`--${name} must be a positive integer`)
  return value
}
const partitions = 3 * option('brokers')
const bytesMax = 4e9

/** @param {number} brokers */
async function measure(brokers) {
  const directory = temporaryDirectory('bench-brokers')
  const [controllerPort = 0] = await consecutivePorts(1 + brokers)
  const port = controllerPort + 1
  const env = {
    PATH: process.env.PATH,
    KAFKA_NODE_ID: '0',
    KAFKA_PROCESS_ROLES: 'broker,controller',
    KAFKA_LISTENERS: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
    KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
    KAFKA_CONTROLLER_QUORUM_VOTERS: `0@127.0.0.1:${controllerPort}`,
    KAFKA_LOG_DIRS: directory,
    // With these steps, broker i listens on `port` + i.
    KAFKA_ODRADEK_SERVER_ID_STEP: '1',
    KAFKA_ODRADEK_SERVER_PORT_STEP: '1',
  }
  const argv = [...programs.odradek.server('').slice(0, -1), '--brokers', String(brokers)]
  const server = spawnBound(argv, { env, stdio: ['ignore', 'pipe', 'inherit'] })
  const closed = once(server, 'close')
  let output = ''
  server.stdout?.on('data', (bytes) => (output += bytes))
  try {
    await until(
      'the brokers start',
      () => server.exitCode !== null || output.includes(brokers > 1 ? '(brokers-started)' : '(node-started)'),
    )
    if (server.exitCode !== null) throw new Error(output)
    const cli = cliFor(`127.0.0.1:${port}`)
    await cli.ok(`topic create bench --partitions ${partitions} --replication-factor 1`)
    const leaders = (await cli.json('topic describe bench')).partitions.map((it) => ({ partition: it.partition, port: port + it.leader }))
    const meter = new Meter([server.pid ?? 0, ...[...output.matchAll(/as process (\d+)/g)].map(([, pid]) => Number(pid))])
    const content = { batchBytes: option('batch-bytes'), recordSize: 1000, codec: /** @type {const} */ ('none') }
    const pace = { connections: option('brokers'), window: 5, ratePerSecond: 0, warmUpSeconds: 2, seconds: option('seconds'), bytesMax }
    const load = await generate(
      { kind: 'produce', topic: 'bench', leaders, content, idempotent: false, ...pace },
      { onMeasuring: () => meter.begin(), onMeasured: () => meter.end() },
    )
    if (Object.keys(load.errors).length > 0) throw new Error(`the load met errors: ${JSON.stringify(load.errors)}`)
    const [megabytes, cpuSeconds] = [load.bytes / 1e6, meter.sum('cpuSeconds')]
    return {
      'MB/s': megabytes / load.seconds,
      'broker CPU ms/MB': (1000 * cpuSeconds) / megabytes,
      'broker cores': cpuSeconds / load.seconds,
      'generator cores': load.cpuSeconds / load.seconds,
    }
  } finally {
    server.kill()
    await closed
    removeDirectory(directory)
  }
}

const one = []
const many = []
for (let round = 0; round < option('rounds'); round += 1) {
  one.push(await measure(1))
  many.push(await measure(option('brokers')))
}
const median = (rounds, name) => rounds.map((it) => it[name]).sort((a, b) => a - b)[Math.floor(rounds.length / 2)]
const rounded = (value) => Number(value.toPrecision(3))
const rows = Object.keys(one[0] ?? {}).map((name) => {
  const [a, b] = [median(one, name), median(many, name)]
  return [name, { '1 broker': rounded(a), [`${option('brokers')} brokers`]: rounded(b), ratio: rounded(b / a) }]
})
console.table(Object.fromEntries(rows))
console.log(`Medians of ${option('rounds')} rounds on ${availableParallelism()} cores; load average ${loadAverage()}.`)
