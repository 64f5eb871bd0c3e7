import assert from 'node:assert/strict'
import { test } from 'node:test'
import { directory, TestController } from '../../controller/state/fixture.test.ts'
import { DIRECTORY_LOST } from '../../metadata/partition-image.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { FakeControllers } from '../../sim/fake-controllers.ts'
import { ControllerChannel } from '../channels/controller-channel.ts'
import { DirectoryAssignments } from './directory-assignments.ts'
import { IsrWithdrawals } from './isr-withdrawals.ts'

/** Broker 1 leaves a partition that it leads (0) and one that it follows (1). Returns the assignments that the controller receives. */
async function leave(errorCode: ErrorCode, { losesResponse = false } = {}): Promise<[number, string][]> {
  const metadata = new TestController().up(1, 2)
  metadata.createTopic('t', [
    [1, 2],
    [2, 1],
  ])
  const controller = new FakeControllers()
  const received: [number, string][] = []
  await controller.listen(1, {
    alterPartition: ({ topics }) => ({
      errorCode: ErrorCode.NONE,
      topics: topics.map(({ topicId, partitions }) => ({
        topicId,
        partitions: partitions.map(({ partitionIndex }) => ({
          partitionIndex,
          errorCode,
          leaderId: 0,
          leaderEpoch: 0,
          isr: [],
          partitionEpoch: 0,
        })),
      })),
    }),
    assignReplicasToDirs: async (request) => {
      const directories = request.directories.map(({ id, topics }) => ({
        id,
        topics: topics.map(({ topicId, partitions }) => {
          for (const it of partitions) received.push([it.partitionIndex, id])
          return { topicId, partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: ErrorCode.NONE })) }
        }),
      }))
      if (losesResponse && received.length === 1) await new Promise(() => {})
      return { errorCode: ErrorCode.NONE, directories }
    },
  })
  controller.setLeader(1)
  const channel = new ControllerChannel(controller.ports, 'test', () => controller.leader)
  const assignments = new DirectoryAssignments(controller.ports, channel, 1, () => 10)
  const options = { log: controller.ports.log, channel, assignments, brokerId: 1, brokerEpoch: () => 10, image: () => metadata.image }
  const partitions = metadata.image.topics.byName('t')?.partitions.filter((it) => it !== undefined) ?? []
  void new IsrWithdrawals(options).leave(partitions)
  await controller.clock.advance(30_000)
  return received
}

const lostAndRestored = [
  [0, DIRECTORY_LOST],
  [0, directory(1)],
  [0, directory(1)],
]

test('a leader whose withdrawal Kafka rejects assigns its replica to LOST and back; a follower does not', async () => {
  assert.deepEqual(await leave(ErrorCode.INVALID_REQUEST), lostAndRestored)
})

test('without a response, LOST is not sent again, and the directory is still restored', async () => {
  assert.deepEqual(await leave(ErrorCode.INVALID_REQUEST, { losesResponse: true }), lostAndRestored)
})

test('no directory changes if the withdrawal succeeds or its epochs are stale', async () => {
  for (const code of [ErrorCode.NEW_LEADER_ELECTED, ErrorCode.INVALID_UPDATE_VERSION, ErrorCode.FENCED_LEADER_EPOCH])
    assert.deepEqual(await leave(code), [])
})
