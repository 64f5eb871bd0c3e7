// @tier integration
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createAcls } from '../../../dist/admin/acls.js'
import { setPassword } from '../../../dist/admin/users.js'
import { apiOf } from '../../rig/api.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import { basic, scramOf, superUserOf } from '../../rig/console-users.mjs'

test('a node lists the incident of its own restart, with only the topics that the user may describe', async (t) => {
  const cluster = await startCluster({ nodes: 1, kind: 'odradek', security: 'sasl_ssl', http: true })
  t.after(() => cluster.stop())
  const node = cluster.node(1)
  const admin = superUserOf(cluster)
  t.after(() => admin.close())
  const topics = ['public', 'secret'].map((name) => ({ name, numPartitions: 1, replicationFactor: 1 }))
  await cluster.ask('createTopics', 7, { topics, timeoutMs: 10_000 })
  for (const user of ['viewer', 'nobody']) await setPassword(admin, scramOf(user), `${user}-secret`)
  const acl = /** @type {const} */ ({
    principal: 'User:viewer',
    host: '*',
    permission: 'ALLOW',
    operation: 'DESCRIBE',
    patternType: 'LITERAL',
  })
  await createAcls(admin, [
    { ...acl, resourceType: 'CLUSTER', resourceName: 'kafka-cluster' },
    { ...acl, resourceType: 'TOPIC', resourceName: 'public' },
  ])
  cluster.signal(node, 'SIGKILL')
  await node.waitDown()
  await node.restart()

  const latestFor = async (/** @type {string} */ user) => (await apiOf(node.httpUrl, basic(user)).get('/incidents?limit=1')).incidents[0]
  await until('the incident has ended', async () => typeof (await latestFor('admin')).endedAt === 'number')
  const [all, visible] = [await latestFor('admin'), await latestFor('viewer')]
  assert.deepEqual([all.title, all.detection.state], ['Broker 1 lost', 'unknown'])
  assert.match(JSON.stringify(all), /secret/)
  assert.match(JSON.stringify(visible), /public/)
  assert.doesNotMatch(JSON.stringify(visible), /secret|2 partitions/)
  const { status, body } = await apiOf(node.httpUrl, basic('nobody')).request('GET', '/incidents')
  assert.deepEqual([status, body.code], [403, 'CLUSTER_AUTHORIZATION_FAILED'])
})
