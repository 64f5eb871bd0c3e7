import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ContainedErrors } from '../../base/containment.ts'
import { DiskError, type Log } from '../../base/ports.ts'
import { sleep } from '../../base/time-slices.ts'
import { NEVER } from '../../base/units.ts'
import type { HostedStateMachine } from '../../base/state-machine/state-machine-host.ts'
import type { ErrorName } from '../../protocol/errors.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { WakeQueue } from '../scheduling/wake-queue.ts'
import { CoordinatedPartition, type CoordinatorKind } from './coordinated-partition.ts'
import { batch, FakeReplica } from './fixture.test.ts'
import type { ReadableLog } from './log-loading.ts'
import { Standbys } from './standbys.ts'

type Command = 'begin' | 'read' | 'park' | { readonly add: number }
type Reply = number | ErrorName

/** Sums the numbers in its log. Writes 100 when `alarm` is due. */
class Sum implements HostedStateMachine<Command, number, Reply> {
  sum = 0
  begun = false
  alarm = NEVER

  get usedBytes(): number {
    return this.sum
  }
  expectOffset(): void {}
  decide(_now: number, ticket: number, command: Command) {
    if (command === 'park') return { records: [], replies: [] }
    if (command === 'begin') this.begun = true
    const records = typeof command === 'object' ? [command.add] : []
    return { records, replies: [{ to: ticket, reply: this.sum + (records[0] ?? 0) }] }
  }
  replay(record: number): void {
    this.sum += record
    this.alarm = NEVER
  }
  wakeAt(): number {
    return this.alarm
  }
  wake() {
    return { records: [100], replies: [] }
  }
}

function setUp(logBytesMin = 0) {
  const clock = new ManualClock()
  const replica = new FakeReplica()
  const lines: string[] = []
  const lease = { until: NEVER }
  const limits = { batchBytes: 1_000 }
  const stateMachines: Sum[] = []
  const log: Log = { write: (_level, event) => void lines.push(event) }
  const kind: CoordinatorKind<Command, number, Reply> = {
    names: { state: 'sums', entities: 'sums' },
    create: () => {
      const stateMachine = new Sum()
      stateMachines.push(stateMachine)
      return stateMachine
    },
    takeStandby: () => standbys.take(replica),
    records: (_header: BatchHeader, bytes: Buffer, at: number) =>
      decodeRecords(bytes, at).map(({ value }) => {
        const number = Number(value?.toString())
        if (Number.isNaN(number)) throw new RangeError('not a number')
        return number
      }),
    batch,
    batchBytesMax: () => limits.batchBytes,
    refuse: (_command, error) => error,
    isRead: (command) => command === 'read' || command === 'begin',
    activate: 'begin',
    postpone: () => 'read',
  }
  const standbys = new Standbys<Command, number, Reply>({
    ...kind,
    ports: { clock, log, containedErrors: new ContainedErrors(log) },
    logBytesMin,
    create: () => new Sum(),
    bytesMax: () => 100,
  })
  const wakeQueue = new WakeQueue(clock)
  const partition = new CoordinatedPartition(replica, kind, {
    clock,
    log,
    containedErrors: new ContainedErrors(log),
    wakeQueue,
    commitTimeoutMs: 5_000,
    loadChunkBytes: 1,
    leaseUntil: () => lease.until,
    confirmLeader: (done) => done(clock.mono() < lease.until ? 'confirmed' : 'unknown'),
    onDiskError: () => void lines.push('disk-error'),
  })
  const replies: Reply[] = []
  const submit = (command: Command): void => partition.submit(command, (reply) => replies.push(reply))
  const lead = async (epoch: number): Promise<void> => {
    replica.isLeader = true
    replica.replica.leaderEpoch = epoch
    partition.update()
    await clock.advance(100)
  }
  const commit = (): void => {
    replica.replica.highWatermark = replica.log.logEndOffset
    partition.update()
  }
  /** Replicates and commits the records, and gives the standby time to replay them. */
  const follow = async (...records: number[]): Promise<void> => {
    replica.holds(...records)
    commit()
    standbys.onTouched(replica)
    await clock.advance(1_000)
  }
  return {
    standbys,
    follow,
    lease,
    limits,
    clock,
    replica,
    lines,
    partition,
    replies,
    submit,
    lead,
    commit,
    stateMachine: () => stateMachines.at(-1) ?? assert.fail('no state machine'),
    wakeQueue,
  }
}

test('a partition returns NOT_COORDINATOR, then COORDINATOR_LOAD_IN_PROGRESS, then the loaded state', async () => {
  const { replica, submit, replies, lead, commit, partition, stateMachine } = setUp()
  replica.holds(1, 2, 3)
  submit('read')
  replica.isLeader = true
  partition.update()
  submit('read')
  assert.deepEqual(replies, ['NOT_COORDINATOR', 'COORDINATOR_LOAD_IN_PROGRESS'])
  await lead(0)
  assert.equal(stateMachine().begun, true)
  commit()
  submit('read')
  assert.deepEqual(replies.slice(2), [6])
})

for (const method of ['wake', 'wakeAt'] as const) {
  test(`an error in ${method} fails the pending commands once and reloads the partition after a backoff`, async (t) => {
    const { submit, replies, lead, stateMachine, clock, partition, wakeQueue, lines } = setUp()
    await lead(0)
    submit('park')
    stateMachine().alarm = clock.mono() + 10
    wakeQueue.schedule(partition)
    t.mock.method(stateMachine(), method, () => assert.fail('injected bug'))
    await clock.advance(500)
    assert.deepEqual(replies, ['COORDINATOR_NOT_AVAILABLE'])
    assert.ok(lines.includes('coordinator-failed'))
    assert.equal(partition.isActive, false)
    await clock.advance(600)
    assert.equal(partition.isActive, true)
  })
}

test('a load that fails with a disk error is retried', async (t) => {
  const { replica, lead, clock, partition } = setUp()
  replica.holds(1)
  const read = () => {
    throw new DiskError('EMFILE', 'groups-0', 'open')
  }
  t.mock.method(replica.log, 'read', read, { times: 1 })
  await lead(0)
  assert.equal(partition.isActive, false)
  await clock.advance(1_100)
  assert.equal(partition.isActive, true)
})

test("responses wait until the high watermark passes all replayed records, including the previous leader's tail", async () => {
  const { replica, submit, replies, lead, commit } = setUp()
  replica.holds(1, 2)
  replica.replica.highWatermark = 1
  await lead(3)
  submit('read')
  assert.deepEqual(replies, [])
  commit()
  assert.deepEqual(replies, [3])
  submit({ add: 4 })
  assert.deepEqual(replies, [3])
  commit()
  assert.deepEqual(replies, [3, 7])
})

test('a deposed leader rejects new commands immediately, and fails pending ones when it is notified', async () => {
  const { replica, submit, replies, lead, commit, partition, wakeQueue } = setUp()
  await lead(0)
  commit()
  submit('park')
  submit({ add: 1 })
  replica.isLeader = false
  submit('read')
  assert.deepEqual(replies, ['NOT_COORDINATOR'])
  partition.update()
  assert.deepEqual(replies, ['NOT_COORDINATOR', 'NOT_COORDINATOR', 'NOT_COORDINATOR'])
  assert.equal(partition.isIdle, true)
  assert.equal(partition.waiting, 0)
  assert.equal(wakeQueue.size, 0)
})

test('without a confirmation, reads are rejected and uncommitted writes are not acknowledged', async () => {
  const { submit, replies, lead, commit, lease, clock } = setUp()
  await lead(0)
  commit()
  lease.until = clock.mono() + 10
  submit('read')
  await clock.advance(10)
  submit('read')
  submit({ add: 1 })
  assert.deepEqual(replies, [0, 'COORDINATOR_NOT_AVAILABLE'])
})

test('a long time without a lease gives NOT_COORDINATOR, and a new leader gets time for its first lease', async () => {
  const { submit, replies, lead, commit, lease, clock } = setUp()
  lease.until = -Infinity
  await clock.advance(60_000)
  await lead(0)
  commit()
  submit('read')
  await clock.advance(25_000)
  lease.until = clock.mono()
  await clock.advance(25_000)
  submit('read')
  await clock.advance(10_000)
  submit('read')
  assert.deepEqual(replies, ['COORDINATOR_NOT_AVAILABLE', 'COORDINATOR_NOT_AVAILABLE', 'NOT_COORDINATOR'])
})

test('a new leader epoch reloads the log, even with the same leader', async () => {
  const { replica, submit, replies, lead, commit } = setUp()
  await lead(0)
  commit()
  submit({ add: 1 })
  commit()
  replica.isLeader = false
  replica.holds(10)
  await lead(1)
  commit()
  submit('read')
  assert.deepEqual(replies, [1, 11])
})

test('an epoch change cancels and restarts a load', async () => {
  const { replica, submit, replies, lead, commit, partition } = setUp()
  replica.holds(1, 2, 3)
  replica.isLeader = true
  partition.update()
  await lead(5)
  commit()
  submit('read')
  assert.deepEqual(replies, [6], 'no record was counted twice')
})

test('below min ISR, writes are rejected, reads are served, and timers wait', async () => {
  const { replica, submit, replies, lead, commit, stateMachine, clock, partition } = setUp()
  replica.holds(1)
  await lead(0)
  commit()
  replica.inSync = false
  stateMachine().alarm = clock.mono()
  submit({ add: 1 })
  submit('park')
  submit('read')
  assert.deepEqual(replies, ['COORDINATOR_NOT_AVAILABLE', 'COORDINATOR_NOT_AVAILABLE', 1])
  await clock.advance(1_000)
  assert.equal(replica.log.logEndOffset, 1)
  replica.inSync = true
  await clock.advance(200)
  assert.equal(replica.log.logEndOffset, 2, 'the timer fired')
  assert.equal(partition.isActive, true)
})

test('a command times out if its records are not committed in time', async () => {
  const { submit, replies, lead, clock, commit } = setUp()
  await lead(0)
  commit()
  submit({ add: 1 })
  await clock.advance(4_999)
  assert.deepEqual(replies, [])
  await clock.advance(2)
  assert.deepEqual(replies, ['COORDINATOR_NOT_AVAILABLE'])
})

test('an unreadable log makes the coordinator unavailable', async () => {
  const { replica, submit, replies, lead, lines } = setUp()
  replica.holds(1, Number.NaN)
  await lead(0)
  submit('read')
  assert.deepEqual(replies, ['COORDINATOR_NOT_AVAILABLE'])
  assert.deepEqual(lines, ['coordinator-load-failed'])
})

test('a batch with a wrong checksum fails the load', async () => {
  const { replica, lead, lines } = setUp()
  const bytes = batch([5])
  replica.appendAsLeader(bytes)
  bytes.writeUInt8(bytes.readUInt8(bytes.length - 2) ^ 1, bytes.length - 2)
  await lead(0)
  assert.deepEqual(lines, ['coordinator-load-failed'])
})

test('a disk error fails the command, changes no state and is reported', async () => {
  const { replica, submit, replies, lead, commit, lines, stateMachine } = setUp()
  await lead(0)
  commit()
  replica.disk = new DiskError('ENOSPC', 'groups-0', 'append to')
  submit({ add: 1 })
  assert.deepEqual(replies, ['COORDINATOR_NOT_AVAILABLE'])
  assert.ok(lines.includes('disk-error'))
  assert.equal(stateMachine().sum, 0)
})

test('a failed write discards the state machine, and the log is reloaded after a delay', async () => {
  const { replica, submit, replies, lead, commit, stateMachine, clock, partition } = setUp()
  replica.holds(3)
  await lead(0)
  commit()
  const first = stateMachine()
  replica.disk = new DiskError('EIO', 'groups-0', 'append to')
  submit({ add: 1 })
  submit('read')
  assert.deepEqual(replies, ['COORDINATOR_NOT_AVAILABLE', 'COORDINATOR_NOT_AVAILABLE'])
  replica.disk = null
  await clock.advance(1_000)
  assert.ok(partition.isActive)
  assert.notEqual(stateMachine(), first)
  submit('read')
  assert.deepEqual(replies.slice(2), [3])
})

test('after a failed write, pending commands get COORDINATOR_NOT_AVAILABLE rather than NOT_COORDINATOR', async () => {
  const { replica, submit, replies, lead } = setUp()
  replica.holds(3)
  await lead(0)
  submit('read')
  replica.disk = new DiskError('EIO', 'groups-0', 'append to')
  submit({ add: 1 })
  assert.deepEqual(replies, ['COORDINATOR_NOT_AVAILABLE', 'COORDINATOR_NOT_AVAILABLE'])
})

test('a failed write by a timer also reloads the partition', async () => {
  const { replica, lead, commit, stateMachine, clock, submit } = setUp()
  await lead(0)
  commit()
  const first = stateMachine()
  first.alarm = clock.mono() + 10
  submit('read')
  replica.disk = new DiskError('ENOSPC', 'groups-0', 'append to')
  await clock.advance(100)
  assert.equal(replica.log.logEndOffset, 0)
  await clock.advance(1_000)
  assert.notEqual(stateMachine(), first)
})

test('an oversized batch is rejected as in Kafka, and later writes succeed', async () => {
  const { submit, replies, lead, commit, limits, replica, lines } = setUp()
  await lead(0)
  commit()
  limits.batchBytes = 10
  submit({ add: 1 })
  assert.deepEqual(replies, ['UNKNOWN_SERVER_ERROR'])
  assert.ok(lines.includes('coordinator-batch-too-large'))
  assert.equal(replica.log.logEndOffset, 0)
  limits.batchBytes = 1_000
  submit({ add: 1 })
  replica.isLeader = false
  submit('read')
  assert.deepEqual(replies.slice(1), ['NOT_COORDINATOR'])
})

test('stop fails all pending commands', async () => {
  const { submit, replies, lead, partition } = setUp()
  await lead(0)
  submit('park')
  partition.stop()
  assert.deepEqual(replies, ['NOT_COORDINATOR'])
})

test('a new leader loads only the records after its standby, and responds once they are committed', async (t) => {
  const { replica, follow, clock, lead, submit, commit, replies } = setUp()
  await follow(1, 2)
  replica.holds(4)
  await clock.advance(1_000)
  submit('read')
  const read = t.mock.method(replica.log, 'read')
  await lead(1)
  submit('read')
  assert.deepEqual([read.mock.callCount(), replies], [1, ['NOT_COORDINATOR']])
  commit()
  assert.deepEqual(replies, ['NOT_COORDINATOR', 7])
})

const logChanges: Readonly<Record<string, { readonly change: (replica: FakeReplica) => void; readonly sum: number }>> = {
  truncated: { change: (replica) => replica.truncateTo(1), sum: 1 },
  deleted: { change: (replica) => void (replica.log.logStartOffset = 1), sum: 2 },
  'compacted away with a tombstone that it had not replayed': {
    change: (replica) => {
      replica.holds(-3, 10)
      replica.removeTombstones(3)
    },
    sum: 10,
  },
  'replaced after an unclean election': {
    change: (replica) => {
      replica.truncateTo(1)
      replica.replica.leaderEpoch = 1
      replica.holds(10, 20)
    },
    sum: 31,
  },
}
for (const [name, { change, sum }] of Object.entries(logChanges)) {
  test(`a standby forgets records that were ${name}`, async () => {
    for (const followsAgain of [false, true]) {
      const { replica, follow, lead, submit, commit, replies } = setUp()
      await follow(1, 2)
      change(replica)
      if (followsAgain) await follow()
      await lead(2)
      commit()
      submit('read')
      assert.deepEqual(replies, [sum])
    }
  })
}

test('a standby read that ends after the election is not replayed', async (t) => {
  const { replica, follow, clock, lead, submit, replies } = setUp()
  await follow(1)
  const { read } = replica.log
  const log: ReadableLog = replica.log
  t.mock.method(log, 'read', (offset: number) => sleep(clock, 5_000).then(() => read(offset)), { times: 1 })
  await follow(2)
  await lead(1)
  await clock.advance(5_000)
  submit('read')
  assert.deepEqual(replies, [3])
})

test('a standby survives the removal of tombstones that it has replayed, but not a directory move', async () => {
  for (const isMoved of [false, true]) {
    const { replica, follow, standbys } = setUp()
    await follow(1, -1, 2)
    replica.removeTombstones(2)
    if (isMoved) replica.log = { ...replica.log }
    assert.equal(standbys.take(replica)?.nextOffset, isMoved ? undefined : 3)
  }
})

test('a load starts again if the cleaner removes a tombstone ahead of it', async (t) => {
  const { replica, clock, lead, submit, commit, replies } = setUp()
  replica.holds(1, -1, 10)
  const { read } = replica.log
  t.mock.method(replica.log, 'read', (offset: number) => {
    if (offset === 1) replica.removeTombstones(2)
    return read(offset)
  })
  await lead(1)
  await clock.advance(10)
  commit()
  submit('read')
  assert.deepEqual(replies, [10])
})

test('a standby is suspended by an unreadable record and by the memory limit', async () => {
  for (const record of [NaN, 100]) {
    const { replica, follow, lines, standbys } = setUp()
    await follow(1, record)
    await follow(2)
    assert.deepEqual(lines, ['coordinator-standby-suspended'])
    assert.equal(standbys.take(replica), null)
  }
})

test('there is no standby if it is disabled, the log is small or the replica was removed', async () => {
  for (const [logBytesMin, role] of [
    [-1, 'follower'],
    [1_000, 'follower'],
    [0, 'none'],
  ] as const) {
    const { replica, follow, standbys } = setUp(logBytesMin)
    await follow(1)
    replica.replica.role = role
    await follow()
    assert.equal(standbys.take(replica), null)
  }
})
