// @tier integration
// @seconds 10
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { after, before, test } from 'node:test'
import { apiOf } from '../../rig/api.mjs'
import { cliFor, runCli } from '../../rig/cli.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import { ConsumerMember } from '../../rig/raw-groups.mjs'
import { ask } from '../../rig/wire.mjs'

let cluster, api, cli

before(async () => {
  cluster = await startCluster({ kind: 'odradek', security: 'plaintext', http: true, properties: { 'offsets.topic.num.partitions': '3' } })
  api = apiOf(cluster.nodes[0].httpUrl, { 'Content-Type': 'application/json' })
  cli = cliFor(cluster.bootstrap)
})
after(() => cluster?.stop())

async function send(method, path, body) {
  const response = await api.request(method, path, body)
  assert.equal(response.status, 200, JSON.stringify(response.body))
  return response.body
}

async function refusal(method, path, body) {
  const response = await api.request(method, path, body)
  return [response.status, response.body.code]
}

/** Splits a previewed command as a shell does, and runs it. */
async function runCommand({ command }) {
  const [, ...args] = execFileSync('sh', ['-c', `printf '%s\\0' ${command}`], { encoding: 'utf8' })
    .split('\0')
    .slice(0, -1)
  const result = await runCli(args, { isTTY: true, input: 'y\n' })
  assert.equal(result.status, 0, `${command}: ${result.stderr}`)
}

async function createWithRecords(name, count) {
  await send('POST', '/topics', { name, partitions: 1, replicationFactor: 3 })
  await cli.ok(['produce', name], { input: 'record\n'.repeat(count) })
}

const namesOf = async (query) => (await api.get(`/topics?${query}`)).topics.map((it) => it.name)
const groupPath = (id) => `/groups/${encodeURIComponent(id)}`

test('the topic list is searched, sorted and paged, and hides internal topics', async () => {
  await send('POST', '/topics', { name: 'list-a', partitions: 2 })
  await createWithRecords('list-b', 5)
  await send('POST', '/topics', { name: 'List-c', partitions: 3 })
  await send('POST', '/groups/lister/reset', { to: 'start', topics: [{ topic: 'list-b' }] })
  assert.deepEqual(await namesOf('search=LIST-&sort=partitions&order=desc'), ['List-c', 'list-a', 'list-b'])
  assert.deepEqual(await namesOf('search=list-&sort=partitions&offset=1&limit=1'), ['list-a'])
  assert.deepEqual(await namesOf('search=list-&sort=sizeBytes&order=desc&limit=1'), ['list-b'])
  assert.deepEqual(await api.get('/topics?search=__consumer'), { topics: [], total: 0, hiddenInternal: 1, hiddenQueueParts: 0 })
  assert.deepEqual(await namesOf('search=__consumer&includeInternal=true'), ['__consumer_offsets'])
  assert.equal((await api.request('GET', '/topics?limit=0')).status, 400)
  assert.deepEqual(await refusal('GET', '/topics/missing'), [404, 'UNKNOWN_TOPIC_OR_PARTITION'])
})

test('a preview changes no topic, and its command makes the change', async () => {
  const configs = [{ name: 'min.insync.replicas', value: '2' }]
  const creation = await send('POST', '/topics?dryRun=true', { name: '-dash', partitions: 2, replicationFactor: 3, configs })
  assert.deepEqual(creation.toleratedFailures, { writes: 1, records: 1 })
  assert.deepEqual(await namesOf('search=-dash'), [])
  await runCommand(creation)

  const increase = await send('POST', '/topics/-dash/partitions?dryRun=true', { count: 4 })
  assert.deepEqual([increase.previousCount, increase.movedKeyShare], [2, 0.5])
  await runCommand(increase)
  assert.equal((await api.get('/topics/-dash')).partitions.length, 4)

  const changes = { set: [{ name: 'retention.ms', value: '60000' }], delete: ['min.insync.replicas'] }
  const alteration = await send('PATCH', '/topics/-dash/configs?dryRun=true', changes)
  assert.deepEqual(alteration.changes, [
    { name: 'retention.ms', oldValue: '604800000', newValue: '60000' },
    { name: 'min.insync.replicas', oldValue: '2', newValue: null },
  ])
  assert.match(alteration.loss.message, /^The change of retention.ms permanently deletes no records/)
  const strict = await send('PATCH', '/topics/-dash/configs?dryRun=true', { set: [{ name: 'min.insync.replicas', value: 3 }] })
  assert.match(strict.warnings.join(), /^In topic -dash, writes with acks=all will stop when one replica is out of sync/)
  await runCommand(alteration)
  const overrides = async () => (await api.get('/topics/-dash/configs')).configs.filter((it) => it.isOverride).map((it) => it.name)
  await until('the altered configuration', async () => (await overrides()).join() === 'retention.ms')

  await runCommand(await send('DELETE', '/topics/-dash?dryRun=true'))
  assert.deepEqual(await namesOf('search=-dash'), [])
})

test('invalid topic changes are refused with the error name', async () => {
  await send('POST', '/topics', { name: 'strict', partitions: 2, configs: [{ name: 'retention.ms', value: '7d' }] })
  assert.deepEqual(await refusal('POST', '/topics', { name: 'strict' }), [409, 'TOPIC_ALREADY_EXISTS'])
  assert.deepEqual(await refusal('POST', '/topics?dryRun=true', { name: 'x', replicationFactor: 4 }), [400, 'INVALID_REPLICATION_FACTOR'])
  assert.deepEqual(await refusal('POST', '/topics/strict/partitions', { count: 1 }), [400, 'INVALID_PARTITIONS'])
  assert.deepEqual(await refusal('PATCH', '/topics/strict/configs', { set: [{ name: 'retention.ms', value: 'x' }] }), [
    400,
    'INVALID_CONFIG',
  ])
  assert.deepEqual(await refusal('PATCH', '/topics/strict/configs', {}), [400, 'INVALID_ARGUMENT'])
})

test('a name that the Kafka protocol cannot carry is invalid input', async () => {
  const name = 'x'.repeat(40_000)
  for (const path of [`/groups/${name}`, `/topics/${name}/partitions/0/records/0`])
    assert.deepEqual(await refusal('GET', path), [400, 'INVALID_REQUEST'])
})

test('an unknown field is ignored, unless the change would then do more than was meant', async () => {
  await send('POST', '/topics', { name: 'typo', partitions: 1, comment: 'ignored' })
  for (const [method, path, body, field] of [
    ['POST', '/groups/typo/reset', { to: 'end', topic: 'typo' }, 'topic'],
    ['POST', '/groups/typo/reset', { to: 'end', topics: [{ topic: 'typo', partition: 0 }] }, 'topics.0.partition'],
    ['POST', '/topics/typo/partitions', { count: 2, dryRun: true }, 'dryRun'],
    ['PATCH', '/topics/typo/configs', { delete: ['retention.ms'], dryRun: true }, 'dryRun'],
    ['DELETE', '/topics/typo', { dryRun: true }, 'dryRun'],
  ]) {
    const response = await api.request(method, path, body)
    assert.deepEqual([response.status, /^Invalid '(.*)' in the body/.exec(response.body.message)?.[1]], [400, field])
  }
  await send('DELETE', '/topics/typo', {})
})

test('a deletion names its impact, and spares a topic that was created again', async () => {
  await createWithRecords('doomed', 7)
  await send('POST', '/groups/reader/reset', { to: 'start', topics: [{ topic: 'doomed' }] })
  const { records, sizeBytes, groups, topicId } = await send('DELETE', '/topics/doomed?dryRun=true')
  assert.deepEqual([records, sizeBytes > 0, groups], [7, true, [{ groupId: 'reader', state: 'Empty' }]])
  await send('DELETE', `/topics/doomed?topicId=${topicId}`)
  await send('POST', '/topics', { name: 'doomed' })
  assert.deepEqual(await refusal('DELETE', `/topics/doomed?topicId=${topicId}`), [400, 'INCONSISTENT_TOPIC_ID'])
  assert.deepEqual(await namesOf('search=doomed'), ['doomed'])
})

test('a reset counts the records that are skipped or read again, and its command commits the same offsets', async () => {
  const id = `-a/b %2F 'c' $HOME`
  const path = groupPath(id)
  await createWithRecords('events', 10)
  await send('POST', `${path}/reset`, { to: 'offset', value: 4, topics: [{ topic: 'events' }] })
  const cases = [
    [{ to: 'end' }, 10, 6, 0],
    [{ to: 'shift', value: -3 }, 7, 0, 3],
    [{ to: 'time', value: 0, topics: [{ topic: 'events', partitions: [0] }] }, 0, 0, 7],
    [{ to: 'offset', value: 2 }, 2, 2, 0],
  ]
  for (const [body, offset, skipped, readAgain] of cases) {
    const preview = await send('POST', `${path}/reset?dryRun=true`, body)
    assert.deepEqual([preview.changes[0].newOffset, preview.skipped, preview.readAgain], [offset, skipped, readAgain])
    await runCommand(preview)
    const [{ committedOffset, lag, lagSeconds }] = (await api.get(path)).partitions
    assert.deepEqual([committedOffset, lag, lagSeconds > 0], [offset, 10 - offset, offset < 10])
  }
  assert.deepEqual(await refusal('POST', `${path}/reset`, { to: 'offset' }), [400, 'INVALID_ARGUMENT'])

  await send('POST', '/groups/slowest/reset', { to: 'start', topics: [{ topic: 'events' }] })
  const { groups } = await api.get('/groups?topic=events&sort=lag&order=desc')
  assert.deepEqual(
    groups.map((it) => [it.groupId, it.lag]),
    [
      ['slowest', 10],
      [id, 8],
    ],
  )
  await runCommand(await send('DELETE', `${path}?dryRun=true`))
  assert.deepEqual(await refusal('GET', path), [404, 'GROUP_ID_NOT_FOUND'])
})

test('a reset does not count deleted records as skipped', async () => {
  await createWithRecords('expiring', 5)
  await send('POST', '/groups/late/reset', { to: 'start', topics: [{ topic: 'expiring' }] })
  const [{ leader }] = (await api.get('/topics/expiring')).partitions
  const topics = [{ name: 'expiring', partitions: [{ partitionIndex: 0, offset: 3 }] }]
  await ask(cluster.nodes.find((it) => it.id === leader).port, 'deleteRecords', 2, { topics, timeoutMs: 30_000 })
  const { changes, skipped } = await send('POST', '/groups/late/reset?dryRun=true', { to: 'start' })
  assert.deepEqual([changes[0].newOffset, skipped], [3, 0])
})

test('an active group is neither reset nor deleted', async (t) => {
  await createWithRecords('busy', 1)
  const member = new ConsumerMember(cluster, 'active', { memberId: 'member-1', topics: ['busy'] })
  t.after(() => member.close())
  await until('the member to join', async () => (await member.beat()) === 0)
  for (const query of ['', '?dryRun=true']) {
    assert.deepEqual(await refusal('POST', `/groups/active/reset${query}`, { to: 'end' }), [409, 'NON_EMPTY_GROUP'])
    assert.deepEqual(await refusal('DELETE', `/groups/active${query}`), [409, 'NON_EMPTY_GROUP'])
  }
})

test('the lists respond while a broker is down', async () => {
  await send('POST', '/topics', { name: 'single', partitions: 3, replicationFactor: 1 })
  cluster.nodes[2].kill()
  await cluster.nodes[2].waitDown()
  const [{ topics }] = await Promise.all([api.get('/topics?search=single'), api.get('/groups')])
  assert.equal(topics[0].sizeBytes, null)
})
