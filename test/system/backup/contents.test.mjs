// @tier integration, full
// @always lost records
// @seconds 15
// Tiered topics, schemas, queues, deleted keys and security settings in a backup, and a backup of Kafka.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { connect } from 'odradek/client'
import { Java } from '../../rig/java.mjs'
import { without } from '../../rig/peers.mjs'
import { temporaryDirectory, until } from '../../rig/processes.mjs'
import { readOffsets } from '../../rig/raw-groups.mjs'
import { waitForMetadata } from '../../rig/steady-cluster.mjs'
import { offsetsAt, positions, startTieredCluster, waitOnlyRemote } from '../../rig/tiered-cluster.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { Bank, patience } from './bank.mjs'
import { clusterOptions, directoryLocation, patientCli, propertiesFile, startTestCluster } from './setup.mjs'

const services = {
  'odradek.schema.registry.listener': '127.0.0.1:0',
  'group.share.min.heartbeat.interval.ms': 100,
  'group.share.heartbeat.interval.ms': 100,
  'group.share.assignment.interval.ms': 0,
}

/** Works on the queue until it has no job left, and returns the values of the jobs that ran. */
async function drainQueue(cluster, queue, count) {
  const client = await connect({ bootstrapServers: cluster.bootstrap })
  const values = []
  try {
    client.work({ group: queue, topics: [queue] }, ({ value }) => void values.push(String(value)))
    await until(`${count} jobs have run`, () => values.length >= count, patience)
    const isEmpty = ({ waiting, running }) => waiting === 0 && running === 0
    await until('the queue is empty', async () => isEmpty(await patientCli(cluster).json(`queue describe ${queue}`)), patience)
  } finally {
    await client.close()
  }
  return values
}

test('a restore has remote records, schemas and waiting jobs, and no deleted key', async (t) => {
  const bucket = { 'odradek.remote.storage.url': pathToFileURL(temporaryDirectory('bucket')).href }
  const source = await startTieredCluster(clusterOptions({ nodes: 1, properties: { ...services, ...bucket } }))
  t.after(() => source.stop())
  const cli = patientCli(source)
  const location = directoryLocation()
  const order = '{"item":"tea"}\n'
  const schema = { type: 'record', name: 'Order', fields: [{ name: 'item', type: 'string' }] }

  await cli.ok('topic create history -c remote.storage.enable=true -c local.retention.ms=1')
  await cli.ok('produce history', { input: 'old\nolder\n' })
  await cli.ok('topic create orders')
  await cli.ok('schema register orders-value - --type AVRO', { input: JSON.stringify(schema) })
  await cli.ok('produce orders', { input: order })
  await cli.ok('queue create mails --attempts 3')
  await cli.ok('produce mails', { input: 'done\n' })
  await drainQueue(source, 'mails', 1)
  await cli.ok('produce mails', { input: 'waiting\n' })
  await cli.ok('topic create users -c cleanup.policy=compact -c segment.ms=1 -c delete.retention.ms=1 -c min.cleanable.dirty.ratio=0')
  await cli.ok('produce users -K :', { input: 'ann:1\nbob:1\n' })
  await waitOnlyRemote(source, 'history')
  await location.json('create', source)

  // The tombstone is removed before the next backup.
  await cli.ok('produce users -i json', { input: '{"key":"bob","value":null}\n' })
  const hasNoTombstone = async () => {
    await cli.ok('produce users -K :', { input: 'cy:1\n' })
    return !(await cli.ok('consume users -e -K :')).includes('bob')
  }
  await until('the cleaner has removed the tombstone', hasNoTombstone, { ...patience, everyMs: 200 })
  await cli.ok('topic alter users -c min.compaction.lag.ms=3600000')
  await location.json('create', source)
  await source.stop()

  // This cluster has no tiered storage.
  const target = await startTestCluster(t, { nodes: 1, properties: services })
  const restored = patientCli(target)
  await location.json('restore', target, '--yes')
  assert.equal(await restored.ok('consume history -e'), 'old\nolder\n')
  assert.equal(await restored.ok('consume orders -e'), order)
  assert.deepEqual(new Set((await restored.ok('consume users -e -K :')).trim().split('\n')), new Set(['ann:1', 'cy:1']))
  assert.deepEqual(await drainQueue(target, 'mails', 1), ['waiting'])
  assert.equal((await restored.json('queue describe mails')).settings.attempts, 3)
})

for (const quorum of runsAllVariants ? ['kraft', 'zookeeper'] : ['kraft'])
  test(
    `after a restore over ${quorum}, a user has the old password, ACLs and quota`,
    { skip: quorum === 'zookeeper' && without('zookeeper') },
    async (t) => {
      const password = 'password of ann'
      const properties = quorum === 'zookeeper' ? { 'zookeeper.session.timeout.ms': 10_000 } : {}
      const start = () => startTestCluster(t, { nodes: 1, security: 'sasl_ssl', quorum, properties })
      const [source, target] = await Promise.all([start(), start()])
      const loginOf = (cluster, overrides) => ['--command-config', propertiesFile({ ...cluster.clientProperties, ...overrides })]
      const asAnn = (secret) => {
        const jaas = `org.apache.kafka.common.security.scram.ScramLoginModule required username="ann" password="${secret}";`
        return patientCli(target, ...loginOf(target, { 'sasl.jaas.config': jaas }))
      }
      const cli = patientCli(source, ...loginOf(source))
      for (const topic of ['public', 'private']) {
        await cli.ok(`topic create ${topic}`)
        await cli.ok(`produce ${topic}`, { input: `${topic}\n` })
      }
      await cli.ok('user create ann', { input: password })
      await cli.ok('acl create --allow-principal User:ann --operation read --topic public')
      await cli.ok('quota set --user ann consumer_byte_rate=10MB')
      const location = directoryLocation()
      const passphrase = join(temporaryDirectory('passphrase'), 'passphrase')
      writeFileSync(passphrase, 'the passphrase of the backup\n')
      await location.json('create', source, ...loginOf(source), '--passphrase-file', passphrase)

      const admin = patientCli(target, ...loginOf(target))
      const refused = await location.run('restore', target, ...loginOf(target), '--yes')
      assert.equal(refused.status, 64)
      assert.match(refused.stderr, /passphrase/)
      assert.doesNotMatch(await admin.ok('topic list'), /public/)

      await location.json('restore', target, ...loginOf(target), '--passphrase-file', passphrase, '--yes')
      await waitForMetadata(target)
      assert.equal(await asAnn(password).ok('consume public -e'), 'public\n')
      assert.match((await asAnn(password).run('consume private -e')).stderr, /authoriz/i)
      assert.match((await asAnn('another password').run('consume public -e')).stderr, /authentication/i)
      assert.deepEqual(await admin.json('quota list'), await cli.json('quota list'))
    },
  )

if (runsAllVariants)
  test('a backup of Kafka names the users that it cannot read, and restores into Odradek', { skip: without('java') }, async (t) => {
    const java = new Java()
    t.after(() => java.kill())
    const kafka = await startTestCluster(t, { nodes: 1, kind: 'kafka' })
    const bank = new Bank(kafka, java)
    await bank.createTopics()
    await patientCli(kafka).ok('user create ann', { input: 'password of ann' })
    await bank.runBriefly()
    const location = directoryLocation()
    const { status, stdout, stderr } = await location.run('create', kafka)
    assert.match(stdout + stderr, /Omitted: Users are not in the backup. Kafka/)
    assert.equal(status, 3)

    const target = await startTestCluster(t, { nodes: 1 })
    await location.json('restore', target, '--yes')
    const offsetsOf = async (cluster) => (await readOffsets(cluster, 'java', 'transfers-java', [0, 1, 2])).offsets
    // A group at the end of a log moves past the marker of the restore.
    const ends = await offsetsAt(target, 'transfers-java', positions.end)
    const expected = Object.values(await offsetsOf(kafka)).map((offset, at) => (offset > 0 && offset + 1 === ends[at] ? ends[at] : offset))
    assert.deepEqual(Object.values(await offsetsOf(target)), expected)
    await kafka.stop()
    const restored = new Bank(target, java)
    await restored.assertBalanced(bank.committed)
    await restored.runBriefly()
    await restored.assertBalanced(restored.committed)
  })
