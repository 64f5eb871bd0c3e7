import assert from 'node:assert/strict'
import { test } from 'node:test'
import { kafkaSessionTimes } from '../../../config/session-times.ts'
import { sessionFeatures } from '../../../metadata/session-times.ts'
import { latencyReportField } from '../../../protocol/latency-report.ts'
import { loopDelaysOf } from '../../../protocol/loop-delays.ts'
import { TestController } from '../fixture.test.ts'

test('a broker counts as late only once its own heartbeat interval has long passed', () => {
  const controller = new TestController()
  const features = sessionFeatures(kafkaSessionTimes)
  const epochs = new Map([1, 2].map((id) => [id, controller.register(id, { features }).brokerEpoch]))
  const heartbeat = (brokerId: number) =>
    controller.call('brokerHeartbeat', {
      brokerId,
      brokerEpoch: epochs.get(brokerId) ?? -1,
      currentMetadataOffset: controller.log.length - 1,
      wantFence: false,
      wantShutDown: false,
      ...latencyReportField.write({ reports: [] }),
    })
  assert.equal(heartbeat(1).isFenced, false)
  controller.pass(1_900)
  assert.deepEqual(loopDelaysOf(heartbeat(2)), [])
  controller.pass(2_000)
  assert.deepEqual(loopDelaysOf(heartbeat(2)), [{ broker: 1, delayMs: 1_900, cpuWaitMs: 0 }])
})
