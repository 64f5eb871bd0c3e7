// A Java consumer with check.crcs reads one topic of 300 MB again and again, while its leaders are killed with SIGKILL and restarted.
//   node test/performance/measure/checked-reads.mjs [--gigabytes 10] [--kill-seconds 8]
// A consumer error, an offset gap or a wrong record count fails the run. Each kill comes --kill-seconds after the ISRs are complete again.
// The bytes sent by sendfile are a lower bound, because a node keeps sending between its last scrape and its kill.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { startPeer } from '../../../bench/java.mjs'
import { optionsOf } from '../../../scripts/lib/options.mjs'
import { clusterClient } from '../../log/cluster-client.mjs'
import { startCluster } from '../../rig/cluster.mjs'

const values = optionsOf({ gigabytes: { type: 'string', default: '10' }, 'kill-seconds': { type: 'string', default: '8' } })
const topic = 'checked'
const assignment = [
  [1, 2, 3],
  [2, 3, 1],
  [3, 1, 2],
]
const batches = 1200
const recordBytes = 10_000
/** Every batch has the same text values, because the consumer keeps each distinct value as a string. */
const batch = Array.from({ length: 25 }, () => ({ value: Buffer.from(randomBytes(recordBytes / 2).toString('hex')) }))
const expected = { records: batches * batch.length, gaps: 0, distinct: batch.length, bytes: batch.length * recordBytes }

const cluster = await startCluster({ kind: 'odradek', security: 'plaintext', http: true })
const { bootstrap } = cluster
const java = startPeer()
const totals = { readBytes: 0, sendfileBytes: 0, kills: 0 }
const finished = new AbortController()

async function fillTopic() {
  await java.run('createTopicAssigned', { bootstrap, topic, assignment })
  await cluster.waitInSync(topic)
  const client = clusterClient(cluster.nodes)
  for (let count = 0; count < batches; count += 1)
    await client.produce({ topic, partition: count % assignment.length }, batch, { timeoutMs: 30_000 })
  client.close()
}

/** @param {import('../../rig/node.mjs').Node} node */
async function sendfileBytesOf({ id, httpUrl }) {
  const sample = /^odradek_sendfile_bytes_total (\S+)/m.exec(await (await fetch(`${httpUrl}/metrics`)).text())
  assert.ok(sample, `node ${id} does not export odradek_sendfile_bytes_total`)
  return Number(sample[1])
}

async function readRepeatedly() {
  while (!finished.signal.aborted && totals.readBytes < Number(values.gigabytes) * 1e9) {
    assert.deepEqual(await java.run('readSummary', { bootstrap, topic, props: { 'check.crcs': 'true' } }), expected)
    totals.readBytes += expected.records * recordBytes
  }
}

async function killRepeatedly() {
  for (;;) {
    await sleep(Number(values['kill-seconds']) * 1000)
    if (finished.signal.aborted) return
    const leader = await cluster.leaderOf(topic, totals.kills % assignment.length)
    totals.sendfileBytes += await sendfileBytesOf(leader)
    totals.kills += 1
    console.log(`Killing node ${leader.id} after ${gigabytes(totals.readBytes)}`)
    await cluster.swap(leader, 'odradek', 'SIGKILL')
    await cluster.waitInSync(topic)
  }
}

const gigabytes = (bytes) => `${(bytes / 1e9).toFixed(1)} GB`

try {
  await fillTopic()
  for (const node of cluster.nodes) totals.sendfileBytes -= await sendfileBytesOf(node)
  // Both loops must end before the cluster stops, or a restart could outlive it.
  const loops = [readRepeatedly(), killRepeatedly()].map((loop) => loop.finally(() => finished.abort()))
  await Promise.allSettled(loops)
  await Promise.all(loops)
  assert.ok(totals.kills > 0, 'the reads ended before the first kill; raise --gigabytes')
  for (const node of cluster.nodes) totals.sendfileBytes += await sendfileBytesOf(node)
  console.log(`Read ${gigabytes(totals.readBytes)} through ${totals.kills} kills, with no error and no offset gap.`)
  console.log(`The nodes sent ${gigabytes(totals.sendfileBytes)} with sendfile, on Node ${process.versions.node}.`)
} finally {
  await java.stop()
  await cluster.stop()
}
process.exit(0)
