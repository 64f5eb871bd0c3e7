// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '../sim/manual-clock.ts'
import { duplicateSignalMs, hangupExitMs, StopRequests } from './stop-requests.ts'

function setUp(hasTerminal: boolean) {
  const clock = new ManualClock()
  const calls: string[] = []
  const listener = {
    onStop: (reason: string) => void calls.push(`stop: ${reason}`),
    onForce: (reason: string) => void calls.push(`force: ${reason}`),
    onHangupIgnored: () => void calls.push('ignored'),
  }
  return { clock, calls, requests: new StopRequests(clock, listener, hasTerminal) }
}

test('signals within milliseconds are one request, and a later one forces the exit', async () => {
  const { clock, calls, requests } = setUp(true)
  requests.onUserRequest('SIGTERM')
  requests.onUserRequest('SIGTERM')
  await clock.advance(duplicateSignalMs - 1)
  requests.onUserRequest('SIGINT')
  assert.deepEqual(calls, ['stop: SIGTERM'])
  await clock.advance(10)
  requests.onUserRequest('SIGINT')
  assert.deepEqual(calls, ['stop: SIGTERM', 'force: SIGINT'])
})

test('a hangup or the exit of a parent never aborts a shutdown, and does not count as the first signal', async () => {
  const { clock, calls, requests } = setUp(true)
  requests.onHangup()
  await clock.advance(1_000)
  requests.onUserRequest('SIGTERM')
  await clock.advance(1_000)
  requests.onHangup()
  requests.onLauncherExit()
  requests.stop('the parent process has exited')
  assert.deepEqual(calls, ['stop: SIGHUP'])
})

test('without a terminal a hangup is ignored, and so is the exit of npm that it causes', async () => {
  const { clock, calls, requests } = setUp(false)
  requests.onHangup()
  requests.onHangup()
  await clock.advance(200)
  requests.onLauncherExit()
  assert.deepEqual(calls, ['ignored'])
  requests.onUserRequest('SIGTERM')
  assert.deepEqual(calls, ['ignored', 'stop: SIGTERM'])
})

test('an npm that survived a hangup still stops the process when it exits later', async () => {
  const { clock, calls, requests } = setUp(false)
  requests.onHangup()
  await clock.advance(hangupExitMs + 10)
  requests.onLauncherExit()
  assert.deepEqual(calls, ['ignored', 'stop: npm has exited'])
})
