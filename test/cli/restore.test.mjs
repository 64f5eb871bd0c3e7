// @tier integration
// @always stored data
// @seconds 10
// `odradek tiering restore` from a directory into a cluster with an authorizer.
import assert from 'node:assert/strict'
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { cliFor } from '../rig/cli.mjs'
import { startCluster } from '../rig/cluster.mjs'
import { temporaryDirectory, until } from '../rig/processes.mjs'

const store = temporaryDirectory('store')
const url = pathToFileURL(store).href
const restore = `tiering restore --from ${url}`
const objects = (pattern, root = store) =>
  readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((it) => pattern.test(it))
    .map((it) => join(root, it))
const clusters = []
let cli

async function start(properties) {
  const cluster = await startCluster({ kind: 'odradek', security: 'plaintext', nodes: 1, properties })
  clusters.push(cluster)
  return cliFor(`127.0.0.1:${cluster.node(1).port}`)
}

async function fails(words, status, message, options) {
  const result = await cli.run(words, options)
  assert.match(result.stderr, message)
  assert.equal(result.status, status)
}

before(async () => {
  const old = await start({
    'remote.log.storage.system.enable': 'true',
    'odradek.remote.storage.url': url,
    'remote.log.manager.task.interval.ms': 100,
    'odradek.remote.upload.max.delay.ms': 1000,
  })
  for (const topic of ['events', 'damaged']) {
    await old.ok(`topic create ${topic} -p 1 -c remote.storage.enable=true`)
    await old.ok(`produce ${topic}`, { input: 'a\n' })
  }
  await old.ok('group reset readers --topic events --to 1 --execute')
  cli = await start({
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  })
  await until('the segments are stored', () => objects(/manifest$/).length === 2)
  await until('the offsets are stored', () => objects(/topic\.json$/).some((it) => readFileSync(it, 'utf8').includes('readers')))
  await clusters.shift().stop()
})
after(() => Promise.all(clusters.map((it) => it.stop())))

test('a preview or an unconfirmed restore changes nothing', async () => {
  assert.match(await cli.ok(`${restore} --dry-run`), /^events +1 +1 +69 B +1 +\S+Z +\d+ s +restore$/m)
  await fails(restore, 64, /^events .*Restore 2 topics\? .*--yes/ms)
  await fails(`${restore} events`, 1, /Not confirmed/, { isTTY: true, input: 'n\n' })
  await fails(`${restore} --cluster-id x`, 1, /no cluster x/)
  await fails(`${restore} --id x`, 64, /--id needs the name of one topic/)
  await fails(`${restore} events --yes -r 2`, 1, /replication factor/i)
  await fails(`${restore} events --yes -c retention.ms=soon`, 1, /retention\.ms/)
  await fails('tiering restore', 64, /--from/)
  assert.deepEqual(await cli.json('topic list'), [])
})

test('--store-config names mistakes in the keys that it uses', async () => {
  const file = join(temporaryDirectory('config'), 'server.properties')
  const withLines = (...lines) => {
    writeFileSync(file, lines.join('\n'))
    return `tiering restore --dry-run --store-config ${file}`
  }
  const key = 'odradek.remote.storage'
  await cli.ok(withLines(`${key}.url=${url}`, 'log.dirs=C:\\users'))
  await cli.ok(`${withLines(`${key}.url=\${env:UNSET}`)} --from ${url}`)
  await fails(withLines(`${key}.url=${url}`, `${key}.s3.endpont=x`), 64, /:2: .* closest is \S+\.endpoint/)
  await fails(withLines(`${key}.url="${url}"`), 64, /:1: .* includes the quotes/)
  await fails(withLines('node.id=1'), 64, /does not set odradek\.remote\.storage\.url/)
})

test('--offsets-only commits the stored offset of a group that has none, and can be repeated', async () => {
  const own = temporaryDirectory('store')
  const command = `tiering restore --offsets-only --from ${pathToFileURL(own).href}`
  const live = temporaryDirectory('store')
  const same = await start({
    'remote.log.storage.system.enable': 'true',
    'odradek.remote.storage.url': pathToFileURL(live).href,
    'remote.log.manager.task.interval.ms': 300,
  })
  await same.ok('topic create events -p 1 -c remote.storage.enable=true')
  await same.ok('produce events', { input: 'a\n' })
  await same.ok('group reset readers --topic events --to 1 --execute')
  const topicObject = () => objects(/topic\.json$/, live).find((it) => readFileSync(it, 'utf8').includes('readers'))
  await until('the offsets are stored', () => topicObject() !== undefined)
  // The cluster would remove the deleted group from its own store.
  cpSync(topicObject(), topicObject().replace(live, own))
  await same.ok('group delete readers --yes')
  assert.equal(await same.ok(`${command} --dry-run`), 'Group readers, events-0: no offset -> 1\n')
  assert.equal(await same.ok(`${command} --yes`), 'Restored 1 offset.\n')
  assert.match(await same.ok(`${command} --yes`), /no lost offsets/)
  await fails(`${restore} --group readers`, 64, /--group needs --offsets-only/)
  await fails(`${command} -r 1`, 64, /cannot be used with/)
  await fails(command, 1, /no topics of this cluster/)
})

test('a dry run prints the flag for the offsets that its plan lacks', async (t) => {
  const [manifest] = objects(/damaged-.*manifest$/)
  const intact = readFileSync(manifest)
  t.after(() => writeFileSync(manifest, intact))
  writeFileSync(manifest, 'corrupt')
  await fails(`${restore} damaged --dry-run`, 0, /pass --allow-loss=incomplete:damaged to the real run/)
  assert.deepEqual((await cli.json(`${restore} damaged --dry-run`)).allowLoss, ['incomplete:damaged'])
})

test('lost objects need --allow-loss', async () => {
  for (const it of objects(/damaged-.*\.log$/)) rmSync(it)
  await fails(`${restore} damaged --yes`, 1, /Topic damaged is not restored[^]*repeat the command with --allow-loss=incomplete:damaged /)
  assert.match(await cli.ok(`${restore} damaged --yes --allow-loss=incomplete:damaged`), /Skipped offsets 0 to 0 of partition 0/)
})

test('a restore continues once it has the documented ACLs', async () => {
  const allow = (user, rule) => cli.ok(`acl create --allow-principal User:${user} ${rule}`)
  await allow('other', '--operation Read --topic events --group readers')
  // The broker has the same principal, and needs ClusterAction.
  await allow('ANONYMOUS', '--cluster --operation Alter --operation DescribeConfigs --operation ClusterAction')
  const command = `${restore} events -c retention.ms=-1`
  await fails(`${command} --yes`, 1, /events is not restored.*authoriz/i)
  await allow('ANONYMOUS', '--operation Read --topic events')
  await fails(`${command} --yes`, 1, /events is not restored.*group readers/)
  await allow('ANONYMOUS', '--operation Read --group readers')
  assert.equal(await cli.ok(command, { isTTY: true, input: 'y\n' }), 'Restored topic events with 1 partition.\n')
  assert.equal(await cli.ok('consume events --from start -n 1'), 'a\n')
  // The group had caught up, so it is also past the restore's marker.
  assert.match(await cli.ok('group describe readers'), /^events +0 +2 +2 +0 /m)
  assert.equal((await cli.json(command)).topics[0].state, 'restored')
})

test('a restore needs Alter on the cluster', async () => {
  await cli.ok('topic delete damaged --yes')
  await cli.ok('acl create --deny-principal User:ANONYMOUS --cluster --operation Alter')
  await fails(`${restore} damaged --yes --allow-loss=incomplete:damaged`, 1, /create topic damaged.*authoriz/i)
})
