// @tier integration, full
// @always lost records
// @alone keeps both cores busy
// @seconds 45
// Backups of a cluster whose brokers are killed while Java and kafkajs run transactions, and restores on clusters of other sizes.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { Java } from '../../rig/java.mjs'
import { without } from '../../rig/peers.mjs'
import { until } from '../../rig/processes.mjs'
import { startS3Server } from '../../rig/s3-server.mjs'
import { waitForMetadata } from '../../rig/steady-cluster.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { Bank, bankTopics, branches, patience } from './bank.mjs'
import { directoryLocation, patientCli, randomLines, s3Location, startTestCluster } from './setup.mjs'

const restores = [
  { round: 0, store: 'MinIO', nodes: 1 },
  { round: 1, store: 'a directory', nodes: 2 },
  { round: 2, store: 'MinIO', nodes: 1 },
]
if (runsAllVariants)
  restores.push(
    { round: 0, store: 'a directory', nodes: 4 },
    { round: 1, store: 'MinIO', nodes: 5 },
    { round: 2, store: 'a directory', nodes: 1 },
  )

describe('backups of a bank', { skip: without('java', 'minio') }, () => {
  let java, s3, locations
  /** For each round: the backup in each location, and the transfers and statements from before its start. */
  const rounds = []

  before(async () => {
    java = new Java()
    s3 = await startS3Server()
    locations = { 'a directory': directoryLocation().withRealProgram(), MinIO: s3Location(s3).withRealProgram() }
  })
  after(() => Promise.all([java?.kill(), s3?.stop()]))

  /** Backs up to all locations at once, and kills `node` when the runs have begun. */
  async function backUpThroughKill(cluster, node) {
    const runs = await Promise.all(
      Object.entries(locations).map(async ([store, location]) => {
        const countBefore = (await location.keys()).length
        const backup = location.json('create', cluster, '--throttle', '1MB')
        await Promise.race([backup, until('the run has begun', async () => (await location.keys()).length > countBefore, patience)])
        return { store, backup }
      }),
    )
    node.kill('SIGKILL')
    return Object.fromEntries(await Promise.all(runs.map(async ({ store, backup }) => [store, await backup])))
  }

  test('three backups succeed while transfers run and a broker is killed', async (t) => {
    const cluster = await startTestCluster(t, { nodes: 3 })
    const bank = new Bank(cluster, java)
    await bank.createTopics()
    // With the throttle, this topic makes a backup last beyond the kill.
    await patientCli(cluster).ok('topic create statements -p 3')
    let statements = ''
    bank.start()
    try {
      for (const node of cluster.nodes) {
        const input = randomLines(2)
        await patientCli(cluster).ok('produce statements', { input })
        statements += input
        await bank.waitForProgress()
        const committed = structuredClone(bank.committed)
        rounds.push({ committed, statements, backups: await backUpThroughKill(cluster, node) })
        await node.waitDown()
        await node.restart()
        await cluster.waitInSync(...bankTopics, 'statements', '__consumer_offsets', '__transaction_state')
      }
    } finally {
      await bank.stop()
    }
    // A failure here is not the backup's.
    await bank.waitForMarkers()
    await bank.assertBalanced(bank.committed)
  })

  test('each location lists and verifies its backups, and the last one copied no statement again', async () => {
    for (const [store, location] of Object.entries(locations)) {
      const backups = rounds.map((it) => it.backups[store])
      const listed = (await location.json('list')).backups
      assert.deepEqual(new Set(listed.map((it) => it.id)), new Set(backups.map((it) => it.id)))
      await location.json('verify')
      assert.ok(backups[2].sizeBytes - backups[2].copiedBytes >= rounds[1].statements.length, JSON.stringify(backups))
    }
  })

  for (const { round, store, nodes } of restores)
    test(`backup ${round + 1} from ${store} on a cluster of ${nodes}: the accounts add up, and the transfers continue`, async (t) => {
      const { backups, committed, statements } = rounds[round]
      const { id, cutAt } = backups[store]
      const cluster = await startTestCluster(t, { nodes })
      const choice = [['--id', id], ['--at', new Date(new Date(cutAt).getTime() + 1).toISOString()], []][round]
      await locations[store].json('restore', cluster, ...choice, '--yes')
      await waitForMetadata(cluster)
      const bank = new Bank(cluster, java)
      await bank.assertBalanced(committed)
      const lines = (text) => text.split('\n').sort().join()
      assert.ok(lines(await patientCli(cluster).ok('consume statements -e')) === lines(statements), 'the statements differ')

      await bank.runBriefly()
      await bank.assertBalanced(Object.fromEntries(branches.map((it) => [it, [...committed[it], ...bank.committed[it]]])))
    })
})
