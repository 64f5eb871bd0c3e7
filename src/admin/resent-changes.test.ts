import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AdminError } from '../network/client/admin-error.ts'
import type { Handlers } from '../network/server/handlers.ts'
import { ErrorCode } from '../protocol/errors.ts'
import { ClusterWorld } from '../sim/cluster-world.ts'
import { apiErrorOf } from './http/api/errors.ts'
import { watchResends, withDoubtAfterResend } from './resent-changes.ts'
import { createPartitions, createTopic, previewTopic } from './topic-changes.ts'

const topic = { name: 't', partitions: 1, replicationFactor: 1 }
const statusOf = (error: unknown): number => apiErrorOf(error, { write: () => assert.fail(String(error)) }, 'test').status

/** Adds a partition as a route of the HTTP API does, and returns the error. */
function failedGrowth(world: ClusterWorld): Promise<unknown> {
  const client = world.admin()
  const growth = withDoubtAfterResend(client, () => createPartitions(client, 't', 2))
  return world.run(growth.catch((error: unknown) => error))
}

test("a refusal is in doubt if it follows the client's own attempt, and otherwise certain", async () => {
  let timeouts = 1
  const world = new ClusterWorld(
    1,
    1,
    {},
    {
      wrapHandlers: (handlers) => ({
        ...handlers,
        createPartitions: async (request, context) => {
          assert.ok(handlers.createPartitions !== undefined)
          const response = await handlers.createPartitions(request, context)
          return timeouts-- > 0 ? { results: [{ name: 't', errorCode: ErrorCode.REQUEST_TIMED_OUT, errorMessage: null }] } : response
        },
      }),
    },
  )
  await world.startAll()
  await world.run(createTopic(world.admin(), topic))
  const [repeated, plain] = [await failedGrowth(world), await failedGrowth(world)]
  assert.match(String(repeated), /INVALID_PARTITIONS.*an earlier attempt may have taken effect/)
  assert.match(String(plain), /\(INVALID_PARTITIONS\)\.$/)
  assert.deepEqual([statusOf(repeated), statusOf(plain)], [503, 400])
})

test('a refusal is in doubt if the broker has sent the change again to the next controller', async () => {
  const world = new ClusterWorld(4, 1, {}, { controllers: 3, hasSeparateRoles: true })
  await world.startAll()
  await world.run(createTopic(world.admin(), topic))
  await world.clock.advance(500)
  const active = world.activeController()
  assert.ok(active !== null)
  const topicId = Buffer.from((await world.run(world.admin().metadata(['t']))).topics[0]?.topicId ?? '', 'base64url')
  // The controller dies when both followers have the record, and before it learns that.
  const followers = new Set([1, 2, 3].filter((id) => id !== active))
  for (const id of followers) {
    world.node(id).disk.misdirect = (_path, _position, content) => {
      if (content.includes(topicId) && followers.delete(id) && followers.size === 0) world.kill(active)
      return null
    }
  }
  const error = await failedGrowth(world)
  assert.match(String(error), /INVALID_PARTITIONS/)
  assert.equal(statusOf(error), 503)
})

test('a repeated request that only validates leaves no doubt', async () => {
  let timeouts = 1
  const wrapHandlers = (handlers: Handlers): Handlers => ({
    ...handlers,
    createTopics: (request, context) => {
      assert.ok(handlers.createTopics !== undefined)
      if (timeouts-- <= 0) return handlers.createTopics(request, context)
      return { topics: [{ name: 't', errorCode: ErrorCode.REQUEST_TIMED_OUT, errorMessage: null }] }
    },
  })
  const world = new ClusterWorld(1, 1, {}, { wrapHandlers })
  await world.startAll()
  const client = world.admin()
  const wasResent = watchResends(client)
  await world.run(previewTopic(client, topic))
  assert.deepEqual([timeouts, wasResent()], [-1, false])
})

test('no transient code gets a status that means a refusal', () => {
  for (const code of ['FENCED_LEADER_EPOCH', 'CONCURRENT_TRANSACTIONS', 'NOT_CONTROLLER', 'COORDINATOR_LOAD_IN_PROGRESS'] as const)
    assert.equal(statusOf(new AdminError(code, '')), 503, code)
})
