// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { textsOf } from '../../../sim/cluster-requests.ts'
import { leaderEpoch, offsetOf, start } from './backup-restore-fixture.test.ts'

test('two restores at once write each record once, also if a leader dies', async () => {
  const { world, backUp, restoring, read, data } = await start(3)
  const values = Array.from({ length: 12 }, (_, offset) => String(offset))
  for (const [round, delayMs] of [0, 20, 120].entries()) {
    const name = `t${round}`
    await backUp([{ name, logs: [{ batches: values.map((it) => data(Number(it), [it])) }] }], [{ ...offsetOf('g', 1), topic: name }])
    let appends = 0
    const first = restoring({
      onProgress: () => {
        if (round === 2 && (appends += 1) === 3) world.kill(world.leaderOf(name, 0))
      },
    })
    await world.clock.advance(delayMs)
    const reports = await world.run(Promise.all([first, restoring()]), 120_000)
    assert.deepEqual(
      reports.flatMap((it) => it.failed),
      [],
    )
    assert.deepEqual(
      await read(name),
      values.map((it) => `${it}:${it}`),
    )
  }
})

test('compaction and retention during a restore leave the same keys on every replica', async () => {
  const { world, bucket, backUp, restoring } = await start(3, { 'log.cleaner.backoff.ms': '100', 'log.retention.check.interval.ms': '100' })
  const entries = ['gone=1', 'kept=1', 'kept=2', 'gone', 'kept=3', 'a=1', 'b=1', 'c=1', 'd=1'].map((it) => it.split('='))
  const batches = entries.map(([key = '', value], baseOffset) =>
    buildBatch({ baseOffset, leaderEpoch, timestamp: 1_000 * baseOffset }, [
      { key: Buffer.from(key), value: value ? Buffer.from(`${key}=${value}`) : null },
    ]),
  )
  const compacted = { 'cleanup.policy': 'compact', 'delete.retention.ms': '0', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' }
  await backUp([
    { logs: [{ batches }], configs: compacted },
    { name: 'expired', logs: [{ batches }], configs: { 'retention.ms': '1', 'segment.ms': '1' } },
  ])
  bucket.fault = ({ key }) => (key.endsWith('.batches') ? { delayMs: 500 } : null)
  let follower = 0
  const onProgress = () => {
    if (follower !== 0 || world.recordsOf(world.leaderOf('t', 0), 't', 0).length < 2) return
    follower = world.brokerIds.find((it) => it !== world.leaderOf('t', 0)) ?? 0
    world.kill(follower)
  }
  assert.deepEqual((await world.run(restoring({ onProgress }), 200_000)).failed, [])
  world.start(follower)
  await world.until(() => world.partition('t', 0)?.isr.length === 3, 60_000)
  await world.clock.advance(1_000)
  for (const id of world.brokerIds) {
    const texts = textsOf(world.recordsOf(id, 't', 0))
    assert.ok(texts.includes('kept=3') && texts.includes('d=1') && !texts.includes('gone=1'), texts.join())
  }
})
