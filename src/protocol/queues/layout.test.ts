import assert from 'node:assert/strict'
import { test } from 'node:test'
import { companionTopics, parseCompanionGroup, queueLayout, type UnknownSetting, unknownSetting } from './layout.ts'
import { successorTopics } from './moves.ts'

const layoutOf = (name: string, dead: string | null | UnknownSetting, hasTimers: boolean | UnknownSetting) =>
  queueLayout(name, { deadLetterTopicOf: () => dead, isTimerTopic: () => hasTimers })

test('a queue has three topics and four groups', () => {
  assert.deepEqual(layoutOf('q', 'dlq.q', true), {
    queueTopic: 'q',
    deadLetterTopic: 'dlq.q',
    timerTopic: 'q.timers',
    unknownParts: [],
    groups: { workers: ['q'], movers: ['q:timers'], retry: ['q:retry', 'q:retried'] },
  })
})

test('an unknown timer topic is copied, but is not named as a part', () => {
  const [hidden, absent] = [layoutOf('q', unknownSetting, unknownSetting), layoutOf('q', null, false)]
  assert.deepEqual(hidden, { ...absent, unknownParts: ['deadLetterTopic', 'timerTopic'] })
  assert.deepEqual([companionTopics(hidden), companionTopics(absent)], [['q.timers'], []])
})

test('only the exact ids are the groups of movers and retries', () => {
  assert.deepEqual(parseCompanionGroup('q:timers'), { queue: 'q', role: 'movers' })
  for (const id of ['q:retry', 'q:retried']) assert.deepEqual(parseCompanionGroup(id), { queue: 'q', role: 'retry' })
  for (const id of ['q', 'q:other', ':timers', 'q:retry:2']) assert.equal(parseCompanionGroup(id), null)
})

test('the successors of a topic cover each of its roles', () => {
  const queues = [layoutOf('a', 'shared', true), layoutOf('b', 'shared', false), layoutOf('shared', 'last', false)]
  assert.deepEqual(successorTopics(queues, 'a'), ['shared', 'a.timers'])
  assert.deepEqual(successorTopics(queues, 'a.timers'), ['a', 'a.timers', 'shared'])
  assert.deepEqual(successorTopics(queues, 'shared'), ['a', 'shared', 'a.timers', 'b', 'last'])
  assert.deepEqual(successorTopics(queues, 'b.timers'), [])
})
