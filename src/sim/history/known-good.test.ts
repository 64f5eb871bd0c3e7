import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AnomalyKind } from './anomaly.ts'
import { describeAnomaly } from './describe.ts'
import type { CheckerOptions } from './checker-options.ts'
import { examine } from './checker.ts'
import { HistoryScript } from './script.ts'

/** A valid history that looks suspicious. `allowed` lists the anomalies that stricter client settings would make errors. */
interface KnownGood {
  readonly name: string
  readonly allowed?: readonly AnomalyKind[]
  readonly options?: CheckerOptions
  readonly write: (h: HistoryScript) => unknown
}

const knownGood: readonly KnownGood[] = [
  { name: 'a history without records is valid', write: (h) => h.op('c', { f: 'assign', keys: ['x'] }) },
  {
    name: 'an unread send of unknown outcome does not occupy its reported offset',
    write: (h) => h.send('p', ['x:a@0', 'y:a'], 'info').send('q', ['x:b@0']),
  },
  {
    name: 'a non-transactional send may be applied in part',
    write: (h) => h.send('p', ['x:a@0', 'y:a'], 'info').send('q', ['x:b@0']).poll('c', ['y:a@5']),
  },
  {
    name: 'a transaction of unknown outcome that only a read_uncommitted consumer read may have aborted',
    write: (h) =>
      h
        .client('c', { isolation: 'read_uncommitted' })
        .txn('p', ['x:a@0', 'y:b@0'], [], 'info')
        .poll('c', ['x:a@0'])
        .drain('d', ['x', 'y'], []),
  },
  {
    name: 'read_uncommitted consumers receive aborted records, and read_committed consumers skip them',
    allowed: ['aborted-read'],
    write: (h) =>
      h
        .client('u', { isolation: 'read_uncommitted' })
        .send('p', ['x:a@0'])
        .txn('q', ['x:b@1'], [], 'fail')
        .send('p', ['x:c@3'])
        .poll('u', ['x:a@0', 'x:b@1', 'x:c@3'])
        .poll('c', ['x:a@0', 'x:c@3']),
  },
  {
    name: 'the writes of an aborted transaction are absent, and its polled records are delivered again',
    write: (h) =>
      h
        .send('p', ['x:0@0', 'x:1@1', 'x:2@2'])
        .txn('c', [], ['x:0@0'])
        .txn('c', ['y:a@0'], ['x:1@1', 'x:2@2'], 'fail')
        .txn('c', ['y:b@2'], ['x:1@1', 'x:2@2'], 'info')
        .txn('c', [], ['x:1@1', 'x:2@2'])
        .drain('d', ['x', 'y'], ['x:0@0', 'x:1@1', 'x:2@2']),
  },
  {
    name: 'a non-idempotent producer may duplicate a record',
    allowed: ['duplicate'],
    write: (h) => h.client('p', { isIdempotent: false, inFlightMax: 1 }).send('p', ['x:a@1']).poll('c', ['x:a@0', 'x:a@1']),
  },
  {
    name: 'an application that resends a record of unknown outcome may find it twice',
    write: (h) => h.send('p', ['x:a'], 'info').send('p', ['x:a@4']).poll('c', ['x:a@3', 'x:a@4']),
  },
  {
    name: 'a non-idempotent producer with several requests in flight may reorder records',
    allowed: ['nonmonotonic-send', 'int-nonmonotonic-send'],
    write: (h) => h.client('p', { isIdempotent: false }).send('p', ['x:a@1']).send('p', ['x:d@0', 'x:c@3', 'x:b@2']),
  },
  {
    name: 'a send of unknown outcome may be applied after later sends',
    write: (h) => h.send('p', ['x:a@0']).send('p', ['x:b'], 'info').send('p', ['x:c@1']).poll('c', ['x:a@0', 'x:c@1', 'x:b@2']),
  },
  {
    name: 'transactions of two producers may interleave',
    write: (h) => h.txn('p', ['x:a@0', 'x:b@2']).txn('q', ['x:c@1', 'x:d@3']),
  },
  {
    name: 'two transactions may write to two keys in opposite orders',
    write: (h) => h.txn('p', ['x:a@0', 'y:a@1']).txn('q', ['x:b@1', 'y:b@0']),
  },
  {
    name: "a transaction may read another's write and still precede it in another partition",
    write: (h) => h.txn('p', ['x:a@0', 'y:c@2']).txn('q', ['y:b@1'], ['x:a@0']),
  },
  {
    name: "two transactions may read each other's writes if one uses read_uncommitted",
    write: (h) => h.client('p', { isolation: 'read_uncommitted' }).txn('p', ['x:a@0'], ['y:b@0']).txn('q', ['y:b@0'], ['x:a@0']),
  },
  {
    name: 'a subscribed consumer may skip records that another received, and may receive records again',
    allowed: ['poll-skip', 'nonmonotonic-poll'],
    write: (h) =>
      h
        .send('p', ['x:a@0', 'x:b@1', 'x:c@2'])
        .op('c', { f: 'subscribe', keys: ['x'] })
        .poll('c', ['x:a@0'])
        .poll('d', ['x:a@0', 'x:b@1'])
        .poll('c', ['x:c@2'])
        .poll('c', ['x:a@0']),
  },
  {
    name: 'a revoked partition may be reassigned at another position',
    write: (h) =>
      h
        .client('c', { reportsRebalances: true })
        .send('p', ['x:a@0', 'x:b@1', 'x:c@2'])
        .op('c', { f: 'subscribe', keys: ['x'] })
        .poll('c', ['x:a@0'])
        .op('c', { f: 'rebalance', keys: ['x'] })
        .poll('d', ['x:a@0', 'x:b@1'])
        .poll('c', ['x:c@2'])
        .poll('c', ['x:a@0', 'x:c@2'], 'ok', ['x']),
  },
  {
    name: 'an assignment resets the position of a dropped key and keeps the others',
    write: (h) =>
      h
        .send('p', ['x:a@0', 'x:b@1'])
        .op('c', { f: 'assign', keys: ['x'] })
        .poll('c', ['x:a@0', 'x:b@1'])
        .op('c', { f: 'assign', keys: ['y'] }, {}, 'info')
        .op('c', { f: 'assign', keys: ['x', 'y'] })
        .poll('c', ['x:a@0', 'x:b@1']),
  },
  {
    name: 'a crashed client restarts from the beginning under the same name',
    write: (h) => h.send('p', ['x:a@0']).poll('c', ['x:a@0']).op('c', { f: 'crash' }, {}, 'info').poll('c', ['x:a@0']),
  },
  {
    name: 'an expiring key may be read from its new log start offset',
    options: { expiring: ['x'] },
    write: (h) => h.send('p', ['x:a@0', 'x:b@1', 'x:c@2']).poll('c', ['x:a@0']).poll('c', ['x:c@2']).drain('d', ['x'], ['x:c@2']),
  },
  {
    name: 'a consumer that starts at the latest offset may skip earlier records',
    write: (h) => h.client('c', { startsAt: 'latest' }).send('p', ['x:a@0', 'x:b@1']).poll('c', ['x:b@1']),
  },
  {
    name: 'a consumer that seeks may skip earlier records',
    write: (h) =>
      h
        .send('p', ['x:a@0', 'x:b@1'])
        .op('c', { f: 'seek', positions: [{ key: 'x', offset: 1 }] })
        .poll('c', ['x:b@1']),
  },
  {
    name: 'a record sent with acks=0 may be lost',
    write: (h) => h.client('p', { acks: '0' }).send('p', ['x:a@0']).send('q', ['x:b@0']).drain('d', ['x'], ['x:b@0']),
  },
  {
    name: 'a drain may miss failed sends, sends of unknown outcome, and records acknowledged after it began',
    write: (h) => {
      const drain = h.begin('d', { f: 'drain', keys: ['x'] })
      h.send('p', ['x:a@0']).send('p', ['x:b'], 'fail').send('p', ['x:c'], 'info').poll('d', [])
      return h.end(drain, 'ok', { positions: [{ key: 'x', offset: 0 }] })
    },
  },
  {
    name: 'an incomplete drain, or a drain of another key, proves no loss',
    write: (h) => {
      h.send('p', ['x:a@0'])
      h.end(h.begin('d', { f: 'drain', keys: ['x'] }), 'info')
      return h.drain('d', ['y'], [])
    },
  },
  {
    name: 'a consumer that has just started does not lag',
    options: { realtimeLagMsMax: 3 },
    write: (h) => {
      h.send('p', ['x:a@0', 'x:b@1']).send('p', ['y:a@0']).send('p', ['y:b@1']).send('p', ['y:c@2'])
      return h
        .op('c', { f: 'assign', keys: ['x'] })
        .poll('c', ['x:a@0'])
        .poll('c', ['x:b@1'])
        .poll('c', [])
        .poll('c', [])
    },
  },
  {
    name: 'a retried copy writes each value once',
    options: { copies: [{ name: 'copy', inputs: ['in'], outputs: ['out'] }] },
    write: (h) =>
      h
        .send('p', ['in:a@0', 'in:b@1'])
        .txn('c', ['out:a@0', 'out:b@1'], ['in:a@0', 'in:b@1'], 'fail')
        .txn('c', ['out:a@3'], ['in:a@0'], 'info')
        .op('c', { f: 'crash' })
        .txn('c', ['out:a@5', 'out:b@6'], ['in:a@0', 'in:b@1'])
        .drain('d', ['in', 'out'], ['in:a@0', 'in:b@1', 'out:a@5', 'out:b@6']),
  },
  {
    name: 'an open transaction may hold the last stable offset below an acknowledged record',
    write: (h) => h.send('p', ['x:a@7']).list('p', 'x', 3).list('p', 'x', 8),
  },
  {
    name: 'ListOffsets may exclude records that are in flight',
    write: (h) => {
      h.client('p', { isolation: 'read_uncommitted' })
      const sent = h.begin('p', { f: 'send', sends: [{ key: 'x', value: 'a' }] })
      const listed = h.begin('p', { f: 'list', keys: ['x'] })
      return h.end(sent, 'ok', { offsets: [3] }).end(listed, 'ok', { positions: [{ key: 'x', offset: 3 }] })
    },
  },
  {
    name: 'a commit of unknown outcome may or may not be visible',
    write: (h) =>
      h.commit('c', 'x', 5, 1, 'info').committed('d', 'x', -1).committed('d', 'x', 5).commit('c', 'x', 9, 1, 'info').committed('d', 'x', 5),
  },
  {
    name: 'a partition has one owner per generation, and may change owner in the next',
    write: (h) => h.commit('c', 'x', 1, 1).commit('d', 'y', 1, 1).commit('d', 'x', 2, 2).commit('c', 'x', 2, 1, 'fail'),
  },
  {
    name: 'a group may commit past a record that a crashed member received',
    write: (h) =>
      h
        .client('c', { group: 'g' })
        .client('d', { group: 'g' })
        .send('p', ['x:a@0', 'x:b@1'])
        .poll('c', ['x:a@0'])
        .commit('c', 'x', 1, 1)
        .op('c', { f: 'crash' })
        .poll('d', ['x:b@1'])
        .commit('d', 'x', 2, 2),
  },
]

for (const { name, allowed = [], options = {}, write } of knownGood) {
  test(name, () => {
    const h = new HistoryScript()
    write(h)
    const verdict = examine(h.history, options)
    assert.deepEqual(verdict.errors.map(describeAnomaly), [])
    assert.deepEqual([...verdict.allowedCounts.keys()].sort(), [...allowed].sort())
  })
}

test('lag is measured from the time when the record existed and the consumer was assigned', () => {
  const h = new HistoryScript()
  h.op('c', { f: 'assign', keys: ['x'] }).send('p', ['x:a@0']) // known at 4 ms
  h.poll('c', []) // polled at 5 ms
  assert.deepEqual(examine(h.history).worstRealtimeLag, { lagMs: 1, process: 'c', key: 'x', at: 5 })
  h.send('p', ['x:c@2', 'x:d@3']) // known at 8 ms, which also proves that offset 1 exists
  h.poll('c', ['x:a@0']) // polled at 9 ms
  h.poll('c', ['x:b@1']).poll('c', []) // polled at 13 ms
  assert.deepEqual(examine(h.history).worstRealtimeLag, { lagMs: 5, process: 'c', key: 'x', at: 13 })
})

test('skipped checks are reported', () => {
  const h = new HistoryScript().send('p', ['x:a@0'])
  assert.deepEqual(examine(h.history).unchecked, ['H-4 and H-12: the history has no final drain'])
})

test('all anomalies are counted, but only the first few of each kind are kept', () => {
  const h = new HistoryScript()
  for (let offset = 0; offset < 100; offset += 1) h.poll('c', [`x:${offset}@${offset}`])
  const verdict = examine(h.history, { reportedMax: 3 })
  assert.equal(verdict.errors.length, 3)
  assert.equal(verdict.errorCounts.get('unwritten-read'), 100)
})
