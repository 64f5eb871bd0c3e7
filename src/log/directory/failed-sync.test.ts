import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildTestBatch } from '../../sim/log-world.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import type { PartitionLog } from '../partition-log.ts'
import { config, topicId, World } from './fixture.test.ts'

const append = (log: PartitionLog) => log.appendAsLeader(buildTestBatch({ valueBytes: 900 }), 1, 0)

async function start(disk: MemoryDisk) {
  const directory = await new World(disk).opened()
  const { previousBrokerEpoch } = directory
  await directory.markRunning(5)
  return { directory, previousBrokerEpoch, log: await directory.create('t', 0, topicId, config) }
}

for (const [code, isDurable, isNoticed] of [
  ['ENOSPC', true, true],
  ['ENOSPC', false, true],
  ['EIO', false, true],
  ['EIO', true, false],
] as const) {
  const ending = isNoticed ? 'fails the directory' : 'is hidden by a kill'
  test(`a restart writes the pages of a ${isDurable ? 'durable' : 'default'} log again if an fsync's ${code} ${ending}`, async () => {
    const disk = new MemoryDisk()
    const first = await start(disk)
    for (let i = 0; i < 2; i++) append(first.log)
    if (isDurable) await first.log.commit()
    await first.directory.writeCheckpoints((it) => it.logEndOffset)
    append(first.log)
    disk.fault = (action) => {
      if (action === 'sync' && !isNoticed) disk.crashAfter(disk.changes)
      return action === 'sync' ? code : null
    }
    await assert.rejects(first.log.commit(), { code })
    disk.fault = () => null
    disk.kill()

    const second = await start(disk)
    assert.equal(second.previousBrokerEpoch, isNoticed ? -1 : 5)
    append(second.log)
    await second.directory.closeCleanly(() => null, 5)
    const cached = disk.readSmall(first.log.activeLogPath)
    disk.reboot()
    assert.ok(disk.readSmall(first.log.activeLogPath).equals(cached), 'the disk has what the page cache showed')
    assert.deepEqual([(await start(disk)).log.logEndOffset, disk.exists('data/.odradek_failed')], [4, false])
  })
}

test('an ordinary kill does not make a default log write its segment again', async () => {
  const disk = new MemoryDisk()
  const { directory, log } = await start(disk)
  for (let i = 0; i < 3; i++) append(log)
  await directory.writeCheckpoints((it) => it.logEndOffset)
  disk.kill()
  disk.onChange = (_action, path) => assert.notEqual(path, log.activeLogPath)
  assert.equal((await start(disk)).log.logEndOffset, 3)
})
