import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RECONNECT_MS } from '../../../coordinators/share/partition/lost-workers.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { JobCopier, type JobCopierDeps } from './job-copier.ts'

/** Runs a copier with one job. A copy gets as far as the creation of the timer topic, which fails. */
function start({ isInherited = false, hasLease = true }) {
  const clock = new ManualClock()
  const state = { hasLease, attempts: 0 }
  const core = { mayHaveCopies: isInherited, takeCopies: () => [{ offset: 0 }], onCopied() {} }
  const createTimerTopic = (): Promise<boolean> => {
    state.attempts += 1
    return Promise.resolve(false)
  }
  const timers = {
    runRound: (_queue: string, round: () => unknown) => round(),
    isPaused: () => false,
    hasTopic: () => false,
    deps: { topicCreator: { createTimerTopic } },
  }
  const parts = { core, timers, hosted: { topic: 'jobs' } } as unknown as Pick<JobCopierDeps, 'core' | 'timers' | 'hosted'>
  const copier = new JobCopier({
    ...parts,
    clock,
    now: () => clock.mono(),
    hasLease: () => state.hasLease,
    isDiscarded: () => false,
    onCopied() {},
  })
  core.mayHaveCopies = true
  void copier.run()
  return { clock, state }
}

test('a leader without a lease copies no job, because its successor may copy it too', async () => {
  const { clock, state } = start({ hasLease: false })
  await clock.advance(1_000)
  assert.equal(state.attempts, 0)
  state.hasLease = true
  await clock.advance(2_000)
  assert.notEqual(state.attempts, 0)
})

test('a new leader lets workers claim their running jobs before it copies the jobs that it has inherited', async () => {
  const { clock, state } = start({ isInherited: true })
  await clock.advance(RECONNECT_MS - 1)
  assert.equal(state.attempts, 0)
  await clock.advance(2)
  assert.equal(state.attempts, 1)
})

test('a leader that has inherited no such job copies at once', async () => {
  const { clock, state } = start({})
  await clock.advance(1)
  assert.equal(state.attempts, 1)
})
