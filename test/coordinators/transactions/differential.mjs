// Runs the sequences on one broker at each transaction.version, and compares their transcripts with kafka-responses.txt or records them.
// In that file, '# ' starts a sequence. A line that holds only for some transaction versions starts with them: '(0,1) '.
import assert from 'node:assert/strict'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { buildBatch } from '../../rig/build.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import { root } from '../../rig/peers.mjs'
import { ask } from '../../rig/wire.mjs'
import { coordinatorProperties, waitForCoordinators } from './coordinators.mjs'
import { withDeliberateDifferences } from './deliberate-differences.mjs'
import { RawProducer, stateTopic } from './raw-producer.mjs'
import { sequences } from './sequences.mjs'
import { encodeKey, encodeValue } from './stored-records.mjs'

const file = join(root, 'test', 'coordinators', 'transactions', 'kafka-responses.txt')
const levels = [2, 1, 0]
const requestTimeoutMs = 30_000

/** @param {'kafka' | 'odradek'} kind */
const properties = (kind) => ({
  ...coordinatorProperties(1),
  'auto.create.topics.enable': 'false',
  'group.initial.rebalance.delay.ms': 0,
  'group.consumer.assignment.interval.ms': 0,
  // An internal Kafka setting that makes it compute assignments synchronously, as Odradek does
  ...(kind === 'kafka' ? { 'group.consumer.assignor.offload.enable': 'false' } : {}),
})

/**
 * One run of each sequence at each level. Clients send KIP-890 requests only at level 2. Kafka also serves them at level 1, but at level 0
 * it cannot encode their records, and the transactional id gets CONCURRENT_TRANSACTIONS from then on.
 */
const runs = levels
  .flatMap((level) =>
    sequences.map((sequence, index) => ({
      level,
      sequence,
      name: `txn${level}x${String(index).padStart(3, '0')}`,
      storedProducerId: 7_000_000 + level * 1000 + index,
    })),
  )
  .filter(({ level, sequence }) => level > 0 || sequence.protocol !== 'KIP-890')

/** The recorded lines of a sequence at one level. @param {string} text of the file @param {string} name @param {number} level */
function recordedLines(text, name, level) {
  const section = text.split(/^# /m).find((it) => it.startsWith(`${name}\n`)) ?? ''
  const [, ...lines] = section.trim().split('\n')
  return lines.flatMap((line) => {
    const [, only, rest] = /^(?:\(([\d,]+)\) )?(.*)$/.exec(line)
    return only === undefined || only.includes(String(level)) ? [rest] : []
  })
}

/** @param {Map<object, string[]>} transcripts by run */
function format(transcripts) {
  const sections = sequences.map((sequence) => {
    const own = runs.filter((run) => run.sequence === sequence)
    const byLevel = own.map((run) => transcripts.get(run))
    assert.ok(!byLevel.includes(undefined), `"${sequence.name}" did not finish, so nothing is recorded`)
    const lines = Array.from({ length: Math.max(...byLevel.map((it) => it.length)) }, (_, index) => {
      const variants = new Set(byLevel.map((it) => it[index]).filter(Boolean))
      return [...variants].map((line) => {
        const only = own
          .filter((_, at) => byLevel[at][index] === line)
          .map((run) => run.level)
          .reverse()
        return only.length === own.length ? line : `(${only.join()}) ${line}`
      })
    })
    return `# ${sequence.name}\n${lines.flat().join('\n')}\n`
  })
  return sections.join('\n')
}

/** Reports only the lines that differ. @param {string[]} actual @param {string[]} expected */
function compare(actual, expected) {
  const differences = Array.from({ length: Math.max(actual.length, expected.length) }, (_, index) => index)
    .filter((index) => actual[index] !== expected[index])
    .map((index) => `line ${index + 1}\n  expected: ${expected[index]}\n  actual:   ${actual[index]}`)
  assert.ok(differences.length === 0, `${differences.length} lines differ from Kafka's:\n${differences.join('\n')}`)
}

/** Restarts the broker with records in its empty transaction log. Requests would need 32,766 round trips to reach the last epoch. */
async function loadStoredRecords(cluster) {
  const [node] = cluster.nodes
  node.kill('SIGTERM')
  await node.waitDown(60_000)
  const records = runs
    .filter(({ sequence }) => sequence.stored !== undefined)
    .map(({ sequence, name, storedProducerId }) => ({
      key: encodeKey(name),
      value: encodeValue({ ...sequence.stored, producerId: storedProducerId, topic: name }),
    }))
  const segment = join(cluster.dataDir, 'data-1', `${stateTopic}-0`, `${'0'.repeat(20)}.log`)
  appendFileSync(segment, buildBatch({ baseOffset: 0, leaderEpoch: 0, timestamp: Date.now() }, records))
  await node.restart()
  await waitForCoordinators(node.port)
}

/** @param {number} port @param {number} level */
async function setTransactionVersion(port, level) {
  const current = async () => {
    const { finalizedFeatures } = await ask(port, 'apiVersions', 4, { clientSoftwareName: 'test', clientSoftwareVersion: '1' })
    return finalizedFeatures.find(({ name }) => name === 'transaction.version')?.maxVersionLevel ?? 0
  }
  const upgradeType = level < (await current()) ? 2 : 1
  const featureUpdates = [{ feature: 'transaction.version', maxVersionLevel: level, upgradeType }]
  const { errorCode, errorMessage } = await ask(port, 'updateFeatures', 2, { featureUpdates, timeoutMs: requestTimeoutMs })
  assert.equal(errorCode, 0, errorMessage)
  await until(`transaction.version is ${level}`, async () => (await current()) === level)
}

/** Creates topics and waits until their leader serves them. @returns {Promise<Map<string, string>>} their ids by name */
async function createTopics(port, names) {
  const topics = names.map((name) => ({ name, numPartitions: 2, replicationFactor: 1 }))
  const created = await ask(port, 'createTopics', 7, { topics, timeoutMs: requestTimeoutMs })
  const isServed = async () => {
    const body = { topics: names.map((name) => ({ name, partitionIndexes: [0, 1] })) }
    return (await ask(port, 'describeProducers', 0, body)).topics.every((it) => it.partitions.every(({ errorCode }) => errorCode === 0))
  }
  await until('the topics are served', isServed, { timeoutMs: requestTimeoutMs })
  return new Map(created.topics.map(({ name, topicId }) => [name, topicId]))
}

/** Declares the tests. @param {'kafka' | 'odradek'} kind @param {boolean} isRecording */
export function compareWithRecording(kind, isRecording) {
  assert.ok(!isRecording || kind === 'kafka', 'recording needs CLUSTER=kafka')
  const recorded = isRecording ? '' : readFileSync(file, 'utf8')
  const transcripts = new Map()
  let cluster
  let port = 0
  let coordinatorEpoch = 0

  before(async () => {
    cluster = await startCluster({ kind, nodes: 1, properties: properties(kind) })
    port = cluster.nodes[0].port
    await waitForCoordinators(port)
    await loadStoredRecords(cluster)
    coordinatorEpoch = (await cluster.partitions(stateTopic))[0].epoch
  })
  after(async () => {
    await cluster?.stop()
    if (isRecording) writeFileSync(file, format(transcripts))
  })

  for (const level of levels) {
    // Kafka batches concurrent verifications, and picks the error codes of a whole batch by the version of one of its requests.
    describe(`transaction.version ${level}`, { concurrency: kind === 'kafka' ? 1 : 8 }, () => {
      const own = runs.filter((run) => run.level === level)
      let topicIds = new Map()
      let logEndOffset = 0
      before(async () => {
        await setTransactionVersion(port, level)
        topicIds = await createTopics(
          port,
          own.map(({ name }) => name),
        )
        const topics = [{ name: stateTopic, partitions: [{ partitionIndex: 0, timestamp: -1 }] }]
        logEndOffset = (await ask(port, 'listOffsets', 7, { replicaId: -1, topics })).topics[0].partitions[0].offset
      })

      for (const run of own) {
        const { sequence, name } = run
        test(sequence.name, async (t) => {
          const producer = new RawProducer({ port, name, protocol: sequence.protocol, topicId: topicIds.get(name), coordinatorEpoch })
          t.after(() => producer.close())
          if (sequence.stored !== undefined) Object.assign(producer, { pid: run.storedProducerId, epoch: sequence.stored.epoch })
          await sequence.run(producer)
          await producer.noteStoredRecords(logEndOffset)
          if (isRecording) transcripts.set(run, producer.transcript)
          else {
            const lines = recordedLines(recorded, sequence.name, level)
            compare(producer.transcript, kind === 'kafka' ? lines : withDeliberateDifferences(sequence.name, level, lines))
          }
        })
      }
    })
  }
}
