import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NEVER } from '../units.ts'
import { type HostedStateMachine, StateMachineHost } from './state-machine-host.ts'

type Reply = number | 'refused' | 'failed'

/** Writes two records for each command and responds with the new sum. */
function newSum(): HostedStateMachine<number, number, Reply> {
  let sum = 0
  return {
    expectOffset: () => {},
    decide: (_now, ticket, add) => ({ records: [add, 0], replies: [{ to: ticket, reply: sum + add }] }),
    replay: (record) => void (sum += record),
    wakeAt: () => NEVER,
    wake: () => ({ records: [], replies: [] }),
  }
}

for (const [step, recordsPerSlice] of [
  ['append', Infinity],
  ['append', 1],
  ['prepare', 1],
] as const) {
  test(`a command whose ${step} throws fails alone (${recordsPerSlice === 1 ? 'in slices' : 'at once'})`, () => {
    const host = new StateMachineHost<number, number, Reply>({
      create: () => newSum(),
      refuse: () => 'refused',
      onCommandError: () => 'failed',
      recordsPerSlice: recordsPerSlice,
    })
    let failures = 1
    let nextOffset = 0
    const failOnce = (at: typeof step): void => {
      if (at === step && failures-- > 0) throw new RangeError('cannot encode')
    }
    host.lead({
      nextOffset: () => nextOffset,
      prepare: () => failOnce('prepare'),
      append: (records) => {
        failOnce('append')
        nextOffset += records.length
        return nextOffset - 1
      },
    })
    const replies: Reply[] = []
    for (const add of [5, 7]) host.submit(0, add, (reply) => replies.push(reply))
    host.finishSlices()
    host.commitTo(nextOffset)
    assert.deepEqual(replies, ['failed', 7])
    assert.equal(host.waiting, 0)
  })
}
