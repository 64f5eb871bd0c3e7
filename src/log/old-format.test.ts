import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { ErrorCode } from '../protocol/errors.ts'
import { asRead, type LogWorld } from '../sim/log-world.ts'
import { oldFormatMessage } from '../sim/old-format-messages.ts'
import { append, compactedWorld, start, tryToClean } from './compaction/fixture.test.ts'
import { OldFormatError } from './old-format.ts'
import { CorruptLogError } from './outcomes.ts'

const segmentPath = (baseOffset: number): string => `logs/t-0/${String(baseOffset).padStart(20, '0')}.log`
const scrubbing = { pause: () => Promise.resolve(), isStopped: () => false }

function overwrite(world: LogWorld, path: string, content: Buffer): void {
  const file = world.disk.open(path, { create: true })
  file.truncate(0)
  file.write(0, [content])
  file.close()
}

/** A cleanly closed log of three segments with one record each, and no producer snapshots. The first segment is `first`. */
async function logStartingWith(first: (original: Buffer) => Buffer) {
  const world = compactedWorld()
  const original = await world.open()
  for (const key of ['a', 'b', 'c']) {
    if (key !== 'a') original.roll(start)
    append(original, [`${key}=1`])
  }
  await original.close()
  world.recoveryPoint = 3
  const content = first(Buffer.from(world.disk.readSmall(segmentPath(0))))
  overwrite(world, segmentPath(0), content)
  for (const name of world.disk.list('logs/t-0')) if (name.endsWith('.snapshot')) world.disk.remove(`logs/t-0/${name}`)
  const corruptions: CorruptLogError[] = []
  const open = () => world.open({ cleanShutdown: true, onCorruptionDetected: (error) => void corruptions.push(error) })
  return { world, content, corruptions, open }
}

// The small messages are shorter than the header of a batch, and the large one spans several reads.
for (const [magic, valueBytes] of [
  [0, 1],
  [0, 100],
  [1, 1],
  [1, 200_000],
] as const) {
  const message = (offset: number): Buffer => oldFormatMessage(magic, offset, Buffer.alloc(valueBytes, 'x'))
  const namesFormat = (error: unknown): boolean => error instanceof OldFormatError && error.message.includes(`message format v${magic}`)

  describe(`a message of format ${magic} with a value of ${valueBytes} bytes`, () => {
    test('stops recovery, also above the recovery point, and nothing is truncated or deleted', async () => {
      for (const options of [{}, { onCorruption: 'keep' }, { pageCacheSurvived: true }] as const) {
        const { world, content } = await logStartingWith(() => message(0))
        world.recoveryPoint = 0
        await assert.rejects(world.open(options), namesFormat)
        await assert.rejects(world.open({ cleanShutdown: true }), namesFormat)
        assert.ok(world.disk.readSmall(segmentPath(0)).equals(content))
        assert.ok(world.disk.exists(segmentPath(1)) && world.disk.exists(segmentPath(2)))
      }
    })

    test('at the end of the log is not treated as a torn write', async () => {
      const { world, open } = await logStartingWith((original) => original)
      const content = Buffer.concat([world.disk.readSmall(segmentPath(2)), message(3)])
      overwrite(world, segmentPath(2), content)
      await assert.rejects(open(), namesFormat)
      assert.ok(world.disk.readSmall(segmentPath(2)).equals(content))
    })

    test('fails reads and compaction with an error that names the format and one warning, while later segments are served', async () => {
      const { world, content, corruptions, open } = await logStartingWith(() => message(0))
      const log = await open()
      assert.equal(log.suspectedCorruption, null)
      await assert.rejects(async () => log.read(0, 1000, 3, true), namesFormat)
      assert.equal(asRead(await log.read(1, 1000, 3, true)).endOffset, 2)
      const outcome = await tryToClean(world, log)
      assert.ok(outcome.kind === 'uncleanable' && namesFormat(outcome.error))
      assert.deepEqual([corruptions, world.warnings], [[], ['message-format-unsupported']])
      assert.ok(world.disk.readSmall(segmentPath(0)).equals(content))
    })

    test('is skipped by the scrubber, which still finds corruption after it', async () => {
      const { world, corruptions, open } = await logStartingWith(() => message(0))
      const log = await open()
      assert.equal((await log.scrub(scrubbing)).corruption, null)
      assert.deepEqual([corruptions, world.warnings], [[], ['message-format-unsupported']])
      const damaged = Buffer.from(world.disk.readSmall(segmentPath(1)))
      overwrite(world, segmentPath(1), damaged.fill(0x55, damaged.length - 2))
      assert.equal((await log.scrub(scrubbing)).corruption?.path, segmentPath(1))
    })

    test('from a leader is rejected with an error that names the format', async () => {
      const log = await compactedWorld().open()
      const outcome = log.appendAsFollower(message(0), 0)
      assert.ok(outcome.kind === 'refused')
      assert.equal(outcome.error, ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT)
      assert.match(outcome.message, new RegExp(`message format v${magic}`))
    })
  })
}

test('a damaged magic byte, a zeroed batch and an old message with a wrong checksum are corruption', async () => {
  for (const damage of [
    (batch: Buffer) => batch.fill(0, 16, 17),
    (batch: Buffer) => batch.fill(1, 16, 17),
    (batch: Buffer) => batch.fill(0),
    () => oldFormatMessage(1, 0, Buffer.alloc(100)).fill(1, 100),
  ]) {
    const { corruptions, open } = await logStartingWith(damage)
    const log = await open()
    const isCorruption = (error: unknown): boolean => error instanceof CorruptLogError && !(error instanceof OldFormatError)
    await assert.rejects(async () => log.read(0, 1000, 3, true), isCorruption)
    assert.equal(corruptions.length, 1)
  }
})
