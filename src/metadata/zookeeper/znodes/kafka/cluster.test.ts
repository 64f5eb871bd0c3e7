import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeRecord } from '../../../record-frame.ts'
import type { MetadataRecord, RecordType } from '../../../record-types.ts'
import { ImageInZnodes } from '../image-in-znodes.ts'
import { ZnodeTree } from '../znode-tree.ts'
import { kafkaCluster } from './cluster.ts'

const topicId = 'K_VSYPKOQAympi1XaN4tKQ'

/** Znodes as written by Kafka 3.9. */
const znodes: readonly (readonly [string, string])[] = [
  [
    '/brokers/topics/orders',
    `{"partitions":{"0":[1,2],"1":[2,3,1]},"topic_id":"${topicId}","adding_replicas":{"1":[1]},"removing_replicas":{},"version":3}`,
  ],
  ['/brokers/topics/orders/partitions/0/state', '{"controller_epoch":1,"leader":2,"version":1,"leader_epoch":5,"isr":[2]}'],
  ['/config/topics/orders', '{"version":1,"config":{"retention.ms":"100","message.format.version":"3.0-IV1"}}'],
  ['/config/topics/gone', '{"version":1,"config":{"retention.ms":"100"}}'],
  [
    '/config/brokers/<default>',
    '{"version":1,"config":{"log.retention.ms":"999","listener.name.internal.ssl.key.password":"keyFactoryAlgorithm:x"}}',
  ],
  ['/config/users/alice', '{"version":1,"config":{"producer_byte_rate":"10.5"}}'],
  [
    '/kafka-acl/Topic/orders',
    '{"version":1,"acls":[{"principal":"User:a","permissionType":"Allow","operation":"Read","host":"*"},{"principal":"User:b","permissionType":"Deny","operation":"All","host":"*"}]}',
  ],
  ['/kafka-acl/Group', ''],
  ['/kafka-acl/Topic', ''],
  ['/latest_producer_id_block', '{"version":1,"broker":3,"block_start":"1000","block_end":"1999"}'],
  ['/feature', '{"features":{},"version":2,"status":1}'],
  ['/admin/delete_topics', ''],
  ['/delegation_token/tokens/t1', '{}'],
]

const read = (more: readonly (readonly [string, string])[] = []) => kafkaCluster(new ZnodeTree([...znodes, ...more]))

function messages(records: readonly MetadataRecord[], type: RecordType): readonly object[] {
  return records.filter((it) => it.type === type).map((it) => it.message)
}

test('partitions keep their ISR, have no leader, and get a higher leader epoch', () => {
  const partitions = read().records.flatMap((it) => (it.type === 'partition' ? [it.message] : []))
  assert.deepEqual(
    partitions.map((it) => [it.topicId, it.partitionId, it.replicas, it.isr, it.addingReplicas, it.leader, it.leaderEpoch]),
    [
      [topicId, 0, [1, 2], [2], [], -1, 6],
      [topicId, 1, [2, 3, 1], [2, 3, 1], [1], -1, 0],
    ],
  )
})

test('brokers with replicas are registered as fenced, and no producer id is reused', () => {
  const { records } = read()
  const brokers = records.flatMap((it) => (it.type === 'registerBroker' ? [it.message] : []))
  assert.deepEqual(
    brokers.map((it) => [it.brokerId, it.fenced, it.brokerEpoch]),
    [1, 2, 3].map((id) => [id, true, 0]),
  )
  assert.equal(new Set(brokers.map((it) => it.incarnationId)).size, 3)
  assert.deepEqual(
    records.flatMap((it) => (it.type === 'producerIds' ? [it.message.nextProducerId] : [])),
    [2000],
  )
})

test('metadata that KRaft cannot hold is reported, and the rest is migrated', () => {
  const { records, leftOut, obstacles } = read()
  assert.deepEqual(obstacles, [])
  assert.deepEqual(
    records.flatMap((it) => (it.type === 'config' ? [`${it.message.resourceName}:${it.message.name}=${it.message.value}`] : [])),
    ['orders:retention.ms=100', ':log.retention.ms=999'],
  )
  assert.deepEqual(leftOut, [
    'retention.ms of topic gone: there is no such topic',
    'message.format.version of topic orders: was removed in Kafka 4.0',
    'listener.name.internal.ssl.key.password of all brokers: is encrypted with password.encoder.secret; set it again',
    '1 delegation tokens: create new ones',
  ])
  assert.equal(messages(records, 'clientQuota').length, 1)
  assert.deepEqual(
    records.flatMap((it) =>
      it.type === 'accessControlEntry' ? [[it.message.principal, it.message.operation, it.message.permissionType]] : [],
    ),
    [
      ['User:a', 3, 3],
      ['User:b', 2, 2],
    ],
  )
})

test('an unreadable ACL fails the migration', () => {
  const entry = '{"principal":"User:c","permissionType":"Deny","operation":"Fly","host":"*"}'
  assert.throws(() => read([['/kafka-acl/Topic/t', `{"version":1,"acls":[${entry}]}`]]), {
    name: 'ZnodeError',
    message: "znode /kafka-acl/Topic/t: 'Fly' is not known",
  })
})

test('unfinished operations block the migration, and each names its remedy', () => {
  const { obstacles } = read([
    ['/admin/delete_topics/orders', ''],
    ['/brokers/topics/old', '{"version":1,"partitions":{"0":[1]}}'],
    ['/migration', '{"version":0,"kraft_controller_id":3000}'],
  ])
  assert.equal(obstacles.length, 3)
  assert.match(obstacles.join('\n'), /old has no id.*inter\.broker\.protocol\.version/)
  assert.match(obstacles.join('\n'), /orders is being deleted/)
  assert.match(obstacles.join('\n'), /own migration to KRaft has begun/)
})

test('the records and their order do not depend on the order in which the znodes were read', () => {
  const bytes = (records: readonly MetadataRecord[]) => Buffer.concat(records.map(encodeRecord))
  const otherWay = kafkaCluster(new ZnodeTree([...znodes].reverse()))
  assert.deepEqual(bytes(otherWay.records), bytes(read().records))
})

test('the records can be written back to znodes', () => {
  const image = new ImageInZnodes(new ZnodeTree())
  image.apply(read().records, 1)
  const texts = new Map(image.znodes)
  assert.match(texts.get('/brokers/topics/orders/partitions/0/state') ?? '', /"leader":-1.*"leader_epoch":6,"isr":\[2\]/)
  assert.match(texts.get('/kafka-acl/Topic/orders') ?? '', /"User:b","permissionType":"Deny","operation":"All"/)
})
