import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../base/units.ts'
import { type Api, apis } from '../protocol/apis.ts'
import { ErrorCode } from '../protocol/errors.ts'
import { frameSizeBytes, readResponse, writeRequest } from '../protocol/frames.ts'
import type { Draft, Schema } from '../protocol/schema.ts'
import { anonymous, encodePrincipal } from '../network/security/principal.ts'
import { ClusterWorld } from '../sim/cluster-world.ts'

const timeoutMs = 5_000
const requestPrincipal = encodePrincipal(anonymous)

async function cluster(seed: number) {
  const world = new ClusterWorld(3, seed)
  await world.startAll()
  const active = world.activeController()
  assert.ok(active !== null)
  return { world, active, other: active === 1 ? 2 : 1 }
}

/** Returns a function that sends a request to a controller in an Envelope, as a broker does. */
function envelopes(world: ClusterWorld, node: NodeId) {
  const peer = world.controllerPeer(node)
  return async <Req extends Schema>(api: Api<Req>, version: number, body: Draft<Req>) => {
    const requestData = Buffer.concat(writeRequest(api, version, 77, 'a client', body)).subarray(frameSizeBytes)
    return world.run(
      peer.request(apis.envelope, 0, { requestData, requestPrincipal, clientHostAddress: Buffer.from([127, 0, 0, 1]) }, { timeoutMs }),
    )
  }
}

const topic = (name: string) => ({ topics: [{ name, numPartitions: 1, replicationFactor: 3, assignments: [], configs: [] }], timeoutMs })

test("the active controller responds to a forwarded request with the client's API version and correlation id", async () => {
  const { world, active } = await cluster(1)
  const send = envelopes(world, active)
  for (const version of [7, apis.createTopics.versionMin]) {
    const { errorCode, responseData } = await send(apis.createTopics, version, topic(`t-${version}`))
    assert.equal(errorCode, ErrorCode.NONE)
    assert.ok(responseData !== null)
    const { correlationId, body } = readResponse(apis.createTopics, version, responseData)
    assert.deepEqual([correlationId, body.topics[0]?.name, body.topics[0]?.errorCode], [77, `t-${version}`, ErrorCode.NONE])
    assert.ok(world.image().topics.byName(`t-${version}`) !== undefined)
  }
})

test('a standby controller rejects an Envelope with NOT_CONTROLLER and changes nothing', async () => {
  const { world, other } = await cluster(2)
  const response = await envelopes(world, other)(apis.createTopics, 7, topic('t'))
  assert.deepEqual([response.errorCode, response.responseData], [ErrorCode.NOT_CONTROLLER, null])
  assert.equal(world.image().topics.byName('t'), undefined)
})

test('an Envelope with a request that is not forwardable is rejected with INVALID_REQUEST', async () => {
  const { world, active } = await cluster(3)
  const send = envelopes(world, active)
  const heartbeat = { brokerId: 1, currentMetadataOffset: 0, wantFence: true, wantShutDown: true }
  assert.equal((await send(apis.brokerHeartbeat, 1, heartbeat)).errorCode, ErrorCode.INVALID_REQUEST)
  assert.equal((await send(apis.alterPartition, 3, { brokerId: 1, topics: [] })).errorCode, ErrorCode.INVALID_REQUEST)
  assert.equal((await send(apis.metadata, 12, { topics: null })).errorCode, ErrorCode.INVALID_REQUEST)
  const nested = { requestData: Buffer.alloc(0), requestPrincipal, clientHostAddress: Buffer.alloc(4) }
  assert.equal((await send(apis.envelope, 0, nested)).errorCode, ErrorCode.INVALID_REQUEST)
})

test('the delegation token requests that a Kafka broker forwards get their own error', async () => {
  const { world, active } = await cluster(3)
  const send = envelopes(world, active)
  const token = { hmac: Buffer.alloc(4), renewPeriodMs: 1, expiryTimePeriodMs: 1, renewers: [], maxLifetimeMs: 1 }
  const errorOf = async <Req extends Schema>(api: Api<Req>, body: Draft<Req>) => {
    const { errorCode, responseData } = await send(api, 2, body)
    assert.ok(errorCode === ErrorCode.NONE && responseData !== null, api.name)
    return readResponse(api, 2, responseData).body['errorCode']
  }
  const refusals: unknown[] = [ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED, ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED]
  assert.ok(refusals.includes(await errorOf(apis.createDelegationToken, token)))
  assert.ok(refusals.includes(await errorOf(apis.renewDelegationToken, token)))
  assert.ok(refusals.includes(await errorOf(apis.expireDelegationToken, token)))
})

test('an Envelope with an unknown API version is rejected with UNSUPPORTED_VERSION', async () => {
  const { world, active } = await cluster(4)
  const send = envelopes(world, active)
  const request = Buffer.concat(writeRequest(apis.createTopics, 7, 77, 'a client', topic('t'))).subarray(frameSizeBytes)
  request.writeInt16BE(99, 2)
  const peer = world.controllerPeer(active)
  const body = { requestData: request, requestPrincipal, clientHostAddress: Buffer.alloc(4) }
  const response = await world.run(peer.request(apis.envelope, 0, body, { timeoutMs }))
  assert.equal(response.errorCode, ErrorCode.UNSUPPORTED_VERSION)
  assert.equal((await send(apis.createTopics, 7, topic('t'))).errorCode, ErrorCode.NONE)
})

test('an Envelope with an invalid principal or address is rejected and changes nothing', async () => {
  const { world, active } = await cluster(4)
  const requestData = Buffer.concat(writeRequest(apis.createTopics, 7, 77, 'a client', topic('t'))).subarray(frameSizeBytes)
  const errorOf = async (principal: Buffer | null, clientHostAddress: Buffer) => {
    const body = { requestData, requestPrincipal: principal, clientHostAddress }
    return (await world.run(world.controllerPeer(active).request(apis.envelope, 0, body, { timeoutMs }))).errorCode
  }
  const unknownVersion = Buffer.concat([Buffer.from([0, 1]), requestPrincipal.subarray(2)])
  for (const principal of [null, Buffer.alloc(0), requestPrincipal.subarray(0, 6), unknownVersion])
    assert.equal(await errorOf(principal, Buffer.alloc(4)), ErrorCode.PRINCIPAL_DESERIALIZATION_FAILURE)
  assert.equal(await errorOf(requestPrincipal, Buffer.alloc(5)), ErrorCode.INVALID_REQUEST)
  assert.equal(world.image().topics.byName('t'), undefined)
})

test('a malformed request in an Envelope closes the connection, and the controller keeps running', async () => {
  const { world, active } = await cluster(5)
  const peer = world.controllerPeer(active)
  for (const requestData of [Buffer.alloc(3), Buffer.concat([Buffer.from([0, 19, 0, 7, 0, 0, 0, 1]), Buffer.alloc(2, 0xff)])]) {
    const body = { requestData, requestPrincipal, clientHostAddress: Buffer.alloc(4) }
    await assert.rejects(world.run(peer.request(apis.envelope, 0, body, { timeoutMs })), { name: 'PeerError' })
  }
  assert.equal((await envelopes(world, active)(apis.createTopics, 7, topic('t'))).errorCode, ErrorCode.NONE)
})

test('every controller registers soon after it starts, and registers a new incarnation after a restart', async () => {
  const { world, other } = await cluster(6)
  const registered = () => [1, 2, 3].every((id) => world.image().controllers.byId(id) !== undefined)
  await world.until(registered, 2_000)
  const before = world.image().controllers.byId(other)?.incarnationId
  world.kill(other)
  world.start(other)
  await world.until(() => world.image().controllers.byId(other)?.incarnationId !== before, 3_000)
  const leaderKilled = world.activeController()
  assert.ok(leaderKilled !== null)
  world.kill(leaderKilled)
  await world.until(() => world.activeController() !== null, 3_000)
  assert.ok(registered(), 'the next controller reads the registrations from the log')
})
