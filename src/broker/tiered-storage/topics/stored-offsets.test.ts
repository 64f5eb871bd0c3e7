import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nextOffsets } from './stored-offsets.ts'

/** The group's offset in the cluster, the last unclean epoch of its coordinator, and the expected stored and lost offsets. */
type Step = [live: number | 'none' | 'unreadable', uncleanEpoch: number, expected: string]

// prettier-ignore
const scripts: Record<string, Step[]> = {
  'a rewind is stored with the second reading': [[10, -1, '60/'], [20, -1, '20/']],
  'an election that is seen late is no rewind': [[40, -1, '60/'], [40, 2, '60/60']],
  'a rewind does not confirm the loss that follows it': [[40, -1, '60/'], ['none', -1, '60/'], ['none', 2, '60/60']],
  'a deleted group disappears with the second reading': [['none', -1, '60/'], ['none', -1, '/']],
  'an election that is seen late is no deletion': [['none', -1, '60/'], ['none', 2, '60/60']],
  'an offline coordinator does not hide a loss': [['unreadable', 2, '60/'], ['unreadable', 2, '60/'], ['none', 2, '60/60']],
  'a stale offset is ignored, and a later rewind is not': [[30, 2, '60/60'], [10, 2, '60/60'], [10, 2, '10/60']],
  'a stale offset is ignored in every reading': [[30, 2, '60/60'], [30, 2, '60/60'], [30, 2, '60/60']],
  'a second loss keeps the offset': [[30, 2, '60/60'], ['none', 4, '60/60']],
  'a restored offset is no longer lost': [['none', 2, '60/60'], [60, 2, '60/']],
  'a group that was deleted just before an election is restored and deleted again': [['none', 2, '60/60'], [60, 2, '60/'], ['none', 2, '60/'], ['none', 2, '/']],
  'a group that restarts at the end can get its offset back': [[100, 2, '100/60']],
  'an election without a loss does not hide a later rewind': [[60, 2, '60/'], [10, 2, '60/'], [10, 2, '10/']],
  'a lost offset expires': [['none', 2, '60/60'], ['none', 2, '60/60'], ['none', 2, '60/60'], ['none', 2, '60/'], ['none', 2, '/']],
}

for (const [name, steps] of Object.entries(scripts))
  test(name, () => {
    let stored: ReturnType<typeof nextOffsets> | null = null
    for (const [readAt, [live, epoch, expected]] of [[60, -1, '60/'] as Step, ...steps].entries()) {
      stored = nextOffsets(stored, {
        offsets: typeof live === 'number' ? [{ group: 'g', partition: 0, offset: live, metadata: '' }] : [],
        source: { offsetsTopicId: 'id', uncleanEpochs: [epoch] },
        topicUncleanEpochs: [-1],
        isComplete: live !== 'unreadable',
        unconfirmedBefore: new Map<string, number>(stored?.unconfirmed),
        readAt,
        retentionMs: 3,
      })
      assert.equal([stored.groupOffsets[0]?.offset, stored.lostOffsets[0]?.offset].join('/'), expected, `reading ${readAt}`)
    }
  })
