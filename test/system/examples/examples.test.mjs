// @tier integration
// @seconds 35
// Runs the unmodified client programs in examples/ against a three-node cluster.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { startClientCluster } from '../../rig/client-cluster.mjs'
import { classArchiveFlags, jarsDirectory, javac, root, shortLivedJvm, without } from '../../rig/peers.mjs'
import { temporaryDirectory } from '../../rig/processes.mjs'

const run = promisify(execFile)
const timeout = 60_000

describe('the examples', () => {
  /** @type {Awaited<ReturnType<typeof startClientCluster>>} */
  let cluster
  before(async () => {
    cluster = await startClientCluster()
  })
  after(() => cluster?.stop())

  test('TypeScript', async () => {
    const project = join(root, 'examples', 'typescript')
    // The output goes inside the repository, so that the example finds the client in node_modules.
    const out = join(root, '.build', 'examples')
    await run(process.execPath, [join(root, 'node_modules', 'typescript', 'bin', 'tsc'), '-p', project, '--outDir', out], { timeout })
    const { stdout } = await run(process.execPath, [join(out, 'orders.js'), cluster.bootstrapList.join()], { timeout })
    assert.match(stdout, /created orders-ts: 3 partitions, replication factor 3\nsent 1000 records\nread 1000 records\n/)
    const again = await run(process.execPath, [join(out, 'orders.js'), cluster.bootstrapList.join()], { timeout })
    assert.match(again.stdout, /orders-ts already exists\nsent 1000 records\nread 1000 records\n/)
  })

  test('Java', { skip: without('java') }, async () => {
    const jars = join(jarsDirectory(), '*')
    const out = temporaryDirectory('example')
    const sources = ['Orders.java', 'Invoices.java', 'Workers.java'].map((name) =>
      join(root, 'examples', 'java', 'src', 'main', 'java', 'example', name),
    )
    javac(out, jars, sources)
    const flags = [...shortLivedJvm, ...classArchiveFlags, '-cp', `${jars}:${out}`]
    const runExample = (name) => run('java', [...flags, `example.${name}`, cluster.bootstrapList.join()], { timeout })
    // The workers spend most of their time waiting for a heartbeat, so they run beside the other programs.
    const workers = runExample('Workers')
    workers.catch(() => {})
    const { stdout } = await runExample('Orders')
    assert.match(
      stdout,
      /created orders: 3 partitions, replication factor 3\nsent 1000 records, 0 of them failed\nread 1000 records, the last one/,
    )
    const again = await runExample('Orders')
    assert.match(again.stdout, /orders already exists\nsent 1000 records, 0 of them failed\nread 1000 records, the last one/)
    for (const count of [2000, 0]) {
      const invoices = await runExample('Invoices')
      assert.equal(invoices.stdout, `wrote ${count} invoices\n`)
    }
    const { stdout: queue } = await workers
    assert.match(queue, /^job 7 succeeded on attempt 2$/m)
    assert.match(queue, /^dead letter: job 13, delivery count 3: .*delivery count/im)
    assert.match(queue, /^dead letter: job 42, delivery count 1: .*rejected/im)
    assert.match(queue, /^completed 98 of 100 jobs$/m)
  })
})
