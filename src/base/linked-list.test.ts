import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LinkedList } from './linked-list.ts'
import { Prng } from './prng.ts'

test('a linked list keeps the order of a set through additions, moves and repeated removals', () => {
  const prng = new Prng(1)
  const list = new LinkedList<number>()
  const nodes = [list.add(0)]
  const model = new Set([0])
  for (let step = 0; step < 2_000; step += 1) {
    const node = prng.pick(nodes)
    const action = nodes.length < 5 && prng.chance(0.01) ? 'add' : prng.pick(['move', 'remove'])
    if (action === 'add') {
      model.add(nodes.length)
      nodes.push(list.add(nodes.length))
    } else {
      model.delete(node.value)
      if (action === 'move') model.add(node.value)
      if (action === 'move') list.moveToEnd(node)
      else list.remove(node)
    }
    assert.deepEqual([list.toArray(), list.size], [[...model], model.size])
    assert.equal(
      list.some((it) => it === node.value),
      model.has(node.value),
    )
  }
})

test('a removal after clear leaves the later values in the list', () => {
  const list = new LinkedList<string>()
  const nodes = [list.add('a'), list.add('b')]
  list.clear()
  list.add('c')
  for (const node of nodes) list.remove(node)
  assert.deepEqual([list.toArray(), list.size], [['c'], 1])
})
