import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type AnomalyKind, anomalyRules } from './anomaly.ts'
import { describeAnomaly } from './describe.ts'
import type { CheckerOptions } from './checker-options.ts'
import { examine } from './checker.ts'
import { HistoryScript } from './script.ts'

/** A history with one defect. The checker must report exactly this kind of anomaly, `times` times. */
interface KnownBad {
  readonly name: string
  readonly kind: AnomalyKind
  readonly times?: number
  readonly options?: CheckerOptions
  readonly write: (h: HistoryScript) => unknown
}

const copies = [{ name: 'in to out', inputs: ['in'], outputs: ['out'] }]

const knownBad: readonly KnownBad[] = [
  // H-1
  {
    name: 'two sends are acknowledged at one offset, and both are read there',
    kind: 'inconsistent-offsets',
    write: (h) => h.send('p', ['x:a@0']).send('q', ['x:b@0']).poll('c', ['x:a@0']).poll('d', ['x:b@0']),
  },
  {
    name: 'two sends are acknowledged at one offset, and neither is read',
    kind: 'inconsistent-offsets',
    write: (h) => h.send('p', ['x:a@537']).send('q', ['x:b@537']),
  },
  {
    name: 'two consumers receive different records at one offset',
    kind: 'inconsistent-offsets',
    write: (h) => h.send('p', ['x:a', 'x:b'], 'info').poll('c', ['x:a@4']).poll('d', ['x:b@4']),
  },
  {
    name: 'a partly read transaction of unknown outcome shares an offset with another send',
    kind: 'inconsistent-offsets',
    write: (h) => h.txn('p', ['x:a@0', 'y:a'], [], 'info').send('q', ['x:b@0']).poll('c', ['y:a@5']),
  },
  // H-2
  {
    name: 'a record was acknowledged at one offset and is read at another',
    kind: 'duplicate',
    write: (h) => h.send('p', ['x:a@1']).send('q', ['x:b'], 'info').poll('c', ['x:b@2', 'x:a@3']).poll('d', ['x:a@1', 'x:b@2']),
  },
  {
    name: 'a record is read twice, at two offsets',
    kind: 'duplicate',
    write: (h) => h.send('p', ['x:a'], 'info').poll('c', ['x:a@0', 'x:a@1']),
  },
  {
    name: 'a record that was sent twice appears three times',
    kind: 'duplicate',
    write: (h) => h.send('p', ['x:a'], 'info').send('p', ['x:a']).poll('c', ['x:a@0', 'x:a@1', 'x:a@2']),
  },
  {
    name: 'an aborted transaction polls a record again at another offset',
    kind: 'duplicate',
    write: (h) => h.send('p', ['x:a@1']).poll('c', ['x:a@1']).txn('d', [], ['x:a@11'], 'fail'),
  },
  // H-3
  {
    name: 'all consumers skip an acknowledged record',
    kind: 'lost-write',
    write: (h) => h.send('p', ['x:a@0']).send('p', ['x:b@1']).poll('c', ['x:b@1']),
  },
  {
    name: 'two records are never read, although a later record of unknown outcome is',
    kind: 'lost-write',
    times: 2,
    write: (h) => h.send('p', ['x:a@0']).send('p', ['x:b@1', 'x:d@3']).send('q', ['x:c'], 'info').poll('c', ['x:c@2']),
  },
  {
    name: 'one record of a transaction of unknown outcome is read, and the other is lost',
    kind: 'lost-write',
    write: (h) => h.txn('p', ['x:a', 'y:b@0'], [], 'info').send('q', ['y:c'], 'info').poll('c', ['x:a@0']).poll('d', ['y:c@1']),
  },
  // H-4
  {
    name: 'the last acknowledged record is missing at the end',
    kind: 'unseen',
    write: (h) => h.send('p', ['x:a@0']).send('p', ['x:b@1']).drain('d', ['x'], ['x:a@0']),
  },
  {
    name: 'a record that was acknowledged with acks=1 is missing at the end',
    kind: 'unseen',
    write: (h) => h.client('p', { acks: '1' }).send('p', ['x:a@0']).send('p', ['x:b@1']).drain('d', ['x'], ['x:a@0']),
  },
  {
    name: 'a record that was read earlier is missing at the end',
    kind: 'unseen',
    write: (h) => h.send('p', ['x:a@0', 'x:b@1']).poll('c', ['x:a@0', 'x:b@1']).drain('d', ['x'], ['x:a@0']),
  },
  {
    name: 'a record that was acknowledged without an offset is missing at the end',
    kind: 'unseen',
    write: (h) => h.send('p', ['x:a']).send('p', ['x:b@1']).drain('d', ['x'], ['x:b@1']),
  },
  // H-5
  {
    name: 'a record of a failed send is read',
    kind: 'aborted-read',
    write: (h) => h.send('p', ['x:a', 'y:b'], 'fail').poll('c', ['x:a@0']),
  },
  {
    name: 'a read_committed consumer reads a record of an aborted transaction',
    kind: 'aborted-read',
    write: (h) => h.txn('p', ['x:a@0'], [], 'fail').send('q', ['x:b@2']).poll('c', ['x:a@0', 'x:b@2']),
  },
  {
    name: 'a read_uncommitted consumer reads a record whose send failed',
    kind: 'aborted-read',
    write: (h) => h.client('c', { isolation: 'read_uncommitted' }).send('p', ['x:a'], 'fail').poll('c', ['x:a@0']),
  },
  {
    name: 'a record is read that was never sent',
    kind: 'unwritten-read',
    write: (h) => h.send('p', ['x:a@0']).poll('c', ['x:a@0', 'x:z@1']),
  },
  {
    name: 'a record is read from the wrong partition',
    kind: 'unwritten-read',
    write: (h) => h.send('p', ['x:a@0']).poll('c', ['x:a@0']).poll('d', ['y:a@0']),
  },
  // H-6
  { name: 'a transaction polls its own write', kind: 'precommitted-read', write: (h) => h.txn('p', ['x:a@0'], ['x:a@0']) },
  {
    name: 'a transaction of unknown outcome polls its own write after other records',
    kind: 'precommitted-read',
    write: (h) => h.client('q', { isolation: 'read_uncommitted' }).send('o', ['x:z@0']).txn('p', ['x:a@1'], ['x:z@0', 'x:a@1'], 'info'),
  },
  // H-7
  {
    name: 'one poll skips a record that another consumer received',
    kind: 'int-poll-skip',
    write: (h) => h.send('p', ['x:a', 'x:b', 'x:d'], 'info').poll('c', ['x:a@1', 'x:d@4']).poll('d', ['x:b@2']),
  },
  {
    name: 'a subscribed consumer skips a record within one transaction',
    kind: 'int-poll-skip',
    write: (h) =>
      h
        .send('p', ['x:a@0', 'x:b@1', 'x:c@2'])
        .op('c', { f: 'subscribe', keys: ['x'] })
        .txn('c', [], ['x:a@0', 'x:c@2'])
        .poll('d', ['x:b@1']),
  },
  {
    name: 'one poll goes back',
    kind: 'int-nonmonotonic-poll',
    write: (h) => h.send('p', ['x:a', 'x:c'], 'info').poll('c', ['x:c@3', 'x:a@1']),
  },
  {
    name: 'a transaction receives a record twice',
    kind: 'int-nonmonotonic-poll',
    write: (h) => h.send('p', ['x:b@2', 'x:c@3']).txn('c', [], ['x:b@2', 'x:c@3', 'x:c@3'], 'fail'),
  },
  // H-8
  {
    name: 'two records of one send are stored in reverse order',
    kind: 'int-nonmonotonic-send',
    write: (h) => h.send('p', ['x:c@3', 'x:a@1']),
  },
  {
    name: 'two records of a transaction of unknown outcome are read in reverse order',
    kind: 'int-nonmonotonic-send',
    write: (h) => h.txn('p', ['y:d', 'y:b'], [], 'info').send('q', ['y:c'], 'info').poll('c', ['y:b@2', 'y:c@3', 'y:d@4']),
  },
  // H-9
  {
    name: 'a process skips a record between two polls',
    kind: 'poll-skip',
    times: 2,
    write: (h) =>
      h
        .send('q', ['x:a', 'x:b', 'x:c', 'x:d', 'x:g'], 'info')
        .poll('c', ['x:a@1', 'x:b@2'])
        .poll('d', ['x:c@3'])
        .poll('c', ['x:d@4'])
        .send('p', ['x:f@6'])
        .poll('c', ['x:g@7'])
        .client('e', { startsAt: 'latest' })
        .poll('e', ['x:f@6']),
  },
  {
    name: 'a process does not rewind after an aborted transaction',
    kind: 'poll-skip',
    times: 2,
    write: (h) =>
      h
        .send('p', ['x:0@0', 'x:1@1', 'x:2@2', 'x:3@3', 'x:4@4', 'x:5@5'])
        .txn('c', [], ['x:0@0'])
        .txn('c', [], ['x:1@1', 'x:2@2'], 'fail')
        .txn('c', [], ['x:3@3', 'x:4@4'], 'info')
        .txn('c', [], ['x:5@5']),
  },
  {
    name: 'a poll after a seek starts beyond the requested offset',
    kind: 'poll-skip',
    write: (h) =>
      h
        .send('p', ['x:a@0', 'x:b@1', 'x:c@2'])
        .poll('d', ['x:a@0', 'x:b@1', 'x:c@2'])
        .op('c', { f: 'seek', positions: [{ key: 'x', offset: 1 }] })
        .poll('c', ['x:c@2']),
  },
  {
    name: 'a process receives the same records again',
    kind: 'nonmonotonic-poll',
    write: (h) => h.send('p', ['x:a', 'x:b', 'x:c', 'x:d']).poll('c', ['x:a@1', 'x:b@2', 'x:c@3']).poll('c', ['x:b@2', 'x:c@3', 'x:d@4']),
  },
  {
    name: 'a process that reports rebalances receives a record again, although it kept the partition',
    kind: 'nonmonotonic-poll',
    write: (h) =>
      h
        .client('c', { reportsRebalances: true })
        .send('p', ['x:a@0'])
        .op('c', { f: 'subscribe', keys: ['x', 'y'] })
        .op('c', { f: 'rebalance', keys: ['x', 'y'] })
        .poll('c', ['x:a@0'])
        .op('c', { f: 'rebalance', keys: ['y'] })
        .poll('c', ['x:a@0']),
  },
  // H-10
  {
    name: 'a later send is stored before an earlier one',
    kind: 'nonmonotonic-send',
    write: (h) => h.send('p', ['x:c@3', 'x:d@4']).send('p', ['x:a@1', 'x:b@2']),
  },
  {
    name: 'a later send of unknown outcome is read before an earlier one that was acknowledged',
    kind: 'nonmonotonic-send',
    write: (h) => h.send('p', ['x:d@4']).send('p', ['x:a'], 'info').poll('c', ['x:a@1', 'x:d@4']),
  },
  // H-11
  {
    name: "two transactions read each other's writes",
    kind: 'G1c',
    write: (h) => h.txn('p', ['x:a@0'], ['y:b@0']).txn('q', ['y:b@0'], ['x:a@0']),
  },
  {
    name: "three transactions, one of unknown outcome, read each other's writes in a cycle",
    kind: 'G1c',
    write: (h) => h.txn('p', ['x:a@0'], ['y:b@0']).txn('q', ['y:b@0'], ['z:c@0'], 'info').txn('r', ['z:c@0'], ['x:a@0']),
  },
  // H-12
  {
    name: 'only part of a committed transaction is present',
    kind: 'torn-transaction',
    write: (h) => h.txn('p', ['x:a@0', 'y:b@0']).drain('d', ['x', 'y'], ['x:a@0']),
  },
  {
    name: 'only part of a transaction of unknown outcome is present',
    kind: 'torn-transaction',
    write: (h) =>
      h.txn('p', ['x:a', 'y:b', 'z:c'], [], 'info').send('q', ['y:e@0']).drain('d', ['x', 'y', 'z'], ['x:a@0', 'y:e@0', 'z:c@0']),
  },
  // H-13
  {
    name: 'a consumer receives nothing for too long',
    kind: 'realtime-lag',
    times: 2,
    options: { realtimeLagMsMax: 5 },
    write: (h) => {
      h.send('p', ['x:a@0']).op('c', { f: 'assign', keys: ['x'] })
      h.poll('c', []).poll('c', []).poll('c', []).poll('c', []).poll('c', [])
      return h.poll('c', ['x:a@0'])
    },
  },
  {
    name: 'a consumer lags behind another consumer for too long',
    kind: 'realtime-lag',
    options: { realtimeLagMsMax: 4, realtimeLagFrom: 6 },
    write: (h) => {
      h.send('p', ['x:a', 'x:b'], 'info')
      h.op('c', { f: 'assign', keys: ['x'] }).poll('d', ['x:a@0', 'x:b@1'])
      return h.poll('c', ['x:a@0']).poll('c', []).poll('c', []).poll('c', ['x:b@1'])
    },
  },
  // H-14
  {
    name: 'a copy writes an input twice',
    kind: 'consume-once',
    options: { copies },
    write: (h) =>
      h
        .send('p', ['in:a@0'])
        .txn('c', ['out:a'], ['in:a@0'], 'info')
        .op('c', { f: 'crash' })
        .txn('c', ['out:a'], ['in:a@0'])
        .poll('d', ['out:a@0', 'out:a@2']),
  },
  {
    name: 'a copy omits an input',
    kind: 'consume-once',
    options: { copies },
    write: (h) =>
      h
        .send('p', ['in:a@0', 'in:b@1'])
        .txn('c', ['out:b@0'], ['in:a@0', 'in:b@1'])
        .drain('d', ['in', 'out'], ['in:a@0', 'in:b@1', 'out:b@0']),
  },
  {
    name: 'a copy writes a value that is not in its input',
    kind: 'consume-once',
    options: { copies },
    write: (h) => h.send('p', ['in:a@0']).txn('c', ['out:a@0', 'out:z@1'], ['in:a@0']),
  },
  {
    name: 'a copy of one partition swaps two records',
    kind: 'copy-order',
    options: { copies },
    write: (h) => h.send('p', ['in:a@0', 'in:b@1']).txn('c', ['out:b@0'], ['in:a@0', 'in:b@1']).txn('e', ['out:a@2'], []),
  },
  {
    name: 'a copy of one partition reorders records across two transactions',
    kind: 'copy-order',
    options: { copies },
    write: (h) =>
      h
        .send('p', ['in:a@0', 'in:b@1', 'in:c@2'])
        .txn('c', ['out:a@0', 'out:c@1'], ['in:a@0', 'in:b@1', 'in:c@2'])
        .txn('e', ['out:b@3'])
        .drain('d', ['in', 'out'], ['in:a@0', 'in:b@1', 'in:c@2', 'out:a@0', 'out:c@1', 'out:b@3']),
  },
  // H-15
  {
    name: "an audit's sum is too low",
    kind: 'money',
    write: (h) => h.op('a', { f: 'audit', total: 100 }, { balances: [{ key: 'x', amount: 60 }, { key: 'y', amount: 30 }] }), // prettier-ignore
  },
  {
    name: "one audit's sum is too high, and another's is correct",
    kind: 'money',
    write: (h) =>
      h
        .op('a', { f: 'audit', total: 10 }, { balances: [{ key: 'x', amount: 10 }] })
        .op('a', { f: 'audit', total: 10 }, { balances: [{ key: 'x', amount: 11 }] }),
  },
  // H-16
  {
    name: 'the latest offset is below a polled record',
    kind: 'list-offsets',
    write: (h) => h.send('p', ['x:a@0', 'x:b@1']).poll('c', ['x:a@0', 'x:b@1']).list('c', 'x', 1),
  },
  {
    name: 'the latest offset is below an acknowledged record, under read_uncommitted',
    kind: 'list-offsets',
    write: (h) => h.client('p', { isolation: 'read_uncommitted' }).send('p', ['x:a@7']).list('p', 'x', 7),
  },
  { name: 'the latest offset decreases', kind: 'list-offsets', write: (h) => h.send('p', ['x:a@0']).list('c', 'x', 9).list('c', 'x', 8) },
  // Groups
  {
    name: 'two members commit for a partition in one generation',
    kind: 'commit-owner',
    write: (h) => h.commit('c', 'x', 1, 4).commit('d', 'x', 2, 4),
  },
  {
    name: 'two members commit for a partition in one generation, after a commit in an earlier generation',
    kind: 'commit-owner',
    write: (h) => h.commit('c', 'x', 1, 1).commit('d', 'x', 2, 2).commit('c', 'x', 3, 2),
  },
  { name: 'a committed offset is lost', kind: 'commit-register', write: (h) => h.commit('c', 'x', 5).committed('d', 'x', -1) },
  {
    name: 'an older committed offset reappears',
    kind: 'commit-register',
    write: (h) => h.commit('c', 'x', 5).commit('c', 'x', 9).committed('d', 'x', 9).committed('d', 'x', 5),
  },
  {
    name: 'an offset is fetched whose commit failed',
    kind: 'commit-register',
    write: (h) => h.commit('c', 'x', 5, 1, 'fail').committed('d', 'x', 5),
  },
  {
    name: 'a group commits past a record that only non-members received',
    kind: 'group-skip',
    write: (h) =>
      h
        .client('c', { group: 'g' })
        .op('c', { f: 'subscribe', keys: ['x'] })
        .send('p', ['x:a@0', 'x:b@1'])
        .poll('d', ['x:a@0', 'x:b@1'])
        .poll('c', ['x:b@1'])
        .commit('c', 'x', 2),
  },
  {
    name: 'the second member of a group starts beyond the position where the first stopped',
    kind: 'group-skip',
    write: (h) =>
      h
        .client('c', { group: 'g' })
        .client('d', { group: 'g' })
        .send('p', ['x:a@0', 'x:b@1', 'x:c@2'])
        .poll('c', ['x:a@0'])
        .commit('c', 'x', 1, 1)
        .poll('d', ['x:c@2'])
        .commit('d', 'x', 3, 2)
        .poll('e', ['x:a@0', 'x:b@1', 'x:c@2']),
  },
]

for (const { name, kind, times = 1, options = {}, write } of knownBad) {
  test(`${anomalyRules[kind]} ${kind}: ${name}`, () => {
    const h = new HistoryScript()
    write(h)
    const { errors, errorCounts } = examine(h.history, options)
    assert.deepEqual([...errorCounts], [[kind, times]], errors.map(describeAnomaly).join('\n'))
    for (const error of errors) assert.match(describeAnomaly(error), new RegExp(`^${anomalyRules[kind]} ${kind}: .{10}`))
  })
}

test('every kind of anomaly has at least two test histories', () => {
  for (const kind of Object.keys(anomalyRules)) assert.ok(knownBad.filter((bad) => bad.kind === kind).length >= 2, kind)
})
