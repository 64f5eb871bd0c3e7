// @tier integration
// @seconds 5
// Features, quotas, log directories and transactions on one node. It also runs with CLUSTER=kafka.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { buildBatch } from '../rig/build.mjs'
import { cliFor, runCli, spawnCli } from '../rig/cli.mjs'
import { startCluster, until } from '../rig/cluster.mjs'
import { temporaryDirectory } from '../rig/processes.mjs'
import { ask } from '../rig/wire.mjs'

const directories = [temporaryDirectory('disk-a'), temporaryDirectory('disk-b')]
const properties = {
  'log.dirs': directories.join(),
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
  'transaction.partition.verification.enable': 'false',
  'transaction.state.log.num.partitions': '3',
  'transaction.state.log.replication.factor': '1',
  'transaction.state.log.min.isr': '1',
}
const cluster = await startCluster({ nodes: 1, security: 'plaintext', properties })
after(() => cluster.stop())
const { port, controllerPort } = cluster.nodes[0]
const cli = cliFor(cluster.bootstrap)

async function fails(words, status, message) {
  const result = await cli.run(words)
  assert.match(result.stderr, message)
  assert.deepEqual([result.status, result.stdout], [status, ''])
}

/** A producer with the older transaction protocol. Its transactional id is also the name of its topic, which has two partitions. */
async function producer(name) {
  await cli.ok(`topic create ${name} -p 2`)
  const { producerId, producerEpoch } = await until('the producer has an id', async () => {
    await ask(port, 'findCoordinator', 4, { keyType: 1, coordinatorKeys: [name] })
    const response = await ask(port, 'initProducerId', 4, { transactionalId: name, transactionTimeoutMs: 600_000 })
    return response.errorCode === 0 && response
  })
  const identity = { transactionalId: name, producerId, producerEpoch }
  return {
    add: (...partitions) =>
      ask(port, 'addPartitionsToTxn', 3, {
        v3AndBelowTransactionalId: name,
        v3AndBelowProducerId: producerId,
        v3AndBelowProducerEpoch: producerEpoch,
        v3AndBelowTopics: [{ name, partitions }],
      }),
    async write(index, overrides = {}) {
      const header = { timestamp: Date.now(), producerId, producerEpoch, baseSequence: 0, isTransactional: true, ...overrides }
      const topicData = [
        { name, partitionData: [{ index, records: buildBatch(header, [{ key: null, value: Buffer.from(`in ${index}`) }]) }] },
      ]
      const body = { transactionalId: name, acks: -1, timeoutMs: 30_000, topicData }
      await until(
        'the batch is written',
        async () => (await ask(port, 'produce', 9, body)).responses[0].partitionResponses[0].errorCode === 0,
      )
    },
    commit: async () => (await ask(port, 'endTxn', 3, { ...identity, committed: true })).errorCode,
  }
}

const abortAtStart = (topic, partition) => `cluster transaction abort --topic ${topic} -p ${partition} --start-offset 0`
const openIn = async (topic) =>
  (await cli.json(`cluster transaction producers --topic ${topic}`)).filter((it) => it.startOffset !== null).map((it) => it.partition)
const committedIn = (topic) => cli.ok(`consume ${topic} -e --isolation-level read_committed`)
const producerFenced = 90

test('feature levels change only when confirmed, and only in the named direction', async () => {
  const level = async () => (await cli.json('cluster feature list')).find((it) => it.name === 'group.version').level
  assert.match(await cli.ok('cluster feature downgrade -f group.version=0 --dry-run'), /group.version +1 +0\nWould downgrade 1 feature/)
  await fails('cluster feature downgrade -f group.version=0', 64, /pass --yes/)
  await fails('cluster feature upgrade -f group.version=0 -y', 64, /it is at level 1/)
  await fails('cluster feature upgrade -f group.version=9 -y', 1, /INVALID_UPDATE_VERSION/)
  await fails('cluster feature upgrade -f grop.version=1 -y', 64, /no feature grop/)
  await fails('cluster feature upgrade -r 4.0 -y', 64, /Cannot upgrade metadata.version/)
  await fails('cluster feature downgrade -r 3.5 -y', 1, /INVALID_UPDATE_VERSION/)
  await fails('cluster feature downgrade -y', 64, /Pass --feature/)
  assert.equal(await level(), 1)
  for (const upgrade of ['cluster feature upgrade -y', 'cluster feature upgrade -r 4.4 -y']) {
    await cli.ok('cluster feature downgrade -f group.version=0 -y')
    assert.equal(await level(), 0)
    assert.deepEqual(await cli.json(upgrade), { changes: [{ name: 'group.version', from: 0, to: 1 }], applied: true })
  }
  assert.match(await cli.ok('cluster feature upgrade'), /already/)
})

test('quotas are set, filtered and deleted', async () => {
  await cli.ok('quota set --user bob request_percentage=1 --dry-run')
  await cli.ok('quota set --user alice --default-client-id producer_byte_rate=1MiB request_percentage=12.5')
  await cli.ok('quota set --default-ip connection_creation_rate=5000')
  assert.match(
    await cli.ok('quota list'),
    /VALUE\ndefault ip .* 5000\nuser alice, default client-id +producer_byte_rate +1048576\n.* 12.5\n$/,
  )
  await fails('quota delete --user alice producer_byte_rate', 1, /no producer_byte_rate for user alice\./)
  await fails('quota set request_percentage=1', 64, /Pass --user/)
  await fails('quota set --user bob request_percentage=', 64, /above 0/)
  await fails('quota set --user bob speed=1', 1, /speed/)
  await cli.ok('quota delete --user alice --default-client-id producer_byte_rate')
  assert.deepEqual(await cli.json('quota list --user alice'), [
    { entity: { user: 'alice', 'client-id': null }, quotas: { request_percentage: 12.5 } },
  ])
})

test("a controller's log level is set through its own listener", async () => {
  const config = (words) => runCli(`config ${words} --broker-logger 1 --bootstrap-controller 127.0.0.1:${controllerPort}`.split(' '))
  assert.equal((await config('set root=ERROR')).stderr, '')
  assert.match((await config('describe root')).stdout, /^root +ERROR/m)
})

test('a replica moves to another directory, and its segment is dumped up to a torn end', async () => {
  await cli.ok('topic create moved -p 1')
  await cli.ok('produce moved -z gzip', { input: 'a\nb\n' })
  const holders = async () =>
    (await cli.json('node log-dirs 1'))
      .filter((it) => it.replicas.some(({ topic }) => topic === 'moved'))
      .map((it) => it.path)
      .join()
  const from = await holders()
  const to = directories.find((it) => it !== from)
  await fails('node move-replicas 1 --topic moved --to /nowhere', 1, /no online log directory/)
  assert.match(await cli.ok(`node move-replicas 1 --from ${from} --to ${to} --dry-run`), /Would move moved-0/)
  assert.equal(await holders(), from)
  await cli.ok(`node move-replicas 1 --topic moved --to ${to}`)
  await until('the replica has moved', async () => (await holders()) === to)

  const segment = join(to, 'moved-0', `${'0'.repeat(20)}.log`)
  const torn = join(temporaryDirectory('torn'), 'torn.log')
  writeFileSync(torn, readFileSync(segment).subarray(0, 65))
  const { status, stdout, stderr } = await spawnCli(['storage', 'dump', segment, torn])
  assert.equal(stdout, await cli.ok('consume moved -e -o json'))
  assert.match(stderr, /torn.log from byte 0: the batch is incomplete/)
  assert.equal(status, 1)
})

test('a transaction that its coordinator owns is aborted only as a whole, also if an ACL hides it', async () => {
  const owned = await producer('owned')
  await owned.add(0, 1)
  for (const partition of [0, 1]) await owned.write(partition)
  assert.match(await cli.ok('cluster transaction list --state Ongoing'), /^owned +Ongoing/m)
  assert.match(await cli.ok('cluster transaction describe owned'), /^Partitions +owned-0,owned-1$/m)
  assert.deepEqual(await cli.json('cluster transaction find-hanging'), [])
  await fails(`${abortAtStart('owned', 0)} -y --force`, 1, /still owns/)

  const acl = '--allow-principal User:other --transactional-id own --resource-pattern-type prefixed'
  const untilListed = (count) => until('the ACLs apply', async () => (await cli.json('cluster transaction list')).length === count)
  await cli.ok(`acl create ${acl}`)
  await untilListed(0)
  await fails(`${abortAtStart('owned', 0)} -y --force`, 1, /may not describe every transactional id/)
  await cli.ok(`acl delete ${acl} -y`)
  await untilListed(1)

  await fails('cluster transaction abort owned', 64, /pass --yes/)
  await fails('cluster transaction abort owned -p 0 -y', 64, /either/)
  await fails('cluster transaction abort missing -y', 1, /TRANSACTIONAL_ID_NOT_FOUND/)
  assert.equal((await cli.json('cluster transaction abort owned --dry-run')).loss.records, 2)
  assert.deepEqual(await openIn('owned'), [0, 1])
  await cli.ok('cluster transaction abort owned -y')
  assert.deepEqual([await openIn('owned'), await owned.commit(), await committedIn('owned')], [[], producerFenced, ''])
  assert.equal((await cli.json('cluster transaction abort owned')).aborted, false)
})

test('records that may belong to a commit are aborted only with --force, which fences their producer', async () => {
  const late = await producer('late')
  await late.add(0)
  for (const partition of [0, 1]) await late.write(partition)
  await fails(`${abortAtStart('late', 1)} -y --force`, 1, /still owns/)
  assert.equal(await late.commit(), 0)
  await until('the commit is complete', async () => (await cli.json('cluster transaction describe late')).state === 'CompleteCommit')
  assert.match(await cli.ok('cluster transaction find-hanging'), /ID\nlate +1 +\d+ +0 +0 .* late\n$/)
  await fails(`${abortAtStart('late', 1)} -y`, 1, /is committed/)
  await cli.ok(`${abortAtStart('late', 1)} -y --force`)
  assert.deepEqual([await openIn('late'), await late.commit(), await committedIn('late')], [[], producerFenced, 'in 0\n'])
})

test('a transaction that no coordinator knows is aborted in its partition', async () => {
  await (await producer('lost')).write(0, { producerId: 900 })
  await cli.ok('produce lost -p 0', { input: 'blocked\n' })
  await fails(abortAtStart('lost', 0), 64, /pass --yes/)
  await cli.ok(`${abortAtStart('lost', 0)} --dry-run`)
  await fails('consume lost -e', 1, /withholds all records of lost-0 from offset 0/)
  await cli.ok(`${abortAtStart('lost', 0)} -y`)
  assert.equal(await committedIn('lost'), 'blocked\n')
  await fails(`${abortAtStart('lost', 0)} -y`, 1, /No open transaction starts at offset 0/)
})
