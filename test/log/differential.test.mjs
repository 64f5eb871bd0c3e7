// @tier integration, full
// @seconds 15
// Applies the same random sequence of operations to Apache Kafka and to Odradek: produce, DeleteRecords, retention by time and size, rolls,
// compaction and configuration changes. Responses, log start and end offsets, and records must match. Needs Java and Kafka's jars.
//   node test/log/differential.test.mjs --seeds 200 [--from 1]     more sequences
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual, parseArgs } from 'node:util'
import { startCluster, until } from '../rig/cluster.mjs'
import { without } from '../rig/peers.mjs'
import { connect } from '../rig/wire.mjs'
import { sequence, Side } from './log-steps.mjs'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: process.env.ODRADEK_SEQUENCES ?? '6' },
    from: { type: 'string', default: process.env.ODRADEK_PROPERTY_SEED ?? '1' },
  },
  strict: false,
})
const from = Number(values.from)
const seeds = Array.from({ length: Number(values.seeds) }, (_, i) => from + i)

/** Time for a configuration change to take effect on both brokers. */
const configuredMs = 700

const properties = {
  'log.retention.check.interval.ms': 300,
  'log.initial.task.delay.ms': 200,
  'log.cleaner.backoff.ms': 200,
  'log.segment.delete.delay.ms': 100,
}

/**
 * Waits until both logs show the same content, because retention, rolls and cleaning are asynchronous.
 * @param {readonly Side[]} sides @param {string} where
 */
async function waitUntilEqual(sides, where) {
  let snapshots = []
  await until(
    `both logs match after ${where}`,
    async () => {
      snapshots = await Promise.all(sides.map((side) => side.snapshot()))
      return isDeepStrictEqual(snapshots[0], snapshots[1])
    },
    { timeoutMs: 12_000, everyMs: 300 },
  ).catch(() => assert.fail(`after ${where}:\n${difference(snapshots[0], snapshots[1])}`))
}

/** Lists the records that only one side has. @param {any} kafka @param {any} ours */
function difference(kafka, ours) {
  const only = (a, b) =>
    (a.records ?? [`error ${a.errorCode}`]).filter((line) => !(b.records ?? []).includes(line)).map((line) => `  ${line}`)
  const of = (name, a, b) => [`only in ${name} log (${JSON.stringify(a.offsets)}):`, ...only(a, b)]
  return [...of("Kafka's", kafka, ours), ...of('ours', ours, kafka)].join('\n')
}

describe('the same operations on a Kafka log and an Odradek log', { skip: without('java'), concurrency: 1 }, () => {
  /** @type {Awaited<ReturnType<typeof startCluster>>[]} */
  let clusters = []
  /** @type {import('../rig/wire.mjs').Wire[]} */
  let wires = []
  before(async () => {
    clusters = await Promise.all(/** @type {const} */ (['kafka', 'odradek']).map((kind) => startCluster({ kind, nodes: 1, properties })))
    wires = await Promise.all(clusters.map(({ nodes: [node] }) => connect(node?.port ?? 0)))
  })
  after(async () => {
    for (const wire of wires) wire.close()
    await Promise.all(clusters.map((cluster) => cluster.stop()))
  })

  for (const seed of seeds) {
    test(`sequence ${seed}`, async () => {
      const { configs, steps } = sequence(seed)
      const topic = `sequence-${seed}`
      const sides = wires.map((wire) => new Side(wire, topic))
      for (const side of sides) assert.equal(await side.create(configs), 0)
      await Promise.all(clusters.map((cluster) => cluster.waitInSync(topic)))
      /** @type {Map<string, string | null>} the retention settings changed so far */
      const limits = new Map()
      for (const [i, step] of steps.entries()) {
        const where = `step ${i} (${JSON.stringify(step)}) of ${JSON.stringify(configs)}`
        if (step.what === 'compare') await waitUntilEqual(sides, where)
        const responses = await Promise.all(sides.map((side) => side.apply(step)))
        assert.deepEqual(responses[1], responses[0], `Odradek's response differs from Kafka's at ${where}`)
        if (step.what === 'configure' && step.name.startsWith('retention.')) limits.set(step.name, step.value)
        // The response can arrive before the broker has applied the change.
        if (step.what === 'configure') await sleep(configuredMs)
        // Retention that deletes every segment also rolls a new one. Wait for it, so that segment boundaries do not depend on its timing.
        if ([...limits.values()].some((value) => value !== null && value !== '-1')) {
          await sleep(configuredMs)
          await waitUntilEqual(sides, where)
        }
      }
    })
  }
})
