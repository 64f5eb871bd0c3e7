// The queue and the backups of format version 5. generate.mjs writes them with the released build, and queues.test.mjs expects them.
export const queueSettings = { 'offsets.topic.num.partitions': '1', 'share.coordinator.state.topic.num.partitions': '1' }
/** The back-off outlasts the shutdown and the next start. */
export const queue = { name: 'jobs', partitions: 1, replicationFactor: 3, attempts: 2, backoffMs: 20_000, maxBackoffMs: 20_000 }
/** The first backup has the first value, and the second has both. */
export const orders = ['first', 'second']

/** `load` imports a module of the cluster's build. */
export async function connect(load, world) {
  const { openClient } = await load('client/client.js')
  const reporter = { emit: () => {}, onError: () => {} }
  return world.run(openClient(world.clientPorts(), { bootstrap: world.endpoints, clientId: 'application', reporter }))
}

/** Each job's value names the state in which it is stored. Resolves with the time at which the back-off began. */
export async function writeQueue(load, world) {
  const { createQueue } = await load('admin/queues/create-queue.js')
  const { RejectJob } = await load('client/worker/reject-job.js')
  await world.run(createQueue(world.admin(), queue))
  const client = await connect(load, world)
  const jobs = ['finished', 'backed off', 'finished later', 'dead'].map((value) => ({ value }))
  await world.run(client.send(queue.name, jobs))
  const startedAt = new Map()
  const handle = ({ value }) => {
    startedAt.set(String(value), world.clock.wall())
    // A real stack would put paths of the machine into the fixture.
    if (String(value) === 'dead') throw Object.assign(new RejectJob('no such customer'), { stack: '' })
    if (String(value) === 'backed off') throw Object.assign(new Error('try again'), { stack: '' })
  }
  const worker = client.work({ group: queue.name, topics: [queue.name] }, handle)
  await world.until(() => startedAt.size === jobs.length, 20_000)
  await world.clock.advance(1000)
  await world.run(worker.close())
  await world.run(client.send(queue.name, [{ value: 'waiting' }]))
  await world.run(client.close())
  return startedAt.get('backed off')
}

/** The location is the cluster's bucket. Resolves with the ids. */
export async function writeBackups(load, world) {
  const { createBackup } = await load('admin/backup/create.js')
  const { batchOf, createTopic, produceRaw } = await load('sim/cluster-requests.js')
  await createTopic(world, 'orders', 3)
  const ids = []
  for (const value of orders) {
    await produceRaw(world, world.leaderOf('orders', 0), { topic: 'orders', partition: 0 }, batchOf(value))
    ids.push((await world.run(createBackup(world.admin(), world.bucket.open()))).id)
    await world.clock.advance(1000)
  }
  return ids
}
