import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { NO_UUID } from '../../base/units.ts'
import { ChangeLog } from '../../metadata/changes.ts'
import { ClusterImage } from '../../metadata/image.ts'
import { newRecord } from '../../metadata/new-record.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { ChangeRecorder } from './change-recorder.ts'

function imageWithBroker(fenced: boolean): ClusterImage {
  const image = new ClusterImage()
  const registration = { brokerId: 2, brokerEpoch: 1, incarnationId: NO_UUID, endPoints: [], features: [], rack: null, fenced }
  image.apply(newRecord('registerBroker', 20, registration))
  return image
}

function fencing(): ChangeLog {
  const changes = new ChangeLog()
  changes.brokerChanged(2, imageWithBroker(false).brokers.byId(2), imageWithBroker(true).brokers.byId(2))
  return changes
}

const snapshot = (endOffset: number, at: number) => ({ endOffset, epoch: 1, lastContainedTimestamp: at, batches: () => [] })

describe('ChangeRecorder', () => {
  test('keeps only batches that change availability, and drops the oldest at its limit', () => {
    const history = new ChangeRecorder(new ManualClock(), 1, 20)
    for (let offset = 1; offset <= 20; offset += 1)
      history.onBatch(
        { lastOffset: offset, epoch: 1, appendTime: offset },
        offset % 2 === 0 ? fencing() : new ChangeLog(),
        new ClusterImage(),
      )
    assert.deepEqual([history.since, history.entries().map((it) => it.offset)], [14, [16, 18, 20]])
  })

  test("records each change of a degradation once, on the controller's clock", async () => {
    const clock = new ManualClock()
    const history = new ChangeRecorder(clock, 2)
    const slow = { broker: 1, cause: 'slow-disk', subject: '/d', figureMs: 60, peersMs: 2, outcome: 'demoted' } as const
    history.onBatch({ lastOffset: 7, epoch: 1, appendTime: 5_000 }, new ChangeLog(), new ClusterImage())
    for (const list of [[], [{ ...slow, outcome: 'needed' }], [slow], [{ ...slow, figureMs: 70 }], [], []] as const) {
      await clock.advance(100)
      history.onDegradations(list)
    }
    assert.deepEqual(
      history.entries().map((it) => `${it.at} ${it.fitness?.degradation?.outcome ?? 'ended'}`),
      ['5200 needed', '5300 demoted', '5500 ended'],
    )
  })

  test('the first snapshot starts the history, and a later one records the changes that it skipped', () => {
    const history = new ChangeRecorder(new ManualClock(), 1)
    history.onSnapshot(snapshot(10, 100), new ClusterImage(), imageWithBroker(false))
    assert.deepEqual([history.since, history.entries()], [100, []])
    history.onSnapshot(snapshot(20, 200), imageWithBroker(false), imageWithBroker(true))
    assert.deepEqual(
      history.entries().map((it) => [it.isFromSnapshot, it.brokers]),
      [[true, [{ id: 2, type: 'fenced', contact: null }]]],
    )
  })

  test('the state of a connection is attached to a current fencing, but not to a replayed one', () => {
    const clock = new ManualClock()
    const history = new ChangeRecorder(clock, 1)
    history.contacts.onLeaderResponse(2)
    history.contacts.onLeaderFailure(2, true)
    history.onBatch({ lastOffset: 1, epoch: 1, appendTime: clock.wall() - 60_000 }, fencing(), new ClusterImage())
    history.onBatch({ lastOffset: 2, epoch: 1, appendTime: clock.wall() }, fencing(), new ClusterImage())
    assert.deepEqual(
      history.entries().map((it) => it.brokers[0]?.contact),
      [null, { kind: 'connectionLost', agoMs: 0 }],
    )
  })
})
