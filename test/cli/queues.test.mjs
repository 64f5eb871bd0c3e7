// @tier integration
// @seconds 6
// The queue commands and their counterparts in the Node and HTTP APIs. The tests write the dead letters themselves.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { connectAdmin } from '../../dist/api/index.js'
import { connect } from '../../dist/client/node/index.js'
import { startCluster } from '../../dist/testing/index.js'
import { apiOf } from '../rig/api.mjs'
import { cliFor } from '../rig/cli.mjs'
import { until } from '../rig/processes.mjs'

const cluster = await startCluster({
  brokers: 3,
  console: true,
  queues: { mail: { attempts: 3, backoff: '2s', partitions: 2 } },
})
const { bootstrapServers } = cluster
const [admin, client] = await Promise.all([connectAdmin({ bootstrapServers }), connect({ bootstrapServers })])
const cli = cliFor(bootstrapServers)
await cli.ok('config set --topic mail odradek.share.delivery.delay.ms=1h')
after(() => Promise.all([admin.close(), client.close()]).then(() => cluster.stop()))

const topicNames = async () => (await admin.listTopics()).map((it) => it.name)

function deadLetter(queue, offset, record, group = queue) {
  const context = Object.entries({ topic: queue, partition: 0, offset, group }).map(([name, it]) => [`__dlq.errors.${name}`, String(it)])
  return { value: null, ...record, headers: { ...record.headers, ...Object.fromEntries(context) } }
}

test('startCluster creates a queue, whose jobs are counted', async () => {
  await client.send('mail', [{ value: 'a' }, { value: 'b' }])
  const { waiting, delayed, running, dead, workers, oldestAgeMs, settings } = await admin.describeQueue('mail')
  assert.deepEqual([waiting, delayed, running, dead, workers, typeof oldestAgeMs], [0, 2, 0, 0, 0, 'number'])
  assert.deepEqual(settings, {
    attempts: 3,
    backoffMs: 2_000,
    maxBackoffMs: 900_000,
    delayMs: 3_600_000,
    lockDurationMs: 30_000,
    keepFinishedMs: 86_400_000,
  })
  assert.match(await cli.ok('queue list'), /^mail +0 +2 +0 +0 +\d+\w+ +0 +0 +-$/m)
  assert.match(await cli.ok('queue describe mail'), /^Back-off: +2s$/m)
  await assert.rejects(admin.describeQueue('dlq.mail'), { code: 'RESOURCE_NOT_FOUND' })
})

test('tables show a queue without its parts, and results for programs name their queue', async () => {
  await admin.resetOffsets('mail:retry', { to: 'start', topics: ['dlq.mail'] })
  for (const [kind, part] of [
    ['topic', 'dlq.mail'],
    ['group', 'mail:retry'],
  ]) {
    const { stdout, stderr } = await cli.run(`${kind} list`)
    assert.ok(!String(stdout).includes(part))
    assert.match(stderr, /^Add --queue-parts to show \d more/)
    assert.ok((await cli.ok(`${kind} list --queue-parts`)).includes(part))
    const fromApi = await (kind === 'topic' ? admin.listTopics() : admin.listGroups())
    for (const list of [fromApi, await cli.json(`${kind} list`)])
      assert.equal(list.find((it) => (it.name ?? it.groupId) === part).queue, 'mail')
  }
  assert.match(await cli.ok('topic list -o name'), /^dlq.mail$/m)
})

test('acl create --queue names the topic, and the group where an operation applies to it', async () => {
  const expected = {
    '--producer': 'WRITE TOPIC,DESCRIBE TOPIC,CREATE TOPIC',
    '--consumer': 'READ TOPIC,DESCRIBE TOPIC,READ GROUP',
    '--operation write,delete': 'WRITE TOPIC,DELETE TOPIC,DELETE GROUP',
    '--allow-host *': 'ALL TOPIC,ALL GROUP',
  }
  for (const [flags, rights] of Object.entries(expected)) {
    const acls = await cli.json(`acl create --allow-principal User:app --queue mail --dry-run ${flags}`)
    assert.equal(acls.map((it) => `${it.operation} ${it.resourceType}`).join(), rights)
    assert.ok(acls.every((it) => it.resourceName === 'mail'))
  }
})

test('create can be repeated, run twice at once, and completes an interrupted run', async () => {
  const create = 'queue create jobs --attempts 5 --backoff 1s'
  assert.match(await cli.ok(`${create} --dry-run`), /^Would create queue jobs/)
  assert.ok(!(await topicNames()).includes('dlq.jobs'))
  await Promise.all([cli.ok(create), cli.ok(create)])
  assert.equal(await cli.ok(create), 'Queue jobs already exists.\n')
  await admin.deleteTopic('jobs')
  assert.equal(await cli.ok(create), 'Created queue jobs, with dead-letter topic dlq.jobs.\n')
  assert.equal((await admin.createQueue('mail')).created, false)
})

test('create refuses other settings and values beyond the limits, and changes nothing', async () => {
  await admin.createTopic('plain')
  await admin.resetOffsets('readers', { to: 'start', topics: ['plain'] })
  const before = await topicNames()
  const refuses = (name, options, message) => assert.rejects(admin.createQueue(name, options), { code: 'INVALID_CONFIG', message })
  await refuses(
    'mail',
    { attempts: 4, partitions: 3 },
    /partition count 2, not 3\. Group mail has share.delivery.count.limit=3 instead of 4/,
  )
  await refuses('plain', {}, /topic plain exists, and is not set up as a queue\. It is read by 1 group: readers\./)
  await refuses('readers', {}, /group readers is a classic group/)
  await refuses('new', { attempts: 1 }, /at least 2.* reject it/)
  await refuses('new', { attempts: 25 }, /range 2 to 10 .* group.share.max.delivery.count.limit/)
  await refuses('new', { lockDuration: '1h' }, /group.share.max.record.lock.duration.ms/)
  await assert.rejects(admin.createQueue('x'.repeat(248)), { code: 'INVALID_TOPIC_EXCEPTION' })
  await assert.rejects(admin.createQueue('new', { delay: '1m' }), { code: 'INVALID_ARGUMENT', message: /delay/ })
  await assert.rejects(admin.createQueue('new', { jobDelays: false }), { code: 'INVALID_ARGUMENT', message: /jobDelays/ })
  await assert.rejects(admin.createQueue('new', { backof: 1 }), { code: 'INVALID_ARGUMENT', message: /Did you mean "backoff"/ })
  assert.deepEqual(await topicNames(), before)
})

test('retry sends each own job once, and leaves the other records', async () => {
  await admin.createQueue('mixed')
  const first = deadLetter('mixed', 0, { key: 'k', value: 'first', headers: { trace: 't' } })
  const others = [deadLetter('mixed', 1, { value: 'foreign' }, 'other'), deadLetter('mixed', 2, {})]
  await client.send('dlq.mixed', [first, first, ...others, deadLetter('mixed', 3, { value: 'last' })])
  assert.match(await cli.ok('queue retry mixed --dry-run'), /^Would retry up to 5 dead jobs/)
  const { stdout, stderr } = await cli.run('queue retry mixed')
  assert.equal(stdout, 'Retried 2 dead jobs of queue mixed.\n')
  assert.match(stderr, /Left 1 record of other groups .*\nWarning: cannot retry 1 dead letter without a copy/)
  assert.equal((await admin.describeQueue('mixed')).dead, 0)
  assert.deepEqual(
    (await cluster.records('dlq.mixed')).map((it) => it.offset),
    [2, 3, 4],
  )

  // The group's offsets expire in the same way.
  await until('the transaction has completed', () => admin.deleteGroup('mixed:retry').then(() => true))
  assert.equal((await admin.retryQueue('mixed')).retried, 0)
  const jobs = (await cluster.records('mixed')).map((it) => [it.key?.toString(), String(it.value), it.headers.map(({ key }) => key)])
  assert.deepEqual(jobs, [
    ['k', 'first', ['trace']],
    [undefined, 'last', []],
  ])
})

test('delete asks, removes all parts, and spares a shared dead-letter topic', async () => {
  assert.equal((await cli.run('queue delete mixed')).status, 64)
  await cli.ok('produce dlq.mixed', { input: 'x\n' })
  assert.match(
    (await cli.run('queue delete mixed --yes --allow-loss=another')).stderr,
    /dlq\.mixed.*--allow-loss=mixed .*Nothing was changed/,
  )
  assert.equal(await cli.ok('queue delete mixed --yes --allow-loss=mixed'), 'Deleted queue mixed (topics: mixed, dlq.mixed).\n')
  assert.deepEqual(
    (await admin.listGroups()).filter((it) => it.groupId.startsWith('mixed')),
    [],
  )
  assert.equal((await admin.createQueue('mixed', { attempts: 2 })).created, true)

  await cli.ok('config set --group mixed errors.deadletterqueue.topic.name=dlq.mail')
  assert.equal((await admin.deleteQueue('mail')).records, 2)
  assert.deepEqual(
    (await topicNames()).filter((it) => it.endsWith('mail')),
    ['dlq.mail'],
  )
})

test('pause and resume report their change, and purge asks', async () => {
  await cli.ok('queue create flow')
  assert.equal(await cli.ok('queue pause flow'), 'Paused queue flow. Running jobs continue.\n')
  assert.deepEqual(await admin.pauseQueue('flow'), { changed: false })
  assert.match(await cli.ok('queue describe flow'), /^Queue flow is paused. To resume it, run: odradek queue resume flow/m)
  assert.match((await cli.run('queue list')).stderr, /Queue flow is paused/)
  assert.deepEqual(await admin.resumeQueue('flow'), { changed: true })
  assert.equal(await cli.ok('queue resume flow'), 'Queue flow is not paused.\n')
  await assert.rejects(admin.pauseQueue('plain'), { code: 'RESOURCE_NOT_FOUND' })

  await client.send('flow', [{ value: 'a' }, { value: 'b' }])
  assert.equal((await cli.run('queue purge flow')).status, 64)
  assert.match((await cli.run('queue purge flow', { isTTY: true, input: 'n\n' })).stderr, /up to 2 records[^]*Not confirmed/)
  assert.equal((await admin.purgeQueue('flow', { dryRun: true })).records, 2)
  assert.equal((await cli.json('queue purge flow --yes')).loss.records, 2)
  assert.equal((await admin.describeQueue('flow')).waiting, 0)
})

test('a timer topic is pending until it is asked for, and a broker moves its jobs', async () => {
  await cli.ok('config delete --group flow odradek.queue.timers.pending')
  assert.equal((await admin.describeQueue('flow')).timerTopic, null)
  // Brokers do not describe these keys while they are unset, or after a rollback.
  await cli.ok('config delete --group flow odradek.share.rate.limit odradek.queue.timers.pending')
  assert.match((await cli.run('config delete --group flow odradek.share.rate.limt')).stderr, /There is no property/)
  await cli.ok('config set --group flow odradek.queue.timers.pending=true')
  assert.match(await cli.ok('queue describe flow'), /^Timer topic: +flow.timers \(created on first use\)$/m)
  assert.match(await cli.ok('queue create flow --job-delays'), /wait in topic flow.timers/)
  await client.send('flow', [
    { value: 'soon', delay: 1 },
    { value: 'later', delay: '1d' },
  ])
  await until('one job has moved', () => admin.describeQueue('flow').then((it) => it.waiting === 1 && it.delayed === 1))
  for (const command of ['delete flow:timers', 'reset flow:timers --to start'])
    assert.match((await cli.run(`group ${command} --dry-run`)).stderr, /repeats or skips jobs/)
})

test('the HTTP API creates, describes and deletes a queue', async () => {
  const api = apiOf(new URL(cluster.consoleUrl).origin)
  const body = { name: 'web', maxBackoffMs: 5_000 }
  assert.match((await api.request('POST', '/queues?dryRun=true', body)).body.command, /^odradek queue create web --max-backoff 5000/)
  assert.equal((await api.request('POST', '/queues', body)).body.created, true)
  assert.equal((await api.get('/queues/web')).settings.maxBackoffMs, 5_000)
  assert.deepEqual((await api.request('DELETE', '/queues/web', {})).body.topics, ['web', 'dlq.web'])
  assert.equal((await api.request('GET', '/queues/web')).status, 404)
})

test('the command line, the Node API and the HTTP API agree on a rate limit', async () => {
  const api = apiOf(new URL(cluster.consoleUrl).origin)
  await cli.ok('queue create limited --rate-limit 10/1m')
  assert.match(await cli.ok('queue describe limited'), /^Rate limit: +10\/1m$/m)
  await cli.ok('config set --group limited odradek.share.rate.limit=1000/24h')
  assert.equal((await admin.createQueue('limited', { rateLimit: { max: 1_000, per: '1d' } })).created, false)
  await assert.rejects(admin.createQueue('limited', { rateLimit: { max: 5, per: '1s' } }), /odradek.share.rate.limit=5\/1s/)
  await assert.rejects(admin.createQueue('limited', { rateLimit: { max: 0, per: '1s' } }), /rateLimit.max/)
  const { rateLimit } = await api.get('/queues/limited')
  assert.deepEqual(rateLimit, { max: 1_000, perMs: 86_400_000 })
  assert.match((await api.request('POST', '/queues?dryRun=true', { name: 'other', rateLimit })).body.command, /--rate-limit 1000\/1d/)
})
