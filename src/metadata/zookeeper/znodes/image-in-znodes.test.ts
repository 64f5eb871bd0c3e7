// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { ClusterImage } from '../../image.ts'
import { encodeRecord } from '../../record-frame.ts'
import { type MetadataRecord, recordTypes } from '../../record-types.ts'
import { ImageAndZnodes, canonical, record, StrictZnodes } from './fixture.test.ts'
import { ZnodeError } from './json.ts'
import { RandomLog } from './random-log.test.ts'
import { journalledIn, journalZnode, storedLogIn, storedLogText } from './stored-log.ts'
import { ZnodeTree } from './znode-tree.ts'

const seeds = 60
const batches = 60

test(`${seeds} random logs: the image read from the znodes equals the replayed log`, () => {
  const types = new Set<string>()
  for (let seed = 1; seed <= seeds; seed += 1) {
    const prng = new Prng(seed)
    const both = new ImageAndZnodes()
    const ahead = new ClusterImage()
    const log = new RandomLog(prng, ahead)
    const version = record('featureLevel', { name: 'metadata.version', featureLevel: 30 })
    ahead.apply(version)
    both.apply([version])
    for (let at = 0; at < batches; at += 1) {
      const batch: MetadataRecord[] = []
      for (let left = prng.between(1, 12); left > 0; left -= 1) {
        // Records in a transaction take effect only at its end, so only those that do not depend on the image can be generated here.
        const generated = ahead.inTransaction ? inTransaction(log, prng) : log.next()
        if (generated === null) continue
        ahead.apply(generated)
        batch.push(generated)
      }
      both.apply(batch, at)
      if (prng.chance(0.5)) both.check()
    }
    both.check()
    for (const type of log.types) types.add(type)
  }
  assert.deepEqual([...types].sort(), Object.keys(recordTypes).sort(), 'every record type was generated')
})

function inTransaction(log: RandomLog, prng: Prng): MetadataRecord | null {
  if (prng.chance(0.2)) return record('endTransaction', {})
  if (prng.chance(0.1)) return record('abortTransaction', { reason: 'no' })
  const generated = log.next()
  return generated !== null && ['config', 'clientQuota', 'accessControlEntry', 'featureLevel'].includes(generated.type) ? generated : null
}

const topicId = 'AAAAAAAAAAAAAAAAAAAAbw'
const directory = 'AAAAAAAAAAAAAAAAAAAAcw'
const partition = (partitionId: number) =>
  record('partition', {
    partitionId,
    topicId,
    replicas: [1, 2, 3],
    isr: [1, 2],
    removingReplicas: [],
    addingReplicas: [3],
    leader: 1,
    leaderEpoch: 4,
    partitionEpoch: 7,
    directories: [directory, directory, directory],
  })

test("topics use Kafka's paths and JSON", () => {
  const both = new ImageAndZnodes()
  both.apply([record('topic', { name: 't', topicId }), partition(0)], 6)
  const { texts } = both.znodes
  const topic = `{"removing_replicas":{},"partitions":{"0":[1,2,3]},"topic_id":"${topicId}","adding_replicas":{"0":[3]},"version":3}`
  assert.equal(texts.get('/brokers/topics/t'), topic)
  assert.equal(
    texts.get('/brokers/topics/t/partitions/0/state'),
    '{"controller_epoch":6,"leader":1,"version":1,"leader_epoch":4,"isr":[1,2],"leader_recovery_state":0}',
  )
  assert.match(texts.get('/odradek/topics/t/0') ?? '', /"partition_epoch":7/)
})

test("an ISR change writes two znodes, regardless of the topic's size", () => {
  const both = new ImageAndZnodes()
  both.apply([record('topic', { name: 't', topicId }), ...Array.from({ length: 50 }, (_, at) => partition(at))])
  both.changes = 0
  both.apply([record('partitionChange', { partitionId: 7, topicId, isr: [1] })])
  assert.equal(both.changes, 2)
})

test("configurations, quotas, users and ACLs use Kafka's paths and JSON", () => {
  const both = new ImageAndZnodes()
  const credential = { salt: Buffer.from('s'), storedKey: Buffer.from('k'), serverKey: Buffer.from('v'), iterations: 4096 }
  const acl = {
    id: topicId,
    resourceType: 2,
    resourceName: 't',
    patternType: 3,
    principal: 'User:u',
    host: '*',
    operation: 9,
    permissionType: 3,
  }
  both.apply([
    record('featureLevel', { name: 'metadata.version', featureLevel: 30 }),
    record('config', { resourceType: 2, resourceName: 't', name: 'retention.ms', value: '9' }),
    record('config', { resourceType: 4, resourceName: '', name: 'log.retention.ms', value: '8' }),
    record('clientQuota', {
      entity: [
        { entityType: 'user', entityName: 'u v' },
        { entityType: 'client-id', entityName: null },
      ],
      key: 'producer_byte_rate',
      value: 10.5,
      remove: false,
    }),
    record('userScramCredential', { name: 'u v', mechanism: 1, ...credential }),
    record('accessControlEntry', acl),
    record('accessControlEntry', { ...acl, id: directory, resourceName: 'p', patternType: 4, permissionType: 2 }),
    record('producerIds', { brokerId: 1, brokerEpoch: 3, nextProducerId: 3000 }),
  ])
  const { texts } = both.znodes
  assert.equal(texts.get('/config/topics/t'), '{"version":1,"config":{"retention.ms":"9"}}')
  assert.equal(texts.get('/config/brokers/<default>'), '{"version":1,"config":{"log.retention.ms":"8"}}')
  assert.equal(
    texts.get('/config/users/u%20v'),
    '{"version":1,"config":{"SCRAM-SHA-256":"salt=cw==,stored_key=aw==,server_key=dg==,iterations=4096"}}',
  )
  assert.equal(texts.get('/config/users/u%20v/clients/<default>'), '{"version":1,"config":{"producer_byte_rate":"10.5"}}')
  const entry = '"operation":"ClusterAction","host":"*"}]}'
  assert.equal(texts.get('/kafka-acl/Topic/t'), `{"version":1,"acls":[{"principal":"User:u","permissionType":"Allow",${entry}`)
  assert.equal(
    texts.get('/kafka-acl-extended/prefixed/Topic/p'),
    `{"version":1,"acls":[{"principal":"User:u","permissionType":"Deny",${entry}`,
  )
  assert.equal(texts.get('/latest_producer_id_block'), '{"version":1,"broker":1,"block_start":"2000","block_end":"2999"}')
  assert.equal(
    texts.get('/feature'),
    '{"version":1,"status":1,"features":{"metadata.version":{"min_version_level":30,"max_version_level":30}}}',
  )
  both.check()
})

test('reapplying partly applied changes produces the same znodes', () => {
  const both = new ImageAndZnodes()
  const before = new Map(both.znodes.texts)
  const changes = new StrictZnodes().read().apply([record('topic', { name: 't', topicId }), partition(0), partition(1)], 1)
  const half = new ZnodeTree(before)
  half.applyChanges(changes.slice(0, 5))
  const [path, text] = journalZnode(0, changes)
  half.applyChanges(journalledIn(path, text))
  const whole = new ZnodeTree(before)
  whole.applyChanges(changes)
  assert.deepEqual(new Map(half.entries()), new Map(whole.entries()))
})

test('a malformed znode is rejected with its path', () => {
  const znodes = new StrictZnodes()
  znodes.texts.set('/brokers/topics/t', '{"version":3')
  assert.throws(() => znodes.read(), { name: 'ZnodeError', message: 'znode /brokers/topics/t: invalid JSON' })
  znodes.texts.set('/brokers/topics/t', `{"topic_id":"${topicId}","partitions":{"0":[1]}}`)
  assert.throws(() => znodes.read(), { name: 'ZnodeError', message: 'znode /brokers/topics/t/partitions/0/state: is missing' })
  znodes.texts.delete('/brokers/topics/t')
  for (const path of ['/config/clients/50%', '/config/topics/50%', '/config/users/50%', '/brokers/topics/50%']) {
    znodes.texts.set(path, '{}')
    assert.throws(() => znodes.read(), { name: 'ZnodeError', path })
    znodes.texts.delete(path)
  }
})

test('arbitrary znode content is either read or rejected with a ZnodeError', () => {
  const both = new ImageAndZnodes()
  const log = new RandomLog(new Prng(3), both.image)
  both.apply([record('featureLevel', { name: 'metadata.version', featureLevel: 30 })])
  for (let at = 0; at < 400; at += 1) {
    const generated = log.next()
    if (generated !== null && generated.type !== 'beginTransaction') both.apply([generated])
  }
  both.apply([record('beginTransaction', { name: 'open' }), record('config', { resourceType: 4, resourceName: '', name: 'a', value: 'b' })])
  let refused = 0
  for (const [path, text] of [...both.znodes.texts]) {
    for (const other of [
      '',
      'x',
      '{}',
      '[]',
      '{"version":1,"config":{"a":"b"}}',
      text.replace(/:\d+/g, ':"x"'),
      text.replace(/:\d+/g, ':-1.5'),
      text.replace(/:"[^"]*"/g, ':7'),
    ]) {
      both.znodes.texts.set(path, other)
      try {
        for (const generated of both.znodes.read().toRecords()) encodeRecord(generated)
      } catch (error) {
        assert.ok(error instanceof ZnodeError, `${path} ${other}: ${String(error)}`)
        refused += 1
      }
    }
    both.znodes.texts.set(path, text)
  }
  assert.ok(refused > 100, `${refused} were rejected`)
})

test('the content of /odradek/log round-trips', () => {
  const stored = { endOffset: 2 ** 40, epoch: 3, timestamp: 1_700_000_000_000, journal: 2 }
  assert.deepEqual(storedLogIn(storedLogText(stored)), stored)
  assert.deepEqual(canonical([]), [])
})
