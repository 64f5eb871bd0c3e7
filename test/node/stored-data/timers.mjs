// The delayed jobs, the paused queue and the cluster's records of format versions 6 to 8. generate.mjs writes them with the released
// build, and timers.test.mjs expects them.
import { passphrase } from './backup.mjs'
import { connect, queueSettings } from './queues.mjs'

export const timerSettings = { ...queueSettings, 'transaction.state.log.num.partitions': '1' }
/** A job with this wait moves to another timer partition after 64 s, and is due only after the next start. */
const longWaitMs = 120_000
const firstMoveMs = 64_000
const retryAfterMs = 45_000
const monthMs = 30 * 86_400_000
const layout = { partitions: 2, replicationFactor: 3, attempts: 3 }
export const activeQueue = { ...layout, name: 'reminders', backoffMs: longWaitMs, maxBackoffMs: longWaitMs }
/** Its back-off is short, so a failed job stays in the queue, below a finished one. */
export const pausedQueue = { ...layout, name: 'payouts', backoffMs: 5_000, maxBackoffMs: 5_000 }
/** The sender chooses it for every job. */
export const jobPartition = 1
export const backupLocation = 's3://backups'
export const removedBroker = { id: 4, directoryId: 'cmVtb3ZlZC1icm9rZXItNA' }

/**
 * Each job's value names the state in which it is stored. The paused queue's mover is left running, so its group has a member.
 * Resolves with each job's earliest next start and, if it has run, its idempotency key.
 */
export async function writeTimers(load, world) {
  const { createQueue } = await load('admin/queues/create-queue.js')
  const { setQueuePaused } = await load('admin/queues/pause-queue.js')
  const { purgeQueue } = await load('admin/queues/purge-queue.js')
  const { discardDeadJobs } = await load('admin/queues/retry-queue.js')
  const { RejectJob } = await load('client/worker/reject-job.js')
  const { RetryJob } = await load('client/worker/retry-job.js')
  const admin = world.admin()
  for (const queue of [activeQueue, pausedQueue]) await world.run(createQueue(admin, queue))
  const client = await connect(load, world)
  const jobs = {}
  const send = (queue, value, delay = 0) => {
    jobs[value] = { dueAt: world.clock.wall() + delay }
    return world.run(client.send(queue.name, [{ value, partition: jobPartition, ...(delay > 0 && { delay }) }]))
  }
  const handle = ({ value, idempotencyKey }) => {
    const name = String(value)
    const fail = (error, waitMs) => {
      jobs[name] = { dueAt: world.clock.wall() + waitMs, idempotencyKey }
      // A real stack would put paths of the machine into the fixture.
      throw Object.assign(error, { stack: '' })
    }
    if (name === 'backed off') fail(new Error('try again'), activeQueue.backoffMs)
    if (name === 'failed before the pause') fail(new Error('try again'), pausedQueue.backoffMs)
    if (name === 'postponed') fail(new RetryJob({ after: retryAfterMs }), retryAfterMs)
    if (/^(dead|discarded)/.test(name)) throw Object.assign(new RejectJob(`${name} is invalid`), { stack: '' })
  }

  await send(pausedQueue, 'purged', 10_000)
  await world.run(purgeQueue(admin, pausedQueue.name))
  const [worker] = [activeQueue, pausedQueue].map((it) => client.work(it.name, handle))
  await world.run(worker.ready)
  for (const value of ['finished', 'backed off', 'dead', 'discarded', 'dead later']) await send(activeQueue, value)
  await send(activeQueue, 'finished after a delay', 2_000)
  await send(activeQueue, 'moved once', longWaitMs)
  await send(activeQueue, 'next month', monthMs)
  await world.clock.advance(firstMoveMs + 5_000)

  await send(activeQueue, 'postponed')
  for (const value of ['failed before the pause', 'finished before the pause']) await send(pausedQueue, value)
  await world.clock.advance(1_000)
  await world.run(setQueuePaused(admin, pausedQueue.name, true))
  await send(pausedQueue, 'moved during the pause', 1_000)
  await world.clock.advance(3_000)
  await world.run(discardDeadJobs(admin, activeQueue.name, { match: 'discarded' }))
  await world.run(worker.close())
  await send(activeQueue, 'overdue', 1_000)
  return jobs
}

/** Writes an encrypted backup to the cluster's bucket, and records it. Resolves with its id. */
export async function writeRecordedBackup(load, world) {
  const { createBackup } = await load('admin/backup/create.js')
  const { recordBackup } = await load('admin/backup/last-backup.js')
  const backup = await world.run(createBackup(world.admin(), world.bucket.open(), { passphrase, encrypts: true }))
  await world.run(recordBackup(world.admin(), backupLocation, backup))
  return backup.id
}

export async function writeRemovedBroker(load, world) {
  const { removeBroker } = await load('admin/removed-brokers.js')
  await world.run(removeBroker(world.admin(), removedBroker.id, removedBroker.directoryId))
}
