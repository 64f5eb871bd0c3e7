// @tier integration
// @always lost records
// Commands, routes and methods that destroy records report their count, and commands ask in a terminal.
import assert from 'node:assert/strict'
import { PassThrough } from 'node:stream'
import { after, before, test } from 'node:test'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { apiOf } from '../rig/api.mjs'
import { dist } from '../rig/build.mjs'
import { cliFor } from '../rig/cli.mjs'
import { startCluster } from '../rig/cluster.mjs'

let cluster, cli, api
before(async () => {
  cluster = await startCluster({ kind: 'odradek', nodes: 1, security: 'plaintext', http: true })
  cli = cliFor(`127.0.0.1:${cluster.nodes[0].port}`)
  api = apiOf(cluster.nodes[0].httpUrl)
})
after(() => cluster?.stop())

const produce = (topic, count) => cli.ok(`produce ${topic}`, { input: 'x\n'.repeat(count) })
const endOf = async (topic) => (await cli.json(`topic describe ${topic}`)).partitions[0].endOffset
async function create(topic, count) {
  await cli.ok(`topic create ${topic} -p 1`)
  await produce(topic, count)
}
/** The deleted topic has two records, and the existing one seven. */
async function recreate(topic) {
  await create(topic, 2)
  await cli.ok(`topic delete ${topic} --yes`)
  await create(topic, 7)
}

/** Runs a command in a terminal. Each step runs when a question appears, and returns the reply. */
function converse(words, ...steps) {
  const input = new PassThrough()
  const onOutput = (text) => text.endsWith('[y/N] ') && void Promise.resolve(steps.shift()?.()).then((it) => input.write(`${it}\n`))
  return cli.run(words, { isTTY: true, input, onOutput })
}

for (const [at, command] of [
  'topic delete T',
  'topic delete T --purge',
  'topic restore T --replace',
  'topic alter T -c retention.bytes=1',
  'config set --topic T retention.bytes=1',
  'topic delete-records T --before end',
].entries()) {
  test(`${command} counts, asks in a terminal, and refuses in a script`, async () => {
    const words = command.replace('T', `t${at}`)
    await recreate(`t${at}`)
    const declined = await converse(words, () => 'n')
    assert.match(declined.stderr, /up to 7 records[^]*\[y\/N\] Not confirmed/)
    assert.equal((await cli.json(`${words} --dry-run`)).loss.records, 7)
    const unnamed = await cli.run(`${words} --yes --allow-loss=another`)
    assert.match(`${unnamed.status} ${unnamed.stderr}`, new RegExp(`^1 .*up to 7 records.*--allow-loss=t${at} `))
    const script = await cli.run(`${words} -o json`)
    assert.match(script.stderr, /up to 7 records/)
    assert.equal(script.status, 64)
    assert.equal((await cli.json(`${words} --allow-loss=t${at}`)).loss.records, 7)
  })
}

test('a replacement never reports no loss, and names the command that brings the records back', async () => {
  await recreate('orders')
  const output = await cli.ok('topic restore orders --replace --yes')
  assert.match(output, /removes up to 7 records of topic orders.*erase them permanently.*one hour[^]* 2 +replaced records\n$/)
  await cli.ok(/run: odradek (.*) -b /.exec(output)[1])
  assert.deepEqual([await endOf('orders'), await endOf('orders-replaced')], [2, 7])
})

test('--keep-as keeps the records that arrive while the question is open', async () => {
  await recreate('kept')
  const { stdout } = await converse('topic restore kept --keep-as newer', () => produce('kept', 1).then(() => 'y'))
  assert.match(stdout, /Kept the replaced topic as newer[^]* 2 +no\n$/)
  assert.equal(await endOf('newer'), 8)
})

test('a count that rises during the question is confirmed once more', async () => {
  await create('busy', 1)
  const agreeLate = () => produce('busy', 1).then(() => 'y')
  const { status, stderr } = await converse('topic delete busy', agreeLate, agreeLate)
  assert.match(stderr, /up to 1 record [^]*up to 2 records[^]*up to 3 records/)
  assert.equal(status, 0)
  assert.equal((await cli.json('topic delete busy --purge --yes')).loss.records, 3)
})

test('a topic that is created again during the question keeps its records', async () => {
  await create('twice', 3)
  const { status, stderr } = await converse('topic delete-records twice --before end', async () => {
    await cli.ok('topic delete twice --yes')
    await create('twice', 5)
    return 'y'
  })
  assert.deepEqual([status, /was created again/.test(stderr)], [1, true])
})

test('a setting that deletes nothing asks nothing', async () => {
  await create('calm', 1)
  const { status, stderr } = await converse('config set --topic calm retention.ms=30d segment.ms=1h')
  assert.deepEqual([status, stderr], [0, ''])
})

test('the routes return the count in the preview and the response', async () => {
  for (const [at, { method, path, body = {} }] of [
    { method: 'DELETE', path: '/topics/T' },
    { method: 'POST', path: '/topics/T/empty' },
    { method: 'POST', path: '/deleted-topics/T/restore', body: { replace: true } },
    { method: 'PATCH', path: '/topics/T/configs', body: { set: [{ name: 'cleanup.policy', value: 'compact' }] } },
  ].entries()) {
    await recreate(`r${at}`)
    for (const query of ['?dryRun=true', ''])
      assert.equal((await api.request(method, path.replace('T', `r${at}`) + query, body)).body.loss.records, 7, path + query)
  }
})

test('the Node API returns the count', async (t) => {
  const { connectAdmin } = await import(pathToFileURL(join(dist, 'api/index.js')).href)
  const admin = await connectAdmin({ bootstrapServers: `127.0.0.1:${cluster.nodes[0].port}` })
  t.after(() => admin.close())
  await create('node', 4)
  assert.equal((await admin.alterTopicConfig('node', { 'retention.bytes': 1 }, { dryRun: true })).records, 4)
  for (const dryRun of [true, false]) assert.equal((await admin.deleteTopic('node', { dryRun })).records, 4)
  await assert.rejects(admin.describeTopic('node'))
})

test('a question names the cluster, with control characters escaped', async (t) => {
  await create('named', 1)
  await cli.ok('config set --cluster odradek.cluster.name=production\u0007eu')
  t.after(() => cli.ok('config delete --cluster odradek.cluster.name'))
  for (const words of ['topic delete named', 'topic delete-records named --before end']) {
    const { stdout, stderr } = await converse(words, () => 'n')
    assert.match(stderr, /^\[production\\\w+eu\] .* \[y\/N\] Not confirmed/m)
    assert.equal(stdout, '')
  }
})

test('--allow-loss needs a name for each topic, and takes no option as its value', async () => {
  await create('n1', 1)
  await create('n2', 1)
  assert.match((await cli.run('topic delete n1 n2 --allow-loss=n1')).stderr, /--allow-loss=n1,n2 .*Nothing was changed/)
  assert.match((await cli.run('topic delete n1 --allow-loss --dry-run')).stderr, /Expected names/)
  assert.equal((await cli.json('topic delete n1 n2 --allow-loss n1 --allow-loss n2')).loss.records, 2)
})

test("a request with the preview's names is refused if it would lose other records", async () => {
  await cli.ok('topic create late -p 1')
  const set = [{ name: 'retention.bytes', value: '1' }]
  const send = (query, allowLoss) => api.request('PATCH', `/topics/late/configs${query}`, { set, allowLoss })
  const { allowLoss } = (await send('?dryRun=true')).body
  await produce('late', 3)
  assert.match((await send('', allowLoss)).body.message, /up to 3 records.*Nothing was changed/)
  assert.equal((await send('', (await send('?dryRun=true')).body.allowLoss)).body.loss.records, 3)

  await recreate('again')
  const restore = (query, allowLoss) => api.request('POST', `/deleted-topics/again/restore${query}`, { replace: true, allowLoss })
  assert.match((await restore('', [])).body.message, /up to 7 records.*--allow-loss=again /)
  assert.equal((await restore('', (await restore('?dryRun=true')).body.allowLoss)).body.loss.records, 7)
})
