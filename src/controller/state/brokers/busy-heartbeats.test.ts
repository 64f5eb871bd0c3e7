import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newRecord } from '../../../metadata/new-record.ts'
import type { MetadataRecord } from '../../../metadata/record-types.ts'
import { positionOf } from '../../../metadata/timeline.ts'
import { timelinePositionField } from '../../../protocol/timeline-fields.ts'
import type { ControllerCommand, ControllerReply } from '../commands.ts'
import type { ControllerStateMachine } from '../controller-state-machine.ts'
import { TestController } from '../fixture.test.ts'

function setUp() {
  const controller = new TestController()
  controller.up(1, 2, 3)
  controller.register(4)
  const pending: MetadataRecord[] = [newRecord('topic', controller.image.metadataVersion, { name: 'new', topicId: controller.prng.uuid() })]
  const heartbeat = (brokerId: number, overrides: object = {}): ControllerCommand => {
    const request = {
      brokerId,
      brokerEpoch: controller.epochs.get(brokerId) ?? -1,
      currentMetadataOffset: 100,
      wantFence: false,
      wantShutDown: false,
    }
    const command = {
      api: 'brokerHeartbeat',
      context: { version: 2 },
      request: { offlineLogDirs: [], cordonedLogDirs: null, ...request, ...overrides },
    }
    return command as unknown as ControllerCommand
  }
  const beat = (brokerId: number, overrides: object = {}): ControllerReply | null =>
    (controller.host.stateMachine as ControllerStateMachine).respondWhileBusy(controller.now, heartbeat(brokerId, overrides), pending)
  return { controller, pending, beat, heartbeat }
}

test("an active broker's heartbeat gets a response while a large decision is in progress", () => {
  const { beat } = setUp()
  assert.deepEqual(beat(1)?.response, { errorCode: 0, isCaughtUp: true, isFenced: false, shouldShutDown: false })
})

test('a broker that has applied the decision in progress is not taken for one with another timeline', () => {
  const { controller, beat } = setUp()
  const field = timelinePositionField.write({ positions: [positionOf(controller.image, 5_000)], acceptsLoss: false })
  assert.deepEqual(beat(1, field)?.response, { errorCode: 0, isCaughtUp: true, isFenced: false, shouldShutDown: false })
})

test('a heartbeat waits for a large decision if it changes state or the decision changes a broker', () => {
  const { controller, pending, beat } = setUp()
  assert.equal(beat(4), null, 'the heartbeat would unfence the broker')
  assert.equal(beat(1, { wantShutDown: true }), null)
  assert.equal(beat(1, { wantFence: true }), null)
  assert.equal(beat(9), null)
  pending.push(newRecord('brokerRegistrationChange', controller.image.metadataVersion, { brokerId: 2, brokerEpoch: 1, fenced: 1 }))
  assert.equal(beat(1), null)
})

test('a heartbeat waits only for the commit of records about its own broker', () => {
  const { controller, heartbeat } = setUp()
  const { host, now } = controller
  const responded: number[] = []
  host.submit(now, { api: 'fence', brokerId: 2, brokerEpoch: controller.epochs.get(2) ?? -1, why: 'gone' }, () => {})
  host.submit(now, heartbeat(2, { currentMetadataOffset: 0 }), () => responded.push(2))
  for (const id of [4, 4, 1]) host.submit(now, heartbeat(id), () => responded.push(id))
  assert.deepEqual(responded, [1])
  host.commitTo(controller.log.length)
  assert.deepEqual(responded, [1, 2, 4, 4])
})
