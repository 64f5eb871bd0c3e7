import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deadLetterKeys } from '../../../config/dead-letter-configs.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { timersKey } from '../../../protocol/queues/job-timers.ts'
import { scriptedRound } from '../round-fixture.test.ts'
import { QueueDeletions } from './queue-deletions.ts'

/** The source's metadata lists no topic, so each is awaited with one partition. */
function setUp() {
  const { round, clock, source, local, configure } = scriptedRound(['jobs', 'jobs.timers'])
  configure(ResourceType.GROUP, 'jobs', deadLetterKeys.topicName, 'dlq')
  configure(ResourceType.TOPIC, 'jobs.timers', timersKey, '0')
  const deletions = new QueueDeletions(round.context, round.link, () => round.client)
  const partition = { hosted: { topic: 'jobs.timers' } }
  /** Each pair is the local end and the source's end. */
  const startAfterCheck = async (sourceStart: number, jobs: [number, number], timers: [number, number], skippedTo = 0) => {
    local.setReplica('jobs', jobs[0])
    local.setReplica('jobs.timers', timers[0], { skippedTo })
    source.offsets.set('jobs', jobs[1]).set('jobs.timers', timers[1])
    deletions.allowedStart(partition, sourceStart)
    await clock.advance(500)
    return deletions.allowedStart(partition, sourceStart)
  }
  return { deletions, startAfterCheck }
}

test('a log start advances behind a topic that always lags, but not for a recreated partition', async () => {
  const { deletions, startAfterCheck } = setUp()
  assert.equal(await startAfterCheck(1, [1, 3], [9, 9]), 0)
  assert.equal(await startAfterCheck(2, [2, 4], [9, 9]), 0)
  assert.equal(await startAfterCheck(3, [3, 5], [9, 9]), 1)
  assert.equal(await startAfterCheck(4, [5, 5], [9, 9]), 4)
  assert.equal(deletions.allowedStart({ hosted: { topic: 'jobs.timers' } }, 4), 0)
})

test('a timer record stays if its successor was skipped, until the job has arrived in the queue', async () => {
  const { startAfterCheck } = setUp()
  assert.equal(await startAfterCheck(1, [1, 1], [1, 2]), 0)
  assert.equal(await startAfterCheck(2, [1, 2], [2, 2], 2), 0)
  assert.equal(await startAfterCheck(2, [2, 3], [2, 2], 2), 2)
})
