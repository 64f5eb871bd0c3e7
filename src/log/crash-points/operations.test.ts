import assert from 'node:assert/strict'
import type { LogConfig } from '../log-config.ts'
import { buildTestBatch } from '../../sim/log-world.ts'
import { type CrashWorld, otherTopicId } from './fixture.test.ts'

/** An operation on a log directory, with a deterministic initial state. */
export interface Operation {
  readonly name: string
  readonly config?: Partial<LogConfig>
  /** Builds the initial state. No crashes are injected here. */
  readonly prepare: (world: CrashWorld) => Promise<void>
  readonly run: (world: CrashWorld) => Promise<void>
}

/** Creates a fully flushed log of several segments. */
async function filled(world: CrashWorld, batches = 14): Promise<void> {
  await world.create('t')
  for (let i = 0; i < batches; i++) {
    if (i % 5 === 4) world.knownOf('t').epoch += 1
    world.append('t', { producerId: i % 3, records: 1 + (i % 4), valueBytes: 40 + (i % 3) * 120, timestamp: 1_000_000 + i * 10 })
  }
  await world.flush('t')
  await world.checkpoint()
}

const hour = 3_600_000

export const operations: readonly Operation[] = [
  {
    name: 'create a partition and append',
    prepare: async () => undefined,
    run: async (world) => {
      await world.create('t')
      for (let i = 0; i < 3; i++) world.append('t', { producerId: 1 })
      await world.flush('t')
      await world.checkpoint()
    },
  },
  {
    name: 'append',
    prepare: (world) => filled(world, 3),
    run: async (world) => {
      world.append('t', { producerId: 1 })
      world.append('t', { valueBytes: 1000, records: 2 })
      world.append('t', { producerId: 7, valueBytes: 300 })
    },
  },
  {
    name: 'append one large batch that spans many sectors',
    config: { segmentBytes: 20_000 },
    prepare: (world) => filled(world, 3),
    run: async (world) => {
      world.append('t', { valueBytes: 5000, records: 2, producerId: 1 })
      await world.flush('t')
    },
  },
  {
    name: 'chunked appends, one of them to a new segment',
    config: { segmentBytes: 8_000 },
    prepare: (world) => filled(world, 3),
    run: async (world) => {
      world.append('t', { valueBytes: 1800, records: 2, producerId: 1, chunkBytes: 700 })
      await world.flush('t')
      world.append('t', { valueBytes: 2500, records: 2, producerId: 1, chunkBytes: 2000 })
      world.append('t')
    },
  },
  {
    name: 'abandoned chunked appends, followed by other appends',
    config: { segmentBytes: 20_000 },
    prepare: (world) => filled(world, 3),
    run: async (world) => {
      const log = world.log('t')
      const given = buildTestBatch({ valueBytes: 1500, records: 2 })
      for (let i = 0; i < 4; i++) log.writeChunkAsLeader(given, world.knownOf('t').epoch, 1_000_000, 600)
      world.append('t')
      await world.flush('t')
      for (let i = 0; i < 3; i++) log.writeChunkAsLeader(given, world.knownOf('t').epoch, 1_000_000, 600)
      log.abortChunkedAppend()
      world.append('t', { records: 3, valueBytes: 800 })
    },
  },
  {
    name: 'roll by size, flush the rolled segments and checkpoint',
    prepare: (world) => filled(world, 3),
    run: async (world) => {
      for (let i = 0; i < 12; i++) world.append('t', { valueBytes: 250, producerId: i % 2 })
      await world.directory.flushRolled()
      await world.checkpoint()
    },
  },
  {
    name: 'roll by time',
    config: { segmentMs: hour },
    prepare: (world) => filled(world, 3),
    run: async (world) => {
      world.clock.now += 2 * hour
      world.append('t', { timestamp: world.clock.now, producerId: 2 })
      world.append('t', { timestamp: world.clock.now + 2 * hour })
      await world.directory.flushRolled()
    },
  },
  {
    name: 'roll because an index is full',
    config: { segmentIndexBytes: 24, indexIntervalBytes: 1, segmentBytes: 1 << 20 },
    prepare: (world) => filled(world, 2),
    run: async (world) => {
      for (let i = 0; i < 8; i++) world.append('t', { producerId: 1 })
      await world.flush('t')
    },
  },
  {
    name: 'truncate within a segment, then append',
    prepare: filled,
    run: async (world) => {
      const at = world.knownOf('t').end - 2
      world.knownOf('t').truncates(at)
      world.log('t').truncateTo(world.knownOf('t').end)
      for (let i = 0; i < 3; i++) world.append('t', { valueBytes: 90, producerId: 4 })
      await world.flush('t')
      await world.checkpoint()
    },
  },
  {
    name: 'truncate several segments, then append',
    prepare: (world) => filled(world, 30),
    run: async (world) => {
      const known = world.knownOf('t')
      known.truncates(known.batches[8]?.end ?? 0)
      world.log('t').truncateTo(known.end)
      for (let i = 0; i < 3; i++) world.append('t', { valueBytes: 90, producerId: 4 })
      await world.flush('t')
    },
  },
  {
    name: 'truncate fully and start at a later offset',
    prepare: filled,
    run: async (world) => {
      const known = world.knownOf('t')
      const start = known.end + 100
      known.restartsAt(start)
      world.log('t').truncateFullyAndStartAt(start)
      for (let i = 0; i < 3; i++) world.append('t', { producerId: 4 })
      await world.flush('t')
      await world.checkpoint()
    },
  },
  {
    name: 'retention by size',
    prepare: (world) => filled(world, 30),
    run: async (world) => {
      const log = world.log('t')
      log.config = { ...log.config, retentionBytes: 3000 }
      world.knownOf('t').startAtMost = log.logEndOffset
      assert.ok(log.deleteOldSegments(log.logEndOffset, world.clock.now) > 0)
      await world.checkpoint()
    },
  },
  {
    name: 'retention by time that deletes all segments',
    config: { retentionMs: hour },
    prepare: filled,
    run: async (world) => {
      world.clock.now += 2 * hour
      const log = world.log('t')
      world.knownOf('t').startAtMost = log.logEndOffset
      assert.ok(log.deleteOldSegments(log.logEndOffset, world.clock.now) > 0)
      await world.checkpoint()
      world.append('t', { timestamp: world.clock.now })
      await world.flush('t')
    },
  },
  {
    name: 'DeleteRecords, then checkpoint the log start offset',
    prepare: (world) => filled(world, 20),
    run: async (world) => {
      const known = world.knownOf('t')
      const offset = (known.batches[12]?.base ?? 0) + 1
      known.startAtMost = offset
      assert.ok(world.log('t').advanceLogStartOffset(offset))
      await world.checkpoint()
      world.append('t')
      known.startAtMost = known.end
      world.log('t').advanceLogStartOffset(known.end)
      await world.checkpoint()
    },
  },
  {
    name: 'flush and checkpoint between appends',
    prepare: filled,
    run: async (world) => {
      for (let i = 0; i < 3; i++) {
        for (let j = 0; j < 4; j++) world.append('t', { valueBytes: 150, producerId: j })
        await world.flush('t')
        world.append('t')
        await world.checkpoint()
      }
    },
  },
  {
    name: 'a new leader epoch and its checkpoint',
    prepare: filled,
    run: async (world) => {
      for (let i = 0; i < 3; i++) {
        world.knownOf('t').epoch += 2
        world.append('t')
        world.log('t').saveEpochs()
      }
      await world.flush('t')
    },
  },
  {
    name: 'producer snapshots of many producers',
    prepare: (world) => filled(world, 3),
    run: async (world) => {
      for (let i = 0; i < 30; i++) world.append('t', { producerId: 100 + i, records: 1 })
      world.log('t').roll(world.clock.now)
      for (let i = 0; i < 10; i++) world.append('t', { producerId: 100 + i, records: 1 })
      await world.flush('t')
      await world.checkpoint()
    },
  },
  {
    name: 'delete a topic: rename its directory, then remove it',
    prepare: filled,
    run: async (world) => {
      await world.create('u')
      world.append('u')
      await world.flush('u')
      world.knownOf('t').mustExist = false
      world.directory.remove('t', 0)
      await world.checkpoint()
      while (await world.directory.removeDeleted());
      await world.checkpoint()
    },
  },
  {
    name: 'delete a topic and create it again',
    prepare: filled,
    run: async (world) => {
      world.knownOf('t').mustExist = false
      world.directory.remove('t', 0)
      await world.create('t', otherTopicId)
      while (await world.directory.removeDeleted());
      await world.checkpoint()
    },
  },
  {
    name: 'a clean shutdown',
    prepare: filled,
    run: async (world) => {
      for (let i = 0; i < 5; i++) world.append('t', { producerId: 1, valueBytes: 150 })
      await world.directory.closeCleanly((log) => log.logEndOffset, 7)
    },
  },
  {
    name: 'startup after a clean shutdown',
    prepare: async (world) => {
      await filled(world)
      await world.directory.closeCleanly((log) => log.logEndOffset, 7)
      world.crash(null)
    },
    run: async (world) => {
      await world.open()
      world.append('t', { producerId: 1 })
      await world.flush('t')
      await world.checkpoint()
    },
  },
]
