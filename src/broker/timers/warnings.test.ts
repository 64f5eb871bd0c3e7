// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createQueue } from '../../admin/queues/create-queue.ts'
import { startCluster } from '../../client/fixture.test.ts'
import { RetryJob } from '../../client/worker/retry-job.ts'
import { supportedFeatures } from '../../metadata/supported-features.ts'
import { apis } from '../../protocol/apis.ts'

test('a Kafka broker that joins causes a warning, and RetryJob becomes a failed attempt', async () => {
  const events: string[] = []
  const properties = { 'log.retention.check.interval.ms': '1000' }
  const { world, admin, run, until, open } = await startCluster({ properties, onLine: (it) => void events.push(it.event) })
  await run(createQueue(admin, { name: 'jobs', attempts: 2, backoffMs: 10 }))
  const outcomes: string[] = []
  const { client, codes } = await open({ emit: (it) => it.type === 'job-settled' && it.confirmed && outcomes.push(it.outcome) })
  await run(client.send('jobs', [{ value: 'job' }, { value: 'later', delay: '1d' }]))
  const registration = {
    brokerId: 2,
    clusterId: world.clusterId,
    incarnationId: admin.randomUuid(),
    listeners: [{ name: 'PLAINTEXT', ...world.endpoint(2), securityProtocol: 0 }],
    features: supportedFeatures.map(({ name, min, max }) => ({ name, minSupportedVersion: min, maxSupportedVersion: max })),
    rack: null,
    logDirs: [admin.randomUuid()],
  }
  const response = await world.run(world.controllerPeer(1).request(apis.brokerRegistration, 4, registration, { timeoutMs: 5_000 }))
  assert.equal(response.errorCode, 0)
  client.work('jobs', ({ attempt }) => attempt === 2 || Promise.reject(new RetryJob({ after: '1h' })))
  await until(() => outcomes.length === 2)
  assert.deepEqual(outcomes, ['retried', 'completed'])
  assert.deepEqual(codes, ['DELAY_UNSUPPORTED', 'HANDLER_FAILED'])
  await until(() => events.includes('queue-timers-unsupported'), 90_000)
})
