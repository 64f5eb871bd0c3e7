import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deadLetterKeys } from '../../config/dead-letter-configs.ts'
import { timersKey } from '../../protocol/queues/job-timers.ts'
import type { Manifest } from './manifest.ts'
import { planTimers } from './restore-timers.ts'

const groupByTopic = { q: 'q', 'q.timers': 'q:timers', 'dlq.q': 'q:retry' }

function planWith({ unreadable = '', excluded = '' }) {
  const parts = Object.entries(groupByTopic).filter(([topic]) => topic !== excluded)
  const manifest = {
    topics: parts.map(([name]) => ({
      name,
      configs: name === 'q.timers' ? { [timersKey]: '0' } : {},
      partitions: [{ logStartOffset: 0, objects: [], isUnreadable: name === unreadable }],
    })),
    excluded: [excluded],
    settings: { groups: [{ groupId: 'q', configs: { [deadLetterKeys.topicName]: 'dlq.q' } }] },
    groupOffsets: parts.map(([topic, group]) => ({ topic, group, partition: 0, offset: 5 })),
  } as unknown as Manifest
  const targets = manifest.topics.map((source) => ({ source, name: source.name }))
  const { offsets, warnings } = planTimers(manifest, targets)
  return { rewound: offsets.filter((it) => it.offset === 0).map((it) => it.group), warnings }
}

test('a restore rewinds the groups that wrote to an incomplete topic, but none for missing dead letters', () => {
  assert.deepEqual(planWith({ unreadable: 'q' }).rewound, ['q:timers'])
  assert.deepEqual(planWith({ unreadable: 'q.timers' }).rewound, ['q', 'q:timers'])
  assert.deepEqual(planWith({ unreadable: 'dlq.q' }), { rewound: [], warnings: [] })
  assert.deepEqual(planWith({ excluded: 'dlq.q' }), { rewound: [], warnings: [] })
})

test('a restore warns if the backup excluded a topic with the name of the timer topic', () => {
  assert.match(planWith({ excluded: 'q.timers' }).warnings.join(), /Queue q lacks the backup's delayed jobs/)
})
