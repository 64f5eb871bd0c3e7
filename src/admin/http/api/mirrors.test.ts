import assert from 'node:assert/strict'
import { test } from 'node:test'
import { visibleMirrors } from './mirrors.ts'

test('a topic or group that the caller may not describe is omitted with its problems', () => {
  const cause = { problem: 'source-error', detail: '' }
  const mirrorsOf = (...names: string[]) => ({
    links: [
      {
        name: 'east',
        state: 'active',
        problems: ['', ...names].flatMap((name) => [
          { ...cause, topic: name, group: '' },
          { ...cause, topic: '', group: name },
        ]),
      },
    ],
    topics: names.map((name) => ({ ...cause, name, link: 'east', state: 'failed', lagMs: null, partitions: [] })),
  })
  const visible = visibleMirrors(mirrorsOf('orders', 'salaries'), { may: (_operation, _type, name) => name === 'orders' })
  assert.deepEqual(visible, mirrorsOf('orders'))
})
