import assert from 'node:assert/strict'
import test from 'node:test'
import type { GroupLogRecord } from '../../coordinators/groups/records/group-record.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { GroupEventLog, groupLinesPerWindowMax, groupLineWindowMs } from './group-event-log.ts'

function setUp() {
  const clock = new ManualClock()
  const lines: string[] = []
  return { clock, lines, eventLog: new GroupEventLog({ clock, log: { write: (_level, _event, message) => void lines.push(message) } }) }
}

test('a conversion is not reported as a deletion', () => {
  const { eventLog, lines } = setUp()
  const tombstone: GroupLogRecord = { type: 'groupMetadata', key: { group: 'g\n' }, value: null }
  eventLog.onAppended([tombstone, { type: 'consumerGroupMetadata', key: { groupId: 'g\n' }, value: { epoch: 3, metadataHash: 0 } }])
  eventLog.onAppended([tombstone])
  assert.deepEqual(lines, [
    'Converted group "g\\n" to the other group protocol',
    'Bumped group epoch of "g\\n" to 3',
    'Deleted group "g\\n"',
  ])
})

test('lines beyond the rate limit are counted', async () => {
  const { clock, eventLog, lines } = setUp()
  const expire = (): void => eventLog.onEvent({ kind: 'memberRemoved', groupId: 'g', memberId: 'm', reason: 'session' })
  for (let count = 0; count < groupLinesPerWindowMax + 7; count += 1) expire()
  await clock.advance(groupLineWindowMs)
  expire()
  assert.deepEqual(lines.slice(groupLinesPerWindowMax), [
    'Suppressed 7 more lines about groups',
    'Member "m" in group "g" has failed, removing it from the group: its session expired',
  ])
})
