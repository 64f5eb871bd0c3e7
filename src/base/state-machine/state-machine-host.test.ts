import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NEVER } from '../units.ts'
import { type HostedStateMachine, type StandbySlicing, StateMachineHost } from './state-machine-host.ts'

type Command = { readonly add: number } | { readonly read: true } | { readonly park: true } | { readonly releaseParked: true }
type Reply = number | 'refused' | 'late'

/** Sums numbers, and replies with the sum after the command. Setting `alarm` makes it due once at that time. */
class Sum implements HostedStateMachine<Command, number, Reply> {
  sum = 0
  next = 0
  alarm = NEVER
  private readonly parked: number[] = []

  expectOffset(next: number): void {
    this.next = next
  }
  decide(_now: number, ticket: number, command: Command) {
    if ('add' in command) return { records: [command.add], replies: [{ to: ticket, reply: this.sum + command.add }] }
    if ('park' in command) {
      this.parked.push(ticket)
      return { records: [], replies: [] }
    }
    if ('read' in command) return { records: [], replies: [{ to: ticket, reply: this.sum }] }
    const replies = [...this.parked.splice(0), ticket].map((to) => ({ to, reply: this.sum }))
    return { records: [], replies }
  }
  replay(record: number): void {
    this.sum += record
    this.alarm = NEVER
  }
  wakeAt(): number {
    return this.alarm
  }
  wake(now: number) {
    assert.ok(now >= this.alarm)
    return { records: [100], replies: [] }
  }
}

function setUp(options: { readonly commitTimeoutMs?: number } = {}) {
  const stateMachines: Sum[] = []
  const host = new StateMachineHost<Command, number, Reply>({
    create: () => {
      const stateMachine = new Sum()
      stateMachines.push(stateMachine)
      return stateMachine
    },
    refuse: () => 'refused',
    ...(options.commitTimeoutMs === undefined ? {} : { commitTimeout: { afterMs: options.commitTimeoutMs, respond: () => 'late' } }),
  })
  const log: number[] = []
  let isLeader = true
  const end = {
    nextOffset: () => log.length,
    append: (records: readonly number[]) => (isLeader ? log.push(...records) - 1 : null),
  }
  const replies: Reply[] = []
  const submit = (command: Command): void => host.submit(0, command, (reply) => replies.push(reply))
  return { host, log, end, replies, submit, stateMachines, current: () => host.stateMachine as Sum, depose: () => (isLeader = false) }
}

test('a standby refuses commands and replays what is committed', () => {
  const { host, submit, replies, current } = setUp()
  submit({ read: true })
  assert.deepEqual(replies, ['refused'])
  host.onCommitted(0, 1, () => [3, 4])
  assert.equal(current().sum, 7)
  assert.equal(host.appliedOffset, 2)
  assert.equal(host.wakeAt(), NEVER)
})

test('only the command that wrote a rejected batch gets the rejection', () => {
  const { host, end, submit, replies } = setUp()
  host.lead(end)
  submit({ add: 5 })
  submit({ read: true })
  submit({ add: 1 })
  assert.equal(host.resign({ endOffset: 1, respond: () => -1 }).mustReload, true)
  assert.deepEqual(replies, [-1, 'refused', 'refused'])
})

test('a response is sent only after its records are committed', () => {
  const { host, end, submit, replies, current } = setUp()
  host.lead(end)
  submit({ add: 5 })
  assert.equal(current().sum, 5, 'replayed at once')
  assert.deepEqual(replies, [])
  host.onCommitted(0, 0, () => assert.fail('it has been replayed'))
  assert.deepEqual(replies, [5])
})

test('a read waits until the state it saw is committed', () => {
  const { host, end, submit, replies } = setUp()
  host.lead(end)
  submit({ read: true })
  assert.deepEqual(replies, [0], 'nothing to wait for')
  submit({ add: 1 })
  submit({ add: 2 })
  submit({ read: true })
  host.onCommitted(0, 0, () => [])
  assert.deepEqual(replies, [0, 1])
  host.onCommitted(1, 1, () => [])
  assert.deepEqual(replies, [0, 1, 3, 3])
})

test('a decision can respond to no command or to several', () => {
  const { host, end, submit, replies } = setUp()
  host.lead(end)
  submit({ park: true })
  submit({ park: true })
  assert.equal(host.waiting, 2)
  submit({ releaseParked: true })
  assert.deepEqual(replies, [0, 0, 0])
  assert.equal(host.waiting, 0)
})

test('resigning with uncommitted records resets the state machine and refuses all pending commands', () => {
  const { host, end, submit, replies, current, stateMachines } = setUp()
  host.onCommitted(0, 0, () => [10])
  host.lead({ ...end, nextOffset: () => 1, append: (records) => records.length })
  submit({ add: 5 })
  submit({ park: true })
  assert.equal(host.resign().mustReload, true)
  assert.deepEqual(replies, ['refused', 'refused'])
  assert.equal(stateMachines.length, 2)
  host.onSnapshot(0, [])
  host.onCommitted(0, 0, () => [10])
  host.onCommitted(1, 1, () => [7])
  assert.equal(current().sum, 17, 'another leader wrote 7 where this one had written 5')
})

test('resigning with everything committed keeps the state machine', () => {
  const { host, end, submit, current, stateMachines } = setUp()
  host.lead(end)
  submit({ add: 5 })
  host.onCommitted(0, 0, () => [])
  assert.equal(host.resign().mustReload, false)
  assert.equal(stateMachines.length, 1)
  host.onCommitted(1, 1, () => [2])
  assert.equal(current().sum, 7)
})

test('nothing is replayed when the append fails', () => {
  const { host, end, submit, replies, current, depose } = setUp()
  host.lead(end)
  depose()
  submit({ add: 5 })
  assert.equal(current().sum, 0)
  assert.deepEqual(replies, ['refused'])
  assert.equal(host.resign().mustReload, false)
})

test('nothing is replayed when the records cannot be written', () => {
  const { host, end, submit, current } = setUp()
  host.lead({
    ...end,
    append: () => {
      throw new RangeError('cannot encode')
    },
  })
  assert.throws(() => submit({ add: 5 }), RangeError)
  assert.equal(current().sum, 0)
})

test('a control batch takes an offset but changes no state', () => {
  const { host, end, submit, replies, log } = setUp()
  log.push(0)
  host.lead(end)
  submit({ add: 5 })
  host.onCommitted(0, 0, () => assert.fail('below what was replayed'))
  assert.deepEqual(replies, [])
  host.onCommitted(1, 1, () => assert.fail('it has been replayed'))
  assert.deepEqual(replies, [5])
})

test('a new leader applies its log tail immediately, but responds only once the tail is committed', () => {
  const { host, end, submit, replies, current, log } = setUp()
  log.push(3, 4)
  host.onTail(0, 1, [3, 4])
  host.commitTo(1)
  host.lead(end)
  assert.equal(current().sum, 7)
  submit({ read: true })
  assert.deepEqual(replies, [], 'the second record may yet be lost with this leader')
  host.commitTo(2)
  assert.deepEqual(replies, [7])
  assert.throws(() => host.onTail(2, 2, [5]), /the active node/)
})

test('resigning before the loaded tail is committed resets the state machine', () => {
  const { host, end, log } = setUp()
  log.push(3)
  host.onTail(0, 0, [3])
  host.lead(end)
  assert.equal(host.resign().mustReload, true)
})

test('a command times out if its records commit too slowly, without delaying later responses', () => {
  const { host, end, submit, replies } = setUp({ commitTimeoutMs: 10 })
  host.lead(end)
  submit({ add: 1 })
  host.submit(5, { read: true }, (reply) => replies.push(reply))
  assert.equal(host.wakeAt(), 10)
  host.wake(9)
  assert.deepEqual(replies, [])
  host.expireCommands(10)
  assert.deepEqual(replies, ['late'])
  assert.equal(host.wakeAt(), 15)
  host.commitTo(1)
  assert.deepEqual(replies, ['late', 1], 'the command that timed out was still applied')
  assert.equal(host.waiting, 0)
})

test('the commit timeout does not apply to a parked command', () => {
  const { host, end, submit, replies } = setUp({ commitTimeoutMs: 10 })
  host.lead(end)
  submit({ park: true })
  host.wake(1000)
  assert.deepEqual(replies, [])
})

test('the state machine is woken at its deadline', () => {
  const { host, end, current, log } = setUp()
  host.lead(end)
  current().alarm = 50
  assert.equal(host.wakeAt(), 50)
  host.wake(49)
  assert.equal(log.length, 0)
  host.wake(50)
  assert.deepEqual(log, [100])
  assert.equal(host.wakeAt(), NEVER)
})

test('a response callback can submit the next command', () => {
  const { host, end } = setUp()
  const replies: Reply[] = []
  host.lead(end)
  host.submit(0, { add: 1 }, (reply) => {
    replies.push(reply)
    host.submit(0, { add: 2 }, (next) => replies.push(next))
  })
  host.onCommitted(0, 0, () => [])
  assert.deepEqual(replies, [1])
  host.onCommitted(1, 1, () => [])
  assert.deepEqual(replies, [1, 3])
})

test('a snapshot replaces the replayed state', () => {
  const { host, current } = setUp()
  host.onCommitted(0, 0, () => [1])
  host.onSnapshot(10, [20, 30])
  assert.equal(current().sum, 50)
  assert.equal(host.appliedOffset, 10)
  host.onCommitted(10, 10, () => [1])
  assert.equal(current().sum, 51)
})

/** A host whose commands write several records, processed two per slice. `prepared` collects the records passed to `prepare`. */
function setUpLong() {
  class Sums extends Sum {
    override decide(now: number, ticket: number, command: Command) {
      if (!('add' in command) || command.add < 10) return super.decide(now, ticket, command)
      const records = Array.from({ length: command.add / 10 }, () => 10)
      return { records, replies: [{ to: ticket, reply: this.sum + command.add }] }
    }
  }
  const host = new StateMachineHost<Command, number, Reply>({ create: () => new Sums(), refuse: () => 'refused', recordsPerSlice: 2 })
  const log: number[] = []
  const prepared: number[] = []
  const end = {
    nextOffset: () => log.length,
    prepare: (records: readonly number[]) => void prepared.push(...records),
    append: (records: readonly number[]) => log.push(...records) - 1,
  }
  const replies: Reply[] = []
  const submit = (command: Command): void => host.submit(0, command, (reply) => replies.push(reply))
  return { host, log, end, prepared, replies, submit, sum: () => (host.stateMachine as Sum).sum }
}

test('a large decision takes several slices, is appended atomically, and delays later commands', () => {
  const { host, log, end, prepared, replies, submit, sum } = setUpLong()
  host.lead(end)
  submit({ add: 50 })
  submit({ add: 1 })
  submit({ read: true })
  assert.deepEqual([prepared.length, log.length, sum()], [0, 0, 0])
  host.wake(0)
  assert.deepEqual([prepared.length, log.length, sum()], [2, 0, 0])
  assert.equal(host.wakeAt(), 0, 'due at once')
  let slices = 0
  for (; host.wakeAt() === 0; slices += 1) {
    host.wake(0)
    assert.ok(log.length === 0 || log.length >= 5, 'the append is atomic')
  }
  assert.ok(slices >= 5, `${slices} slices`)
  assert.deepEqual(log, [10, 10, 10, 10, 10, 1])
  assert.equal(sum(), 51)
  assert.equal(host.appliedOffset, 6)
  assert.deepEqual(replies, [])
  host.onCommitted(0, 5, () => assert.fail('it has been replayed'))
  assert.deepEqual(replies, [50, 51, 51])
})

test('a large decision that commits during replay gets its response after the replay', () => {
  const { host, log, end, replies, submit, sum } = setUpLong()
  host.lead(end)
  submit({ add: 50 })
  while (log.length === 0) host.wake(0)
  host.onCommitted(0, 4, () => assert.fail('it is being replayed'))
  assert.deepEqual(replies, [])
  while (host.wakeAt() === 0) host.wake(0)
  assert.deepEqual([replies, sum(), host.appliedOffset], [[50], 50, 5])
})

test('resigning before a large decision is appended drops it; resigning afterwards resets the state machine', () => {
  for (const appended of [false, true]) {
    const { host, log, end, replies, submit, sum } = setUpLong()
    host.lead(end)
    submit({ add: 50 })
    submit({ add: 1 })
    while (appended && log.length === 0) host.wake(0)
    assert.equal(host.resign().mustReload, appended)
    assert.deepEqual(replies, ['refused', 'refused'])
    assert.deepEqual([log.length, sum(), host.appliedOffset, host.wakeAt()], [appended ? 5 : 0, 0, 0, NEVER])
  }
})

test('a standby replays a large batch in slices, in order, and finishes before it becomes leader', () => {
  const { host, log, end, sum } = setUpLong()
  host.onCommitted(0, 4, () => [1, 2, 3, 4, 5])
  host.onCommitted(5, 5, () => [6])
  assert.deepEqual([sum(), host.appliedOffset], [3, 0])
  host.wake(0)
  assert.equal(sum(), 10)
  log.push(1, 2, 3, 4, 5, 6)
  host.lead(end)
  assert.deepEqual([sum(), host.appliedOffset, host.committedOffset], [21, 6, 6])
})

test('a standby pauses once during a large batch, unless the next batch is waiting', () => {
  const standby: StandbySlicing = { recordsPerSlice: 2, pauseMs: 20 }
  const host = new StateMachineHost<Command, number, Reply>({
    create: () => new Sum(),
    refuse: () => 'refused',
    recordsPerSlice: 100,
    standby,
  })
  const after = (now: number): readonly number[] => {
    while (host.wakeAt() <= now) host.wake(now)
    return [(host.stateMachine as Sum).sum, host.wakeAt()]
  }
  host.onCommitted(0, 4, () => [1, 1, 1, 1, 1])
  assert.deepEqual(after(100), [2, 120])
  assert.deepEqual(after(120), [5, NEVER])
  host.onCommitted(5, 9, () => [1, 1, 1, 1, 1])
  assert.deepEqual(after(200), [7, 220])
  host.onCommitted(10, 10, () => [1])
  assert.deepEqual(after(201), [11, NEVER])
})

test("a snapshot cancels a standby's sliced replay", () => {
  const { host, sum } = setUpLong()
  host.onCommitted(0, 4, () => [1, 2, 3, 4, 5])
  host.onCommitted(5, 5, () => [6])
  host.onSnapshot(20, [100])
  assert.deepEqual([sum(), host.appliedOffset, host.wakeAt()], [100, 20, NEVER])
})
