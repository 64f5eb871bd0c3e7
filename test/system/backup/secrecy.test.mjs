// @tier integration
// @needs only-cpu
// @seconds 3
// Searches every file of a location, also those that a run deletes again, for the content of a cluster.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { apis, load } from '../../rig/build.mjs'

const { ClusterWorld } = await load('sim/cluster-world.js')
const { MemoryBucket } = await load('sim/tiered-storage/memory-bucket.js')
const { ask, batchOf, createTopic, produceRaw } = await load('sim/cluster-requests.js')
const { createBackup } = await load('admin/backup/create.js')
const { deleteTopic } = await load('admin/topic-changes.js')
const { NO_UUID } = await load('base/units.js')

const topics = ['secret-topic', 'secret-excluded', 'secret-trimmed']
const deletedTopics = ['secret-deleted-1', 'secret-deleted-2', 'secret-deleted-3', 'secret-deleted-4']
const [retentionMs, byteRate] = [987_654_321_987, 765_432_109_765]
const secrets = [
  ...topics,
  ...deletedTopics,
  ...['value', 'group', 'metadata', 'principal', 'resource', 'client', 'pattern'].map((it) => `secret-${it}`),
  ...[retentionMs, byteRate].map(String),
  'retention.ms',
]

/** The name and the bytes of a file, and the compressed part that a reader without a key can unpack. */
function readableText(key, bytes) {
  if (!/\.(manifest|checkpoint|reused)$/.test(key)) return key + bytes.toString('latin1')
  const [first, line] = bytes.toString('latin1').split('\n')
  const content = bytes.subarray(first.length + line.length + 2).subarray(0, JSON.parse(line).outlineBytes)
  return key + bytes.toString('latin1') + gunzipSync(content).toString()
}

async function textOfBackups(options) {
  const world = new ClusterWorld(1, 1, {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
    'offsets.topic.replication.factor': '1',
    'offsets.topic.num.partitions': '1',
  })
  await world.startAll()
  for (const topic of [...topics, ...deletedTopics]) {
    await createTopic(world, topic, 1, { 'retention.ms': String(retentionMs) })
    await produceRaw(world, 1, { topic, partition: 0 }, batchOf('secret-value'))
  }
  const send = async (api, body, version) => {
    await ask(world, 1, apis[api], body, version)
    await world.clock.advance(1_000)
  }
  await send('findCoordinator', { keyType: 0, coordinatorKeys: ['secret-group'] }, 4)
  const partitions = [{ partitionIndex: 0, committedOffset: 1, committedMetadata: 'secret-metadata' }]
  const member = { groupId: 'secret-group', generationIdOrMemberEpoch: -1, memberId: '' }
  await send('offsetCommit', { ...member, topics: [{ name: 'secret-topic', partitions }] }, 9)
  const resource = { resourceType: 2, resourceName: 'secret-resource', resourcePatternType: 3 }
  await send('createAcls', { creations: [{ ...resource, principal: 'User:secret-principal', host: '*', operation: 3, permissionType: 3 }] })
  const entity = [{ entityType: 'client-id', entityName: 'secret-client' }]
  const ops = [{ key: 'producer_byte_rate', value: byteRate, remove: false }]
  await send('alterClientQuotas', { entries: [{ entity, ops }], validateOnly: false })

  const bucket = new MemoryBucket(world.clock)
  const texts = []
  bucket.onChange = (key, bytes) => void texts.push(bytes === null ? key : readableText(key, bytes))
  const backUp = (more) => world.run(createBackup(world.admin(), bucket.open(), { ...options, ...more }), 600_000)
  const whole = { exclude: ['secret-excluded'], trimmed: ['secret-trimmed'] }
  // A slow upload makes the run save its progress.
  bucket.fault = ({ operation, key }) => ({ delayMs: operation === 'put' && key.endsWith('.batches') ? 70_000 : 1 })
  await backUp(whole)
  bucket.fault = () => ({ delayMs: 1 })
  await backUp({ topics: ['secret-topic|secret-pattern'] })
  for (const name of deletedTopics) await world.run(deleteTopic(world.admin(), { name, id: NO_UUID }))
  const { worseThan, drops } = await backUp(whole)
  assert.deepEqual([worseThan.length, drops.length], [1, deletedTopics.length])
  assert.ok(texts.some((it) => /^\S+\.checkpointodradek-backup /.test(it)))
  return texts.join('\n')
}

void test('with a passphrase, no file shows a name, a setting, an ACL, a quota, an offset or a record', async () => {
  const anyOffset = /offset":[1-9]/i
  const plain = await textOfBackups({ passphrase: 'right', encrypts: false })
  assert.deepEqual(
    secrets.filter((it) => plain.includes(it)),
    secrets,
  )
  assert.match(plain, anyOffset)
  const encrypted = await textOfBackups({ passphrase: 'right' })
  assert.deepEqual(
    secrets.filter((it) => encrypted.includes(it)),
    [],
  )
  assert.doesNotMatch(encrypted, anyOffset)
})
