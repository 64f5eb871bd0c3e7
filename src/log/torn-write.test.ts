import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { LogWorld, buildTestBatch } from '../sim/log-world.ts'

const batches = 10

/** Builds a log of ten equal-sized batches in one segment, kills the process, and applies `change` to the file. */
async function crashed(change: (content: Buffer, size: number) => Buffer) {
  const world = new LogWorld()
  const log = await world.open({ config: { ...world.config, segmentBytes: 1_000_000 } })
  for (let i = 0; i < batches; i++) log.appendAsLeader(buildTestBatch({ producerId: 7, baseSequence: i }), 1, 0)
  log.abandon()
  const [name] = world.disk.list('logs/t-0').filter((it) => it.endsWith('.log'))
  const file = world.disk.open(`logs/t-0/${name ?? ''}`, { create: false })
  const content = Buffer.alloc(file.size())
  file.read(0, content)
  const after = change(content, content.length / batches)
  file.truncate(after.length)
  file.write(0, [after])
  file.close()
  return world
}

const start = { recoveryPoint: 0, onCorruption: 'refuse', pageCacheSurvived: true } as const

function flip(at: number, content: Buffer): Buffer {
  content.writeUInt8((content[at] ?? 0) ^ 1, at)
  return content
}

function misplaced(content: Buffer, size: number): Buffer {
  content.copy(content, 4 * size, 5 * size, 6 * size)
  return content
}

describe('recovery after a process crash without a reboot', () => {
  test('truncates a torn write at any position to the last complete batch', async () => {
    for (const left of [1, 16, 17, 60, 61, 64]) {
      const world = await crashed((content, size) => content.subarray(0, 9 * size + left))
      assert.equal((await world.open(start)).logEndOffset, 9, `${left} bytes`)
    }
  })

  const corruption: readonly (readonly [string, (content: Buffer, size: number) => Buffer])[] = [
    ['a flipped bit in the middle', (content, size) => flip(4 * size + 63, content)],
    ['a flipped bit in the last batch', (content, size) => flip(9 * size + 63, content)],
    ['an oversized length in the middle', (content, size) => flip(4 * size + 9, content)],
    ['an oversized length in the last batch', (content, size) => flip(9 * size + 9, content)],
    ['a block of zeros', (content, size) => content.fill(0, 9 * size)],
    ['an invalid magic byte', (content, size) => flip(9 * size + 16, content)],
    ['a misdirected write', (content, size) => misplaced(content, size)],
  ]
  for (const [name, change] of corruption) {
    test(`reports ${name} as corruption`, async () => {
      const world = await crashed(change)
      await assert.rejects(world.open(start), /which a process crash cannot cause/)
    })

    test(`would truncate ${name} after a reboot`, async () => {
      const world = await crashed(change)
      assert.ok((await world.open({ ...start, pageCacheSurvived: false })).logEndOffset < batches)
    })
  }
})
