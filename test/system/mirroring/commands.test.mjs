// @tier integration
// @seconds 20
// `odradek mirror` with bad input and a misbehaving source, between two sites of one node. The tests build on each other.
import assert from 'node:assert/strict'
import { cpSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { cliFor } from '../../rig/cli.mjs'
import { freePorts, until } from '../../rig/cluster.mjs'
import { append, createTopic } from '../../rig/records.mjs'
import { linkPassword, startSite } from '../../rig/sites.mjs'
import { valuesOf, waitForEqualLogs } from './logs.mjs'

/** @type {import('../../rig/sites.mjs').Site} */
let east
/** @type {import('../../rig/sites.mjs').Site} */
let west
const wrongPassword = 'a-mistyped-password'
/** The output of all mirror commands. */
let printed = ''
const recorded = { onOutput: (text) => void (printed += text) }

before(async () => {
  const options = { nodes: 1, http: true, properties: { 'offsets.topic.num.partitions': 1 } }
  east = await startSite('east', options)
  west = await startSite('west', options)
})
after(() => Promise.all([east?.stop(), west?.stop()]))

const mirror = (site, words) => site.cli.ok(`mirror ${words}`, recorded)
const write = (site, topic, value, options) => append(site.cluster, topic, 0, [{ value: Buffer.from(value) }], options)

async function assertRefused(cli, words, reason) {
  const { status, stderr } = await cli.run(words, { ...recorded, input: 'refused\n' })
  assert.notEqual(status, 0)
  assert.match(stderr, reason)
}

function waitForOutput(site, words, pattern) {
  const probe = async () => {
    assert.match((await site.cli.run(words, recorded)).stdout, pattern)
    return true
  }
  return until(`"${words}" prints ${pattern}`, probe, { everyMs: 100 })
}

const waitForProblem = (topic, problem) => waitForOutput(west, 'mirror describe east', new RegExp(`${topic}\\b.*${problem}`))

/** Calls `act` with the source's log directory while the source is down. */
async function whileSourceIsDown(act) {
  const node = east.cluster.node(1)
  node.kill('SIGTERM')
  await node.waitDown()
  await act(join(east.cluster.dataDir, 'data-1'))
  await node.restart()
  await east.cluster.waitInSync('orders', 'truncated')
}

test('a wrong address, wrong credentials and the cluster itself are refused by name', async () => {
  const [closedPort] = await freePorts(1)
  east.writeCredentials('mistyped', 'link', wrongPassword)
  const cases = [
    [`--from 127.0.0.1:${closedPort}`, /source-unreachable/],
    [`--from ${east.address} --credentials mistyped`, /authentication-failed/],
    [`--from ${east.address} --credentials missing`, /invalid-credentials/],
    [west.from, /same-cluster/],
  ]
  await Promise.all(cases.map(([from, reason]) => assertRefused(west.cli, `mirror create bad ${from} --topics .*`, reason)))
  assert.deepEqual(await west.cli.json('mirror list'), [])
})

test('a link copies topics, and leaves an existing local topic alone', async () => {
  const topics = ['orders', 'deleted', 'recreated', 'truncated']
  for (const topic of [...topics, 'existing']) {
    await createTopic(east.cluster, topic)
    await write(east, topic, 'first', { producerId: 0, producerEpoch: 0, baseSequence: 0 })
  }
  await createTopic(west.cluster, 'existing')
  await write(west, 'existing', 'local')
  await mirror(west, `create east ${east.from} --topics .* --acls`)
  await waitForEqualLogs(east, west, ...topics)
  await waitForProblem('existing', 'topic-exists')
  assert.deepEqual(await valuesOf(west, 'existing'), [['local']])
})

test('a dry run of a promotion refuses to leave a topic behind, and changes nothing', async () => {
  await assertRefused(west.cli, 'mirror promote east --dry-run', /topic-skipped.*--allow-loss=incomplete:/)
  const [consent] = /--allow-loss=\S+/.exec((await west.cli.run('mirror promote east --dry-run')).stderr)
  assert.match(await mirror(west, `promote east --dry-run ${consent}`), /loss +topic-skipped/)
})

test('a mirror topic refuses writes and new partitions, and says why', async () => {
  await assertRefused(west.cli, 'produce orders', /mirror/)
  await assertRefused(west.cli, 'topic alter orders -p 2', /mirror/)
})

test('changing a link needs Alter on the cluster', async () => {
  await west.cli.ok('user create viewer', { input: 'viewer-secret\n' })
  await west.cli.ok('acl create --allow-principal User:viewer --cluster --operation Describe')
  const viewer = cliFor(west.address, '--command-config', west.writeCredentials('viewer', 'viewer', 'viewer-secret'))
  assert.match(await viewer.ok('mirror list'), /east/)
  for (const words of [`create other ${east.from} --topics other`, 'pause east', 'failover east --yes'])
    await assertRefused(viewer, `mirror ${words}`, /CLUSTER_AUTHORIZATION_FAILED/)
})

test('new topics, partitions, settings and ACLs follow', async () => {
  await createTopic(east.cluster, 'later')
  await east.cli.ok('topic alter orders -p 2 -c retention.ms=987654321 --yes')
  await east.cli.ok('acl create --allow-principal User:billing --topic orders --operation Read')
  await waitForEqualLogs(east, west, 'later', 'orders')
  await waitForOutput(west, 'topic describe orders', /987654321/)
  await waitForOutput(west, 'acl list', /User:billing/)
})

test('a link in the opposite direction reports the loop', async () => {
  await mirror(east, `create west ${west.from} --topics orders`)
  await waitForOutput(east, 'mirror describe west', /orders.*loop/)
  await write(east, 'orders', 'second')
  await mirror(east, 'delete west --yes')
})

test('a link counts the records that its source has deleted, and asks before it follows', async () => {
  await mirror(west, 'update east --keep-deleted-records')
  for (const value of ['a', 'b', 'c']) await write(east, 'later', value)
  await waitForEqualLogs(east, west, 'later')
  await east.cli.ok('topic delete-records later --before 2 --yes')
  await waitForOutput(west, 'mirror describe east -o json', /"sourceLogStartOffset": ?2/)
  const words = 'mirror update east --no-keep-deleted-records'
  const declined = await west.cli.run(words, { isTTY: true, input: 'n\n' })
  assert.match(declined.stderr, /deletes up to 2 records of topic later at present[^]*Not confirmed/)
  assert.deepEqual(await valuesOf(west, 'later'), [['a', 'b', 'c']])
  assert.equal((await west.cli.json(`${words} --yes`)).loss.records, 2)
  await waitForOutput(west, 'consume later -e', /^c\n$/)
})

test('a deleted or re-created source topic fails, and its mirror keeps the data', async () => {
  await mirror(west, 'pause east')
  await east.cli.ok('topic delete deleted recreated --yes')
  await createTopic(east.cluster, 'recreated')
  for (const value of ['new', 'newer']) await write(east, 'recreated', value)
  await mirror(west, 'resume east')
  for (const topic of ['deleted', 'recreated']) {
    await waitForProblem(topic, `source-topic-${topic}`)
    assert.deepEqual(await valuesOf(west, topic), [['first']])
  }
})

test('a source that is restored from an older copy fails the truncated topic, until the operator truncates the mirror', async () => {
  await whileSourceIsDown((directory) => cpSync(directory, `${directory}-copy`, { recursive: true }))
  await write(east, 'truncated', 'only on the mirror')
  await waitForEqualLogs(east, west, 'truncated')
  await whileSourceIsDown((directory) => {
    rmSync(directory, { recursive: true })
    renameSync(`${directory}-copy`, directory)
  })
  await waitForProblem('truncated', 'source-truncated')
  assert.deepEqual(await valuesOf(west, 'truncated'), [['first', 'only on the mirror']])

  const { stderr } = await west.cli.run('mirror resume east --topic truncated --truncate --discard')
  assert.match(stderr, /permanently deletes up to 1 record of topic truncated[^]*pass --yes/)
  const [savedTo] = /truncated\.diverged-\w+/.exec(await mirror(west, 'resume east --topic truncated --truncate --yes'))
  assert.deepEqual(await valuesOf(west, savedTo), [['only on the mirror']])
  await write(east, 'truncated', 'after the restore')
  await waitForEqualLogs(east, west, 'truncated', 'orders')
})

test('a dead source is reported, and local topics accept writes', async () => {
  east.cluster.node(1).kill('SIGKILL')
  await waitForOutput(west, 'mirror describe east', /source-unreachable/)
  await write(west, 'existing', 'still local')
})

test('a failover needs confirmation and can be repeated, and a mirrored producer id hides no new record', async () => {
  await assertRefused(west.cli, 'mirror failover east', /--yes/)
  await assertRefused(west.cli, 'produce orders', /mirror/)
  const { status, stderr } = await west.cli.spawn('mirror failover east --yes')
  assert.equal(status, 0, stderr)
  assert.match(await mirror(west, 'describe east'), /Fence +pending/)
  assert.match(await mirror(west, 'failover east --fence-source --yes'), /not fenced yet/)
  assert.match(await mirror(west, 'failover east --no-fence-source --yes'), /can write to both sites/)
  assert.doesNotMatch(await mirror(west, 'describe east'), /Fence +pending/)
  await write(west, 'orders', 'third', { producerId: 0, producerEpoch: 0, baseSequence: 0 })
  await mirror(west, 'failover east --yes')
  assert.deepEqual(await valuesOf(west, 'orders'), [['first', 'second', 'third'], []])
})

test('a failover names the command that returns a group to the end of the copied records', async () => {
  assert.match(await mirror(west, 'failover east --yes'), /odradek group reset GROUP --to-switch/)
  await west.cli.ok('group reset ahead --topic orders --to end --execute')
  const { changes } = await west.cli.json('group reset ahead --to-switch --execute')
  assert.deepEqual(
    changes.map((it) => it.newOffset),
    [2, 0],
  )
  await assertRefused(west.cli, 'group reset ahead --to-switch --to end', /cannot be used with/)
})

test('no command, route or log shows a password', async () => {
  const { httpUrl, logFile } = west.cluster.node(1)
  await mirror(west, 'describe east -o json')
  const texts = { commands: printed, log: readFileSync(logFile, 'utf8'), configs: await west.cli.ok('config describe --broker 1 --all') }
  const headers = { authorization: `Basic ${btoa(`link:${linkPassword}`)}` }
  for (const route of ['/metrics', '/api/v1/mirrors']) texts[route] = await (await fetch(httpUrl + route, { headers })).text()
  for (const [name, text] of Object.entries(texts)) {
    assert.match(text, /east|mirror/, name)
    for (const password of [linkPassword, wrongPassword]) assert.ok(!text.includes(password), name)
  }
})
