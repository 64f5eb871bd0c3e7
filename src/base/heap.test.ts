import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Heap } from './heap.ts'
import { Prng } from './prng.ts'

test('a heap returns its least item, whichever items were removed by their position', () => {
  const prng = new Prng(1)
  const heap = new Heap<{ value: number; position: number }>(
    (a, b) => a.value - b.value,
    (item, position) => (item.position = position),
  )
  let model: { value: number; position: number }[] = []
  for (let step = 0; step < 5_000; step += 1) {
    if (model.length === 0 || prng.chance(model.length < 40 ? 0.7 : 0.3)) {
      const item = { value: prng.fraction(), position: -1 }
      heap.push(item)
      model = [...model, item].sort((a, b) => a.value - b.value)
    } else if (prng.chance(0.5)) {
      assert.equal(heap.pop(), model.shift())
    } else {
      const item = prng.pick(model)
      heap.removeAt(item.position)
      model = model.filter((it) => it !== item)
    }
    assert.deepEqual([heap.size, heap.peek()], [model.length, model[0]])
  }
})
