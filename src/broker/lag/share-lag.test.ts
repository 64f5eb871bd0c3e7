import assert from 'node:assert/strict'
import { test } from 'node:test'
import { noStatePartitions } from '../../coordinators/groups/share/state-partitions.ts'
import { MetricWriter } from '../../base/metrics/writer.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { StateSummaryResult } from '../../coordinators/share/state/share-state.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { ShareLag, writeShareLag } from './share-lag.ts'

const initialized = new Map([['id', { topicName: 't', partitions: new Set([0, 1, 2]) }]])
const group = { groupId: 'g', statePartitions: { ...noStatePartitions, initialized } }

function summary(startOffset: number, deliveryCompleteCount: number): Promise<StateSummaryResult> {
  return Promise.resolve({
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    stateEpoch: 1,
    leaderEpoch: 0,
    startOffset,
    deliveryCompleteCount,
  })
}

/** Every partition ends at offset 10. */
async function scrape(clock: ManualClock, lag: ShareLag): Promise<string[]> {
  const summaries = lag.readSummaries([group])
  await clock.advance(1_000)
  const writer = new MetricWriter()
  writeShareLag(writer, group, await summaries, () => 10)
  return [...writer.finish().matchAll(/^kafka_sharegroup_(.*)$/gm)].map(([, line = '']) => line.replace('group="g",topic="t"', ''))
}

test('the lag leaves out completed records, and partitions without a start offset', async () => {
  const clock = new ManualClock()
  const lag = new ShareLag(clock, { readSummary: ({ partition }) => [summary(4, 2), summary(1, -1)][partition] ?? summary(-1, -1) })
  assert.deepEqual(await scrape(clock, lag), ['lag{,partition="0"} 4', 'lag{,partition="1"} 9', 'lag_sum{} 13', 'start_offset_sum{} 5'])
})

test('a share coordinator that does not respond removes its partition and the sums, and gets no second read', async () => {
  const clock = new ManualClock()
  let pendingReads = 0
  const lag = new ShareLag(clock, {
    readSummary: ({ partition }) => (partition === 0 ? new Promise(() => (pendingReads += 1)) : summary(7, 0)),
  })
  for (let round = 0; round < 2; round += 1) assert.deepEqual(await scrape(clock, lag), ['lag{,partition="1"} 3', 'lag{,partition="2"} 3'])
  assert.equal(pendingReads, 1)
})
