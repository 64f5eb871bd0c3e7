import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../../base/time-slices.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import type { ZooKeeper } from '../client/zookeeper.ts'
import { ZnodeWriter } from './znode-writer.ts'

test('a large batch leaves few operations at the server, so that the session stays alive', async () => {
  const clock = new ManualClock()
  let [waiting, waitingMax, commits] = [0, 0, 0]
  const multi: ZooKeeper['multi'] = async ({ length }) => {
    waiting += length
    waitingMax = Math.max(waitingMax, waiting)
    await sleep(clock, 10)
    waiting -= length
    return []
  }
  const stored = { endOffset: 0, epoch: 1, timestamp: 0, journal: 0 }
  const events = { onDeposed: () => assert.fail(), onRejected: () => assert.fail(), onDelayed: () => assert.fail() }
  const writer = new ZnodeWriter({ chrootBytes: 0, multi } as ZooKeeper, clock, { epochVersion: 1, logVersion: 1, stored }, events)
  const changes = Array.from({ length: 20_000 }, (_, at) => ({ path: `/brokers/topics/t/partitions/${at}`, text: '', previous: null }))
  writer.write(changes, { ...stored, endOffset: 1 }, () => (commits += 1))
  await clock.advance(1_000)
  assert.deepEqual([commits, writer.isIdle], [1, true])
  assert.ok(waitingMax <= 1_500, `${waitingMax} operations`)
})
