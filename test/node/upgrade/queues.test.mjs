// @tier integration, full
// @always upgrades
// @needs npm-registry
// @alone keeps both cores busy
// @seconds 25
// Delayed and failed jobs wait during an upgrade and its rollback. Workers and senders of both releases run throughout.
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { subscribe } from 'node:diagnostics_channel'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import * as current from 'odradek/client'
import { cliFor } from '../../rig/cli.mjs'
import { until } from '../../rig/cluster.mjs'
import { releasedClientUrl, releases, runReleased, withoutHistory } from '../../rig/released.mjs'
import { startSteadyCluster } from '../../rig/steady-cluster.mjs'
import { loadProperties } from '../../rig/steady-load.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'

const attempts = 4
/** Only the full tier has a mixed cluster and long waits. It takes two minutes. */
const { nodes, longWaitMs, delayMsMax, retryAfterMs } = runsAllVariants
  ? { nodes: 3, longWaitMs: 61_000, delayMsMax: 20_000, retryAfterMs: 2_000 }
  : { nodes: 1, longWaitMs: 5_000, delayMsMax: 4_000, retryAfterMs: 500 }
/** By queue. A back-off of over a minute waits in the timer topic. Queue `added` is created after the upgrade. */
const backoffsMs = { jobs: 500, slow: longWaitMs, added: 500 }
const roundingMs = 1
const patience = { timeoutMs: 150_000, everyMs: 250 }

const createCommand = (queue) => `queue create ${queue} --partitions 3 --attempts ${attempts} --backoff ${backoffsMs[queue]}ms`
const placeOf = ({ topic, partition, offset }) => `${topic}-${partition}@${offset}`

/** A `flaky` job fails once, and a `failing` one always. A `postponed` job throws RetryJob, and only its copy succeeds. */
class Application {
  jobs = []
  /** Rises at the start and at the end of each node's swap. */
  phase = 0
  /** By place. */
  lastRuns = new Map()

  constructor(release) {
    this.release = release
    subscribe('odradek:client', (event) => {
      const run = event.type === 'job-settled' && event.confirmed && this.lastRuns.get(placeOf(event))
      if (run) run.isConfirmed = true
    })
  }

  send(client, queue, kinds, drawDelay) {
    const records = kinds.map((kind) => {
      const delay = drawDelay()
      const id = this.jobs.length
      this.jobs.push({ id, queue, kind, delay, dueAt: Date.now() + delay, phase: this.phase, runs: [], hasSucceeded: false })
      return { value: String(id), partition: id % 3, ...(delay > 0 && { delay }) }
    })
    return client.send(queue, records)
  }

  work({ client, library, name }, queue) {
    return client.work(queue, { concurrency: 5, onError() {} }, (delivery) => {
      const job = this.jobs[Number(delivery.value)]
      const place = placeOf(delivery)
      const run = { worker: name, place, attempt: delivery.attempt, at: Date.now(), phase: this.phase, waitMs: null, isConfirmed: false }
      job.runs.push(run)
      this.lastRuns.set(place, run)
      if (job.kind === 'postponed' && place === job.runs[0].place) {
        run.waitMs = retryAfterMs
        throw new library.RetryJob({ after: retryAfterMs })
      }
      if (job.kind === 'failing' || (job.kind === 'flaky' && job.runs.length === 1)) {
        run.waitMs = backoffsMs[queue]
        throw new Error('the handler fails')
      }
      job.hasSucceeded = true
    }).ready
  }

  /** Resolves when a job that was delayed in this phase has run, and so have both releases' workers. */
  progress() {
    const { jobs, phase, release } = this
    const hasRun = (worker) => jobs.some(({ runs }) => runs.some((it) => it.phase === phase && it.worker === worker))
    const hasMoved = () => jobs.some((it) => it.phase === phase && it.kind === 'postponed' && it.hasSucceeded)
    return until(`jobs run in phase ${phase}`, () => hasMoved() && hasRun(release) && hasRun('current'), patience)
  }
}

function assertRuns(job, isDead) {
  const { runs, kind, dueAt } = job
  const check = (condition, text) => assert.ok(condition, `${text}: ${JSON.stringify(job)}`)
  check(kind === 'failing' ? isDead : job.hasSucceeded && !isDead, 'a job has the wrong outcome')
  check(runs[0].at >= dueAt - roundingMs, 'a job starts before its delay has ended')
  for (const [index, run] of runs.entries()) {
    const earlier = runs.slice(0, index)
    const follows = ({ at, waitMs }) => waitMs !== null && run.at >= at + waitMs - roundingMs
    check(run.attempt <= attempts, 'a job exceeds its attempts')
    if (run.place !== runs[0].place) check(earlier.some(follows), 'a copy is early, or a move was repeated')
    // Only an unconfirmed outcome lets a job return at once, or beside its copy.
    if (index > 0 && earlier.every((it) => it.isConfirmed)) check(follows(earlier.at(-1)), 'a job repeats, or skips its wait')
  }
}

async function upgradeFrom(release, t) {
  const commit = releases[release]
  const properties = {
    ...loadProperties,
    'share.coordinator.state.topic.num.partitions': 3,
    'transaction.state.log.replication.factor': nodes,
    'transaction.state.log.min.isr': Math.min(nodes, 2),
  }
  const cluster = await startSteadyCluster({ kinds: Array(nodes).fill(release), security: 'plaintext', properties })
  const cli = cliFor(cluster.bootstrap)
  const application = new Application(release)
  const stop = new AbortController()
  const clients = []
  t.after(async () => {
    stop.abort()
    try {
      await Promise.all(clients.map(({ client }) => client.close()))
    } finally {
      await cluster.stop()
    }
  })
  for (const [name, library] of [
    [release, await import(releasedClientUrl(commit))],
    ['current', current],
  ])
    clients.push({ name, library, client: await library.connect({ bootstrapServers: cluster.bootstrap }) })
  const [older, newer] = clients
  const busyQueues = ['jobs']
  const drawDelay = () => [0, randomInt(1, 2_000), randomInt(1, delayMsMax)][randomInt(3)]
  const sendSlowJobs = () => application.send(older.client, 'slow', Array(6).fill('flaky'), () => randomInt(1_000))

  async function keepSending() {
    for (let round = 0; !stop.signal.aborted; round += 1) {
      const { client } = clients[round % clients.length]
      for (const queue of busyQueues) await application.send(client, queue, ['plain', 'flaky', 'postponed', 'failing'], drawDelay)
      await sleep(400)
    }
  }

  async function swap(node, kind) {
    await application.send(newer.client, 'jobs', ['plain'], () => delayMsMax)
    application.phase += 1
    await cluster.swap(node, kind)
    await cluster.waitReady()
    await cluster.waitInSync('jobs', 'jobs.timers', 'slow.timers', '__consumer_offsets', '__transaction_state', '__share_group_state')
    application.phase += 1
    await application.progress()
  }

  async function upgradeAndRollBack() {
    await application.progress()
    for (const node of cluster.nodes) {
      await sendSlowJobs()
      await swap(node, 'odradek')
    }
    await sendSlowJobs()
    // The older sender is the first to need this timer topic.
    await cli.ok(createCommand('added'))
    await application.work(newer, 'added')
    await application.send(older.client, 'added', ['plain'], () => longWaitMs)
    busyQueues.push('added')
    await sleep(2 * retryAfterMs)
    for (const node of cluster.nodes) await swap(node, release)
    stop.abort()
  }

  try {
    for (const queue of ['jobs', 'slow']) {
      await runReleased(commit, `${createCommand(queue)} -b ${cluster.bootstrap}`)
      await Promise.all([older, older, newer].map((it) => application.work(it, queue)))
    }
    await Promise.all([keepSending(), upgradeAndRollBack()])

    const { jobs } = application
    const queues = Object.keys(backoffsMs)
    const dead = new Set()
    newer.client.consume({ topics: queues.map((it) => `dlq.${it}`), from: 'start' }, ({ value }) => void dead.add(Number(value)))
    const isDrained = async () => {
      assert.deepEqual(jobs.filter((it) => !it.hasSucceeded && !dead.has(it.id)).slice(0, 3), [])
      const counts = await Promise.all(queues.map((it) => cli.json(`queue describe ${it}`)))
      return counts.every(({ waiting, delayed, running }) => waiting === 0 && delayed === 0 && running === 0)
    }
    await until('every job has succeeded or is dead', isDrained, patience)
    for (const job of jobs) assertRuns(job, dead.has(job.id))
    for (let phase = 0; phase < application.phase; phase += 2)
      assert.ok(
        jobs.some((it) => it.delay > 0 && it.phase <= phase && it.runs[0].phase > phase),
        `no delayed job waited at the end of phase ${phase}`,
      )
    const runs = jobs.flatMap((it) => it.runs)
    const unconfirmed = runs.filter((it) => !it.isConfirmed).length
    const lateMs = Math.max(...jobs.map((it) => it.runs[0].at - it.dueAt))
    t.diagnostic(`${jobs.length} jobs, ${runs.length} runs, ${unconfirmed} unconfirmed, ${dead.size} dead; at most ${lateMs} ms late`)
    assert.ok(unconfirmed < runs.length / 10, 'the checks need confirmed outcomes')
  } catch (error) {
    t.diagnostic(cluster.logTails())
    throw error
  }
}

test('an upgrade from 0.8.0 and its rollback lose no job, and start none early', { skip: withoutHistory(releases['0.8.0']) }, (t) =>
  upgradeFrom('0.8.0', t),
)
