import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { DirtyList, type DirtyState } from './dirty-list.ts'

test('a dirty list behaves like a set that an excluded item never enters again', () => {
  const prng = new Prng(1)
  const create = (id: number): { id: number; dirtyState: DirtyState } => ({ id, dirtyState: 'clean' })
  const items = [0, 1, 2, 3].map(create)
  const list = new DirtyList<(typeof items)[number]>()
  const [model, excluded] = [new Set<object>(), new Set<object>()]
  for (let step = 0; step < 2_000; step += 1) {
    const item = prng.pick(items.slice(-6))
    const action = prng.pick(['add', 'add', 'add', 'exclude', 'take'])
    if (action === 'add') {
      list.add(item)
      if (!excluded.has(item)) model.add(item)
    } else if (action === 'exclude') {
      list.exclude(item)
      model.delete(item)
      excluded.add(item)
      items.push(create(items.length))
    } else {
      assert.deepEqual(list.take(), [...model])
      model.clear()
    }
    assert.equal(list.isEmpty, model.size === 0)
  }
})
