import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type QueueEnds, SuccessorWait } from './successor-wait.ts'

const topicOf = (name: string) => ({ name, partitionCount: 1 })

/** `dlq 3/5>6 gap 2 v1` is local end 3, source end 5 and then 6, a gap that ends at 2, and a skip in version 1. `?` is an unknown end. */
function endsOf(text: string): QueueEnds {
  const rows = [...text.matchAll(/(\w+) (\d+)\/(?:(\d+)|\?)(?:>(\d+))?(?: gap (\d+))?(?: v(\d+))?/g)]
  const column = (at: number) => new Map(rows.flatMap((it) => (it[at] === undefined ? [] : [[`${it[1]}-0`, Number(it[at])]])))
  return {
    mirrored: new Set(rows.map((it) => it[1] ?? '')),
    local: column(2),
    source: column(3),
    sourceAfterSkips: new Map([...column(3), ...column(4)]),
    gaps: column(5),
    skips: column(6),
  }
}

/** Each line is `change | ends | output`. The change is also the time. */
function assertTrace(topics: readonly string[], queue: string | null, trace: string): void {
  const wait = new SuccessorWait<number>()
  const successors = { topics: topics.map(topicOf), queue: queue === null ? undefined : topicOf(queue) }
  const actual = trace.replaceAll(/^( *(\d+) \|(.*)\| ).*$/gm, (_, input: string, change: string, ends: string) => {
    const verdict = wait.onChange(Number(change), successors, endsOf(ends), Number(change))
    const state = wait.held === null ? 'idle' : `holds ${wait.held.change} since ${wait.held.since}`
    return `${input}allows ${verdict.allows === 'earlier' ? verdict.change : verdict.allows}, ${state}`
  })
  assert.equal(actual, trace)
}

test("golden trace: the workers' progress", () => {
  const trace = `
    The dead letters always lag. The backlog of the queue's topic does not count.
     1 | jobs 0/9   dlq 0/0                      | allows latest, idle
     2 | jobs 0/9   dlq 0/2                      | allows nothing, holds 2 since 2
     3 | jobs 0/9   dlq 1/3                      | allows nothing, holds 2 since 2
     4 | jobs 0/9   dlq 2/4                      | allows 2, holds 4 since 4
    An unknown end is never reached, and the next known one replaces it.
     5 | jobs 0/9   dlq 4/?                      | allows 4, holds 5 since 5
     6 | jobs 0/9   dlq 4/5                      | allows nothing, holds 6 since 5
    The queue gains a timer topic.
     7 | jobs 0/9   dlq 5/5           timers 0/1 | allows nothing, holds 7 since 7
     8 | jobs 0/9   dlq 5/5           timers 1/1 | allows latest, idle
    The mirror skips retried dead letters, and waits once for the queue's topic.
     9 | jobs 0/9   dlq 7/7 gap 7 v1  timers 1/1 | allows nothing, holds 9 since 9
    10 | jobs 9/20  dlq 7/7 gap 7 v1  timers 1/1 | allows 9, holds 10 since 10
    11 | jobs 9/20  dlq 7/7 gap 7 v1  timers 1/1 | allows latest, idle
    A further gap needs that wait again, and a new mirror state restarts it.
    12 | jobs 9/20  dlq 8/8 gap 8 v1  timers 1/1 | allows nothing, holds 12 since 12
    13 | jobs 20/30 dlq 8/8 gap 8 v2  timers 1/1 | allows nothing, holds 13 since 13
    14 | jobs 30/30 dlq 8/8 gap 8 v2  timers 1/1 | allows latest, idle
    15 | jobs 30/40 dlq 8/8 gap 8 v2  timers 1/1 | allows latest, idle`
  assertTrace(['dlq', 'timers'], 'jobs', trace)
})

test("golden trace: the movers' position", () => {
  const trace = `
    A new mirror passes the held end by starting after it.
    1 | jobs 0/0   timers 0/2 gap 0    | allows nothing, holds 1 since 1
    2 | jobs 0/1   timers 3/4 v1       | allows nothing, holds 2 since 2
    A gap passes the held end.
    3 | jobs 1/2   timers 5/5 gap 5 v1 | allows nothing, holds 3 since 3
    A job moves on, and is skipped, between the reads of both sites.
    4 | jobs 2/2>3 timers 6/6 gap 6 v1 | allows nothing, holds 4 since 4
    5 | jobs 3/4   timers 6/6 gap 6 v1 | allows 4, holds 5 since 5`
  assertTrace(['jobs', 'timers'], null, trace)
})

test('a call without a change drops the held one, and inconsistent input fails an assertion', () => {
  const wait = new SuccessorWait<number>()
  const offer = (change: number | null, ends: string, now: number) =>
    wait.onChange(change, { topics: [topicOf('dlq')], queue: undefined }, endsOf(ends), now)
  offer(1, 'dlq 0/1', 1)
  assert.throws(() => offer(2, 'dlq 0/1', 0), /monotonic/)
  assert.throws(() => offer(2, 'dlq 1/1 gap 1', 2), /skipped/)
  assert.deepEqual([offer(null, 'dlq 1/2', 2), wait.held], [{ allows: 'nothing' }, null])
})
