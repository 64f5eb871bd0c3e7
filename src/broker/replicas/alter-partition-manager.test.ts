import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../protocol/errors.ts'
import type { IsrResponse, PartitionEffect, PartitionInput } from '../replication/partition-replica.ts'
import type { Handler, RequestOf, ResponseDraftOf } from '../../network/server/handlers.ts'
import { FakeControllers, fakeControllerHost } from '../../sim/fake-controllers.ts'
import { ControllerChannel } from '../channels/controller-channel.ts'
import { AlterPartitionManager, proposalsPerRequestMax } from './alter-partition-manager.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAAAQ'
type Request = RequestOf<'alterPartition'>

/** A fake partition that records the results of its proposals. */
class Proposer {
  readonly partition: number
  readonly results: [number, IsrResponse][] = []

  constructor(partition: number) {
    this.partition = partition
  }

  step(input: PartitionInput): void {
    if (input.type === 'isrResponse') this.results.push([input.proposal, input.response])
  }

  get errors(): readonly [number, number][] {
    return this.results.map(([proposal, { error }]) => [proposal, error])
  }
}

const proposal = (number: number, isr: readonly number[], partitionEpoch = 5): Extract<PartitionEffect, { type: 'proposeIsr' }> => ({
  revokesEligibility: false,
  type: 'proposeIsr',
  proposal: number,
  topicId,
  isr: isr.map((brokerId) => ({ brokerId, brokerEpoch: 10 + brokerId })),
  leaderEpoch: 3,
  partitionEpoch,
  leaderRecoveryState: 0,
})

/** Builds a response that accepts every proposal. */
function acceptAll(request: Request): ResponseDraftOf<'alterPartition'> {
  const topics = request.topics.map((topic) => ({
    topicId: topic.topicId,
    partitions: topic.partitions.map((it) => ({
      partitionIndex: it.partitionIndex,
      errorCode: ErrorCode.NONE,
      leaderId: request.brokerId,
      leaderEpoch: it.leaderEpoch,
      isr: it.newIsrWithEpochs.map(({ brokerId }) => brokerId),
      partitionEpoch: it.partitionEpoch + 1,
    })),
  }))
  return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, topics }
}

async function setUp(handler: Handler<'alterPartition'> = acceptAll) {
  const controller = new FakeControllers()
  const requests: Request[] = []
  const alterPartition: Handler<'alterPartition'> = (request, context) => {
    requests.push(request)
    return handler(request, context)
  }
  await controller.listen(1, { alterPartition })
  controller.setLeader(1)
  const channel = new ControllerChannel(controller.ports, 'test', () => controller.leader)
  return { controller, requests, proposals: new AlterPartitionManager(controller.ports, channel, 7, () => 70) }
}

const indexesOf = (request: Request | undefined) => request?.topics.flatMap((it) => it.partitions.map((p) => p.partitionIndex))

test('proposals from one event-loop iteration share a request, and later ones go into the next', async () => {
  const { controller, requests, proposals } = await setUp()
  const [first, second, third] = [new Proposer(0), new Proposer(1), new Proposer(2)]
  proposals.propose(first, proposal(1, [7, 8]))
  proposals.propose(second, proposal(1, [7]))
  await controller.clock.advance(1)
  proposals.propose(third, proposal(1, [7, 9]))
  await controller.clock.advance(1_000)
  assert.deepEqual(requests.map(indexesOf), [[0, 1], [2]])
  assert.deepEqual([requests[0]?.brokerId, requests[0]?.brokerEpoch], [7, 70])
  assert.deepEqual(first.results, [[1, { error: ErrorCode.NONE, isr: [7, 8], leaderEpoch: 3, partitionEpoch: 6 }]])
  assert.deepEqual([second.errors, third.errors], [[[1, 0]], [[1, 0]]])
})

test('of two proposals for one partition, only the newer is sent, and both get a result', async () => {
  const { controller, requests, proposals } = await setUp()
  const [one, other] = [new Proposer(0), new Proposer(1)]
  proposals.propose(one, proposal(1, [7, 8], 5))
  proposals.propose(other, proposal(1, [7, 8], 5))
  proposals.propose(one, proposal(2, [7, 9], 6))
  await controller.clock.advance(1_000)
  assert.deepEqual(
    requests.map((it) => indexesOf(it)?.sort()),
    [[0, 1]],
  )
  assert.deepEqual(one.errors, [
    [1, ErrorCode.OPERATION_NOT_ATTEMPTED],
    [2, ErrorCode.NONE],
  ])
  assert.deepEqual(other.errors, [[1, ErrorCode.NONE]])
})

test('a top-level error fails every proposal, and a partition missing from the response fails too', async () => {
  for (const [errorCode, expected] of [
    [ErrorCode.STALE_BROKER_EPOCH, ErrorCode.STALE_BROKER_EPOCH],
    [ErrorCode.NONE, ErrorCode.UNKNOWN_SERVER_ERROR],
  ] as const) {
    const { controller, proposals } = await setUp(() => ({ throttleTimeMs: 0, errorCode, topics: [] }))
    const partition = new Proposer(0)
    proposals.propose(partition, proposal(1, [7]))
    await controller.clock.advance(1_000)
    assert.deepEqual(partition.errors, [[1, expected]])
  }
})

test('a partition error affects only that partition', async () => {
  const { controller, proposals } = await setUp((request) => ({
    throttleTimeMs: 0,
    errorCode: ErrorCode.NONE,
    topics: request.topics.map((topic) => ({
      topicId: topic.topicId,
      partitions: topic.partitions.map((it) => ({
        partitionIndex: it.partitionIndex,
        errorCode: it.partitionIndex === 0 ? ErrorCode.INELIGIBLE_REPLICA : ErrorCode.NONE,
        leaderId: 7,
        leaderEpoch: 3,
        isr: [7],
        partitionEpoch: 6,
      })),
    })),
  }))
  const [one, other] = [new Proposer(0), new Proposer(1)]
  proposals.propose(one, proposal(4, [7, 8]))
  proposals.propose(other, proposal(9, [7]))
  await controller.clock.advance(1_000)
  assert.deepEqual([one.errors, other.errors], [[[4, ErrorCode.INELIGIBLE_REPLICA]], [[9, ErrorCode.NONE]]])
})

test('a lost response is reported once as an unknown outcome, and the request is not retried', async () => {
  const { controller, requests, proposals } = await setUp(() => new Promise(() => {}))
  const [partition, next] = [new Proposer(0), new Proposer(1)]
  proposals.propose(partition, proposal(1, [7]))
  await controller.clock.advance(50)
  controller.network.kill(fakeControllerHost, 1)
  await controller.clock.advance(500)
  assert.deepEqual(partition.errors, [[1, ErrorCode.NETWORK_EXCEPTION]])
  assert.equal(requests.length, 1)
  await controller.listen(1, { alterPartition: acceptAll })
  proposals.propose(next, proposal(1, [7]))
  await controller.clock.advance(1_000)
  assert.deepEqual(next.errors, [[1, ErrorCode.NONE]])
})

test('a proposal submitted while a result is being delivered goes into a new request', async () => {
  const { controller, requests, proposals } = await setUp()
  const partition = new Proposer(0)
  const step = partition.step.bind(partition)
  partition.step = (input) => {
    step(input)
    if (partition.results.length === 1) proposals.propose(partition, proposal(2, [7, 8], 6))
  }
  proposals.propose(partition, proposal(1, [7]))
  await controller.clock.advance(1_000)
  assert.equal(requests.length, 2)
  assert.deepEqual(partition.errors, [
    [1, ErrorCode.NONE],
    [2, ErrorCode.NONE],
  ])
})

test('many proposals are sent in order in several requests, and each gets one result', async () => {
  const { controller, requests, proposals } = await setUp()
  const partitions = Array.from({ length: 2 * proposalsPerRequestMax + 1 }, (_unused, at) => new Proposer(at))
  for (const partition of partitions) proposals.propose(partition, proposal(1, [7, 8]))
  await controller.clock.advance(100)
  assert.deepEqual(
    requests.map((it) => indexesOf(it)?.length),
    [proposalsPerRequestMax, proposalsPerRequestMax, 1],
  )
  assert.deepEqual(requests.flatMap(indexesOf), [...partitions.keys()])
  for (const { errors } of partitions) assert.deepEqual(errors, [[1, ErrorCode.NONE]])
})
