// @tier integration
// @seconds 70
// The runbooks for topics, partitions and transactions.
import assert from 'node:assert/strict'
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { buildBatch } from '../../rig/build.mjs'
import { until } from '../../rig/cluster.mjs'
import { without } from '../../rig/peers.mjs'
import { ask } from '../../rig/wire.mjs'
import { Deployment, partitions, shared } from './deployment.mjs'
import { runbook } from './runbook.mjs'

const skip = without('java')
const hourMs = 3_600_000
const properties = { 'transaction.partition.verification.enable': 'false' }
const three = shared(() => Deployment.start({ properties }))

/** The rows of a table, by column name. */
function rowsOf(output) {
  const [header = [], ...lines] = output
    .trim()
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
  return lines.map((cells) => Object.fromEntries(header.map((name, at) => [name, cells[at]])))
}

runbook(
  'A hanging transaction',
  three,
  async (book, deployment) => {
    const { cluster, java } = deployment
    const step = (name, options) => java.run('transaction', { step: name, bootstrap: cluster.bootstrap, producer: 'stuck', ...options })
    const values = { ID: 'stuck' }
    const findOpen = async () => {
      const open = rowsOf(await book.run('transaction producers')).find((it) => it['START-OFFSET'] !== '-')
      return rowsOf(await book.run('transaction list')).find((it) => it['PRODUCER-ID'] === open['PRODUCER-ID'])
    }
    const assertBlocked = async () => {
      await deployment.produce()
      const { status, stdout, stderr } = await deployment.cli.run('consume orders -p 0 --to-end')
      assert.deepEqual([status, stdout.split('\n').slice(0, -1)], [1, deployment.acknowledged[0].slice(0, -1)])
      assert.match(stderr, /An open transaction withholds/)
    }

    await step('init', { transactionalId: 'stuck' })
    await step('begin')
    await step('send', { topic: 'orders', records: [[0, 'open']] })
    await assertBlocked()
    assert.equal((await findOpen()).STATE, book.quote('Ongoing'))
    await book.run('abort ID', { values, add: ['--yes'] })
    await assert.rejects(step('commit'), /ProducerFencedException/)
    await until('the abort is complete', () => deployment.assertAllRead().then(() => true))

    // Without verification, the leader accepts a transactional batch of Produce v11 or older that no AddPartitionsToTxn preceded.
    const { producerId, producerEpoch } = JSON.parse(await book.run('describe ID', { values, add: ['-o', 'json'] }))
    const identity = { producerId, producerEpoch, baseSequence: 0, isTransactional: true }
    const records = buildBatch({ timestamp: Date.now() - hourMs, ...identity }, [{ key: null, value: Buffer.from('hanging') }])
    const body = {
      transactionalId: 'stuck',
      acks: -1,
      timeoutMs: 30_000,
      topicData: [{ name: 'orders', partitionData: [{ index: 0, records }] }],
    }
    const { responses } = await ask((await cluster.leaderOf('orders')).port, 'produce', 9, body, 30_000)
    assert.equal(responses[0].partitionResponses[0].errorCode, 0)
    await assertBlocked()
    assert.equal((await findOpen()).STATE, 'Empty')
    const [hanging] = rowsOf(await book.run('find-hanging'))
    await book.run('--start-offset', { values: { 1200: hanging[book.quote('START-OFFSET')] }, add: ['--yes'] })
    assert.deepEqual(rowsOf(await book.run('find-hanging')), [])
  },
  { skip },
)

runbook('A deleted topic', three, async (book, deployment) => {
  const { cli } = deployment
  await cli.ok('group reset readers --topic orders --to 1 --execute')
  const committed = async () => (await cli.ok('group describe readers')).match(/^orders +\d +1 /gm)?.length
  assert.equal(await committed(), 3)
  await cli.ok('topic delete orders --yes')
  assert.match(await book.run('topic restore -b'), /^orders /m)
  await book.run('restore orders')
  await book.run('restore orders')
  await deployment.assertAllRead()
  assert.equal(await committed(), 3)

  // A client has created the topic again.
  await cli.ok('topic delete orders --yes')
  await cli.ok('topic create orders')
  await cli.ok('produce orders', { input: 'interim\n' })
  await book.run('restore orders', { add: ['--replace', '-y'] })
  await book.run('restore orders', { add: ['--as', 'interim'] })
  assert.deepEqual(await deployment.read('interim'), ['interim'])
  await book.run('--purge', { add: ['interim', '--yes'] })
  await until('nothing can be restored', async () => !/^(interim|orders) /m.test(await book.run('topic restore -b')))
})

runbook('A partition without a leader', three, async (book, deployment) => {
  const [first, second, last] = deployment.nodes
  const losePower = async () => {
    await deployment.stop(deployment.nodes)
    // After a power loss, the new boot id voids this marker.
    for (const node of deployment.nodes) rmSync(deployment.pathOf(node, '.odradek_running'))
    await deployment.start([first, second])
    const isWaiting = ({ leader }) => leader < 0
    await until('no partition has a leader', async () => (await deployment.cluster.partitions('orders')).every(isWaiting))
  }

  await losePower()
  // The broker that is down stays eligible only if the others have registered before it was fenced.
  const offline = rowsOf(await book.run('leader list', { via: first })).find((it) => it.TOPIC === 'orders')
  assert.match(offline[book.quote('ELR')], new RegExp(`^(${last.id}|-)$`))
  assert.match(await book.run('odradek health', { status: 2 }), /offline, without a leader/)
  await deployment.start([last])
  await book.untilLogged(deployment.nodes, 'unclean-recovery')
  await book.untilHealthy()
  await deployment.produce()

  await losePower()
  for (const partition of partitions) await book.run('leader elect', { values: { 0: partition }, add: ['--yes'] })
  await deployment.produce()
  await deployment.start([last])
  await book.untilHealthy()

  // The only replica's broker starts without its volume.
  await deployment.cli.ok(`topic create unreplicated --replica-assignment ${last.id}`)
  await deployment.cli.ok('produce unreplicated', { input: 'on the volume\n' })
  const volume = deployment.pathOf(last)
  await deployment.stop([last], 'SIGTERM')
  renameSync(volume, `${volume}-unmounted`)
  await last.format('--ignore-formatted')
  await deployment.start([last])
  await deployment.cluster.waitInSync('orders')
  await book.untilLogged(deployment.nodes, 'unclean-recovery-waits')
  assert.deepEqual((await deployment.untilProblem('unclean-recovery-waits')).partitions, ['unreplicated-0'])
  await deployment.stop([last], 'SIGTERM')
  deployment.loseDisks([last])
  renameSync(`${volume}-unmounted`, volume)
  await deployment.start([last])
  await book.untilHealthy()
  assert.deepEqual(await deployment.read('unreplicated'), ['on the volume'])
})

runbook('Set-aside records', three, async (book, deployment) => {
  const { cluster } = deployment
  const [, complete, stale] = deployment.nodes
  const topics = ['views', 'clicks']
  const untilLeadsAlone = ({ id }) => {
    const leads = async (topic) => (await cluster.partitions(topic)).every(({ leader, isr }) => leader === id && isr.length === 1)
    return until(`broker ${id} leads alone`, async () => (await Promise.all(topics.map(leads))).every(Boolean), { timeoutMs: 60_000 })
  }
  const produce = (input) => Promise.all(topics.map((topic) => deployment.cli.ok(`produce ${topic}`, { input })))
  // With this segment.ms, the tail spans segments.
  const settings = '-c unclean.leader.election.enable=true -c min.insync.replicas=1 -c segment.ms=1'
  for (const topic of topics) await deployment.cli.ok(`topic create ${topic} --replica-assignment 2:3 ${settings}`)
  await produce('a\n')
  await deployment.stop([stale], 'SIGTERM')
  await untilLeadsAlone(complete)
  for (const input of ['b\nc\n', 'd\n']) await produce(input)
  // The broker has not checkpointed its last high watermark.
  await deployment.stop([complete])
  await deployment.start([stale])
  await untilLeadsAlone(stale)
  await deployment.start([complete])
  await cluster.waitInSync(...topics)

  await book.untilLogged(complete, 'records-set-aside')
  await deployment.untilProblem(book.quote('set-aside-data'))
  assert.match(await book.run('odradek health', { status: 2 }), /Broker 2 has set records aside .*views-0 offsets 1 to 3/)
  assert.match(await book.run('set-aside list'), /\n[0-9a-f]{8} +views +0 +1-3 .* 2 +truncated /)
  const values = { orders: 'views' }
  assert.match(await book.run('set-aside recover', { values, add: ['--dry-run'] }), /^Would recover/)
  await book.run('set-aside recover', { values })
  assert.equal(await book.run('set-aside recover', { values }), 'No matching records are set aside.\n')
  assert.deepEqual(await deployment.read(book.quote('orders-recovered')), ['b', 'c', 'd'])

  assert.match((await deployment.cli.run('cluster set-aside discard')).stderr, /Name a topic/)
  assert.match(
    (await deployment.cli.run('cluster set-aside discard clicks')).stderr,
    /erases up to \d+ records? of topic clicks[^]*pass --yes/,
  )
  const [{ id, topic }, ...others] = await deployment.cli.json('cluster set-aside list')
  assert.deepEqual([topic, others], ['clicks', []])
  await book.run('set-aside discard', { values: { orders: 'clicks' }, add: ['--id', id] })
})

// This test is last, because it leaves a set-aside copy. A later unclean election can make `health` report that copy.
runbook('A corrupt replica', three, async (book, deployment) => {
  const { cli, cluster } = deployment
  const node = cluster.node(2)
  const segmentOf = (topic) => deployment.pathOf(node, `${topic}-0`, `${'0'.repeat(20)}.log`)
  const corrupt = (topic, value) => {
    const bytes = readFileSync(segmentOf(topic))
    bytes[bytes.indexOf(value)] ^= 1
    writeFileSync(segmentOf(topic), bytes)
  }
  const restartWith = async (change) => {
    await deployment.stop([node], 'SIGKILL')
    change()
    deployment.forgetLogs()
    await deployment.start([node])
  }
  await cli.ok(`topic create single --replica-assignment ${node.id}`)
  for (const value of ['first', 'second', 'third']) await cli.ok('produce single', { input: `${value}\n` })
  const backup = readFileSync(segmentOf('single'))

  await restartWith(() => {
    corrupt('orders', deployment.acknowledged[0][0])
    corrupt('single', 'second')
  })
  await book.untilLogged(node, 'replica-rotten')
  await book.untilLogged(node, 'replica-irreplaceable')
  await until('the replica is fetched again', () => readFileSync(segmentOf('orders')).includes(deployment.acknowledged[0][0]))
  await deployment.untilProblem(book.quote('replica-corrupt'))
  assert.ok((await book.run('odradek health', { status: 2 })).includes(segmentOf('single')))

  await restartWith(() => writeFileSync(segmentOf('single'), backup))
  await book.untilHealthy()
  assert.deepEqual(await deployment.read('single'), ['first', 'second', 'third'])

  await restartWith(() => corrupt('single', 'second'))
  const [, before] = /--before (\d+)/.exec((await deployment.untilProblem('replica-corrupt')).message)
  await book.run('delete-records', { add: ['single', '--before', before, '--yes'] })
  assert.deepEqual(await deployment.read('single'), ['third'])
  // A crash before the next checkpoint would undo the deletion.
  const checkpoint = () => readFileSync(deployment.pathOf(node, 'log-start-offset-checkpoint'), 'utf8')
  await until('the deletion is checkpointed', () => checkpoint().includes(`single 0 ${before}`))
})
