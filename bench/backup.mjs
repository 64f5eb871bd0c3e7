// Measures `odradek backup create` and `restore` with a directory in TMPDIR. It needs twice the largest size in disk space, and Java.
//   node bench/backup.mjs [--megabytes 1000,10000] [--consumers java,odradek]
// For each size, one new broker gets a topic with six partitions, one replica, records of 1,000 bytes and batches of 128 kB.
//   java      kafka-consumer-perf-test reads the topic and discards it; the time excludes the JVM's start and the join of the group
//   odradek   the same with consumeBatches of odradek/client, without a group
//   disk      a plain write of up to 1 GB to the same disk, with an fsync after every 8 MB
//   create    the whole command, from the start of its process to its exit; its peak RSS; its rate as a ratio to the rows above
//   restore   the same, into another new broker
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'odradek/client'
import { optionsOf } from '../scripts/lib/options.mjs'
import { spawnCli } from '../test/rig/cli.mjs'
import { removeDirectory, temporaryDirectory, until } from '../test/rig/processes.mjs'
import { createTopic } from '../test/rig/records.mjs'
import { startSteadyCluster } from '../test/rig/steady-cluster.mjs'
import { logDirOf, offsetsAt, positions } from '../test/rig/tiered-cluster.mjs'
import { startPeer } from './java.mjs'
import { numberIn } from './meter.mjs'
import { fill, million } from './workload-helpers.mjs'

const options = optionsOf({
  megabytes: { type: 'string', default: '1000,10000' },
  consumers: { type: 'string', default: 'java,odradek' },
})
const topic = 'events'
const partitions = [0, 1, 2, 3, 4, 5]
const recordSize = 1000
const fileBytes = 8 * million
const printStatusAtExit = `import { readFileSync, writeSync } from 'node:fs'
process.on('exit', () => writeSync(2, readFileSync('/proc/self/status')))`

const print = (name, text) => process.stdout.write(`${name.padEnd(10)}${text}\n`)
const rateSince = (began, records) => (records * recordSize * 1000) / million / (performance.now() - began)
const recordsOf = async (cluster) => (await offsetsAt(cluster, topic, positions.end)).reduce((sum, it) => sum + it)

/** Each returns MB/s. @type {Record<string, (bootstrap: string, records: number) => Promise<number>>} */
const consumers = {
  async java(bootstrap, records) {
    const peer = startPeer()
    const args = ['--bootstrap-server', bootstrap, '--topic', topic, '--num-records', String(records), '--hide-header']
    const { status, out, err } = await peer.run('tool', { class: 'org.apache.kafka.tools.ConsumerPerformance', args })
    await peer.stop()
    assert.equal(status, 0, out + err)
    const [count, , , fetchMs] = out.trim().split('\n').at(-1).split(',').slice(4).map(Number)
    assert.equal(count, records, out)
    return (records * recordSize * 1000) / million / fetchMs
  },
  async odradek(bootstrapServers, records) {
    const client = await connect({ bootstrapServers })
    const began = performance.now()
    let count = 0
    client.consumeBatches({ topics: [topic] }, (batch) => void (count += batch.length))
    await until('the consumer has every record', () => count === records, { timeoutMs: 600_000, everyMs: 5 })
    const rate = rateSince(began, records)
    await client.close()
    return rate
  },
}

function diskRate(records) {
  const directory = temporaryDirectory('disk')
  const content = randomBytes(fileBytes)
  const fileCount = Math.ceil(Math.min(records * recordSize, 1000 * million) / fileBytes)
  const began = performance.now()
  for (let at = 0; at < fileCount; at += 1) writeFileSync(join(directory, String(at)), content, { flush: true })
  const rate = rateSince(began, (fileCount * fileBytes) / recordSize)
  removeDirectory(directory)
  return rate
}

/** @param {string[]} args @param {number} records */
async function timeCommand(args, records) {
  const began = performance.now()
  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(printStatusAtExit)}` }
  const { status, stderr } = await spawnCli(['backup', ...args], { env })
  const rate = rateSince(began, records)
  assert.equal(status, 0, stderr)
  return { rate, text: `${rate.toFixed(0)} MB/s, peak RSS ${(numberIn(stderr, 'VmHWM') / 1024).toFixed(0)} MiB` }
}

async function measure(megabytes) {
  const source = await startSteadyCluster({ nodes: 1, properties: { 'group.initial.rebalance.delay.ms': 0 } })
  const node = source.node(1)
  await createTopic(source, topic, partitions.length)
  const subject = { leaders: () => partitions.map((partition) => ({ partition, port: node.port })), directories: [logDirOf(node)] }
  // In steps, because one call has a time limit.
  for (let left = megabytes; left > 0; left -= 1000)
    await fill(topic, { subject, settings: { recordSize } }, Math.min(left, 1000) * million)
  // Otherwise the backup would share the disk with these writes.
  execFileSync('sync', ['--file-system', logDirOf(node)])
  const records = await recordsOf(source)
  print('size', `${((records * recordSize) / million).toFixed(0)} MB`)

  const baselines = {}
  for (const name of names) baselines[name] = await consumers[name](source.bootstrap, records)
  baselines.disk = diskRate(records)
  for (const [name, rate] of Object.entries(baselines)) print(name, `${rate.toFixed(0)} MB/s`)
  const location = temporaryDirectory('backup')
  const create = await timeCommand(['create', '--to', location, '-b', source.bootstrap], records)
  const ratios = Object.entries(baselines).map(([name, rate]) => `${(create.rate / rate).toFixed(2)} of ${name}`)
  print('create', `${create.text}; ${ratios.join(', ')}`)
  await source.stop()

  const target = await startSteadyCluster({ nodes: 1, clusterId: Buffer.alloc(16, 'new').toString('base64url') })
  print('restore', (await timeCommand(['restore', '--from', location, '-b', target.bootstrap, '--yes'], records)).text)
  // The restore ends each log with a marker.
  assert.equal(await recordsOf(target), records + partitions.length)
  await target.stop()
  removeDirectory(location)
}

const names = options.consumers.split(',')
for (const name of names) assert.ok(name in consumers, `unknown consumer ${name}; see --help`)
// After an error, the rig kills all child processes as this process exits.
for (const megabytes of options.megabytes.split(',')) await measure(Number(megabytes))
