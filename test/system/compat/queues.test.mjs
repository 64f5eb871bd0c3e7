// @tier integration
// @seconds 40
// Queues from `odradek queue create` with workers in Node, Java and Go, and a Node worker on Kafka.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { promisify } from 'node:util'
import kafkajs from 'kafkajs'
import { connect, RejectJob } from 'odradek/client'
import { cliFor } from '../../rig/cli.mjs'
import { until } from '../../rig/cluster.mjs'
import { CommandProcess } from '../../rig/command-process.mjs'
import { Java } from '../../rig/java.mjs'
import { franzBinary, without } from '../../rig/peers.mjs'
import { startSteadyCluster, waitForMetadata } from '../../rig/steady-cluster.mjs'

const properties = {
  'group.share.min.heartbeat.interval.ms': 100,
  'group.share.heartbeat.interval.ms': 100,
  'group.share.assignment.interval.ms': 0,
  'offsets.topic.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 3,
}
const patience = { timeoutMs: 120_000 }
const idOf = ({ partition, offset }) => `${partition}@${offset}`

describe('a queue on three brokers', { skip: without('java') }, () => {
  let cluster, cli, client, java

  before(async () => {
    java = new Java()
    cluster = await startSteadyCluster({ kind: 'odradek', security: 'plaintext', properties })
    cli = cliFor(cluster.bootstrap)
    client = await connect({ bootstrapServers: cluster.bootstrap })
  })
  after(async () => {
    await Promise.all([java?.kill(), client?.close()])
    await cluster?.stop()
  })

  async function createQueue(name, flags) {
    await cli.ok(`queue create ${name} ${flags}`)
    await cluster.waitInSync(name, `dlq.${name}`)
    await waitForMetadata(cluster)
  }

  function startJavaWorker(queue, onDelivery) {
    java.on('deliveries', ({ deliveries }) => deliveries.forEach(onDelivery))
    const props = { 'share.acquire.mode': 'record_limit', 'max.poll.records': 5 }
    return java.run('shareWorkerStart', { bootstrap: cluster.bootstrap, group: queue, topic: queue, props })
  }

  /** Checks only lower bounds, which a busy machine cannot break. */
  async function assertBackoff(queue, work) {
    await createQueue(queue, '--partitions 1 --backoff 200ms')
    await client.send(queue, { value: 'RELEASE,RELEASE,ACCEPT' })
    const runs = await work()
    assert.deepEqual(
      runs.map(({ count }) => count),
      [1, 2, 3],
    )
    const waitsMs = [1, 2].map((at) => (runs[at].polledAt - runs[at - 1].polledAt) / 1000)
    assert.ok(waitsMs[0] >= 190 && waitsMs[1] >= 390, `the job waited ${waitsMs.join(' and ')} ms`)
  }

  test('a job that a Java worker releases backs off', () =>
    assertBackoff('java', async () => {
      const runs = []
      await startJavaWorker('java', (run) => runs.push(run))
      await until('the job has run three times', () => runs.length === 3, patience)
      await java.run('shareWorkersStop')
      return runs
    }))

  test('a pause holds for a Java worker, which then gets the job that a broker has moved', async () => {
    await createQueue('paused', '--partitions 1')
    const runs = []
    await startJavaWorker('paused', (run) => runs.push(run))
    await client.send('paused', { value: 'ACCEPT' })
    await until('the worker runs', () => runs.length === 1, patience)
    await cli.ok('queue pause paused')
    await waitForMetadata(cluster)
    await client.send('paused', [{ value: 'ACCEPT' }, { value: 'ACCEPT', delay: '1s' }])
    await until('both jobs wait', async () => (await cli.json('queue describe paused')).waiting === 2, patience)
    assert.equal(runs.length, 1)
    await cli.ok('queue resume paused')
    await until('both jobs have run', () => runs.length === 3, patience)
    assert.ok(runs.every(({ count }) => count === 1))
    await java.run('shareWorkersStop')
  })

  /** Each writes one job with its default settings. */
  const producers = {
    java: (topic, value, header) =>
      java.run('produce', { bootstrap: cluster.bootstrap, topic, records: [{ partition: 0, value, headers: [header] }] }),
    async kafkajs(topic, value, header) {
      const producer = new kafkajs.Kafka({ brokers: cluster.bootstrapList, logLevel: kafkajs.logLevel.NOTHING }).producer()
      await producer.connect()
      try {
        await producer.send({ topic, messages: [{ partition: 0, value, headers: Object.fromEntries([header]) }] })
      } finally {
        await producer.disconnect()
      }
    },
    librdkafka(topic, value, header) {
      const sent = promisify(execFile)('kcat', ['-P', '-b', cluster.bootstrap, '-t', topic, '-p', '0', '-H', header.join('=')])
      sent.child.stdin.end(value)
      return sent
    },
  }

  for (const [name, produce] of Object.entries(producers))
    test(
      `${name} delays a queue's first job, and a Java worker alone runs it`,
      { skip: name === 'librdkafka' && without('kcat') },
      async () => {
        const [queue, delayMs, runs] = [`delayed-by-${name}`, 1_000, []]
        const timers = `${queue}.timers`
        await createQueue(queue, '--partitions 1')
        await startJavaWorker(queue, (run) => runs.push({ ...run, seenAt: Date.now() }))
        await assert.rejects(cluster.partitions(timers), /error 3$/)
        await produce(timers, 'ACCEPT', ['__job.delay.ms', String(delayMs)])
        await until('the job has run', () => runs.length > 0, patience).finally(() => java.run('shareWorkersStop'))
        // The topic's creation takes part of the call's time, so the delay counts from the append.
        const stored = []
        const consumer = client.consume({ topics: [timers], from: 'start' }, ({ timestamp }) => void stored.push(Number(timestamp)))
        await until('the timer record is read', () => stored.length > 0, patience).finally(() => consumer.close())
        assert.deepEqual(
          runs.map(({ count }) => count),
          [1],
        )
        assert.ok(runs[0].seenAt >= Math.min(...stored) + delayMs, 'the job is early')
      },
    )

  test('a job that a Go worker releases backs off', { skip: without('franz') }, () =>
    assertBackoff('go', async () => {
      const { stdout } = await promisify(execFile)(franzBinary(), ['share', cluster.bootstrap, 'go', 'go', '3'])
      return JSON.parse(stdout)
    }),
  )

  test('through kills of a worker and a broker, Node and Java finish every job, and repeat no confirmed one', async (t) => {
    await createQueue('jobs', '--partitions 3 --attempts 4 --backoff 50ms')
    const plans = [...Array(12).fill('ACCEPT'), 'RELEASE,ACCEPT', 'REJECT', 'RELEASE']
    /** @type {Map<string, string>} the plan of each job that was sent */
    const jobs = new Map()
    const runs = []
    const confirmations = []

    async function sendJobs() {
      const records = plans.map((value, at) => ({ key: String(jobs.size + at), value }))
      for (const [at, position] of (await client.send('jobs', records)).entries()) jobs.set(idOf(position), plans[at])
    }

    const sendUntil = (what, condition) => until(what, () => sendJobs().then(condition), { ...patience, everyMs: 100 })

    function sendUntilCompletedBy(...workers) {
      const start = confirmations.length
      const hasCompleted = (name) => confirmations.slice(start).some(({ worker }) => worker === name)
      return sendUntil(`${workers.join(' and ')} complete jobs`, () => workers.every(hasCompleted))
    }

    function startNodeWorker(worker) {
      const program = new CommandProcess([process.execPath, join(import.meta.dirname, 'queue-worker.mjs'), cluster.bootstrap, 'jobs'])
      program.on('run', (run) => runs.push({ ...run, worker }))
      program.on('confirmed', (confirmation) => confirmations.push({ ...confirmation, worker }))
      t.after(() => program.kill())
      return program
    }

    await sendJobs()
    startNodeWorker('node')
    const victim = startNodeWorker('victim')
    await startJavaWorker('jobs', (delivery) => {
      const run = { ...delivery, worker: 'java' }
      runs.push(run)
      if (run.type === 'ACCEPT' && run.confirmed) confirmations.push(run)
    })
    await sendUntilCompletedBy('node', 'victim', 'java')

    await victim.run('hang')
    await sendUntil('a worker holds a job', () => runs.some(({ type }) => type === 'HANG'))
    await victim.kill()
    await sendUntilCompletedBy('node', 'java')

    const leader = await cluster.leaderOf('jobs')
    await sendJobs()
    cluster.signal(leader, 'SIGKILL')
    await sendJobs()
    await sendUntilCompletedBy('node', 'java')

    const dead = new Set()
    client.consume({ topics: ['dlq.jobs'], from: 'start' }, ({ headers }) => {
      dead.add(idOf({ partition: headers['__dlq.errors.partition'], offset: headers['__dlq.errors.offset'] }))
    })
    const isFinished = (id) => dead.has(id) || runs.some((run) => run.type === 'ACCEPT' && idOf(run) === id)
    await until('every job has completed or is dead', () => [...jobs.keys()].every(isFinished), { ...patience, everyMs: 100 })
    await until(
      'the queue has no unfinished job',
      async () => {
        const { waiting, delayed, running } = await cli.json('queue describe jobs')
        return [waiting, delayed, running].every((count) => count === 0)
      },
      patience,
    )

    const confirmedAt = new Map(confirmations.map((it) => [idOf(it), it.committedAt]))
    assert.equal(confirmedAt.size, confirmations.length, 'a job was completed twice')
    assert.deepEqual(
      runs.filter((run) => run.polledAt > (confirmedAt.get(idOf(run)) ?? Infinity)),
      [],
    )
    assert.deepEqual(
      [...dead].filter((id) => confirmedAt.has(id)),
      [],
    )
    t.diagnostic(`${jobs.size} jobs, ${runs.length} runs, ${confirmedAt.size} confirmed completions, ${dead.size} dead jobs`)
  })
})

describe('on Kafka', { skip: without('java') }, () => {
  let cluster, cli, client

  before(async () => {
    cluster = await startSteadyCluster({ kind: 'kafka', nodes: 1, security: 'plaintext', properties })
    cli = cliFor(cluster.bootstrap)
    client = await connect({ bootstrapServers: cluster.bootstrap })
  })
  after(async () => {
    await client?.close()
    await cluster?.stop()
  })

  test('a worker gets earlier jobs, retries one, and reports the missing back-off', async () => {
    await cli.ok('topic create jobs --partitions 1')
    await client.send('jobs', [{ value: 'good' }, { value: 'flaky' }])
    const [runs, errors] = [[], []]
    const worker = client.work({ group: 'jobs', topics: ['jobs'], onError: (error) => errors.push(error) }, ({ value, attempt }) => {
      runs.push(`${value} ${attempt}`)
      if (String(value) === 'flaky' && attempt === 1) throw new Error('the first attempt fails')
    })
    await until('three attempts have run', () => runs.length >= 3, patience).finally(() => worker.close())
    assert.deepEqual(new Set(runs), new Set(['good 1', 'flaky 1', 'flaky 2']))
    assert.equal(errors.filter(({ code }) => code === 'BACKOFF_UNSUPPORTED').length, 1)
  })

  test('queue create names the missing features, and a rejected job becomes a dead letter', async () => {
    const { status, stderr } = await cli.run('queue create mail')
    assert.equal(status, 0, stderr)
    assert.match(stderr, /does not support odradek.share.retry.backoff.ms/)
    assert.match(stderr, /single jobs cannot be delayed/)
    assert.match((await cli.run('queue pause mail')).stderr, /A pause needs Odradek on every node/)
    assert.equal((await cli.json('queue describe mail')).paused, false)
    await client.send('mail', { value: 'bad' })
    client.work('mail', { onError() {} }, () => Promise.reject(new RejectJob()))
    const dead = []
    client.consume({ topics: ['dlq.mail'], from: 'start' }, ({ value }) => void dead.push(String(value)))
    assert.equal(await until('the job is dead', () => dead[0], patience), 'bad')
  })
})
