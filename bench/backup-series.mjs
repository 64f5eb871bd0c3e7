// Measures whether the backup commands get slower with the age of a series. The locations are directories in TMPDIR.
//   node bench/backup-series.mjs [--runs 2000] [--partitions 100] [--keep 24] [--repeats 3]
// Before each run, every partition gets one record of 1,000 bytes. These runs share this process. The table then times whole commands,
// from the start of the process to its exit, and shows the median and its ratio to the first row:
//   one run   a location with one full backup of the same records
//   series    the location of the runs, with all their backups
//   pruned    the same after `prune --keep-last KEEP`
// `create` is one more small run, `verify` checks every backup, and `prune` is a dry run that keeps all of them.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { pathToFileURL } from 'node:url'
import { createBackup } from '../dist/admin/backup/create.js'
import { AdminClient } from '../dist/network/client/admin-client.js'
import { DirectoryStore } from '../dist/node/object-store/directory-store.js'
import { systemPorts } from '../dist/node/system/ports.js'
import { buildBatch } from '../dist/protocol/records/batch-builder.js'
import { optionsOf } from '../scripts/lib/options.mjs'
import { spawnCli } from '../test/rig/cli.mjs'
import { removeDirectory, temporaryDirectory } from '../test/rig/processes.mjs'
import { createTopic } from '../test/rig/records.mjs'
import { startSteadyCluster } from '../test/rig/steady-cluster.mjs'
import { ask } from '../test/rig/wire.mjs'

const options = optionsOf({
  runs: { type: 'string', default: '2000' },
  partitions: { type: 'string', default: '100' },
  keep: { type: 'string', default: '24' },
  repeats: { type: 'string', default: '3' },
})
const [runs, partitions, repeats] = [options.runs, options.partitions, options.repeats].map(Number)
const topic = 'events'
const timeoutMs = 60_000
const print = (...cells) =>
  process.stdout.write(
    `${cells
      .map((it) => it.padEnd(18))
      .join('')
      .trimEnd()}\n`,
  )

// After an error, the rig kills all child processes as this process exits.
const source = await startSteadyCluster({ nodes: 1 })
const { port } = source.node(1)
await createTopic(source, topic, partitions)

async function produce() {
  const partitionData = Array.from({ length: partitions }, (_, index) => ({
    index,
    records: buildBatch({ timestamp: Date.now() }, [{ key: null, value: randomBytes(1000) }]),
  }))
  const body = { transactionalId: null, acks: 1, timeoutMs, topicData: [{ name: topic, partitionData }] }
  const { responses } = await ask(port, 'produce', 9, body, timeoutMs)
  for (const { errorCode } of responses[0].partitionResponses) assert.equal(errorCode, 0)
}

/** @param {string} location @param {number} count */
async function takeBackups(location, count) {
  const client = new AdminClient(systemPorts({ write() {} }), { bootstrap: [{ host: '127.0.0.1', port }], clientId: 'bench', timeoutMs })
  const store = new DirectoryStore(pathToFileURL(location).href, timeoutMs)
  const step = Math.ceil(runs / 10)
  let began = performance.now()
  for (let run = 1; run <= count; run += 1) {
    await produce()
    const { objectCount } = await createBackup(client, store)
    if (run % step !== 0) continue
    print(`run ${run}`, `${((performance.now() - began) / step).toFixed(0)} ms per run`, `${objectCount} pieces`)
    began = performance.now()
  }
  client.close()
  store.close()
}

/** Returns seconds. @param {string[]} args */
async function time(...args) {
  const began = performance.now()
  const { status, stderr } = await spawnCli(['backup', ...args])
  assert.equal(status, 0, stderr)
  return (performance.now() - began) / 1000
}

/** @type {Record<string, (location: string) => Promise<number>>} */
const commands = {
  async restore(location) {
    const target = await startSteadyCluster({ nodes: 1, clusterId: Buffer.alloc(16, 'new').toString('base64url') })
    const seconds = await time('restore', '--from', location, '-b', target.bootstrap, '--yes')
    await target.stop()
    return seconds
  },
  verify: (location) => time('verify', '--from', location),
  prune: (location) => time('prune', '--from', location, '--keep-within', '30d', '--dry-run'),
  create: (location) => produce().then(() => time('create', '--to', location, '-b', source.bootstrap)),
}

/** @param {string} name @param {string} location @param {number[]} [baseline] */
async function measure(name, location, baseline) {
  const medians = []
  for (const command of Object.values(commands)) {
    const times = []
    for (let count = 0; count < repeats; count += 1) times.push(await command(location))
    medians.push(times.sort((a, b) => a - b)[Math.floor(repeats / 2)])
  }
  print(name, ...medians.map((it, at) => `${it.toFixed(2)} s${baseline ? ` (${(it / baseline[at]).toFixed(1)}x)` : ''}`))
  return medians
}

const [series, single] = [temporaryDirectory('backup-series'), temporaryDirectory('backup-single')]
await takeBackups(series, runs)
await takeBackups(single, 1)
print('', ...Object.keys(commands))
const baseline = await measure('one run', single)
await measure('series', series, baseline)
await time('prune', '--from', series, '--keep-last', options.keep, '--yes')
await measure('pruned', series, baseline)
await source.stop()
for (const location of [series, single]) removeDirectory(location)
