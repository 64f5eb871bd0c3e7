import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { deleteRecordsHandler } from './delete-records.ts'
import { describeLogDirsHandler } from '../storage/describe-log-dirs.ts'
import { describeProducersHandler } from './describe-producers.ts'
import { addTopic, contextOf, FakeBroker, FakePartition, type FakePartitionOptions, roundTrip } from '../../../sim/broker/fake-broker.ts'
import { listOffsetsHandler } from './list-offsets.ts'
import { offsetForLeaderEpochHandler } from './offset-for-leader-epoch.ts'

function setUp(options: FakePartitionOptions = {}) {
  const clock = new ManualClock()
  const broker = new FakeBroker(clock)
  addTopic(broker.image, 't', { partitions: 2 })
  const partition = new FakePartition(options)
  broker.partitions.push(partition)
  return { clock, broker, partition }
}

async function offsetOf(broker: FakeBroker, timestamp: number, version = 11, replicaId = -1, index = 0, currentLeaderEpoch = -1) {
  const topics = [{ name: 't', partitions: [{ partitionIndex: index, currentLeaderEpoch, timestamp }] }]
  const response = await listOffsetsHandler(broker)({ replicaId, isolationLevel: 0, topics, timeoutMs: 0 }, contextOf(version))
  const it = roundTrip(apis.listOffsets, version, response).topics[0]?.partitions[0]
  return [it?.errorCode, it?.timestamp, it?.offset, it?.leaderEpoch]
}

describe('ListOffsets', () => {
  test('the latest offset is the high watermark for consumers, the end of the log for replicas', async () => {
    const { broker } = setUp()
    for (let version = 1; version <= 11; version += 1)
      assert.deepEqual(await offsetOf(broker, -1, version), [0, -1, 8, version >= 4 ? 7 : -1])
    assert.deepEqual(await offsetOf(broker, -1, 11, 2), [0, -1, 10, 7])
  })

  test('earliest, timestamp and max-timestamp lookups return nothing beyond the high watermark', async () => {
    const { broker } = setUp({ logStartOffset: 2 })
    assert.deepEqual(await offsetOf(broker, -2), [0, -1, 2, 7])
    assert.deepEqual(await offsetOf(broker, -4), [0, -1, 2, 7])
    assert.deepEqual(await offsetOf(broker, 35), [0, 40, 4, 7])
    assert.deepEqual(await offsetOf(broker, 85), [0, -1, -1, -1])
    assert.deepEqual(await offsetOf(broker, 1000), [0, -1, -1, -1])
    assert.deepEqual(await offsetOf(broker, -3), [0, -1, -1, -1])
    assert.deepEqual(await offsetOf(broker, -3, 11, -2), [0, 90, 9, 7])
    assert.deepEqual(await offsetOf(broker, -5), [0, -1, -1, -1])
  })

  test('a new leader returns a retriable error until its high watermark reaches its epoch', async () => {
    const { broker } = setUp({ epochStartOffset: 9 })
    assert.equal((await offsetOf(broker, -1, 5))[0], ErrorCode.OFFSET_NOT_AVAILABLE)
    assert.equal((await offsetOf(broker, -1, 4))[0], ErrorCode.LEADER_NOT_AVAILABLE)
    assert.equal((await offsetOf(broker, 85))[0], ErrorCode.OFFSET_NOT_AVAILABLE)
    assert.deepEqual(await offsetOf(broker, 35), [0, 40, 4, 7])
    assert.deepEqual(await offsetOf(broker, -2), [0, -1, 0, 7])
  })

  test('a lookup by time fails if the leadership changes while it runs', async () => {
    for (const isLeaderAgain of [false, true]) {
      const { broker, partition } = setUp()
      partition.log.offsetForTimestamp = async () => {
        partition.replica.highWatermark = 0
        partition.isLeader = isLeaderAgain
        if (isLeaderAgain) partition.replica.leaderEpoch += 2
        return { timestamp: 40, offset: 4, leaderEpoch: 7 }
      }
      assert.equal((await offsetOf(broker, 35))[0], ErrorCode.NOT_LEADER_OR_FOLLOWER)
    }
  })

  test('rejects unsupported timestamps, wrong epochs, non-local or unknown partitions, and duplicates', async () => {
    const { broker } = setUp()
    assert.equal((await offsetOf(broker, -3, 6))[0], ErrorCode.UNSUPPORTED_VERSION)
    assert.equal((await offsetOf(broker, -99))[0], ErrorCode.UNSUPPORTED_VERSION)
    assert.equal((await offsetOf(broker, -1, 11, -1, 0, 6))[0], ErrorCode.FENCED_LEADER_EPOCH)
    assert.equal((await offsetOf(broker, -1, 11, -1, 0, 8))[0], ErrorCode.UNKNOWN_LEADER_EPOCH)
    assert.equal((await offsetOf(broker, -1, 11, -1, 1))[0], ErrorCode.NOT_LEADER_OR_FOLLOWER)
    assert.equal((await offsetOf(broker, -1, 11, -1, 2))[0], ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    const twice = { partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1 }
    const request = { replicaId: -1, isolationLevel: 0, topics: [{ name: 't', partitions: [twice, twice] }], timeoutMs: 0 }
    const response = roundTrip(apis.listOffsets, 11, await listOffsetsHandler(broker)(request, contextOf(11)))
    assert.deepEqual(
      response.topics[0]?.partitions.map((it) => it.errorCode),
      [ErrorCode.INVALID_REQUEST, ErrorCode.INVALID_REQUEST],
    )
  })
})

describe('OffsetForLeaderEpoch', () => {
  test('returns the end offset of an epoch, or (-1, -1)', () => {
    const { broker } = setUp()
    const send = (leaderEpoch: number, currentLeaderEpoch: number) => {
      const topics = [{ topic: 't', partitions: [{ partition: 0, currentLeaderEpoch, leaderEpoch }] }]
      const it = roundTrip(apis.offsetForLeaderEpoch, 4, offsetForLeaderEpochHandler(broker)({ replicaId: -1, topics }, contextOf(4)))
        .topics[0]?.partitions[0]
      return [it?.errorCode, it?.leaderEpoch, it?.endOffset]
    }
    assert.deepEqual(send(7, 7), [0, 7, 10])
    assert.deepEqual(send(3, -1), [0, -1, -1])
    assert.deepEqual(send(7, 3), [ErrorCode.FENCED_LEADER_EPOCH, -1, -1])
  })
})

describe('DeleteRecords', () => {
  const send = (broker: FakeBroker, offset: number, name = 't', timeoutMs = 1000) => {
    const request = { topics: [{ name, partitions: [{ partitionIndex: 0, offset }] }], timeoutMs }
    const response = Promise.resolve(deleteRecordsHandler(broker)(request, contextOf(2)))
    return response.then((whole) => {
      const it = roundTrip(apis.deleteRecords, 2, whole).topics[0]?.partitions[0]
      return [it?.errorCode, it?.lowWatermark]
    })
  }

  test('the response waits for the low watermark', async () => {
    const { clock, broker, partition } = setUp()
    const response = send(broker, 5)
    await clock.advance(10)
    assert.equal(partition.log.logStartOffset, 5)
    partition.setLowWatermark(4)
    partition.setLowWatermark(6)
    assert.deepEqual(await response, [0, 6])
    assert.equal(partition.watchers.size, 0)
  })

  test('-1 deletes up to the high watermark, and higher offsets are out of range', async () => {
    const { broker, partition } = setUp()
    const all = send(broker, -1)
    partition.setLowWatermark(8)
    assert.deepEqual(await all, [0, 8])
    assert.deepEqual(await send(broker, 9), [ErrorCode.OFFSET_OUT_OF_RANGE, -1])
    assert.deepEqual(await send(broker, -2), [ErrorCode.OFFSET_OUT_OF_RANGE, -1])
  })

  test('a timeout or a loss of leadership ends the wait', async () => {
    const { clock, broker, partition } = setUp()
    const late = send(broker, 5, 't', 100)
    await clock.advance(100)
    assert.deepEqual(await late, [ErrorCode.REQUEST_TIMED_OUT, 0])
    const deposed = send(broker, 5)
    partition.isLeader = false
    for (const listener of partition.watchers) listener()
    assert.deepEqual(await deposed, [ErrorCode.NOT_LEADER_OR_FOLLOWER, -1])
    assert.equal(partition.watchers.size, 0)
  })

  test('compacted and internal topics are rejected', async () => {
    assert.equal((await send(setUp({ cleanup: ['compact'] }).broker, 5))[0], ErrorCode.POLICY_VIOLATION)
    assert.equal((await send(setUp().broker, 5, '__consumer_offsets'))[0], ErrorCode.INVALID_TOPIC_EXCEPTION)
    assert.equal((await send(setUp().broker, 5, 'nope'))[0], ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  })
})

describe('DescribeProducers', () => {
  test('returns the producers of a local replica', () => {
    const { broker } = setUp({ isLeader: false })
    const request = { topics: [{ name: 't', partitionIndexes: [0, 1, 2] }] }
    const response = roundTrip(apis.describeProducers, 0, describeProducersHandler(broker)(request, contextOf(0)))
    const returned = response.topics[0]?.partitions.map((it) => [it.errorCode, it.activeProducers.map((producer) => producer.producerId)])
    assert.deepEqual(returned, [
      [0, [5]],
      [ErrorCode.NOT_LEADER_OR_FOLLOWER, []],
      [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, []],
    ])
  })
})

describe('DescribeLogDirs', () => {
  test('returns the requested replica sizes by directory, and an error for an offline directory', () => {
    const { broker, partition } = setUp()
    const future = { topic: 't', partition: 7, sizeBytes: 99, lag: 5 }
    const good = {
      path: '/a',
      id: null,
      offline: false,
      isFull: false,
      partitions: [partition],
      futures: () => [future],
      space: () => ({ free: 5, total: 9 }),
    }
    const bad = { path: '/b', id: null, offline: true, isFull: false, partitions: [], futures: () => [], space: () => null }
    const handler = describeLogDirsHandler(Object.assign(broker, { directories: [good, bad] }))
    for (let version = 1; version <= 5; version += 1) {
      const response = roundTrip(apis.describeLogDirs, version, handler({ topics: null }, contextOf(version)))
      assert.deepEqual(
        response.results.map((it) => [it.logDir, it.errorCode]),
        [
          ['/a', 0],
          ['/b', ErrorCode.KAFKA_STORAGE_ERROR],
        ],
      )
      assert.deepEqual(
        response.results[0]?.topics[0]?.partitions.map((it) => [it.partitionIndex, it.partitionSize, it.offsetLag, it.isFutureKey]),
        [
          [0, 1234, 0, false],
          [7, 99, 5, true],
        ],
      )
      assert.equal(response.results[0]?.usableBytes, version >= 4 ? 5 : -1)
    }
    const others = roundTrip(apis.describeLogDirs, 5, handler({ topics: [{ topic: 't', partitions: [1] }] }, contextOf(5)))
    assert.deepEqual(others.results[0]?.topics, [])
  })
})
