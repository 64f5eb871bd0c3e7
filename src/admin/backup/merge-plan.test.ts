import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sum } from '../../base/lists.ts'
import { Prng } from '../../base/prng.ts'
import { newBackupId, objectKey } from './keys.ts'
import type { BackupObject } from './manifest.ts'
import { planRewrites, sizeOf } from './merge-plan.ts'

const run = { id: newBackupId(0, 2), startedAt: 0 }
const key = objectKey(newBackupId(0, 1), 0)
const pieceOf = (sizeBytes: number): BackupObject => ({ key, sizeBytes, sha256: '', baseOffset: 0, nextOffset: 1, storedAt: 0 })
const random = new Prng(1)
const sizes: Record<string, (at: number) => number> = {
  equal: () => 1_000,
  rising: (at) => 70 + at,
  falling: (at) => 2_100 - at,
  periodic: (at) => 70 * (at & -at),
  random: () => 70 * 2 ** (random.uint32() % 8),
}

for (const [name, sizeAt] of Object.entries(sizes))
  test(`pieces and rewritten bytes stay logarithmic over 2,000 runs of ${name} sizes`, () => {
    const objects: BackupObject[] = []
    let rewrittenBytes = 0
    for (let at = 1; at <= 2_000; at += 1) {
      objects.push(pieceOf(sizeAt(at)))
      for (const { sources } of planRewrites([{ logStartOffset: 0, objects }], run, new Set())) {
        objects.splice(objects.indexOf(sources[0] ?? assert.fail()), sources.length, pieceOf(sizeOf(sources)))
        rewrittenBytes += sizeOf(sources)
      }
      assert.ok(objects.length <= 25, `${objects.length} pieces after run ${at}`)
    }
    assert.ok(rewrittenBytes <= 6 * sizeOf(objects), `each byte was rewritten ${rewrittenBytes / sizeOf(objects)} times`)
  })

test('a long series of format 1 is merged over several runs, and large objects stay', () => {
  const objects = Array.from({ length: 1_001 }, (_, at) => ({
    ...pieceOf(at === 500 ? 8_000_000 : 1_000),
    key: objectKey(newBackupId(0, 1), at),
    storedAt: undefined,
  }))
  const rewrites = planRewrites(
    Array.from({ length: 30 }, () => ({ logStartOffset: 0, objects })),
    run,
    new Set(),
  )
  assert.deepEqual(new Set(rewrites.map((it) => sizeOf(it.sources))), new Set([500_000]))
  assert.equal(
    sum(rewrites, (it) => it.sources.length),
    20_500,
  )
})
