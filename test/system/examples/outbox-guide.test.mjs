// @tier integration, full
// @needs npm-registry
// @seconds 15
// Tests the promises of docs/build/outbox.md with the page's own programs. The tests share one consumer, and each has its own keys and relays.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { startCluster } from 'odradek/testing'
import { DevProcess } from '../../cli/dev-process.mjs'
import { startPostgres } from '../../rig/databases.mjs'
import { blocksOf } from '../../rig/doc-samples.mjs'
import { root, without } from '../../rig/peers.mjs'
import { until } from '../../rig/processes.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { saveSamples } from './follow-guide.mjs'

const page = 'docs/build/outbox.md'
const topic = 'order-events'
const messageBytesMax = 10_000
const timeoutMs = 90_000
let cluster, postgres, project, consumer, pool, transaction, setStatus

const waitUntil = (what, probe) => until(what, probe, { timeoutMs, everyMs: 50 })
const rowsOf = async (sql, ...values) => (await pool.query(sql, values)).rows
const start = (name) => new DevProcess([process.execPath, join(project, `${name}.mjs`)], { env: { PGAPPNAME: name } })
const statusesOf = (records, key) => records.filter((it) => String(it.key) === key).map((it) => JSON.parse(it.value).status)
const published = async (key) => statusesOf(await cluster.records(topic), key)
const applied = async (key) =>
  (await rowsOf('SELECT status FROM order_history WHERE order_id = $1 ORDER BY id', key)).map((it) => it.status)

/** Waits until that many connections of relays meet a condition on pg_stat_activity. */
function waitForRelays(count, condition) {
  const sql = `SELECT 1 FROM pg_stat_activity WHERE application_name = 'relay' AND ${condition}`
  return waitUntil(`${count} relays have ${condition}`, async () => (await rowsOf(sql)).length >= count)
}

function startRelay(t) {
  const relay = start('relay')
  t.after(async () => {
    relay.child.kill('SIGKILL')
    await relay.ended
    if (relay.errors !== '') t.diagnostic(relay.errors.slice(0, 500))
  })
  return relay
}

/** Commits events from two concurrent writers for each key. Returns each key's statuses in the order of the commits. */
async function write(keys, countPerWriter, expected = Object.fromEntries(keys.map((key) => [key, []]))) {
  async function writer(key) {
    for (let count = 0; count < countPerWriter; count += 1) {
      const status = randomBytes(4).toString('hex')
      // The transaction still holds the order's row lock, so no other one can commit between the push and this commit.
      await transaction((db) => setStatus(db, key, status).then(() => expected[key].push(status)))
    }
  }
  await Promise.all([...keys, ...keys].map(writer))
  return expected
}

/** Runs `work` in a transaction that stays open. Resolves with a function that commits it, or that fails it with the given error. */
function begin(t, work) {
  return new Promise((onOpen, onError) => {
    const ended = transaction(async (db) => {
      await work(db)
      const error = await new Promise((resolve) => {
        t.after(() => resolve(new Error('the test has ended')))
        onOpen((outcome) => {
          resolve(outcome)
          return ended
        })
      })
      if (error !== undefined) throw error
    })
    ended.catch(onError)
  })
}

/** Starts a relay, and keeps it between its SELECT and its DELETE until `resume`. */
async function startStalledRelay(t) {
  const refusals = await cluster.failNext('Produce', { topic, error: 'NOT_ENOUGH_REPLICAS', times: Infinity })
  t.after(() => refusals.cancel())
  const relay = startRelay(t)
  await refusals.waitUntilFired({ timeoutMs })
  return { relay, resume: () => refusals.cancel() }
}

/** Waits until the consumer has handled the whole outbox, with any duplicates, and compares its table. */
async function assertApplied(expected) {
  await waitUntil('the outbox is empty', async () => (await rowsOf('SELECT 1 FROM outbox')).length === 0)
  const ends = new Map((await cluster.records(topic)).map(({ partition, offset }) => [partition, offset + 1]))
  for (const [partition, end] of ends) await cluster.waitForCommittedOffset('history', topic, partition, end, { timeoutMs })
  for (const [key, statuses] of Object.entries(expected)) assert.deepEqual(await applied(key), statuses, key)
}

async function countDuplicates(expected) {
  const records = await cluster.records(topic)
  return Object.entries(expected).reduce((sum, [key, statuses]) => sum + statusesOf(records, key).length - statuses.length, 0)
}

async function assertStopsCleanly(program) {
  assert.ok(!program.hasEnded, program.errors)
  program.child.kill('SIGTERM')
  await waitUntil('the program has ended', () => program.hasEnded)
  assert.deepEqual(await program.ended, { code: 0, signal: null }, program.errors)
}

describe('the outbox guide', { skip: without('postgres') }, () => {
  before(async () => {
    const config = { 'min.insync.replicas': 2 }
    await Promise.all([startCluster({ brokers: 3, config }).then((it) => (cluster = it)), startPostgres().then((it) => (postgres = it))])
    await cluster.createTopic(topic, { partitions: 3, config: { 'flush.messages': 1, 'max.message.bytes': messageBytesMax } })
    Object.assign(process.env, postgres.env)
    project = saveSamples(blocksOf(page), cluster.bootstrapServers)
    const load = (file) => import(pathToFileURL(join(project, file)).href)
    ;({ pool, transaction, setStatus } = { ...(await load('db.mjs')), ...(await load('orders.mjs')) })
    await pool.query(readFileSync(join(project, 'schema.sql'), 'utf8'))
    consumer = start('history')
  })

  after(async () => {
    consumer?.child.kill('SIGKILL')
    await pool?.end()
    await Promise.all([cluster?.stop(), postgres?.stop()])
  })

  test('a rolled-back transaction publishes nothing', async (t) => {
    const end = await begin(t, (db) => setStatus(db, 'rolled-back', 'never'))
    await assert.rejects(end(new Error('out of stock')), /out of stock/)
    const expected = await write(['rolled-back'], 1)
    startRelay(t)
    await assertApplied(expected)
    assert.deepEqual(await published('rolled-back'), expected['rolled-back'])
  })

  test('a row with a lower id is sent if it commits during or after a batch', async (t) => {
    const commitDuring = await begin(t, (db) => setStatus(db, 'during', 'late'))
    const commitAfter = await begin(t, (db) => setStatus(db, 'after', 'late'))
    const early = await write(['early'], 1)
    const { resume } = await startStalledRelay(t)
    await commitDuring()
    await resume()
    await assertApplied({ ...early, during: ['late'], after: [] })
    await commitAfter()
    await assertApplied({ after: ['late'] })
  })

  test('two relays send each event once, in the order of the commits', async (t) => {
    const keys = ['two-a', 'two-b', 'two-c', 'two-d']
    const expected = await write(keys, 2)
    const { relay, resume } = await startStalledRelay(t)
    const relays = [relay, startRelay(t)]
    await waitForRelays(2, "query ~ 'COMMIT|FROM outbox'")
    await Promise.all([resume(), write(keys, 12, expected)])
    await assertApplied(expected)
    // On a busy machine a batch can time out, and a send in doubt is then repeated.
    const timeouts = relays.flatMap((it) => it.errors.match(/is not sent: CANCELLED/g) ?? []).length
    const duplicates = await countDuplicates(expected)
    assert.ok(duplicates <= timeouts, `${duplicates} duplicates after ${timeouts} timeouts`)
    await Promise.all(relays.map(assertStopsCleanly))
  })

  test('the consumer skips the duplicates of a relay that is killed between send and delete', async (t) => {
    const expected = await write(['killed-a', 'killed-b'], 2)
    const unlock = await begin(t, (db) => db.query('SELECT 1 FROM outbox FOR UPDATE'))
    const relay = startRelay(t)
    await waitForRelays(1, "wait_event_type = 'Lock' AND query LIKE 'DELETE%'")
    relay.child.kill('SIGKILL')
    await relay.ended
    await unlock()
    startRelay(t)
    await write(Object.keys(expected), 1, expected)
    await assertApplied(expected)
    assert.ok((await countDuplicates(expected)) > 0, 'the topic has no duplicate')
  })

  test('a lost database connection ends neither the relay nor the consumer', async (t) => {
    const disconnect = () => rowsOf("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name IN ('relay', 'history')")
    const expected = await write(['disconnected'], 2)
    const { relay, resume } = await startStalledRelay(t)
    await disconnect()
    await waitUntil('the relay has noticed', () => /Lost a database connection|The batch failed/.test(relay.errors))
    await resume()
    await assertApplied(expected)
    await waitForRelays(1, "state = 'idle'")
    await disconnect()
    await assertApplied(await write(['disconnected'], 2, expected))
    await assertStopsCleanly(relay)
  })

  test('a refused row holds up only its own key', async (t) => {
    for (const status of ['first', randomBytes(messageBytesMax).toString('hex'), 'third'])
      await transaction((db) => setStatus(db, 'refused', status))
    const relay = startRelay(t)
    const [, id] = await waitUntil('the row is logged', () => /row (\d+) is not sent: MESSAGE_TOO_LARGE/.exec(relay.errors) ?? false)
    await write(['accepted'], 1)
    await waitUntil('the other key is applied', async () => (await applied('accepted')).length === 2)
    assert.deepEqual(new Set(await published('refused')), new Set(['first']))
    await rowsOf('DELETE FROM outbox WHERE id = $1', id)
    await assertApplied({ refused: ['first', 'third'] })
  })

  test('a killed broker loses no event', async (t) => {
    const keys = ['broker-a', 'broker-b', 'broker-c', 'broker-d']
    const expected = await write(keys, 1)
    const relay = startRelay(t)
    await assertApplied(expected)
    const { partition } = (await cluster.records(topic)).find((it) => String(it.key) === keys[0])
    const leader = await cluster.leaderOf(topic, partition)
    const delay = await cluster.delayNext('Produce', { broker: leader, ms: timeoutMs })
    const writing = write(keys, 5, expected)
    await delay.waitUntilFired({ timeoutMs })
    await cluster.broker(leader).kill()
    await assertApplied(await writing)
    assert.ok(!relay.hasEnded, relay.errors)
    await cluster.heal({ timeoutMs })
  })

  test('the table refuses an unknown topic and a large event', async () => {
    const insert = (name, value) => rowsOf("INSERT INTO outbox (topic, key, payload) VALUES ($1, 'k', $2)", name, JSON.stringify(value))
    await assert.rejects(insert('order-event', {}), { constraint: 'outbox_topic_check' })
    await assert.rejects(insert(topic, 'x'.repeat(500_000)), { constraint: 'outbox_check' })
  })

  test('the statements for monitoring and cleaning up work', async () => {
    const [age, prune] = readFileSync(join(root, page), 'utf8').match(/(?<=`)(SELECT|DELETE) .*?(?=`)/g)
    assert.deepEqual(Object.values((await rowsOf(age))[0]), [null])
    await rowsOf("INSERT INTO inbox VALUES ('history', gen_random_uuid(), now() - interval '31 days')")
    assert.equal((await pool.query(prune)).rowCount, 1)
  })

  if (runsAllVariants) {
    test('the relay and the consumer continue after a restart of PostgreSQL', async (t) => {
      const expected = await write(['restarted'], 2)
      const { relay, resume } = await startStalledRelay(t)
      await postgres.stop()
      await resume()
      await waitUntil('both have failed to connect', () => [relay, consumer].every((it) => it.errors.includes('ECONNREFUSED')))
      await postgres.start()
      await assertApplied(await write(['restarted'], 2, expected))
    })

    test('the rows outlast an outage that is longer than a batch', async (t) => {
      const expected = await write(['outage'], 2)
      const { relay, resume } = await startStalledRelay(t)
      await waitUntil('the batch has timed out', () => relay.errors.includes('is not sent: CANCELLED'))
      await resume()
      await assertApplied(expected)
    })

    test('another relay takes over from a frozen one, which later resumes', async (t) => {
      const expected = await write(['frozen'], 2)
      const { relay, resume } = await startStalledRelay(t)
      relay.child.kill('SIGSTOP')
      await resume()
      const successor = startRelay(t)
      await assertApplied(await write(['frozen'], 2, expected))
      await assertStopsCleanly(successor)
      relay.child.kill('SIGCONT')
      await assertApplied(await write(['frozen'], 2, expected))
    })
  }

  // This blocks a partition, so it comes last.
  test('the consumer refuses a record without an event id, and stops cleanly', async () => {
    await cluster.produce(topic, [{ key: 'foreign', value: JSON.stringify({ id: 'foreign', status: 'paid' }) }])
    await waitUntil('the record is reported', () => consumer.errors.includes('no event-id header'))
    await assertStopsCleanly(consumer)
    assert.deepEqual(await applied('foreign'), [])
  })
})
