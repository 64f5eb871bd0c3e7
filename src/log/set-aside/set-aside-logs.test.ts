import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskError } from '../../base/ports.ts'
import { batchHeaders } from '../../protocol/records/batch-header.ts'
import { buildTestBatch } from '../../sim/log-world.ts'
import type { MemoryDisk } from '../../sim/memory-disk.ts'
import { Prng } from '../../base/prng.ts'
import { parseStrayName, renamedPath, setAsidePath } from '../directory-names.ts'
import { config, topicId, World } from '../directory/fixture.test.ts'
import { segmentPath, setAsideManifestName } from './manifest.ts'
import { readBatches } from './read-batches.ts'

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at)
const always = (): boolean => true

/** A durable log of 40 records in batches of two, over several segments. */
async function withLog(world = new World(), valueBytes = 200, batches = 20) {
  const directory = await world.opened()
  const log = await directory.create('t', 0, topicId, { ...config, segmentBytes: 20 * valueBytes, maxMessageBytes: Infinity })
  for (let batch = 0; batch < batches; batch++) log.appendAsLeader(buildTestBatch({ records: 2, valueBytes }), 3, 0)
  await log.flush()
  await world.disk.syncDirectory('data')
  const truncate = (offset: number, isWanted = always) => directory.setAside.addSuffix(log, offset, isWanted, () => log.truncateTo(offset))
  return { world, directory, log, truncate }
}

async function read(disk: MemoryDisk, path: string): Promise<{ offsets: number[]; corruptBytes: number }> {
  const result = { offsets: new Array<number>(), corruptBytes: 0 }
  for (let cursor = { segment: 0, position: 0, isEnd: false }; !cursor.isEnd;) {
    const page = await readBatches(disk, { path, onlyMarkers: false, ...cursor })
    for (const { header } of batchHeaders(page.batches)) result.offsets.push(...range(header.baseOffset, header.lastOffset + 1))
    result.corruptBytes += page.corruptBytes
    cursor = page
  }
  return result
}

test('a truncation inside a batch sets that whole batch aside, and links the later segments', async () => {
  const { world, directory, log, truncate } = await withLog()
  const laterSegments = log.segmentCount - 1
  assert.equal(await truncate(5), true)
  const [kept] = directory.setAside.all()
  assert.deepEqual([log.logEndOffset, kept?.startOffset, kept?.endOffset, kept?.lastEpoch, kept?.reason], [4, 4, 40, 3, 'truncated'])
  assert.ok(laterSegments > 0 && world.disk.calls.get('link') === laterSegments)
  log.appendAsLeader(buildTestBatch({ records: 50 }), 4, 0)
  assert.deepEqual(await read(world.disk, kept?.path ?? ''), { offsets: range(4, 40), corruptBytes: 0 })
})

test('a truncation at the start of a segment leaves the linked file unchanged', async () => {
  const { world, directory, log, truncate } = await withLog()
  const { activeBaseOffset } = log
  await truncate(activeBaseOffset)
  log.appendAsLeader(buildTestBatch({ records: 50 }), 4, 0)
  assert.deepEqual(await read(world.disk, directory.setAside.all()[0]?.path ?? ''), {
    offsets: range(activeBaseOffset, 40),
    corruptBytes: 0,
  })
})

test('a file system without hard links gets copies, also of batches above the read window', async () => {
  const world = new World()
  world.disk.link = (from) => {
    throw new DiskError('EPERM', from, 'link')
  }
  const { directory, truncate } = await withLog(world, 600_000, 3)
  await truncate(0)
  assert.deepEqual((await read(world.disk, directory.setAside.all()[0]?.path ?? '')).offsets, range(0, 6))
})

test('a link that exists despite an error is not taken for a missing one, so nothing is copied onto the live segment', async () => {
  const { world, directory, truncate } = await withLog()
  const { disk } = world
  const link = disk.link.bind(disk)
  // NFS can report an error for a link that it has created.
  disk.link = (from, to) => {
    link(from, to)
    throw new DiskError('EEXIST', from, 'link')
  }
  const written: string[] = []
  disk.fault = (action, path) => (action === 'write' && path.endsWith('.log') ? (written.push(path), null) : null)
  await truncate(0)
  assert.deepEqual(written, [])
  assert.deepEqual((await read(disk, directory.setAside.all()[0]?.path ?? '')).offsets, range(0, 40))
})

test('a failed lookup of a new link fails the truncation, and the log keeps its records', async () => {
  const { world, log, truncate } = await withLog()
  world.disk.callFault = (call, path) => (call === 'exists' && path.endsWith('.log') ? 'ENOMEM' : null)
  await assert.rejects(truncate(0), { code: 'ENOMEM' })
  assert.equal(log.logEndOffset, 40)
})

for (const isPowerLoss of [false, true]) {
  test(`after a ${isPowerLoss ? 'power loss' : 'crash'} at any step, every record is in the log or set aside`, async () => {
    let sawBoth = false
    for (let step = 1, isComplete = false; !isComplete; step++) {
      const { world, truncate } = await withLog()
      world.disk.crashAfter(world.disk.changes + step)
      isComplete = await truncate(6).catch(() => false)
      if (isPowerLoss) world.disk.crash(new Prng(step))
      else world.disk.kill()
      const directory = await new World(world.disk).opened()
      const end = directory.logs.get('t-0')?.logEndOffset ?? -1
      const kept = directory.setAside.all()
      assert.ok(end >= 6 && (end === 40 || kept.length === 1), `step ${step}`)
      for (const it of kept)
        assert.deepEqual([it.startOffset, (await read(world.disk, it.path)).offsets], [6, range(6, 40)], `step ${step}`)
      sawBoth ||= end === 40 && kept.length === 1
      while (await directory.removeDeleted());
      assert.ok(!world.disk.list('data').some((it) => it.endsWith('-delete')))
    }
    assert.ok(sawBoth)
  })
}

test('the log stays whole if the truncation is called off, the log grows, or the disk lacks space', async () => {
  const { world, directory, log, truncate } = await withLog()
  let checks = 0
  assert.equal(await truncate(6, () => ++checks < 4), false)
  const growing = (): boolean => log.appendAsLeader(buildTestBatch(), 3, 0).kind !== 'refused'
  assert.equal(await truncate(6, growing), false)
  while (await directory.removeDeleted());
  world.disk.spaceBytes = world.disk.usedSpace() + 100
  await assert.rejects(truncate(6), { code: 'ENOSPC' })
  assert.ok(log.logEndOffset > 40 && directory.failure === null)
  assert.deepEqual(directory.setAside.all(), [])
})

test('a whole log keeps its reason and offsets without its manifest, and reading skips only the corrupt batch', async () => {
  const { world, directory } = await withLog()
  directory.setAsideLog('t', 0, 'unknown-topic')
  const [before] = directory.setAside.all()
  assert.ok(before !== undefined)
  world.disk.remove(`${before.path}/${setAsideManifestName}`)
  world.disk.open(segmentPath(before.path, 0), { create: false }).write(8, [Buffer.from([0x7f])])
  world.disk.kill()
  assert.deepEqual((await new World(world.disk).opened()).setAside.all(), [before])
  assert.deepEqual(await read(world.disk, before.path), {
    offsets: range(2, 40),
    corruptBytes: buildTestBatch({ records: 2, valueBytes: 200 }).length,
  })
})

test('Kafka can parse the names, and older releases find no time in them to expire by', () => {
  const newPorts = () => ({ clock: { wall: () => 5 }, disk: new World().disk })
  const longest = `data/${'t'.repeat(249)}-12`
  for (const path of [setAsidePath(newPorts(), longest, 'truncated'), renamedPath(newPorts(), longest, '-delete')]) {
    assert.match(path, /^data\/t+-12\.[0-9a-f]{32}-(stray|delete)$/)
    assert.equal(path.length, 'data/'.length + 255)
  }
  const ports = newPorts()
  const path = setAsidePath(ports, 'data/a.b-0', 'corrupt')
  assert.notEqual(setAsidePath(ports, 'data/a.b-0', 'corrupt'), path)
  assert.equal(setAsidePath(newPorts(), 'data/a.b-0', 'corrupt'), path)
  assert.ok(!Number.isSafeInteger(Number.parseInt(path.slice(-38, -22), 16)))
  const at = { topic: 'a.b', partition: 0 }
  assert.deepEqual(parseStrayName(path), { at, reason: 'corrupt', time: 5 })
  assert.deepEqual(parseStrayName('a.b-0.00000000000000090000000000000001-stray'), { at, reason: 'stray', time: 9 })
  assert.deepEqual(parseStrayName('a.b-0-stray'), { at, reason: 'stray', time: 0 })
})
