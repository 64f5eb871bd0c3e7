import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { expiresByAge, retentionFindings } from './retention.ts'

/** A broker without a release runs Kafka. */
function clusterOf(...releases: readonly (string | null)[]): AdminClient {
  const toBroker = (id: number) =>
    releases[id] === null
      ? Promise.reject(new AdminError('UNSUPPORTED_VERSION', ''))
      : Promise.resolve({ errorCode: 0, release: releases[id] })
  return { metadata: () => Promise.resolve({ brokers: releases.map((_, nodeId) => ({ nodeId })) }), toBroker } as unknown as AdminClient
}

test('a restore is refused only while a broker would delete its records by their timestamps', async () => {
  assert.deepEqual(await retentionFindings(clusterOf('0.9.0', '0.10.1', '1.0.0'), ['t']), [])
  assert.deepEqual(await retentionFindings(clusterOf('0.8.0'), []), [])
  const [finding] = await retentionFindings(clusterOf('0.9.0', '0.8.0', null), ['t'])
  assert.equal(finding?.isRefusal, true)
  assert.match(finding.cause, /^Broker 1, 2 runs .* from t\.$/)
})

test('a topic without a time limit needs no check', () => {
  const settings = [{}, { 'retention.ms': '-1' }, { 'cleanup.policy': 'compact' }, { 'cleanup.policy': 'compact,delete' }]
  assert.deepEqual(
    settings.map((it) => expiresByAge(new Map<string, string>(Object.entries(it)))),
    [true, false, false, true],
  )
})
