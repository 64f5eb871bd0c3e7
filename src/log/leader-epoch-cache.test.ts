import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  CheckpointError,
  formatEpochs,
  formatOffsets,
  parseEpochs,
  parseMetaProperties,
  parseOffsets,
  parsePartitionMetadata,
} from './checkpoints.ts'
import { LogWorld, buildTestBatch, readAll } from '../sim/log-world.ts'
import { append, clean, compactedWorld, start } from './compaction/fixture.test.ts'
import { LeaderEpochCache } from './leader-epoch-cache.ts'

const cacheOf = (...entries: readonly (readonly [number, number])[]): LeaderEpochCache =>
  new LeaderEpochCache(entries.map(([epoch, startOffset]) => ({ epoch, startOffset })))
const listed = (epochs: LeaderEpochCache): unknown => epochs.list().map((entry) => [entry.epoch, entry.startOffset])

test('a new epoch drops entries that contradict it', () => {
  const epochs = cacheOf([1, 0], [3, 10], [5, 20])
  assert.equal(epochs.assign(5, 25), false)
  assert.equal(epochs.assign(6, 20), true)
  assert.deepEqual(listed(epochs), [[1, 0], [3, 10], [6, 20]]) // prettier-ignore
  epochs.assign(4, 15)
  assert.deepEqual(listed(epochs), [[1, 0], [3, 10], [4, 15]]) // prettier-ignore
  epochs.assign(4, 12)
  assert.deepEqual(listed(epochs), [[1, 0], [3, 10], [4, 12]]) // prettier-ignore
})

test('truncation from either end keeps the epoch that spans the offset', () => {
  const epochs = cacheOf([1, 0], [3, 10], [5, 20])
  assert.equal(epochs.truncateFromEnd(20), true)
  assert.equal(epochs.truncateFromEnd(15), false)
  assert.equal(epochs.truncateFromStart(12), true)
  assert.deepEqual(listed(epochs), [[3, 12]])
  assert.equal(epochs.truncateFromStart(12), false)
})

test('an epoch below all known epochs ends where the first known epoch begins', () => {
  assert.deepEqual(cacheOf([4, 7], [5, 9]).endOffsetFor(2, 30), { epoch: 2, endOffset: 7 })
})

test('checkpoint files round-trip, and a truncated or malformed file is rejected', () => {
  const epochs = [
    { epoch: 0, startOffset: 0 },
    { epoch: 12, startOffset: 4711 },
  ]
  assert.equal(formatEpochs(epochs), '0\n2\n0 0\n12 4711\n')
  assert.deepEqual(parseEpochs(formatEpochs(epochs)), epochs)
  const offsets = [{ topic: 'a.b_c-1', partition: 3, offset: 2 ** 41 }]
  assert.equal(formatOffsets(offsets), '0\n1\na.b_c-1 3 2199023255552\n')
  assert.deepEqual(parseOffsets(formatOffsets(offsets)), offsets)
  assert.deepEqual(parseOffsets(''), [], 'Kafka creates the file empty')
  const text = formatEpochs(epochs)
  for (let length = 0; length < text.length; length++) assert.throws(() => parseEpochs(text.slice(0, length)), CheckpointError)
  for (const bad of ['1\n0\n', '0\n1\nx 1\n', '0\n1\n1 -1\n', '0\n0\n1 1\n']) assert.throws(() => parseEpochs(bad), CheckpointError)
})

test("Kafka's meta.properties and partition.metadata are parsed", () => {
  const text =
    '#\n#Mon Jun 01 10:00:00 UTC 2026\ncluster.id=4L6g3nShT-eMCtK--X86sw\ndirectory.id=abcdefghijklmnopqrstuv\nnode.id=7\nversion=1\n'
  assert.deepEqual(parseMetaProperties(text), { clusterId: '4L6g3nShT-eMCtK--X86sw', directoryId: 'abcdefghijklmnopqrstuv', nodeId: 7 })
  assert.throws(() => parseMetaProperties('version=0\nbroker.id=1\n'), CheckpointError)
  assert.equal(parsePartitionMetadata('version: 0\ntopic_id: AbCdEfGhIjKlMnOpQrStUv\n'), 'AbCdEfGhIjKlMnOpQrStUv')
  assert.throws(() => parsePartitionMetadata('version: 0\ntopic_id: short'), CheckpointError)
})

test('a flipped bit in leader-epoch-checkpoint is repaired at startup or found by the scrubber', async () => {
  const path = 'logs/t-0/leader-epoch-checkpoint'
  const filled = async () => {
    const world = new LogWorld()
    const log = await world.open()
    for (let i = 0; i < 30; i++) log.appendAsLeader(buildTestBatch(), [2, 3, 5][Math.floor(i / 10)] ?? 0, 0)
    await log.close()
    return world
  }
  const text = (await filled()).disk.readSmall(path).toString()
  assert.equal(text, '0\n3\n2 0\n3 10\n5 20\n')
  for (let at = 0; at < text.length; at++) {
    for (let bit = 0; bit < 8; bit++) {
      const world = await filled()
      const file = world.disk.open(path, { create: false })
      file.write(at, [Buffer.from([text.charCodeAt(at) ^ (1 << bit)])])
      file.close()
      const log = await world.open({ cleanShutdown: true, recoveryPoint: 30 })
      assert.equal(log.logEndOffset, 30)
      const epochs = [0, 9, 10, 19, 20, 29].map((offset) => log.epochForOffset(offset))
      if (epochs.join() === '2,2,3,3,5,5') continue
      assert.equal(epochs[5], 5, 'startup repairs the epoch of the last batch')
      const { corruption } = await log.scrub({ pause: () => Promise.resolve(), isStopped: () => false })
      assert.match(corruption?.message ?? '', /leader epoch/, `byte ${at}, bit ${bit}: ${epochs.join()}`)
    }
  }
})

test('after a crash, the scrubber finds a batch whose epoch has changed to the adjacent epoch', async () => {
  for (const [batch, epoch] of [
    [10, 2],
    [9, 3],
    [0, 2],
  ] as const) {
    const world = new LogWorld()
    const log = await world.open({ config: { ...world.config, segmentBytes: 1_000_000 } })
    for (let i = 0; i < 20; i++) log.appendAsLeader(buildTestBatch(), i < 10 ? 2 : 3, 0)
    log.saveEpochs()
    log.abandon()
    const path = `logs/t-0/${'0'.repeat(20)}.log`
    const file = world.disk.open(path, { create: false })
    file.write((file.size() / 20) * batch + 12, [Buffer.from([0, 0, 0, epoch])])
    file.close()
    const again = await world.open({ pageCacheSurvived: true })
    assert.equal(again.logEndOffset, 20)
    const { corruption } = await again.scrub({ pause: () => Promise.resolve(), isStopped: () => false })
    assert.equal(corruption === null, batch === 0, `batch ${batch}: ${corruption?.message}`)
  }
})

test('a log start offset that a crash has moved back is not reported as corruption', async () => {
  const world = new LogWorld({ segmentBytes: 1_000_000 })
  const log = await world.open()
  for (let i = 0; i < 200; i++) log.appendAsLeader(buildTestBatch(), i < 150 ? 0 : 1, 0)
  log.advanceLogStartOffset(100)
  log.saveEpochs()
  world.disk.kill()
  const again = await world.open({ pageCacheSurvived: true })
  assert.deepEqual([again.logStartOffset, again.suspectedCorruption], [0, null])
})

test('an epoch whose first batches were compacted away is not reported as corruption', async () => {
  const world = compactedWorld()
  const log = await world.open()
  for (let i = 0; i < 10; i++) append(log, ['a=1'], { epoch: i < 5 ? 0 : 1 })
  log.roll(start)
  append(log, ['b=1'], { epoch: 1 })
  const { cleanedOffset } = await clean(world, log)
  world.disk.kill()
  assert.equal((await world.open({ pageCacheSurvived: true, cleanedOffset })).suspectedCorruption, null)
})

test('a copy of a compacted log may lack the first batches of an epoch, but a batch must not precede its epoch', async () => {
  for (const [epoch, isValid] of [
    [0, true],
    [1, false],
  ] as const) {
    const world = new LogWorld()
    const log = await world.open()
    for (const baseOffset of [0, 3]) log.appendAsFollower(buildTestBatch({ baseOffset, leaderEpoch: baseOffset === 3 ? epoch : 0 }), 1)
    log.appendAsFollower(buildTestBatch({ baseOffset: 7, leaderEpoch: 1 }), 1)
    log.abandon()
    world.disk.replaceSmallSync('logs/t-0/leader-epoch-checkpoint', '0\n2\n0 0\n1 5\n')
    const again = await world.open({ pageCacheSurvived: true, cleanedOffset: 0 })
    assert.equal(again.suspectedCorruption === null, isValid, `epoch ${epoch}`)
  }
})

test('compacted epochs end at the same offsets on a new replica, and after the loss of the checkpoint', async () => {
  const world = compactedWorld()
  const log = await world.open()
  append(log, ['a=1'])
  for (const epoch of [2, 2, 4, 4, 6, 6]) {
    append(log, ['b=1'], { epoch })
    log.roll(start)
    await clean(world, log)
  }
  const replica = await compactedWorld().open()
  replica.appendAsFollower(await readAll(log), 6)
  const epochs = [...log.epochs]
  assert.equal(epochs.length, 4)
  world.disk.kill()
  world.disk.remove('logs/t-0/leader-epoch-checkpoint')
  assert.deepEqual([replica.epochs, (await world.open()).epochs], [epochs, epochs])
})

test('recovery keeps a checkpointed epoch that starts in a gap between segments', async () => {
  const world = compactedWorld()
  const log = await world.open()
  for (const epoch of [0, 2, 4]) {
    append(log, ['a=1'], { epoch })
    log.roll(start)
  }
  const epochs = [...log.epochs]
  world.disk.kill()
  world.disk.remove(`logs/t-0/${'1'.padStart(20, '0')}.log`)
  assert.deepEqual((await world.open({ cleanedOffset: 3 })).epochs, epochs)
})

test('recovery keeps a checkpointed epoch that starts in a gap inside a segment', async () => {
  const world = compactedWorld()
  const log = await world.open()
  for (const at of [0, 4]) log.appendAsFollower(buildTestBatch({ baseOffset: at, leaderEpoch: at }), 4)
  log.abandon()
  world.disk.replaceSmallSync('logs/t-0/leader-epoch-checkpoint', '0\n3\n0 0\n2 1\n4 4\n')
  assert.equal((await world.open({ cleanedOffset: 0 })).epochForOffset(1), 2)
})

test('a log whose records are all deleted opens without a warning', async () => {
  const world = new LogWorld()
  const log = await world.open()
  log.appendAsLeader(buildTestBatch({ records: 3 }), 2, 0)
  log.advanceLogStartOffset(3)
  await log.close()
  const again = await world.open({ cleanShutdown: true, recoveryPoint: 3, logStartOffset: 3 })
  assert.deepEqual([again.logStartOffset, again.logEndOffset, world.warnings], [3, 3, []])
})
