// A clean shutdown fsyncs only the logs that have changed, and a power loss after it loses nothing.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { stampCrc } from '../../protocol/records/batch-header.ts'
import { buildTestBatch, readAll } from '../../sim/log-world.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import type { LogDirectory } from '../log-directory.ts'
import type { PartitionLog } from '../partition-log.ts'
import { overwrite } from '../recovery/fixture.test.ts'
import { config, topicId, World } from './fixture.test.ts'

const brokerEpoch = 7

async function start(disk: MemoryDisk): Promise<{ directory: LogDirectory; log: PartitionLog }> {
  const directory = await new World(disk).opened()
  await directory.markRunning(brokerEpoch)
  return { directory, log: await directory.create('t', 0, topicId, config) }
}

/** Returns the log's paths that were fsynced. */
async function stop(disk: MemoryDisk, directory: LogDirectory): Promise<string[]> {
  const synced: string[] = []
  disk.onChange = (action, path) => {
    if (action === 'sync' && path.startsWith('data/t-0')) synced.push(path)
  }
  await directory.closeCleanly((log) => log.logEndOffset, brokerEpoch)
  return [...synced]
}

function fill(log: PartitionLog): void {
  for (let at = 0; at < 10; at += 1) log.appendAsLeader(buildTestBatch({ valueBytes: 1_000, fill: at }), 1, 0)
}

function afterFlush(change: (log: PartitionLog) => unknown): (log: PartitionLog) => Promise<void> {
  return async (log) => {
    fill(log)
    await log.flush()
    change(log)
  }
}

function deleteBelow(log: PartitionLog, offset: number): void {
  log.advanceLogStartOffset(offset)
  log.deleteOldSegments(log.logEndOffset, 0)
}

function beginTransaction(log: PartitionLog): void {
  const batch = buildTestBatch({ producerId: 1 })
  batch.writeInt16BE(0x10, 21) // The attribute isTransactional.
  stampCrc(batch, 0, batch.length)
  log.appendAsLeader(batch, 1, 0)
  assert.equal(log.describeProducers()[0]?.currentTxnStartOffset, 10)
}

async function contentOf(log: PartitionLog): Promise<unknown> {
  const { logStartOffset, logEndOffset, suspectedCorruption } = log
  const transactions = log.describeProducers().map((it) => it.currentTxnStartOffset)
  const id = logEndOffset === 0 ? null : log.topicId
  return { id, logStartOffset, logEndOffset, suspectedCorruption, transactions, bytes: await readAll(log) }
}

const changes: Record<string, (log: PartitionLog) => unknown> = {
  'no record': () => {},
  appends: fill,
  'a transaction': afterFlush(beginTransaction),
  'a truncation': afterFlush((log) => log.truncateTo(5)),
  'a truncation to offset 0': afterFlush((log) => log.truncateTo(0)),
  'a new start offset': (log) => log.truncateFullyAndStartAt(50),
  'the deletion of old segments': afterFlush((log) => deleteBelow(log, 6)),
  'the deletion of all segments': afterFlush((log) => deleteBelow(log, 10)),
}

test('a new, empty log is not fsynced at a stop, but by a flush', async () => {
  const disk = new MemoryDisk()
  assert.deepEqual(await stop(disk, (await start(disk)).directory), [])
  await (await start(disk)).log.flush()
  for (let seed = 1; seed <= 4; seed += 1) disk.crash(new Prng(seed))
  assert.equal((await start(disk)).log.topicId, topicId)
})

for (const [name, change] of Object.entries(changes)) {
  test(`after ${name}, the second stop fsyncs nothing of the log`, async () => {
    const disk = new MemoryDisk()
    const { directory, log } = await start(disk)
    await change(log)
    await stop(disk, directory)
    const second = await start(disk)
    second.log.assignEpochStart(2, second.log.logEndOffset)
    assert.deepEqual(await stop(disk, second.directory), [])
  })

  test(`after ${name} and a stop, a power loss changes nothing`, async () => {
    for (const variant of ['new', 'stopped while empty', 'killed', 'stopped and killed']) {
      for (let seed = 1; seed <= 8; seed += 1) {
        const disk = new MemoryDisk()
        if (variant === 'stopped while empty') await stop(disk, (await start(disk)).directory)
        let run = await start(disk)
        await change(run.log)
        if (variant === 'stopped and killed') {
          await stop(disk, run.directory)
          await start(disk)
        }
        if (variant.endsWith('killed')) {
          disk.kill()
          run = await start(disk)
        }
        const expected = await contentOf(run.log)
        await stop(disk, run.directory)
        disk.crash(new Prng(seed))
        const directory = await new World(disk).opened()
        const log = directory.logs.get('t-0')
        assert.ok(log !== undefined, `${variant}, seed ${seed}`)
        assert.deepEqual(await contentOf(log), expected, `${variant}, seed ${seed}`)
        assert.equal(directory.previousBrokerEpoch, brokerEpoch)
      }
    }
  })
}

for (const event of ['a clean shutdown', 'a kill'])
  test(`after ${event}, the checkpoints reveal a flipped low bit in the last offset of a compacted log`, async () => {
    const disk = new MemoryDisk()
    const { directory, log } = await start(disk)
    for (let count = 0; count < 2; count++) log.appendAsLeader(buildTestBatch(), 1, 0)
    await log.flush()
    if (event === 'a kill') await directory.writeCheckpoints((it) => it.logEndOffset)
    else await stop(disk, directory)
    disk.kill()
    const lowestOffsetByte = buildTestBatch().length + 7
    overwrite(disk, log.activeLogPath, lowestOffsetByte, Buffer.from([1 ^ 4]))
    const reopened = new World(disk).open({ onCorruptionDetected: () => {} })
    await reopened.openAll(() => ({ ...config, cleanupCompact: true }))
    const recovered = reopened.logs.get('t-0')
    assert.deepEqual([recovered?.corruption?.startOffset, recovered?.logEndOffset], [1, 2])
  })

for (const event of ['a kill', 'a power loss'])
  test(`after ${event}, the high watermark of truncated records casts no doubt on a copied batch behind a gap`, async () => {
    const disk = new MemoryDisk()
    const { directory, log } = await start(disk)
    for (let count = 0; count < 2; count++) log.appendAsLeader(buildTestBatch(), 1, 0)
    await log.flush()
    await directory.writeCheckpoints((it) => it.logEndOffset)
    log.truncateTo(1)
    log.appendAsFollower(buildTestBatch({ baseOffset: 5, leaderEpoch: 2 }), 2)
    await log.flush()
    if (event === 'a kill') disk.kill()
    else disk.crash(new Prng(1))
    const reopened = new World(disk).open({ onCorruptionDetected: () => {} })
    await reopened.openAll(() => ({ ...config, cleanupCompact: true }))
    const recovered = reopened.logs.get('t-0')
    assert.deepEqual([recovered?.corruption, recovered?.logEndOffset], [null, 6])
  })
