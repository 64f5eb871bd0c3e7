import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Handler, RequestOf, ResponseDraftOf } from '../../network/server/handlers.ts'
import { FakeControllers } from '../../sim/fake-controllers.ts'
import { ControllerChannel } from '../channels/controller-channel.ts'
import { DirectoryAssignments } from './directory-assignments.ts'

type Request = RequestOf<'assignReplicasToDirs'>
type Response = ResponseDraftOf<'assignReplicasToDirs'>

const topicId = 'AAAAAAAAAAAAAAAAAAAAZQ'
const [idA, idB] = ['BBBBBBBBBBBBBBBBBBBBBQ', 'CCCCCCCCCCCCCCCCCCCCCQ']

function responseTo(request: Request, errorOf: (partition: number) => number = () => 0, errorCode = 0): Response {
  const directories = request.directories.map(({ id, topics }) => ({
    id,
    topics: topics.map((topic) => ({
      topicId: topic.topicId,
      partitions: topic.partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: errorOf(partitionIndex) })),
    })),
  }))
  return { throttleTimeMs: 0, errorCode, directories }
}

async function setUp(handler: Handler<'assignReplicasToDirs'> = (request) => responseTo(request)) {
  const controller = new FakeControllers()
  const requests: Request[] = []
  const assignReplicasToDirs: Handler<'assignReplicasToDirs'> = (request, context) => {
    requests.push(request)
    return handler(request, context)
  }
  await controller.listen(1, { assignReplicasToDirs })
  controller.setLeader(1)
  const channel = new ControllerChannel(controller.ports, 'test', () => controller.leader)
  return { controller, requests, assignments: new DirectoryAssignments(controller.ports, channel, 7, () => 70) }
}

const summarize = (request: Request | undefined) =>
  request?.directories.flatMap(({ id, topics }) => topics.flatMap((it) => it.partitions.map((p) => `${id[0]}${p.partitionIndex}`)))

test('assignments from one event-loop iteration share a request, grouped by directory, with the latest for each replica', async () => {
  const { controller, requests, assignments } = await setUp()
  assignments.report({ topicId, partition: 0, directory: idA })
  assignments.report({ topicId, partition: 1, directory: idB })
  assignments.report({ topicId, partition: 2, directory: idA })
  assignments.report({ topicId, partition: 0, directory: idB })
  assignments.report({ topicId, partition: 3, directory: idA })
  assignments.forget(topicId, 3)
  await controller.clock.advance(1_000)
  assert.deepEqual(requests.map(summarize), [['B2', 'C1', 'C0'].sort((x, y) => (x[0] === y[0] ? 0 : x[0] === 'C' ? -1 : 1))])
  assert.deepEqual([requests[0]?.brokerId, requests[0]?.brokerEpoch], [7, 70])
  assert.equal(assignments.hasPending(idA), false)
})

test('a failed assignment is retried, unless its partition does not exist', async () => {
  let refusing = true
  const { controller, requests, assignments } = await setUp((request) => {
    if (!refusing) return responseTo(request)
    return responseTo(request, (partition) => [ErrorCode.UNKNOWN_SERVER_ERROR, ErrorCode.UNKNOWN_TOPIC_ID][partition] ?? 0)
  })
  for (const partition of [0, 1, 2]) assignments.report({ topicId, partition, directory: idA })
  await controller.clock.advance(250)
  assert.equal(assignments.hasPending(idA), true)
  refusing = false
  await controller.clock.advance(2_000)
  assert.deepEqual(summarize(requests[0]), ['B0', 'B1', 'B2'])
  assert.ok(requests.length >= 2 && requests.slice(1).every((it) => summarize(it)?.join() === 'B0'))
  assert.equal(assignments.hasPending(idA), false)
})

test('a request that fails as a whole or finds no controller is retried with exponential backoff', async () => {
  const { controller, requests, assignments } = await setUp((request) => responseTo(request, () => 0, ErrorCode.STALE_BROKER_EPOCH))
  assignments.report({ topicId, partition: 0, directory: idA })
  await controller.clock.advance(3_000)
  const soon = requests.length
  assert.ok(soon >= 3 && soon <= 7, `${soon} requests`)
  controller.clearLeader()
  await controller.clock.advance(30_000)
  assert.equal(assignments.hasPending(idA), true)
  assignments.stop()
  const sent = requests.length
  controller.setLeader(1)
  await controller.clock.advance(30_000)
  assert.equal(requests.length, sent)
})
