import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseServerConfig } from '../../../config/parse-server-config.ts'
import { fetcherOptions } from './replica-fetcher-manager.ts'

function waitsWith(properties: Readonly<Record<string, string>>): readonly number[] {
  const node = { 'process.roles': 'broker', 'node.id': '1', 'controller.listener.names': 'C', 'controller.quorum.voters': '2@localhost:1' }
  const parsed = parseServerConfig(Object.entries({ ...node, ...properties }).map(([name, value], at) => ({ name, value, line: at + 1 })))
  assert.ok('config' in parsed, JSON.stringify(parsed))
  const { maxWaitMs, idleWaitMs } = fetcherOptions(parsed.config)
  return [maxWaitMs, idleWaitMs]
}

test('the idle fetch wait is longer, in whole milliseconds, and at most a fifth of replica.lag.time.max.ms', () => {
  assert.deepEqual(waitsWith({}), [500, 2000])
  assert.deepEqual(waitsWith({ 'replica.lag.time.max.ms': '4999' }), [500, 999])
  assert.deepEqual(waitsWith({ 'replica.lag.time.max.ms': '600' }), [500, 500])
})

test('fetch waits stay between zero and the largest int32', () => {
  assert.deepEqual(waitsWith({ 'replica.fetch.wait.max.ms': '-5000' }), [0, 0])
  const longest = { 'replica.fetch.wait.max.ms': '2147483647', 'replica.socket.timeout.ms': '2147483647' }
  assert.deepEqual(waitsWith({ ...longest, 'replica.lag.time.max.ms': '9223372036854775807' }), [2 ** 31 - 1, 2 ** 31 - 1])
})
