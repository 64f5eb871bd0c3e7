// Reads and compares the logs and group offsets of sites, with standard requests only.
import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import { batchHeader, decodeRecords } from '../../rig/build.mjs'
import { until } from '../../rig/cluster.mjs'
import { ask } from '../../rig/wire.mjs'

/** @typedef {import('../../rig/sites.mjs').Site} Site */

const maxBytes = 16 * 1024 ** 2
const commitMarker = 1

/** The batches of each partition, from offset 0 to the high watermark. @param {Site} site @param {string} topic @returns {Promise<Buffer[]>} */
export function logsOf({ cluster }, topic) {
  const read = ({ leader, partition }) => readPartition(cluster.node(leader).port, topic, partition)
  return until(`${topic} is readable`, async () => Promise.all((await cluster.partitions(topic)).map(read)))
}

async function readPartition(port, topic, partition) {
  const batches = []
  for (let fetchOffset = 0; ;) {
    const topics = [{ topic, partitions: [{ partition, fetchOffset, partitionMaxBytes: maxBytes }] }]
    const { responses } = await ask(port, 'fetch', 11, { replicaId: -1, maxWaitMs: 0, minBytes: 0, maxBytes, topics }, 10_000)
    const { errorCode, records, highWatermark } = responses[0].partitions[0]
    assert.equal(errorCode, 0)
    if (fetchOffset >= highWatermark) return Buffer.concat(batches)
    batches.push(records)
    fetchOffset = batchHeader.lastOffsetAt(records, [...batchHeader.batchHeaders(records)].at(-1).at) + 1
    if (fetchOffset >= highWatermark) return Buffer.concat(batches)
  }
}

/** The values of a log, without those of aborted and open transactions. @param {Buffer} log */
export function committedValues(log) {
  const isCommitted = new Map()
  const batches = []
  for (const { at, header } of [...batchHeader.batchHeaders(log)].toReversed()) {
    const records = decodeRecords(log, at)
    if (header.isControl) isCommitted.set(header.producerId, records[0].key.readInt16BE(2) === commitMarker)
    else if (!header.isTransactional || isCommitted.get(header.producerId)) batches.unshift(records)
  }
  return batches.flat().map(({ value }) => String(value))
}

/** The committed values of each partition. @param {Site} site @param {string} topic */
export const valuesOf = async (site, topic) => (await logsOf(site, topic)).map(committedValues)

/** @param {Site} source @param {Site} destination @param {...string} topics */
export async function waitForEqualLogs(source, destination, ...topics) {
  for (const topic of topics) {
    const isEqual = async () => isDeepStrictEqual(await logsOf(source, topic), await logsOf(destination, topic))
    await until(`${topic} has the same bytes on both sites`, isEqual, { everyMs: 100 })
  }
}

/** Waits until the destination has the bytes that the source has now. @param {Site} source @param {Site} destination @param {string} topic */
export async function waitForCopy(source, destination, topic) {
  const logs = await logsOf(source, topic)
  const isCopied = async () => (await logsOf(destination, topic)).every((copy, at) => copy.subarray(0, logs[at].length).equals(logs[at]))
  await until(`${topic} is copied`, isCopied, { everyMs: 100 })
}

/** @param {Site} site @param {string} groupId */
export async function offsetsOf({ cluster }, groupId) {
  const { nodeId } = await cluster.ask('findCoordinator', 3, { keyType: 0, key: groupId })
  const { errorCode, topics } = await ask(cluster.node(nodeId).port, 'offsetFetch', 7, { groupId, topics: null, requireStable: true })
  assert.equal(errorCode, 0)
  assert.notEqual(topics.length, 0, `${groupId} has no offsets`)
  return new Set(topics.flatMap(({ name, partitions }) => partitions.map((it) => `${name}-${it.partitionIndex}@${it.committedOffset}`)))
}

/** @param {Site} source @param {Site} destination @param {string} group */
export function waitForEqualOffsets(source, destination, group) {
  const isEqual = async () => isDeepStrictEqual(await offsetsOf(source, group), await offsetsOf(destination, group))
  return until(`${group} has the same offsets on both sites`, isEqual, { everyMs: 100 })
}
