import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_UUID } from '../../../base/units.ts'
import { isControllerKey } from '../../../metadata/controller-keys.ts'
import { firstEpochOf } from '../../../metadata/deleted-epochs.ts'
import { timelineResource } from '../../../metadata/timeline.ts'
import { restoreTopicField } from '../../../protocol/deleted-topics.ts'
import { TestController } from '../fixture.test.ts'

class Controller extends TestController {
  constructor() {
    super()
    this.up(1)
  }

  create(...names: readonly string[]): void {
    this.call('createTopics', {
      topics: names.map((name) => ({ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] })),
    })
  }

  remove(...topicNames: readonly string[]): void {
    for (const { errorCode } of this.call('deleteTopics', { topicNames, timeoutMs: 0 }, 5).responses) assert.equal(errorCode, 0)
  }

  /** Replaces the topic if it exists. */
  restore(name: string, ...epochs: readonly number[]): void {
    const partitions = epochs.map((leaderEpoch) => ({ replicas: [1], isr: [1], leaderEpoch }))
    const replacedTopicId = this.image.topics.byName(name)?.id ?? NO_UUID
    const field = restoreTopicField.write({ topicId: this.openRestore(name), replacedTopicId, partitions })
    assert.equal(
      this.call('createTopics', { topics: [{ name, numPartitions: -1, replicationFactor: -1, assignments: [], configs: [], ...field }] })
        .topics[0]?.errorCode,
      0,
    )
  }

  grow(name: string, count: number): void {
    this.call('createPartitions', { topics: [{ name, count, assignments: null }], timeoutMs: 0, validateOnly: false })
  }

  epochsOf(name: string) {
    return this.image.topics.byName(name)?.partitions.map((it) => it?.leaderEpoch)
  }
}

test('a recreated topic and its later partitions start above every epoch of the deleted one', () => {
  const controller = new Controller()
  controller.restore('t', 2, 7, 0)
  controller.remove('t')
  controller.create('t', 'unused')
  controller.grow('t', 2)
  controller.grow('unused', 2)
  assert.deepEqual(controller.epochsOf('t'), [8, 8])
  assert.deepEqual(controller.epochsOf('unused'), [0, 0])
  controller.remove('t', 'unused')
  controller.create('t', 'unused')
  assert.deepEqual([controller.epochsOf('t'), controller.epochsOf('unused')], [[9], [1]])
})

test('a restored topic starts above its own epochs, and above those of a deleted or replaced topic with its name', () => {
  const controller = new Controller()
  controller.restore('t', 5)
  controller.restore('t', 1, 9)
  controller.grow('t', 3)
  assert.deepEqual(controller.epochsOf('t'), [6, 9, 6])
  controller.remove('t')
  controller.restore('t', 1, 20)
  assert.deepEqual(controller.epochsOf('t'), [10, 20])
})

test('a name whose epochs are nearly used up starts at 0 again', () => {
  const controller = new Controller()
  controller.restore('t', 2 ** 30)
  controller.remove('t')
  controller.create('t')
  assert.deepEqual(controller.epochsOf('t'), [0])
})

test('topic churn leaves bounded, hidden state that keeps the latest names', () => {
  const controller = new Controller()
  const rounds = [0, 1, 2].map((round) => Array.from({ length: 900 }, (_, at) => `topic-${round}-${at}`))
  for (const names of rounds) {
    controller.create(...names)
    controller.remove(...names)
  }
  const { follower } = controller
  const remembered = rounds.map((names) => names.filter((it) => firstEpochOf(follower, it) === 1).length)
  assert.equal(remembered[2], 900)
  assert.ok(remembered.reduce((sum, it) => sum + it) <= 2048)
  const stored = [...follower.configs.of(timelineResource.type, timelineResource.name)]
  assert.ok(stored.every(([key]) => isControllerKey(key)))
  assert.ok(JSON.stringify(stored).length < 35_000)
})
