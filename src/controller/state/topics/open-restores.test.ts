import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_UUID } from '../../../base/units.ts'
import { restoreTopicField } from '../../../protocol/deleted-topics.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { TestController } from '../fixture.test.ts'

test('only an open restore creates its topic, and only under its name', () => {
  const controller = new TestController().up(1)
  const create = (name: string, topicId: string) => {
    const field = restoreTopicField.write({ topicId, replacedTopicId: NO_UUID, partitions: [{ replicas: [1], isr: [1], leaderEpoch: 1 }] })
    const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments: [], configs: [], ...field }]
    return controller.call('createTopics', { topics }).topics[0]?.errorCode
  }
  const opened = controller.openRestore('t')
  assert.equal(create('t', controller.prng.uuid()), ErrorCode.INVALID_REQUEST)
  assert.equal(create('u', opened), ErrorCode.INVALID_REQUEST)
  assert.equal(create('t', opened), ErrorCode.NONE)
})
