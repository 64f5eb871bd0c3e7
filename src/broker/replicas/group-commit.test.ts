import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Clock, DiskError } from '../../base/ports.ts'
import { FixedClock } from '../../sim/log-world.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { GroupCommit } from './group-commit.ts'

/** A fake log whose flushes complete when the test calls `completeFlush`. */
class SlowLog {
  logEndOffset = 0
  flushedOffset = 0
  readonly config = { flushMessages: 1, flushMs: Infinity }
  keepsDeadlines = true
  flushes = 0
  commits = 0
  private target = 0
  private finish: ((error?: DiskError) => void) | null = null

  commitWithin(): boolean {
    return this.keepsDeadlines
  }

  /** Like the committer, it starts after the current appends. */
  async commit(): Promise<void> {
    await Promise.resolve()
    this.commits += 1
    return this.flush()
  }

  flush(): Promise<void> {
    this.flushes += 1
    this.target = this.logEndOffset
    return new Promise((resolve, reject) => {
      this.finish = (error) => (error === undefined ? resolve() : reject(error))
    })
  }

  async completeFlush(error?: DiskError): Promise<void> {
    if (error === undefined) this.flushedOffset = this.target
    this.finish?.(error)
    await runMicrotasks()
  }
}

async function runMicrotasks(): Promise<void> {
  for (let i = 0; i < 20; i++) await Promise.resolve()
}

function setUp(flushMessages: number, clock: Clock = new FixedClock()) {
  const log = new SlowLog()
  log.config.flushMessages = flushMessages
  const advances: number[] = []
  const groupCommit: GroupCommit = new GroupCommit(log, clock, () => advances.push(groupCommit.offset))
  const append = (count: number): void => {
    log.logEndOffset += count
    groupCommit.update()
  }
  return { log, groupCommit, advances, append }
}

test('with flush.messages=1, records are durable only when flushed, and one flush covers all appends during the previous one', async () => {
  const { log, groupCommit, advances, append } = setUp(1)
  append(2)
  append(1)
  assert.deepEqual([groupCommit.offset, groupCommit.isDurable, log.flushes], [0, false, 0], 'appends do not flush synchronously')
  await runMicrotasks()
  assert.equal(log.flushes, 1)
  append(4)
  append(3)
  await log.completeFlush()
  assert.deepEqual([groupCommit.offset, advances, log.flushes], [3, [3], 2])
  await log.completeFlush()
  assert.deepEqual([groupCommit.offset, groupCommit.isDurable, advances, log.flushes], [10, true, [3, 10], 2])
})

test('with flush.messages=N, up to N-1 messages count as durable without a flush, and the Nth waits for one', async () => {
  const { log, groupCommit, append } = setUp(10)
  append(9)
  assert.deepEqual([groupCommit.offset, log.flushes], [9, 0])
  append(1)
  append(5)
  assert.equal(groupCommit.offset, 9)
  await runMicrotasks()
  await log.completeFlush()
  assert.deepEqual([groupCommit.offset, log.flushes], [15, 1])
  append(9)
  assert.equal(groupCommit.offset, 24)
})

test('without flush.messages, records count as durable immediately and nothing is flushed', async () => {
  const { log, groupCommit, append } = setUp(Number.MAX_SAFE_INTEGER)
  append(1_000_000)
  await runMicrotasks()
  assert.deepEqual([groupCommit.offset, log.flushes], [1_000_000, 0])
})

test('a waiter is called when its offset is durable, and not before', async () => {
  const { log, groupCommit, append } = setUp(1)
  const results: string[] = []
  append(2)
  groupCommit.await(2, (durable) => results.push(`2 ${durable}`))
  await runMicrotasks()
  append(2)
  groupCommit.await(4, (durable) => results.push(`4 ${durable}`))
  await log.completeFlush()
  assert.deepEqual(results, ['2 true'])
  groupCommit.await(1, (durable) => results.push(`1 ${durable}`))
  await log.completeFlush()
  assert.deepEqual(results, ['2 true', '1 true', '4 true'])
})

test('after a failed flush, the durable offset stops, all waiters fail and no flush is retried', async () => {
  const { log, groupCommit, append } = setUp(1)
  const results: boolean[] = []
  append(2)
  groupCommit.await(2, (durable) => results.push(durable))
  await runMicrotasks()
  await log.completeFlush(new DiskError('EIO', 'f', 'sync'))
  append(2)
  groupCommit.await(4, (durable) => results.push(durable))
  await runMicrotasks()
  assert.deepEqual([groupCommit.offset, results, log.flushes], [0, [false, false], 1])
})

test('enabling flush.messages does not lower the durable offset, and the next append waits for a full flush', async () => {
  const { log, groupCommit, append } = setUp(Number.MAX_SAFE_INTEGER)
  append(100)
  log.config.flushMessages = 1
  groupCommit.update()
  assert.equal(groupCommit.offset, 100)
  append(1)
  assert.equal(groupCommit.offset, 100)
  await runMicrotasks()
  await log.completeFlush()
  assert.equal(groupCommit.offset, 101)
  log.config.flushMessages = Number.MAX_SAFE_INTEGER
  append(1)
  assert.deepEqual([groupCommit.offset, log.flushes], [102, 1])
})

test('a truncation lowers the durable offset', async () => {
  const { log, groupCommit, append } = setUp(1)
  append(10)
  await runMicrotasks()
  await log.completeFlush()
  log.logEndOffset = 6
  log.flushedOffset = 5
  groupCommit.update()
  assert.deepEqual([groupCommit.offset, groupCommit.isDurable], [6, true])
})

test('a log that opens with unflushed records is durable only up to its flushed offset', async () => {
  const log = new SlowLog()
  log.logEndOffset = 10
  log.flushedOffset = 4
  const groupCommit = new GroupCommit(log, new FixedClock(), () => {})
  assert.deepEqual([groupCommit.offset, groupCommit.isDurable], [4, false])
  await runMicrotasks()
  await log.completeFlush()
  assert.equal(groupCommit.offset, 10)
})

test('no flush starts while flushes are held, and waiters carry over to a replacement log', async () => {
  const { log, groupCommit, advances, append } = setUp(1)
  append(3)
  await runMicrotasks()
  await log.completeFlush()
  groupCommit.setPaused(true)
  append(2)
  await runMicrotasks()
  assert.deepEqual([groupCommit.offset, log.flushes], [3, 1])
  const done: boolean[] = []
  groupCommit.await(5, (durable) => done.push(durable))
  const next = new SlowLog()
  next.logEndOffset = 5
  next.flushedOffset = 3
  groupCommit.switchLog(next)
  await runMicrotasks()
  assert.deepEqual([groupCommit.offset, next.flushes, done], [3, 0, []])
  groupCommit.setPaused(false)
  await runMicrotasks()
  assert.equal(next.flushes, 1)
  await next.completeFlush()
  assert.deepEqual([groupCommit.offset, groupCommit.isDurable, done, advances], [5, true, [true], [3, 5]])
})

test('a failed flush of a replaced log is ignored, and a flush by another caller counts', async () => {
  const { log, groupCommit, append } = setUp(1)
  append(3)
  await runMicrotasks()
  const next = new SlowLog()
  next.logEndOffset = 3
  groupCommit.switchLog(next)
  assert.equal(groupCommit.isDurable, false)
  next.flushedOffset = 3
  await log.completeFlush(new DiskError('ENOENT', 't-0', 'use after close of'))
  assert.deepEqual([groupCommit.offset, groupCommit.isDurable, next.flushes], [3, true, 0])
})

/** Sets up one waiter for a record whose flush failed with ENOSPC on a checkpoint file. */
async function setUpOutOfSpace() {
  const clock = new ManualClock()
  const { log, groupCommit, append } = setUp(1, clock)
  const results: boolean[] = []
  append(1)
  groupCommit.await(1, (durable) => results.push(durable))
  await clock.settle()
  await log.completeFlush(new DiskError('ENOSPC', 'leader-epoch-checkpoint', 'replace'))
  assert.deepEqual([results, log.flushes], [[], 1])
  return { clock, log, results }
}

test('a flush that runs out of space for a checkpoint file is retried without failing the waiters', async () => {
  const { clock, log, results } = await setUpOutOfSpace()
  await clock.advance(500)
  await log.completeFlush()
  assert.deepEqual([results, log.flushes], [[true], 2])
})

test('a waiter whose flush ran out of space completes once flush.messages is turned off', async () => {
  const { clock, log, results } = await setUpOutOfSpace()
  log.config.flushMessages = Infinity
  await clock.advance(500)
  assert.deepEqual([results, log.flushes], [[true], 1])
})

test('only flush.messages uses the journal, so a follower of another topic does not start one', async () => {
  for (const flushMessages of [1, Infinity]) {
    const { log, groupCommit, append } = setUp(flushMessages)
    append(1)
    groupCommit.requireFlush()
    await runMicrotasks()
    assert.deepEqual([log.flushes, log.commits], [1, flushMessages === 1 ? 1 : 0])
  }
})

test('with flush.ms, records wait for a commit only if their deadline cannot be kept', async () => {
  const { log, groupCommit, append } = setUp(Infinity)
  log.config.flushMs = 1000
  append(1)
  log.keepsDeadlines = false
  append(1)
  await runMicrotasks()
  assert.deepEqual([groupCommit.offset, log.commits], [1, 1])
  await log.completeFlush()
  assert.equal(groupCommit.offset, 2)
})
