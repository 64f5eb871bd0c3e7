import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { checkKafkaCanLoad } from '../../sim/groups/kafka-loading.ts'
import { memberMetadataTombstone } from './consumer/records.ts'
import type { GroupRecord } from './records/group-record.ts'
import { groupId, ShareHarness } from './share/fixture.test.ts'
import { running, topology } from './streams/fixture.test.ts'

const rebalanceTimeoutMs = 10_000
const partitionMetadata: GroupRecord = { type: 'consumerGroupPartitionMetadata', key: { groupId }, value: { topics: [] } }

function joinConsumer(h: ShareHarness, memberId: string, fields: object = {}): void {
  const subscription = { subscribedTopicNames: ['orders'], topicPartitions: [], rebalanceTimeoutMs }
  h.call('consumerGroupHeartbeat', { groupId, memberId, memberEpoch: 0, ...subscription, ...fields })
}

function joinStreams(h: ShareHarness, memberId: string): void {
  h.call('streamsGroupHeartbeat', { ...heartbeat(memberId, 0), rebalanceTimeoutMs, topology, processId: 'p', ...running([]) })
}

const heartbeat = (memberId: string, memberEpoch: number) => ({ groupId, memberId, memberEpoch, endpointInformationEpoch: 0 })

function step(h: ShareHarness, random: Prng): void {
  const memberId = random.pick(['a', 'b'])
  const offsets = [
    {
      name: 'orders',
      topicId: h.topics.get('orders')?.id ?? '',
      partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: null }],
    },
  ]
  const emptyClassicGroup = { protocolType: 'consumer', generation: 1, protocol: null, leader: null, currentStateTimestamp: 0, members: [] }
  random.pick<() => unknown>([
    () => joinConsumer(h, memberId),
    () => joinConsumer(h, memberId, { instanceId: 'static' }),
    () => joinConsumer(h, memberId, { subscribedTopicRegex: random.pick(['o.*', 'c.*']) }),
    () => joinStreams(h, memberId),
    () => h.join(memberId),
    () => h.call('consumerGroupHeartbeat', heartbeat(memberId, -1)),
    () => h.call('consumerGroupHeartbeat', { ...heartbeat(memberId, -2), instanceId: 'static' }),
    () => h.call('streamsGroupHeartbeat', heartbeat(memberId, -1)),
    () => h.call('shareGroupHeartbeat', heartbeat(memberId, -1)),
    () => h.call('offsetCommit', { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics: offsets }),
    () => h.call('offsetDelete', { groupId, topics: [{ name: 'orders', partitions: [{ partitionIndex: 0 }] }] }),
    () =>
      h.call('alterShareGroupOffsets', { groupId, topics: [{ topicName: 'orders', partitions: [{ partitionIndex: 0, startOffset: 1 }] }] }),
    () => h.call('deleteGroups', { groupsNames: [groupId] }),
    () => h.changes.length > 0 && h.complete(),
    () => h.changes.length > 0 && h.complete(),
    () => h.advance(random.pick([1_000, 100_000])),
    () => h.advance(100_000),
    () => {
      if (h.machine.views().length === 0) h.log.push({ type: 'groupMetadata', key: { group: groupId }, value: emptyClassicGroup })
      h.failOver()
    },
  ])()
}

test('Kafka can load the log when groups of all types take turns to use one id', () => {
  const written = new Set<string>()
  for (let seed = 1; seed <= 60; seed += 1) {
    const [h, random] = [new ShareHarness(), new Prng(seed)]
    for (let count = 0; count < 100; count += 1) step(h, random)
    assert.doesNotThrow(() => checkKafkaCanLoad(h.log), `seed ${seed}`)
    for (const { type, value } of h.log) if (value === null) written.add(type)
  }
  for (const type of ['groupMetadata', 'consumerGroupMetadata', 'shareGroupMetadata', 'streamsGroupMetadata'])
    assert.ok(written.has(type), type)
})

test('deleting a consumer group deletes the partition metadata that Kafka 4.0 wrote for it', () => {
  const h = new ShareHarness()
  h.log.push(partitionMetadata)
  h.failOver()
  joinConsumer(h, 'a')
  h.call('consumerGroupHeartbeat', heartbeat('a', -1))
  h.call('deleteGroups', { groupsNames: [groupId] })
  joinStreams(h, 'a')
  checkKafkaCanLoad(h.log)
  const withoutTombstone = h.log.filter((it) => it.type !== partitionMetadata.type || it.value !== null)
  assert.throws(() => checkKafkaCanLoad(withoutTombstone), /the group is a consumer group/)
})

test("the checker rejects a member's tombstone without those of its assignments", () => {
  const h = new ShareHarness()
  joinConsumer(h, 'a')
  assert.throws(() => checkKafkaCanLoad([...h.log, memberMetadataTombstone(groupId, 'a')]), /assignments is missing/)
})
