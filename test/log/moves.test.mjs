// @tier integration, full
// @always lost records
// @alone keeps both cores busy
// @seconds 20
// Moves replicas between the log directories of a broker under verifying producers. If Java is installed, it also uses Kafka's tools.
import assert from 'node:assert/strict'
import { existsSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { until } from '../rig/cluster.mjs'
import { Java } from '../rig/java.mjs'
import { without } from '../rig/peers.mjs'
import { runsAllVariants } from '../rig/variants.mjs'
import { connect } from '../rig/wire.mjs'
import { assertAllStored, busyCluster, directory, names, topic } from './two-directories.mjs'

/**
 * Whether every node has all replicas in directory `which`, and no current or future replica in `otherwise`.
 * @param {any} cluster @param {string} which @param {string} otherwise
 */
const allAreIn = (cluster, which, otherwise) =>
  cluster.nodes.every(
    (/** @type {{ id: number }} */ { id }) =>
      names.every((name) => existsSync(join(directory(cluster.dataDir, id, which), name))) &&
      !readdirSync(directory(cluster.dataDir, id, otherwise)).some((name) => name.startsWith(topic) && !name.endsWith('-delete')),
  )

/** @param {any} cluster @param {string} which */
async function moveAll(cluster, which) {
  for (const { id, port } of cluster.nodes) {
    const wire = await connect(port)
    const topics = [{ name: topic, partitions: names.map((_, partition) => partition) }]
    const response = await wire.call('alterReplicaLogDirs', 2, { dirs: [{ path: directory(cluster.dataDir, id, which), topics }] })
    assert.deepEqual(
      response.results[0].partitions.map((/** @type {{ errorCode: number }} */ { errorCode }) => errorCode),
      names.map(() => 0),
    )
    wire.close()
  }
}

for (const [name, configs] of /** @type {const} */ ([
  ['by default', {}],
  ['without fsyncs', { 'flush.messages': '9223372036854775807' }],
]))
  test(`producers see no errors while all replicas move back and forth, ${name}`, async () => {
    const { cluster, producers } = await busyCluster(configs)
    try {
      await moveAll(cluster, 'a')
      await until('all replicas are in the first directory', async () => allAreIn(cluster, 'a', 'b'), { timeoutMs: 60_000 })
      for (let round = 0; round < (runsAllVariants ? 3 : 1); round += 1) {
        for (const [which, otherwise] of /** @type {const} */ ([
          ['b', 'a'],
          ['a', 'b'],
        ])) {
          await moveAll(cluster, which)
          await until(`all replicas are in directory ${which}`, async () => allAreIn(cluster, which, otherwise), { timeoutMs: 60_000 })
        }
      }
      await assertAllStored(producers)
    } finally {
      await producers.stop()
      await cluster.stop()
    }
  })

test("Kafka's reassign-partitions moves replicas between log directories, and log-dirs shows them", { skip: without('java') }, async () => {
  const { cluster, producers } = await busyCluster({})
  const java = new Java()
  const run = async (/** @type {any} */ tool, /** @type {string[]} */ ...args) => {
    const it = await java.tool(tool, '--bootstrap-server', cluster.bootstrap, ...args)
    assert.equal(it.status, 0, `${it.out}\n${it.err}`)
    return it.out
  }
  try {
    for (const [which, otherwise] of /** @type {const} */ ([
      ['a', 'b'],
      ['b', 'a'],
    ])) {
      const placed = (await cluster.partitions(topic)).map(({ partition, replicas }) => ({
        topic,
        partition,
        replicas,
        log_dirs: replicas.map((/** @type {number} */ id) => directory(cluster.dataDir, id, which)),
      }))
      const plan = join(cluster.dataDir, `${which}.json`)
      writeFileSync(plan, JSON.stringify({ version: 1, partitions: placed }))
      const limit = ['--replica-alter-log-dirs-throttle', '20000000']
      assert.match(await run('reassign-partitions', '--execute', '--reassignment-json-file', plan, ...limit), /Successfully started/)
      await until(
        'all replicas have moved',
        async () => {
          const out = await run('reassign-partitions', '--verify', '--reassignment-json-file', plan)
          assert.doesNotMatch(out, /not found|dead|Exception|failed/i)
          const done = /Reassignment of replica \S+ completed successfully|is already in|log directory.*completed/g
          return (out.match(done)?.length ?? 0) >= names.length * 3 || allAreIn(cluster, which, otherwise)
        },
        { timeoutMs: 60_000, everyMs: 200 },
      )
      await until('no old files are left', async () => allAreIn(cluster, which, otherwise), { timeoutMs: 30_000 })
      const out = await run('log-dirs', '--describe', '--topic-list', topic, '--broker-list', '1,2,3')
      const { brokers } = JSON.parse(out.split('\n').find((line) => line.startsWith('{')) ?? '{}')
      for (const { broker, logDirs } of brokers) {
        for (const { logDir, error, partitions: held } of logDirs) {
          const isTarget = logDir === directory(cluster.dataDir, broker, which)
          assert.deepEqual(
            [error, held.map((/** @type {{ partition: string }} */ it) => it.partition).sort()],
            [null, isTarget ? names : []],
          )
          assert.ok(held.every((/** @type {{ isFuture: boolean }} */ { isFuture }) => !isFuture))
        }
      }
    }
    await assertAllStored(producers)
  } finally {
    await producers.stop()
    await java.kill()
    await cluster.stop()
  }
})
