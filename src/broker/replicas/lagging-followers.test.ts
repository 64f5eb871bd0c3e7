import assert from 'node:assert/strict'
import { test } from 'node:test'
import { compactionFileName } from '../../log/compaction/compaction-state.ts'
import { append, clean, compactedWorld, recordsOf, start } from '../../log/compaction/fixture.test.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import { asRead } from '../../sim/log-world.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { LaggingFollowers, removalDelayMsMax } from './lagging-followers.ts'

/** A log whose tombstone at offset 2 has expired, and goes with the next pass. */
async function withExpiredTombstone() {
  const world = compactedWorld()
  const log = await world.open()
  for (const record of ['kept=1', 'deleted=1', 'deleted']) append(log, [record])
  const pass = async (removalLimit = () => Infinity): Promise<void> => {
    append(log, ['filler=1'])
    log.roll(start)
    await clean(world, log, { removalLimit })
  }
  await pass()
  world.clock.now += 1_000
  return { world, log, pass }
}

function fetchOf({ logEndOffset, compactionState }: Pick<PartitionLog, 'logEndOffset' | 'compactionState'>) {
  return { replicaId: 2, brokerEpoch: 1, leaderEpoch: 0, fetchOffset: logEndOffset, logStartOffset: 0, compaction: compactionState }
}

async function copyBatch(from: PartitionLog, to: PartitionLog): Promise<void> {
  const { records } = asRead(await from.read(to.logEndOffset, 1, from.logEndOffset, true))
  to.inheritCompactionState(from.compactionState)
  to.appendAsFollower(Buffer.concat(records), 0)
}

test('a follower that does not advance delays a removal only for a while, and must then start over', async () => {
  const { log, pass } = await withExpiredTombstone()
  const clock = new ManualClock()
  const followers = new LaggingFollowers(clock)
  const fetch = fetchOf({ logEndOffset: 2, compactionState: log.compactionState })
  for (const isKept of [true, false]) {
    assert.ok(followers.admit(log, log.logEndOffset, fetch))
    await pass(() => followers.removalLimit())
    assert.equal((await recordsOf(log)).includes('2 deleted'), isKept)
    await clock.advance(removalDelayMsMax)
  }
  assert.ok(!followers.admit(log, log.logEndOffset, fetch))
})

test('a follower that must start over delays the next removal before its first fetch from the empty log', async () => {
  const { world, log, pass } = await withExpiredTombstone()
  const fetch = fetchOf({ logEndOffset: 2, compactionState: log.compactionState })
  append(log, ['kept'])
  await pass()
  const followers = new LaggingFollowers(new ManualClock())
  assert.ok(!followers.admit(log, log.logEndOffset, fetch))
  world.clock.now += 1_000
  await pass(() => followers.removalLimit())
  assert.ok((await recordsOf(log)).includes('4 kept'))
})

test('a copy cannot return to its first leader after it got a deleted key from a second one', async () => {
  const { log: first, pass } = await withExpiredTombstone()
  await pass()
  const [second, copy] = [await compactedWorld().open(), await compactedWorld().open()]
  for (const record of ['kept=1', 'deleted=1', 'deleted']) append(second, [record])
  const admit = (leader: PartitionLog): boolean => new LaggingFollowers(new ManualClock()).admit(leader, 3, fetchOf(copy))
  await copyBatch(first, copy)
  assert.ok(admit(first))
  await copyBatch(second, copy)
  assert.deepEqual(await recordsOf(copy), ['0 kept=1', '1 deleted=1'])
  assert.ok(!admit(first))
})

test('a corrupt compaction state file counts as a removal of anything below the active segment', async () => {
  const { world, log } = await withExpiredTombstone()
  await log.close()
  world.disk.replaceSmallSync(`${log.directory}/${compactionFileName}`, 'corrupt')
  assert.equal((await world.open()).compactionState.removedBelow, 4)
})
