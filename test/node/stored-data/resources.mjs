// The resource file of format versions 7 and 8, and the jobs of its queues. generate.mjs writes them with the released build, and
// resources.test.mjs expects them.
import { featureSettings } from './features.mjs'
import { connect } from './queues.mjs'

export const resourceSettings = featureSettings
export const clusterName = 'shop'
export const fileDeps = { env: { MAILER_PASSWORD: 'the password of the fixture' } }
/** The values of the jobs in `reports`. Its rate limit lets only the first two run. */
export const reports = ['first', 'second', 'third', 'fourth']
export const errorText = 'HTTP 503 from the mail server'

/** It has every section, and the deprecated fields `delay` and `jobDelays`. */
const resourceFile = `
x-defaults: &small
  partitions: 1
  replicationFactor: 3
cluster:
  config:
    log.retention.ms: 30d
topics:
  orders:
    <<: *small
    config:
      retention.ms: 7d
      max.message.bytes: 2MiB
  legacy: { absent: true }
queues:
  emails:
    <<: *small
    attempts: 5
    backoff: 1h
    maxBackoff: 2h
    lockDuration: 20s
    keepFinished: 2d
    deadLetterConfig: { retention.ms: 90d }
  reports:
    <<: *small
    rateLimit: { max: 2, per: 1d }
  digests:
    <<: *small
    delay: 10m
    jobDelays: false
users:
  mailer:
    password: { env: MAILER_PASSWORD }
    acls:
      - { role: consumer, queues: [emails] }
      - { role: producer, topics: [orders], transactionalIds: [mailer] }
      - { operations: [read], topics: [pii.], prefixed: true, deny: true }
groups:
  /billing:
    acls:
      - { role: consumer, topics: [orders], groups: [billing] }
quotas:
  - { user: mailer, producer_byte_rate: 1MiB }
  - { clientId: null, request_percentage: 200 }
`

/**
 * Applies the file, and runs jobs. The job `failing` fails again after a `queue retry-now`, whose request stays stored.
 * Resolves with the file, and with that job's earliest next start and its idempotency key.
 */
export async function writeResources(load, world) {
  const { applyResources } = await load('admin/resources/apply.js')
  const { parseResources } = await load('admin/resources/file/parse.js')
  const { retryNow } = await load('admin/queues/retry-now.js')
  const { alterConfigs } = await load('network/client/configs.js')
  const admin = world.admin()
  await world.run(applyResources(admin, parseResources(resourceFile, fileDeps)), 60_000)
  const changes = [{ name: 'odradek.cluster.name', operation: 'set', value: clusterName }]
  await world.run(alterConfigs(admin, [{ type: 'broker', name: '', changes }]))

  const client = await connect(load, world)
  const send = (queue, values) =>
    world.run(
      client.send(
        queue,
        values.map((value) => ({ value })),
      ),
    )
  let failing
  const handle = ({ value, attempt, idempotencyKey }) => {
    if (String(value) !== 'failing') return
    failing = { attempt, idempotencyKey, dueAt: world.clock.wall() + 3_600_000 }
    // A real stack would put paths of the machine into the fixture.
    throw Object.assign(new Error(errorText), { stack: '' })
  }
  const workers = ['emails', 'reports'].map((it) => client.work(it, handle))
  await send('reports', reports)
  await send('emails', ['finished', 'failing'])
  await world.until(() => failing?.attempt === 1, 30_000)
  await world.clock.advance(5_000)
  await world.run(retryNow(admin, 'emails'))
  await world.until(() => failing.attempt === 2, 30_000)
  await world.clock.advance(5_000)
  for (const worker of workers) await world.run(worker.close())
  await world.run(client.close())
  return { resourceFile, failing }
}

/** The output of `odradek export`. */
export async function exportFile(load, world, format) {
  const { printExport } = await load(format === 7 ? 'cli/cluster/resource-actions.js' : 'cli/cluster/resource-export.js')
  const lines = []
  await world.run(printExport({ client: world.admin(), flags: {}, note: () => {}, print: (_, linesOf) => lines.push(...linesOf()) }))
  return lines.join('\n')
}
