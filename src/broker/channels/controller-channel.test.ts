import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { FakeControllers, fakeControllerHost } from '../../sim/fake-controllers.ts'
import { ControllerChannel, NoControllerError } from './controller-channel.ts'

const body = { brokerId: 1, currentMetadataOffset: 0, wantFence: false, wantShutDown: false }
const response = { throttleTimeMs: 0, errorCode: ErrorCode.NONE, isCaughtUp: true, isFenced: false, shouldShutDown: false }

function setUp() {
  const controller = new FakeControllers()
  const channel = new ControllerChannel(controller.ports, 'test', () => controller.leader)
  const send = (timeoutMs = 1_000, once = false) =>
    channel.request(apis.brokerHeartbeat, 1, body, { timeoutMs, errorOf: (it) => it.errorCode, once })
  return { controller, channel, send }
}

test('a request waits for a controller, and is sent as soon as one is known', async () => {
  const { controller, channel, send } = setUp()
  await controller.listen(1, { brokerHeartbeat: () => response })
  const pending = send()
  await controller.clock.advance(110)
  const from = controller.clock.mono()
  controller.setLeader(1)
  channel.onLeaderChange()
  assert.equal((await controller.run(pending)).errorCode, ErrorCode.NONE)
  assert.ok(controller.clock.mono() - from < 10)
})

test('a request that gets NOT_CONTROLLER is retried on the next controller', async () => {
  const { controller, channel, send } = setUp()
  let refusals = 0
  await controller.listen(1, {
    brokerHeartbeat: () => ({ ...response, errorCode: ErrorCode.NOT_CONTROLLER, throttleTimeMs: (refusals += 1) }),
  })
  await controller.listen(2, { brokerHeartbeat: () => ({ ...response, throttleTimeMs: 22 }) })
  controller.setLeader(1)
  const pending = send()
  await controller.clock.advance(60)
  assert.ok(refusals > 1)
  controller.setLeader(2)
  channel.onLeaderChange()
  assert.equal((await controller.run(pending)).throttleTimeMs, 22)
})

test('a request in flight to the old controller is aborted and sent to the new one', async () => {
  const { controller, channel, send } = setUp()
  await controller.listen(1, { brokerHeartbeat: () => new Promise(() => {}) })
  await controller.listen(2, { brokerHeartbeat: () => response })
  controller.setLeader(1)
  const pending = send(5_000)
  await controller.clock.advance(100)
  controller.setLeader(2)
  channel.onLeaderChange()
  const from = controller.clock.mono()
  await controller.run(pending)
  assert.ok(controller.clock.mono() - from < 40)
})

test('a request whose connection breaks is sent again', async () => {
  const { controller, send } = setUp()
  let count = 0
  await controller.listen(1, { brokerHeartbeat: () => ((count += 1) === 1 ? new Promise(() => {}) : response) })
  controller.setLeader(1)
  const pending = send(5_000)
  await controller.clock.advance(20)
  controller.network.kill(fakeControllerHost, 1)
  await controller.listen(1, { brokerHeartbeat: () => ((count += 1) === 1 ? new Promise(() => {}) : response) })
  await controller.run(pending)
  assert.equal(count, 2)
})

test('a request with `once` is retried after a failed connect, but not after a lost response', async () => {
  const { controller, send } = setUp()
  controller.setLeader(1)
  const reaching = send(5_000, true)
  await controller.clock.advance(80)
  let count = 0
  await controller.listen(1, { brokerHeartbeat: () => ((count += 1) === 1 ? response : new Promise(() => {})) })
  await controller.run(reaching)
  const lost = send(5_000, true)
  lost.catch(() => {})
  await controller.clock.advance(20)
  controller.network.kill(fakeControllerHost, 1)
  await controller.listen(1, { brokerHeartbeat: () => ((count += 1), response) })
  await assert.rejects(controller.run(lost), NoControllerError)
  await controller.clock.advance(500)
  assert.equal(count, 2)
})

test('without a controller, a request fails at its deadline, or immediately when the channel closes', async () => {
  const { controller, channel, send } = setUp()
  const from = controller.clock.mono()
  await assert.rejects(controller.run(send(300)), /no active controller is known/)
  assert.ok(controller.clock.mono() - from >= 300 && controller.clock.mono() - from < 310)
  const second = send(5_000)
  second.catch(() => {})
  await controller.clock.advance(10)
  channel.close()
  await controller.clock.advance(1)
  await assert.rejects(second, NoControllerError)
})
