import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { segmentName } from '../../log/segments/segment.ts'
import { stampBatch } from '../../protocol/records/batch-header.ts'
import { batchOf } from '../../sim/cluster-requests.ts'
import { confirmFreshStart } from './fresh-start.ts'

test('--fresh counts the longest replica of each partition, and needs a confirmation', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-fresh-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const confirm = async (reply: string | null, yes = false) => {
    const [stdin, stderr] = [Object.assign(new PassThrough().end(reply ?? ''), { isTTY: reply !== null }), new PassThrough()]
    const status = await confirmFreshStart({ stdin, stdout: stderr, stderr, env: {}, onInterrupt() {}, exit() {} }, directory, { yes })
    return `${status} ${await text(stderr.end())}`
  }
  assert.equal(await confirm('n\n'), '0 ')
  for (const [node, name, batches] of [
    [1, 't-0', 1],
    [2, 't-0', 3],
    [1, '__consumer_offsets-0', 1],
  ] as const) {
    const path = join(directory, `node-${node}`, 'log', name)
    mkdirSync(path, { recursive: true })
    const content = Array.from({ length: batches }, () => batchOf('a', 'b'.repeat(200_000)))
    for (const [at, batch] of content.entries()) stampBatch(batch, 0, 10 + 2 * at, 0)
    writeFileSync(join(path, `${segmentName(10)}.log`), Buffer.concat([...content, Buffer.alloc(100)]))
  }
  const counted = '--fresh permanently deletes up to 6 records of topic t.\n'
  assert.match(await confirm(null), /^64 .*6 records[^]*pass --yes/)
  assert.equal(await confirm(null, true), `0 ${counted}`)
  assert.equal(await confirm('n\n', true), `0 ${counted}`)
  assert.match(await confirm('n\n'), /^1 .*6 records[^]*Not confirmed/)
})
