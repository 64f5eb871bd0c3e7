import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { NO_UUID, type Uuid } from '../../base/units.ts'
import { restoredTopicId } from '../../protocol/restored-topic-id.ts'
import type { DeletedTopic } from './deleted-topics.ts'
import { assertAsked, chooseRestore, lossOfOffsets, lossOfRecords, type RestoreFacts } from './restore-choice.ts'

const events = ['create', 'write', 'delete', 'restore', 'expire', 'count'] as const

/** The true state of the name `t`. */
class Name {
  existing: { readonly id: Uuid; sizeBytes: number; readonly origin: Uuid | null } | null = null
  /** The latest deletion comes first. */
  readonly kept: DeletedTopic[] = []
  readonly deletedIds: Uuid[] = []
  /** The existing topic at the time of the user's preview. */
  countedId: Uuid | null | undefined
  private readonly random = new Prng(1)

  apply(event: (typeof events)[number]): void {
    const { existing, kept, random } = this
    if (event === 'count') this.countedId = existing?.id ?? null
    else if (event === 'expire') kept.pop()
    else if (existing === null) {
      if (event === 'create') this.existing = { id: random.uuid(), sizeBytes: 0, origin: null }
      const deleted = event === 'restore' ? kept.shift() : undefined
      if (deleted !== undefined)
        this.existing = { id: restoredTopicId(random.uuid(), deleted), sizeBytes: deleted.sizeBytes, origin: deleted.id }
    } else if (event === 'write') existing.sizeBytes += 1
    else if (event === 'delete') {
      const { id, sizeBytes } = existing
      kept.unshift({ name: 't', id, sizeBytes, partitions: 1, deletedAt: 0, expiresAt: null, replicas: [], recordCounts: [] })
      this.deletedIds.push(id)
      this.existing = null
    }
  }
}

test('a restore takes the wanted topic, and deletes only one that the user has given up', () => {
  const kinds = new Set<string>()
  const random = new Prng(2)
  for (let round = 0; round < 5_000; round += 1) {
    const name = new Name()
    const story = Array.from({ length: random.below(14) }, () => random.pick([...events, 'create', 'delete'] as const))
    for (const event of story) name.apply(event)
    const { existing, kept, countedId } = name
    const wantedId = random.chance(0.5) ? undefined : random.pick([...name.deletedIds, 'no id'])
    const mayReplace = random.chance(0.5)
    const choice = chooseRestore({ deletedName: 't', kept, wantedId, existingId: existing?.id ?? NO_UUID, mayReplace, countedId })
    kinds.add(choice.kind)

    const text = `${story.join()} with ${JSON.stringify({ wantedId, mayReplace })}`
    const origin = existing?.origin ?? null
    const isRepeat = origin !== null && origin === (wantedId ?? origin)
    assert.equal(choice.kind === 'already-restored', isRepeat, text)
    if (isRepeat) continue
    const eligible = kept.filter((it) => it.id === (wantedId ?? it.id))
    const hasSeenIt = countedId === undefined || countedId === existing?.id
    const isGivenUp = existing === null || (mayReplace && hasSeenIt)
    assert.equal(choice.kind === 'not-kept', eligible.length === 0, text)
    assert.equal(choice.kind === 'restore', eligible.length > 0 && isGivenUp, text)
    if (['name-taken', 'not-counted'].includes(choice.kind)) assert.equal(choice.kind === 'not-counted', mayReplace, text)
    if (choice.kind !== 'restore') continue
    const [best] = eligible.toSorted((x, y) => Math.sign(y.sizeBytes) - Math.sign(x.sizeBytes))
    assert.deepEqual([choice.deleted, choice.replacedId], [best, existing?.id ?? NO_UUID], text)
  }
  assert.deepEqual([...kinds].sort(), ['already-restored', 'name-taken', 'not-counted', 'not-kept', 'restore'])
})

test('the assertion notices another topic than the wanted one, and a replacement without consent', () => {
  const name = new Name()
  for (const event of ['create', 'delete'] as const) name.apply(event)
  const choice = { kind: 'restore', deleted: name.kept[0] ?? assert.fail(), replacedId: 'existing' } as const
  const facts = { deletedName: 't', kept: name.kept, wantedId: undefined, existingId: 'existing', mayReplace: true, countedId: undefined }
  const check = (changes: Partial<RestoreFacts>) => () => assertAsked(choice, { ...facts, ...changes })
  assert.throws(check({ wantedId: 'other' }), /another topic/)
  assert.throws(check({ mayReplace: false }), /without consent/)
  assert.throws(check({ countedId: 'other' }), /without consent/)
})

test('each partition that may lose records needs consent', () => {
  const lossOf = (...flags: boolean[]) => lossOfRecords(flags.map((mayLoseRecords) => ({ mayLoseRecords })))
  assert.deepEqual([lossOf(false, false), lossOf(true, false, true)], [null, { kind: 'incomplete-logs', partitions: [0, 2] }])
})

test('missing offsets need consent unless a broker cannot keep them, and skipping consumers always do', () => {
  const complete = { isComplete: true, unsupported: [], skippingGroups: [] }
  const withKafka = { ...complete, isComplete: false, unsupported: [1] }
  assert.deepEqual([lossOfOffsets(complete), lossOfOffsets(withKafka)], [null, null])
  assert.deepEqual(lossOfOffsets({ ...complete, isComplete: false }), { kind: 'missing-offsets' })
  assert.deepEqual(lossOfOffsets({ ...withKafka, skippingGroups: ['g'] }), { kind: 'skipping-groups', groups: ['g'] })
})
